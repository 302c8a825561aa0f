/**
 * NEXMark on `sluice/streams` and on Java's Kafka Streams, against one broker. Both run exactly once, on RocksDB, with one thread.
 * It fails if their results differ. It needs Linux, Java and Maven.
 *
 *   npm run bench -- nexmark [--records 300000] [--rounds 3] [--queries q1,q3] [--engines sluice,java]
 */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Client } from 'sluice/client'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { java } from '../../test/interop/support/programs.ts'
import { writeEvents } from '../support/nexmark/events.ts'
import { digestOf, measure } from '../support/nexmark/measure.ts'
import { QUERIES } from '../support/nexmark/queries.ts'
import { median } from '../support/percentile.ts'

const { values: options } = parseArgs({
  options: {
    records: { type: 'string', default: '300000' },
    rounds: { type: 'string', default: '3' },
    queries: { type: 'string', default: Object.keys(QUERIES).join() },
    engines: { type: 'string', default: 'sluice,java' },
  },
})
/** Both heaps are limited, because by default they grow with the machine's memory. */
const COMMANDS = {
  sluice: () => [
    process.execPath,
    '--max-old-space-size=256',
    '--max-semi-space-size=16',
    join(import.meta.dirname, '../support/nexmark/worker.ts'),
  ],
  // Without the interop tests' flag that disables the optimizing compiler.
  java: () => ['java', '-Xmx256m', ...java('Nexmark', 'StreamsApp').slice(-3)],
}
const recordCount = Number(options.records)
const engines = options.engines.split(',').map((name) => ({ name, command: COMMANDS[name]() }))

await using cleanup = new AsyncDisposableStack()
const settings = { 'file.delete.delay.ms': '0' }
const { bootstrap } = cleanup.adopt(await startBroker({ settings }), (broker) => broker.close())
const client = cleanup.use(new Client({ bootstrap }))
await writeEvents(client, recordCount)

async function run(query: string, engine: (typeof engines)[number], round: number) {
  const { inputs, isTable } = QUERIES[query]
  const id = `${query}-${engine.name}-${round}`
  const output = `${id}-output`
  const directory = temporaryDirectory('sluice-nexmark-')
  await client.admin.createTopics([{ name: output, partitions: 1, configs: { 'retention.ms': -1 } }])
  const command = [...engine.command, query, bootstrap, id, output, directory.path]
  const costs = await measure(
    client,
    command,
    id,
    inputs.map(({ name }) => name),
  ).finally(directory.remove)
  const digest = await digestOf(client, output, isTable)
  await client.admin.deleteTopics(
    (await client.admin.listTopics()).filter((name) => name.startsWith(`${id}-`)),
  )
  console.log(id, JSON.stringify(costs), digest)
  return { query, engine: engine.name, ...costs, digest }
}

const runs = []
for (let round = 0; round < Number(options.rounds); round++)
  for (const query of options.queries.split(','))
    for (const engine of engines) runs.push(await run(query, engine, round))

const rows = [...Map.groupBy(runs, ({ query, engine }) => `${query} ${engine}`).values()].map((same) => ({
  query: same[0].query,
  engine: same[0].engine,
  perCpuSecond: Math.round(recordCount / median(same.map(({ cpuSeconds }) => cpuSeconds))),
  warmPerCpuSecond: Math.round(recordCount / median(same.map(({ warmCpuSeconds }) => warmCpuSeconds))),
  peakMiB: median(same.map(({ peakMiB }) => peakMiB)),
}))
const means = [...Map.groupBy(rows, ({ engine }) => engine)].map(([engine, own]) => {
  const mean = (field: string) =>
    Math.round(Math.exp(own.reduce((sum, row) => sum + Math.log(row[field]), 0) / own.length))
  const fields = ['perCpuSecond', 'warmPerCpuSecond', 'peakMiB']
  return {
    query: 'geometric mean',
    engine,
    ...Object.fromEntries(fields.map((field) => [field, mean(field)])),
  }
})
console.table([...rows, ...means])
for (const [query, same] of Map.groupBy(runs, ({ query }) => query))
  if (new Set(same.map(({ digest }) => digest)).size > 1) throw new Error(`The results of ${query} differ`)
