/**
 * Three tasks on three workers copy a transactional topic to a table in the REST catalog, and three more to one in a plain bucket:
 * `npm run faults -- iceberg`. After the faults, pyiceberg, DuckDB and Spark must find each committed record once.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { Client } from '../../../src/client/index.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { idsOf, startLake, startReaders } from '../../integration/iceberg/lake.ts'
import { startSpark } from '../../integration/iceberg/spark.ts'
import { Driver } from '../../services/connect/connectors/iceberg/driver.ts'
import { spawnWorker } from '../../services/connect/support.ts'
import { until } from '../../support/wait.ts'
import { pause } from '../support/script.ts'

/** In the mode `lossy`, a write reaches the server, and its response is lost. */
async function startRelay(target: string) {
  const server = createServer((client) => {
    const upstream = connect(Number(new URL(target).port), '127.0.0.1')
    const close = () => [client, upstream].map((socket) => socket.destroy())
    let losesResponse = false
    for (const socket of [client, upstream]) socket.on('error', close).on('close', close)
    client.on('data', (bytes) => {
      losesResponse ||=
        relay.mode === 'lossy' && /^(POST|PUT \S+\.json) /.test(bytes.toString('latin1', 0, 300))
      return relay.mode === 'down' ? close() : upstream.write(bytes)
    })
    upstream.on('data', (bytes) => (losesResponse ? close() : client.write(bytes)))
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  const relay = { mode: 'up', url: `http://127.0.0.1:${server.address().port}` }
  return relay
}

await using cleanup = new AsyncDisposableStack()
const { path } = cleanup.adopt(temporaryDirectory('sluice-iceberg-'), (directory) => directory.remove())
const lake = cleanup.use(await startLake())
const python = cleanup.use(startReaders(lake))
const sql = cleanup.use(startSpark(lake, python, path))
await sql('SELECT 1')
const catalog = await startRelay(lake.properties.uri)
const bucket = await startRelay(lake.properties['s3.endpoint'])
const cluster = cleanup.adopt(await BrokerCluster.start({ nodes: 1 }), (started) => started.close())
const client = cleanup.use(new Client({ bootstrap: cluster.bootstrap }))
await client.admin.createTopics([{ name: 'events', partitions: 6 }])

const startWorker = async () =>
  cleanup.use(
    await spawnWorker([cluster.bootstrap], {
      'offset.flush.interval.ms': 5_000,
      'heartbeat.interval.ms': 1_000,
    }),
  )
const workers = [await startWorker(), await startWorker(), await startWorker()]
const sinks = { rest: { ...lake.rest, 'iceberg.catalog.uri': catalog.url }, bucket: lake.bucket }
for (const [name, configs] of Object.entries(sinks))
  await workers[0].create(name, {
    ...configs,
    'connector.class': 'IcebergSink',
    topics: 'events',
    'tasks.max': 3,
    'errors.retry.delay.max.ms': 2_000,
    'value.converter.schemas.enable': false,
    'iceberg.catalog.s3.endpoint': bucket.url,
    'iceberg.control.commit.interval-ms': 2_000,
    'iceberg.tables': 'db.t',
    'iceberg.tables.auto-create-enabled': true,
    'iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms': 60_000,
    'iceberg.tables.auto-create-props.write.metadata.previous-versions-max': 5,
  })

const committed = []
let isProducing = true
async function produce() {
  const producer = client.producer({ transactionalId: 'load' })
  const abort = new Error('Every fourth transaction is aborted')
  for (let round = 0; isProducing; round++, await pause(200)) {
    const ids = Array.from({ length: 30 }, (_, index) => round * 30 + index)
    try {
      await producer.transaction(async (transaction) => {
        await Promise.all(
          ids.map((id) => transaction.send('events', { partition: id % 6, value: JSON.stringify({ id }) })),
        )
        if (round % 4 === 3) throw abort
      })
      committed.push(...ids)
    } catch (error) {
      if (error !== abort) throw error
    }
  }
}
const producing = produce()

const observers = [lake.rest, lake.bucket].map((configs) => new Driver(configs))
async function catchUp(what) {
  const count = committed.length
  for (const observer of observers) {
    const hasAll = async () =>
      (await observer.table())?.metadata.snapshots.at(-1)?.summary['total-records'] >= count
    await until(`${count} rows after ${what}`, 180_000, hasAll, 1_000).catch(async (cause) => {
      throw new Error((await workers[0].call('GET /connectors?expand=status')).text, { cause })
    })
  }
  console.log(`Both tables have ${count} rows or more after ${what}`)
}

await catchUp('the start')
for (const index of workers.keys()) {
  await workers[index][Symbol.asyncDispose]()
  workers[index] = await startWorker()
  await catchUp(`a kill of worker ${index}`)
}
for (const index of [1, 2]) {
  workers[index].child.kill('SIGSTOP')
  await pause(25_000)
  workers[index].child.kill('SIGCONT')
  await catchUp(`a freeze of worker ${index}`)
}
for (const [name, relay] of Object.entries({ catalog, bucket }))
  for (const mode of ['lossy', 'down']) {
    relay.mode = mode
    await pause(10_000)
    relay.mode = 'up'
    await catchUp(`the ${name} was ${mode}`)
  }

// It fails if the sink has merged one of its files meanwhile.
const COMPACT = `CALL lake.system.rewrite_data_files(table => 'db.t', options => map('rewrite-all', 'true'))`
const [{ rewritten_data_files_count: rewritten }] = await until('a compaction', 300_000, () =>
  sql(COMPACT).catch((error) => console.log(`Spark tries again after: ${error.message.slice(0, 300)}`)),
)
assert.ok(rewritten > 0)
await pause(10_000)
isProducing = false
await producing
await catchUp(`Spark's compaction of ${rewritten} files`)

for (const name of Object.keys(sinks)) {
  const { tasks } = await workers[0].tasksAre(name, 'RUNNING', 3)
  for (const { message } of tasks.flatMap(({ problems = [] }) => problems)) console.log(`${name}: ${message}`)
}
for (const table of ['db.t', 's3://lake/w/db/t'])
  for (const reader of ['pyiceberg', 'duckdb'])
    assert.deepEqual(idsOf(await python(reader, table)), committed)
assert.deepEqual(idsOf(await sql('SELECT * FROM lake.db.t')), committed)
console.log(`OK: each of ${committed.length} committed records is in both tables once`)
