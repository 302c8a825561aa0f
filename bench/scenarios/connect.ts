/**
 * Copies a file through a topic with JSON, on Sluice's worker and on Kafka's, and reports each worker's CPU and memory. Then it
 * watches the memory behind a stalled sink. It needs Linux, Java and Maven.
 *
 *   npm run bench -- connect BOOTSTRAP [LINES]
 */
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../src/client/index.ts'
import { spawnJavaWorker } from '../../test/interop/support/connect/java-worker.ts'
import { spawnWorker } from '../../test/services/connect/support.ts'
import { cpuSeconds, megabytes } from '../../test/support/process-usage.ts'
import { eventually } from '../../test/support/wait.ts'

const [bootstrap, lineCount = '1000000'] = process.argv.slice(2)
if (bootstrap === undefined) throw new Error('Usage: npm run bench -- connect BOOTSTRAP [LINES]')
const directory = mkdtempSync(join(tmpdir(), 'connect-bench-'))
const input = join(directory, 'input')
writeFileSync(
  input,
  Array.from({ length: Number(lineCount) }, (_, index) => `${String(index).padEnd(99, ' line')}\n`).join(''),
)
const client = new Client({ bootstrap })
const topics = []

async function copy(worker): Promise<number> {
  const topic = `bench-${Date.now()}`
  const output = join(directory, topic)
  topics.push(topic)
  await client.admin.createTopics([{ name: topic, partitions: 1 }])
  const before = cpuSeconds(worker.child.pid)
  await worker.create(`${topic}-in`, { 'connector.class': 'FileStreamSource', file: input, topic })
  await worker.create(`${topic}-out`, { 'connector.class': 'FileStreamSink', file: output, topics: topic })
  await eventually(() => statSync(output, { throwIfNoEntry: false })?.size === statSync(input).size, 600_000)
  const rate = Math.round(Number(lineCount) / (cpuSeconds(worker.child.pid) - before))
  for (const end of ['in', 'out']) await worker.call(`DELETE /connectors/${topic}-${end}`)
  rmSync(output)
  return rate
}

/** The rounds share a process, so the median does not include the warm-up. */
async function measure(name: string, starting): Promise<void> {
  await using worker = await starting
  const rates = [await copy(worker), await copy(worker), await copy(worker)]
  const [, median] = rates.toSorted((a, b) => a - b)
  console.log(
    `${name}: ${median} records per CPU second (${rates.join(', ')}), peak RSS ${megabytes(worker, 'VmHWM')} MB`,
  )
}

async function stall(configs): Promise<void> {
  await using worker = await spawnWorker([bootstrap], {
    ...configs,
    'plugin.path': join(import.meta.dirname, '../../test/services/connect/plugins'),
  })
  const gate = join(directory, 'gate')
  writeFileSync(gate, 'open')
  await worker.create(`${topics[0]}-stalled`, {
    'connector.class': 'Gated',
    topics: topics.join(),
    gate,
    pin: 'open',
    stalls: true,
  })
  await worker.tasksAre(`${topics[0]}-stalled`)
  const samples = []
  while (samples.length < 5) samples.push(await sleep(2_000).then(() => megabytes(worker, 'VmRSS')))
  console.log(
    `Stalled behind ${topics.length * Number(lineCount)} records: RSS every 2 s ${samples.join(', ')} MB`,
  )
}

const configsOf = (name: string) => ({
  'group.id': `${name}-${Date.now()}`,
  'offset.flush.interval.ms': 5_000,
  'heartbeat.interval.ms': 500,
})
await measure(
  'Sluice',
  spawnWorker([bootstrap], { ...configsOf('sluice'), 'allowed.directories': directory }),
)
await stall(configsOf('stalled'))
await measure('Java', spawnJavaWorker(bootstrap, directory, configsOf('java')))
await client.admin.deleteTopics(topics)
await client.close()
rmSync(directory, { recursive: true })
