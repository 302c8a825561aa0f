/**
 * Fails one of a running broker's two log directories.
 *
 *   npm run faults -- multi-directory            (root: cuts the power of a loop device)
 *   npm run faults -- multi-directory --rename   (renames the directory)
 *
 * Its partitions must return KAFKA_STORAGE_ERROR, the others must keep working, and DescribeLogDirs must show
 * the failure. A restart without the directory must not replace its logs with empty ones. After a restart
 * with both directories, every acknowledged record must be present.
 */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describeTopics } from '../../../src/client/admin/topics.ts'
import type { Cluster } from '../../../src/client/cluster.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import {
  type DescribeLogDirsResponse,
  describeLogDirs,
} from '../../../src/protocol/messages/describe-log-dirs.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { type BrokerProcess, startBroker } from '../../cluster/support/broker-process.ts'
import { until } from '../../support/wait.ts'
import { LoopDisk, whyNoDisks } from '../support/loop-disk.ts'
import { NumberedWriter, parseNumbered, senderTo } from '../support/numbered-writer.ts'
import { readPartition } from '../support/read-partition.ts'
import { conclude, isProgram } from '../support/script.ts'
import { connectTo, outcomeOf } from '../support/test-client.ts'

export interface MultiDirectoryReport {
  readonly lines: readonly string[]
  readonly violations: readonly string[]
}

/** A log directory that can be failed and restored. */
interface FailableDirectory {
  readonly path: string
  lose(): void
  /** Call only while the broker is stopped. */
  find(): void
  remove(): void
}

const TOPIC = 'spread'
const PARTITIONS = 6
const BATCHES = 30
const WAIT_MS = 30_000
const OFFLINE = 56
/** The broker notices a missing directory only when it creates a file, so segments are small. */
const SETTINGS = { 'log.segment.bytes': '1048576' }

function diskWithoutPower(): FailableDirectory {
  const disk = new LoopDisk(256)
  return {
    path: join(disk.mountPoint, 'data'),
    lose: () => disk.cutPower('drop'),
    find() {
      disk.unmount()
      disk.mount()
    },
    remove: () => disk.remove(),
  }
}

function renamedDirectory(): FailableDirectory {
  const parent = mkdtempSync(join(tmpdir(), 'sluice-losable-'))
  const path = join(parent, 'data')
  return {
    path,
    lose() {
      renameSync(path, `${path}-away`)
      // Leave a file in its place, so that a restart cannot format it as a new directory.
      writeFileSync(path, '')
    },
    find() {
      rmSync(path)
      renameSync(`${path}-away`, path)
    },
    remove: () => rmSync(parent, { recursive: true, force: true }),
  }
}

class MultiDirectoryRun {
  readonly lines: string[] = []
  readonly violations: string[] = []
  readonly #broker: () => BrokerProcess
  readonly #lost: string
  readonly #nonRetrying: Cluster
  readonly #retrying: Cluster
  readonly #writers: NumberedWriter[]

  constructor(broker: () => BrokerProcess, lost: string) {
    this.#broker = broker
    this.#lost = lost
    this.#nonRetrying = connectTo(broker().bootstrap, 0)
    this.#retrying = connectTo(broker().bootstrap, 60_000)
    const producer = new Producer(this.#nonRetrying, { idempotent: false, retries: 0 })
    this.#writers = Array.from(
      { length: PARTITIONS },
      (_, partition) => new NumberedWriter(`w${partition}`, partition, senderTo(TOPIC, producer)),
    )
  }

  /** Returns the partitions that went offline. */
  async run(lose: () => void): Promise<ReadonlySet<number>> {
    await createTopic(this.#nonRetrying, {
      name: TOPIC,
      partitions: PARTITIONS,
      replicationFactor: 1,
      configs: {},
    })
    for (let batch = 0; batch < BATCHES; batch++)
      for (const writer of this.#writers)
        if (!(await writer.sendNext()))
          this.violations.push(`${writer.name}: ${writer.lastOutcome} before the fault`)
    const gone = await this.#partitionsOf(this.#lost)
    this.lines.push(`partitions ${[...gone].join(', ')} of ${PARTITIONS} are in the failed directory`)
    if (gone.size === 0 || gone.size === PARTITIONS)
      this.violations.push('the partitions are not spread across the directories')
    lose()
    await this.#noticed(gone)
    await this.#whileLost(gone)
    return gone
  }

  /** Writes to the affected partitions until each returns a storage error. */
  async #noticed(gone: ReadonlySet<number>): Promise<void> {
    for (const writer of this.#writers.filter(({ partition }) => gone.has(partition)))
      await until(`partition ${writer.partition} rejects writes`, WAIT_MS, async () => {
        // A segment roll creates a file, which fails in the missing directory.
        for (let batch = 0; batch < 200; batch++) if (!(await writer.sendNext())) return true
        return null
      })
  }

