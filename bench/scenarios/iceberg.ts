/**
 * A worker copies JSON records of 200 bytes to a table in a directory, with the default configs and the column of Kafka's fields:
 * `npm run bench -- iceberg [ROWS]`. Its CPU time includes the consumer, the converter and the merges. Needs Linux.
 */
import { randomBytes } from 'node:crypto'
import { Client } from '../../src/client/index.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { Driver } from '../../test/services/connect/connectors/iceberg/driver.ts'
import { spawnWorker } from '../../test/services/connect/support.ts'
import { cpuSeconds, memoryMiB } from '../../test/support/process-usage.ts'
import { until } from '../../test/support/wait.ts'

const RECORD_BYTES = 200
const rows = Number(process.argv[2] ?? 2_000_000)
if (!(Number.isInteger(rows) && rows > 0)) throw new Error('ROWS must be a positive integer')

await using cleanup = new AsyncDisposableStack()
const { path } = cleanup.adopt(temporaryDirectory('sluice-iceberg-'), (directory) => directory.remove())
const cluster = cleanup.adopt(await BrokerCluster.start({ nodes: 1 }), (started) => started.close())
const client = cleanup.use(new Client({ bootstrap: cluster.bootstrap }))
await client.admin.createTopics([{ name: 'orders', partitions: 3 }])
const producer = client.producer()
let sent = 0

function send() {
  const id = sent++
  const order = {
    id,
    shop: id % 100,
    user: `user-${id % 9_973}`,
    price: (id % 5_000) / 100,
    paid: id % 3 === 0,
    state: 'shipped',
    note: '',
  }
  order.note = randomBytes(RECORD_BYTES / 2)
    .toString('hex')
    .slice(JSON.stringify(order).length)
  return producer.send('orders', { value: JSON.stringify(order) })
}
while (sent < rows) await Promise.all(Array.from({ length: 5_000 }, send))

for (const [partitions, tasks] of [
  [1, 1],
  [100, 1],
  [100, 3],
]) {
  const name = `p${partitions}-t${tasks}`
  const table = {
    'iceberg.catalog.type': 'hadoop',
    'iceberg.catalog.warehouse': path,
    'iceberg.tables': name,
  }
  const observer = new Driver(table)
  const hasAll = async () =>
    Number((await observer.table())?.metadata.snapshots.at(-1)?.summary['total-records']) === sent
  await using worker = await spawnWorker([cluster.bootstrap], {
    'group.id': name,
    'allowed.directories': path,
    'offset.flush.interval.ms': 60_000,
    'heartbeat.interval.ms': 1_000,
  })
  const cpuBefore = cpuSeconds(worker.child.pid)
  await worker.create(name, {
    ...table,
    'connector.class': 'IcebergSink',
    topics: 'orders',
    'tasks.max': tasks,
    'value.converter.schemas.enable': false,
    'iceberg.tables.auto-create-enabled': true,
    'iceberg.tables.kafka-column': '_kafka',
    'iceberg.tables.default-partition-by': partitions === 1 ? '' : 'shop',
  })
  await until('every row', 900_000, hasAll, 500)
  const rate = Math.round(sent / (cpuSeconds(worker.child.pid) - cpuBefore))

  // Right after a commit, a record waits longest.
  const sentMs = performance.now()
  await send()
  await until('one more row', 120_000, hasAll, 500)
  const delay = Math.round((performance.now() - sentMs) / 1_000)
  console.log(
    `${partitions} table partitions, ${tasks} tasks: ${rate} rows per CPU second, peak ${memoryMiB(worker.child.pid, 'VmHWM')} MiB, queryable after ${delay} s`,
  )
}
