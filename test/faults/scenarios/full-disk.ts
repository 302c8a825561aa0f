/**
 * Fills a broker's disk, frees it again, and checks that nothing was lost.
 *
 *   npm run faults -- full-disk            (root: fills a small tmpfs)
 *   npm run faults -- full-disk --limit    (Linux: limits the file size with prlimit)
 *
 * While the disk is full, producers get KAFKA_STORAGE_ERROR, and commits and topic creation fail. Fetch and
 * Metadata keep working. Once space is freed, everything works again without a restart.
 */

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { alterGroupOffsets } from '../../../src/client/admin/groups/group-offsets.ts'
import { describeTopics } from '../../../src/client/admin/topics.ts'
import type { Cluster } from '../../../src/client/cluster.ts'
import { committedOffsets } from '../../../src/client/group/offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { type BrokerProcess, startBroker } from '../../cluster/support/broker-process.ts'
import { executeSync } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { fillDisk, SmallDisk, whyNoDisks } from '../support/loop-disk.ts'
import { NumberedWriter, parseNumbered, senderTo } from '../support/numbered-writer.ts'
import { readPartition } from '../support/read-partition.ts'
import { conclude, isProgram } from '../support/script.ts'
import { connectTo, outcomeOf } from '../support/test-client.ts'

export interface FullDiskReport {
  readonly lines: readonly string[]
  readonly violations: readonly string[]
}

/** Takes disk space away from a broker and gives it back. */
interface DiskSpaceFault {
  readonly dataDirectory: string | null
  begin(broker: BrokerProcess): void
  end(broker: BrokerProcess): void
  remove(): void
}

const TOPIC = 'crowded'
const PARTITIONS = 3
const GROUP = 'crowded-readers'
const DISK_MIB = 64
const WAIT_MS = 20_000
const FULL = 'KAFKA_STORAGE_ERROR'

function smallDisk(): DiskSpaceFault {
  const disk = new SmallDisk(DISK_MIB)
  const filler = join(disk.mountPoint, 'filler')
  return {
    dataDirectory: join(disk.mountPoint, 'data'),
    begin: () => fillDisk(filler),
    end: () => rmSync(filler),
    remove: () => disk.remove(),
  }
}

function fileSizeLimit(): DiskSpaceFault {
  const set = (broker: BrokerProcess, soft: string): void => {
    executeSync(['prlimit', '--pid', String(broker.process.pid), `--fsize=${soft}:unlimited`])
  }
  return {
    dataDirectory: null,
    begin: (broker) => set(broker, '1'),
    end: (broker) => set(broker, 'unlimited'),
    remove() {},
  }
}

class FullDiskRun {
  readonly lines: string[] = []
  readonly violations: string[] = []
  readonly #broker: BrokerProcess
  readonly #nonRetrying: Cluster
  readonly #retrying: Cluster
  readonly #writers: NumberedWriter[]
  /** An idempotent producer that keeps retrying while the disk is full. */
  readonly #retryingWriter: NumberedWriter
  readonly #read = new Map<number, number>()

  constructor(broker: BrokerProcess) {
    this.#broker = broker
    this.#nonRetrying = connectTo(broker.bootstrap, 0)
    this.#retrying = connectTo(broker.bootstrap, 60_000)
    const producer = new Producer(this.#nonRetrying, { idempotent: false, retries: 0 })
    this.#writers = Array.from(
      { length: PARTITIONS },
      (_, partition) => new NumberedWriter(`w${partition}`, partition, senderTo(TOPIC, producer)),
    )
    this.#retryingWriter = new NumberedWriter('stubborn', 0, senderTo(TOPIC, new Producer(this.#retrying)))
  }

