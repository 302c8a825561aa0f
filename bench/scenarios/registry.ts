/**
 * Measures the Schema Registry: startup, idle memory, loading 100,000 schemas, and lookups by id beside a bare fastify route.
 *
 *   npm run bench -- registry
 *
 * Each figure is the median of three. Lookups are compared by the server's CPU time, which the load generator cannot limit.
 */
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../src/client/index.ts'
import { startCluster } from '../../src/embedded/testing.ts'
import { cpuSeconds, memoryKiB } from '../../test/support/process-usage.ts'
import { launch } from '../../test/support/processes.ts'

const SCHEMA_COUNT = 100_000
const CONNECTION_COUNT = 20
const LOOKUPS_PER_CONNECTION = 3_000

const schemaOf = (index: number) =>
  JSON.stringify({
    type: 'record',
    name: `R${index}`,
    fields: [...'abcdefgh'].map((name) => ({ name, type: 'string' })),
  })

const BARE = `
const app = (await import('fastify')).fastify()
app.get('/schemas/ids/:id', async () => ({ schemaType: 'AVRO', schema: ${JSON.stringify(schemaOf(1))} }))
console.log(await app.listen({ host: '127.0.0.1', port: 0 }))`

async function startServer(words: string[]) {
  const startMs = performance.now()
  const { child, line, kill } = launch([process.execPath, ...words], { stdio: ['ignore', 'pipe', 'ignore'] })
  const [, port] = await line(/:(\d+)\s*$/)
  return {
    startMs: performance.now() - startMs,
    port: Number(port),
    rssMiB: () => memoryKiB(child.pid) / 1024,
    cpuSeconds: () => cpuSeconds(child.pid),
    [Symbol.asyncDispose]: async () => void (await kill('SIGTERM')),
  }
}

async function lookUp(port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1')
  for (let id = 1; id <= LOOKUPS_PER_CONNECTION; id++) {
    socket.write(`GET /schemas/ids/${id} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
    const [response] = await once(socket, 'data')
    if (!String(response).startsWith('HTTP/1.1 200')) throw new Error(String(response))
  }
  socket.destroy()
}

async function lookupsPerCpuSecond(server: { port: number; cpuSeconds(): number }): Promise<number> {
  const run = () => Promise.all(Array.from({ length: CONNECTION_COUNT }, () => lookUp(server.port)))
  await run()
  const before = server.cpuSeconds()
  await run()
  return (CONNECTION_COUNT * LOOKUPS_PER_CONNECTION) / (server.cpuSeconds() - before)
}

await using cluster = await startCluster({
  topics: [{ name: 'many', configs: { 'cleanup.policy': 'compact' } }],
})
await using client = new Client({ bootstrap: cluster.bootstrap })
await client.producer().send(
  'many',
  Array.from({ length: SCHEMA_COUNT }, (_, index) => {
    const place = { subject: `subject-${Math.floor(index / 10)}`, version: (index % 10) + 1 }
    const value = { ...place, id: index + 1, schema: schemaOf(index), deleted: false }
    return { key: JSON.stringify({ keytype: 'SCHEMA', ...place, magic: 1 }), value: JSON.stringify(value) }
  }),
)

const registry = (topic: string) =>
  startServer(
    `bin/sluice.js registry start --listen 127.0.0.1:0 --bootstrap ${cluster.bootstrap} --set kafkastore.topic=${topic} --set schema.registry.group.id=${topic}`.split(
      ' ',
    ),
  )

const rounds: Record<string, number>[] = []
for (let round = 0; round < 3; round++) {
  await using empty = await registry('empty')
  await sleep(3_000)
  await using full = await registry('many')
  await using bare = await startServer(['--input-type=module', '-e', BARE])
  rounds.push({
    'start, ms': empty.startMs,
    'idle, MiB': empty.rssMiB(),
    'start with 100,000 schemas, ms': full.startMs,
    'with 100,000 schemas, MiB': full.rssMiB(),
    'lookups per CPU second': await lookupsPerCpuSecond(full),
    'bare fastify, requests per CPU second': await lookupsPerCpuSecond(bare),
  })
}
for (const name of Object.keys(rounds[0]))
  console.log(`${name}: ${Math.round(rounds.map((figures) => figures[name]).sort((a, b) => a - b)[1])}`)
