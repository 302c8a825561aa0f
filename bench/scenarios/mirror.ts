/**
 * Copies topics between two clusters with `sluice mirror` and with MirrorMaker 2, and reports each one's CPU and memory. Both run
 * exactly once. It needs Linux, Java and Maven.
 *
 *   npm run bench -- mirror SOURCE TARGET [RECORDS]
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../src/client/index.ts'
import { JVM_FLAGS, kafkaClasspath } from '../../test/interop/support/connect/java-worker.ts'
import { cpuSeconds, megabytes } from '../../test/support/process-usage.ts'
import { launch } from '../../test/support/processes.ts'

const [from, to, recordCount = '1000000'] = process.argv.slice(2)
if (to === undefined) throw new Error('Usage: npm run bench -- mirror SOURCE TARGET [RECORDS]')
const PARTITIONS = 6
const directory = mkdtempSync(join(tmpdir(), 'mirror-bench-'))
const [source, target] = [new Client({ bootstrap: from }), new Client({ bootstrap: to })]

function propertiesFile(alias: string): string {
  const topics = [
    'checkpoints.topic',
    'heartbeats.topic',
    'offset-syncs.topic',
    'offset.storage',
    'status.storage',
    'config.storage',
  ]
  const lines = [
    `clusters=${alias},target`,
    `${alias}.bootstrap.servers=${from}`,
    `target.bootstrap.servers=${to}`,
    `${alias}->target.enabled=true`,
    `topics=${alias}`,
    'target.exactly.once.source.support=enabled',
    `${alias}.consumer.isolation.level=read_committed`,
    'dedicated.mode.enable.internal.rest=true',
    'listeners=http://127.0.0.1:0',
    'emit.heartbeats.enabled=false',
    'replication.factor=1',
    ...topics.map((name) => `${name}.replication.factor=1`),
  ]
  writeFileSync(join(directory, alias), lines.join('\n'))
  return join(directory, alias)
}

async function measure(name: string, commandOf: (file: string) => string[]): Promise<void> {
  const topic = `bench-${Date.now()}`
  await source.admin.createTopics([{ name: topic, partitions: PARTITIONS }])
  const mirror = launch(commandOf(propertiesFile(topic)), { stdio: 'ignore' })
  const producer = source.producer({ transactionalId: topic })
  const consumer = target.consumer({
    topics: [`${topic}.${topic}`],
    waitForTopics: true,
    metadataMaxAgeMs: 500,
    maxPollRecords: 50_000,
  })
  /** One transaction, so that the mirror sees the whole backlog at once. Resolves to its CPU seconds. */
  const copy = async (count: number): Promise<number> => {
    const transaction = await producer.beginTransaction()
    for (let sent = 0; sent < count; sent += 1_000)
      await transaction.send(
        topic,
        Array.from({ length: 1_000 }, (_, index) => ({ key: `key-${sent + index}`, value: 'v'.repeat(100) })),
      )
    const before = cpuSeconds(mirror.child.pid)
    await transaction.commit()
    for (let left = count; left > 0;)
      for (const { records } of await consumer.poll({ signal: AbortSignal.timeout(120_000) }))
        left -= records.length
    return cpuSeconds(mirror.child.pid) - before
  }
  try {
    // Waits for the start, which is not measured.
    await copy(1_000)
    await sleep(2_000)
    const rates = []
    while (rates.length < 3) rates.push(Math.round(Number(recordCount) / (await copy(Number(recordCount)))))
    const [, median] = rates.toSorted((a, b) => a - b)
    console.log(
      `${name}: ${median} records per CPU second (${rates.join(', ')}), peak RSS ${megabytes(mirror, 'VmHWM')} MB`,
    )
  } finally {
    await mirror.kill('SIGKILL')
    await consumer.close()
  }
  await source.admin.deleteTopics([topic])
  await target.admin.deleteTopics([`${topic}.${topic}`])
}

await measure('Sluice', (file) => [
  process.execPath,
  join(import.meta.dirname, '../../bin/sluice.js'),
  'mirror',
  file,
])
await measure('MirrorMaker 2', (file) => [
  'java',
  ...JVM_FLAGS,
  '-cp',
  kafkaClasspath(),
  'org.apache.kafka.connect.mirror.MirrorMaker',
  file,
])
await Promise.all([source.close(), target.close()])
rmSync(directory, { recursive: true })