  async run(spaceFault: DiskSpaceFault): Promise<void> {
    await this.#make(TOPIC, PARTITIONS)
    await this.#write(100)
    await this.#committed(1)
    await this.#check('before')
    spaceFault.begin(this.#broker)
    const pending = await this.#whileFull()
    spaceFault.end(this.#broker)
    await this.#whenFreed(pending.sent)
  }

  async #whileFull(): Promise<{ readonly sent: Promise<boolean> }> {
    for (const writer of this.#writers) {
      await until(`${writer.name} is rejected`, WAIT_MS, async () =>
        (await writer.sendNext()) ? null : true,
      )
      this.#expect(`produce to partition ${writer.partition} on a full disk`, FULL, writer.lastOutcome)
    }
    await this.#check('while the disk is full')
    const sent = this.#retryingWriter.sendNext()
    const commit = await until('a commit is rejected', WAIT_MS, async () => {
      const outcome = await this.#commit(2)
      return outcome === 'OK' ? null : outcome
    })
    const creation = await until('a topic creation is rejected', WAIT_MS, async () => {
      const outcome = await this.#create(`refused-${Math.random()}`, 1)
      return outcome === 'OK' ? null : outcome
    })
    const topics = await describeTopics(this.#nonRetrying, null)
    this.#expect('topics listed on a full disk', 'true', String(topics.some(({ name }) => name === TOPIC)))
    this.lines.push(
      `disk full: produce ${FULL}, commit ${commit}, new topic ${creation}, reads and metadata work`,
    )
    if (this.#broker.process.exitCode !== null)
      this.violations.push('the broker exited when the disk was full')
    return { sent }
  }

  async #whenFreed(sent: Promise<boolean>): Promise<void> {
    for (const writer of this.#writers)
      await until(`${writer.name} is served again`, WAIT_MS, async () => await writer.sendNext())
    this.#expect('the idempotent send that began on the full disk', 'true', String(await sent))
    await this.#committed(3)
    await until(
      'topics can be created again',
      WAIT_MS,
      async () => (await this.#create(`made-${Math.random()}`, 1)) === 'OK',
    )
    await this.#write(50)
    await this.#check('after the disk was freed')
    this.lines.push('disk freed: produce, commits and new topics work without a restart')
  }

  /** Checks the broker's state after a kill and a restart. */
  async restarted(): Promise<void> {
    for (const partition of this.#read.keys()) this.#read.set(partition, 0)
    const [committed] = await committedOffsets(this.#retrying, GROUP, [{ topic: TOPIC, partition: 0 }])
    this.#expect('the committed offset after a restart', '3', String(committed?.offset))
    const counts = await Promise.all(
      Array.from({ length: PARTITIONS }, (_, partition) =>
        readPartition(this.#retrying, TOPIC, partition, 0, () => {}),
      ),
    )
    await this.#write(10)
    this.lines.push(`after a restart: ${counts.join(', ')} records, and new writes succeed`)
    await this.#nonRetrying.close()
    await this.#retrying.close()
  }

  async #write(batches: number): Promise<void> {
    for (let batch = 0; batch < batches; batch++)
      for (const writer of [...this.#writers, this.#retryingWriter])
        if (!(await writer.sendNext()))
          this.violations.push(`${writer.name}: ${writer.lastOutcome} with free space`)
  }

  #create(name: string, partitions: number): Promise<string> {
    return outcomeOf(createTopic(this.#nonRetrying, { name, partitions, replicationFactor: 1, configs: {} }))
  }

  async #make(name: string, partitions: number): Promise<void> {
    this.#expect(`creating ${name}`, 'OK', await this.#create(name, partitions))
  }

  /** A coordinator that cannot write its log returns NOT_COORDINATOR, as in Kafka. */
  #commit(offset: number): Promise<string> {
    return outcomeOf(alterGroupOffsets(this.#nonRetrying, GROUP, [{ topic: TOPIC, partition: 0, offset }]))
  }

  #committed(offset: number): Promise<true> {
    return until(`a commit of ${offset}`, WAIT_MS, async () => (await this.#commit(offset)) === 'OK')
  }

  /** Reads the new records and checks them against the acknowledgements. */
  async #check(when: string): Promise<void> {
    const writers = [...this.#writers, this.#retryingWriter]
    const found: string[] = []
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const from = this.#read.get(partition) ?? 0
      const end = await readPartition(this.#retrying, TOPIC, partition, from, (value) => {
        const parsed = parseNumbered(value)
        const writer = writers.find(({ name }) => name === parsed?.name)
        if (parsed === null || writer === undefined) found.push(`partition ${partition} holds a torn record`)
        else writer.saw(parsed.number, found)
      })
      this.#read.set(partition, end)
    }
    for (const writer of writers) writer.check(found)
    this.violations.push(...found.map((violation) => `${when}: ${violation}`))
  }

  #expect(what: string, expected: string, found: string): void {
    if (found !== expected) this.violations.push(`${what}: ${found} instead of ${expected}`)
  }
}

/** `kind` selects a small real disk, which needs root, or a file size limit. */
export async function runFullDisk(kind: 'disk' | 'limit'): Promise<FullDiskReport> {
  const spaceFault = kind === 'disk' ? smallDisk() : fileSizeLimit()
  const settings = { 'offsets.topic.num.partitions': '2' }
  const place = spaceFault.dataDirectory === null ? {} : { dataDirectory: spaceFault.dataDirectory }
  let broker = await startBroker({ ...place, settings })
  const { dataDirectory, port } = broker
  try {
    const run = new FullDiskRun(broker)
    await run.run(spaceFault)
    await broker.kill('SIGKILL')
    const first = broker.errors()
    broker = await startBroker({ dataDirectory, port, settings })
    await run.restarted()
    const bug = first.indexOf('Request failed with an internal error')
    if (bug >= 0) run.violations.push(`internal error: ${first.slice(bug, bug + 2_000)}`)
    run.lines.push(`${first.split('\n').length - 1} log lines`)
    return { lines: run.lines, violations: run.violations }
  } finally {
    await broker.kill('SIGKILL')
    spaceFault.remove()
    rmSync(dataDirectory, { recursive: true, force: true })
  }
}

if (isProgram(import.meta.url)) {
  const kind = process.argv.includes('--limit') ? 'limit' : 'disk'
  const problem = kind === 'disk' ? whyNoDisks() : null
  if (problem !== null) {
    console.log(`Cannot create a small disk on this machine: ${problem}`)
    process.exit(2)
  }
  const report = await runFullDisk(kind)
  for (const line of report.lines) console.log(line)
  conclude(report.violations, 'no acknowledged write was lost on a full disk')
}