  async #whileLost(gone: ReadonlySet<number>): Promise<void> {
    for (const writer of this.#writers) {
      await writer.sendNext()
      const expected = gone.has(writer.partition) ? 'KAFKA_STORAGE_ERROR' : 'OK'
      if (writer.lastOutcome !== expected)
        this.violations.push(`partition ${writer.partition}: ${writer.lastOutcome} instead of ${expected}`)
    }
    const reading = this.#nonRetrying
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const outcome = await outcomeOf(readPartition(reading, TOPIC, partition, 0, () => {}))
      if ((outcome === 'OK') === gone.has(partition))
        this.violations.push(`reading partition ${partition} returned ${outcome}`)
    }
    for (const { logDir, errorCode } of await this.#directories()) {
      const expected = logDir === this.#lost ? OFFLINE : 0
      if (errorCode !== expected)
        this.violations.push(`DescribeLogDirs returned ${errorCode} for ${logDir} instead of ${expected}`)
    }
    const created = await outcomeOf(
      createTopic(this.#nonRetrying, { name: 'newcomer', partitions: 2, replicationFactor: 1, configs: {} }),
    )
    const served = await outcomeOf(
      new Producer(this.#retrying).send('newcomer', [{ value: Buffer.from('x') }]),
    )
    if (created !== 'OK' || served !== 'OK')
      this.violations.push(`creating a topic returned ${created}, and producing to it ${served}`)
    if (this.#broker().process.exitCode !== null) this.violations.push('the broker exited')
    this.lines.push(
      'failed: its partitions return error 56, the others and new topics are served, DescribeLogDirs shows it',
    )
  }

  /** After a restart without the directory, its partitions must be offline, not empty. */
  async restartedWithout(gone: ReadonlySet<number>): Promise<void> {
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const outcome = await outcomeOf(readPartition(this.#nonRetrying, TOPIC, partition, 0, () => {}))
      const expected = gone.has(partition) ? 'KAFKA_STORAGE_ERROR' : 'OK'
      if (outcome !== expected)
        this.violations.push(`partition ${partition} after a restart without the directory: ${outcome}`)
    }
    for (const writer of this.#writers.filter(({ partition }) => gone.has(partition)))
      if ((await writer.sendNext()) || writer.lastOutcome !== 'KAFKA_STORAGE_ERROR')
        this.violations.push(
          `producing to offline partition ${writer.partition} returned ${writer.lastOutcome}`,
        )
    this.lines.push('restarted without it: its partitions return error 56, the others are served')
  }

  /** Checks a restart with both directories. */
  async restarted(): Promise<void> {
    const topics = await describeTopics(this.#retrying, null)
    const whole = topics.find(({ name }) => name === TOPIC)?.partitions ?? []
    if (whole.length !== PARTITIONS || whole.some(({ leaderId }) => leaderId < 0))
      this.violations.push('not every partition has a leader after the restart')
    let records = 0
    for (const writer of this.#writers) {
      await readPartition(this.#retrying, TOPIC, writer.partition, 0, (value) => {
        const parsed = parseNumbered(value)
        if (parsed?.name === writer.name) writer.saw(parsed.number, this.violations)
        else this.violations.push(`partition ${writer.partition} holds a record that was never sent`)
        records++
      })
      writer.check(this.violations)
      if (!(await writer.sendNext()))
        this.violations.push(`partition ${writer.partition}: ${writer.lastOutcome} after the restart`)
    }
    for (const { logDir, errorCode } of await this.#directories())
      if (errorCode !== 0) this.violations.push(`${logDir} is still reported as failed after the restart`)
    this.lines.push(`restored: ${records} records, including every acknowledged one`)
    await this.#nonRetrying.close()
    await this.#retrying.close()
  }

  async #directories(): Promise<DescribeLogDirsResponse['results']> {
    return (await this.#retrying.request(null, describeLogDirs, { topics: null })).results
  }

  async #partitionsOf(path: string): Promise<Set<number>> {
    const directory = (await this.#directories()).find(({ logDir }) => logDir === path)
    const topic = directory?.topics.find(({ name }) => name === TOPIC)
    return new Set(topic?.partitions.map(({ partitionIndex }) => partitionIndex))
  }
}

/** `how` selects a power cut, which needs root, or a rename of the directory. */
export async function runMultiDirectory(how: 'disk' | 'rename'): Promise<MultiDirectoryReport> {
  const failable = how === 'disk' ? diskWithoutPower() : renamedDirectory()
  const kept = mkdtempSync(join(tmpdir(), 'sluice-kept-'))
  const place = { dataDirectory: kept, arguments: ['--data-dir', failable.path], settings: SETTINGS }
  let broker = await startBroker(place)
  const { port } = broker
  try {
    const run = new MultiDirectoryRun(() => broker, failable.path)
    const gone = await run.run(() => failable.lose())
    await broker.kill('SIGTERM')
    const output = broker.errors()
    const bug = output.indexOf('Request failed with an internal error')
    if (bug >= 0) run.violations.push(`internal error: ${output.slice(bug, bug + 2_000)}`)
    broker = await startBroker({ ...place, port })
    await run.restartedWithout(gone)
    await broker.kill('SIGTERM')
    failable.find()
    broker = await startBroker({ ...place, port })
    await run.restarted()
    return { lines: run.lines, violations: run.violations }
  } finally {
    await broker.kill('SIGKILL')
    failable.remove()
    rmSync(kept, { recursive: true, force: true })
  }
}

if (isProgram(import.meta.url)) {
  const how = process.argv.includes('--rename') ? 'rename' : 'disk'
  const problem = how === 'disk' ? whyNoDisks() : null
  if (problem !== null) {
    console.log(`Cannot fail a disk on this machine: ${problem}`)
    process.exit(2)
  }
  const report = await runMultiDirectory(how)
  for (const line of report.lines) console.log(line)
  conclude(report.violations, 'the failure affected only its own directory')
}
