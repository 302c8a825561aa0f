/**
 * A worker's peak memory while the JDBC source copies a table and one ten times as large: `npm run bench -- connector-memory [ROWS]`.
 * Needs Linux and CONNECTOR_SERVERS.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../src/client/index.ts'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { insertOrders, ordersTable } from '../../test/integration/connectors/pipeline.ts'
import { startMysql } from '../../test/integration/connectors/servers.ts'
import { spawnWorker } from '../../test/services/connect/support.ts'
import { memoryMiB } from '../../test/support/process-usage.ts'
import { eventually } from '../../test/support/wait.ts'

const rowsMax = Number(process.argv[2] ?? 1_000_000)

await using cleanup = new AsyncDisposableStack()
const mysql = cleanup.adopt(await startMysql(), (server) => server.close())
const cluster = cleanup.adopt(await BrokerCluster.start({ nodes: 1 }), (started) => started.close())
const client = cleanup.use(new Client({ bootstrap: cluster.bootstrap }))
for (const rows of [rowsMax / 10, rowsMax]) {
  const table = `orders${rows}`
  await mysql.sql(ordersTable(table))
  await insertOrders(mysql, table, 0, rows)
  // One reads pages, and the other a cursor.
  for (const mode of ['incrementing', 'bulk']) {
    const topic = mode + table
    const storage = ['config', 'offset', 'status'].map((name) => [
      `${name}.storage.topic`,
      `${topic}-${name}`,
    ])
    await using worker = await spawnWorker([cluster.bootstrap], {
      'group.id': topic,
      ...Object.fromEntries(storage),
    })
    await worker.create('source', {
      ...mysql.config,
      'connector.class': 'JdbcSource',
      'value.converter.schemas.enable': false,
      'table.whitelist': table,
      'topic.prefix': mode,
      mode,
      'incrementing.column.name': 'id',
      'incrementing.gap.timeout.ms': 0,
      'poll.interval.ms': 3_600_000,
      'batch.max.rows': 1000,
    })
    await eventually(async () => {
      await sleep(500)
      const [end] = await client.admin.listOffsets([{ topic, partition: 0 }], 'latest').catch(() => [])
      return end?.offset === rows
    }, 600_000)
    console.log(`${mode}, ${rows} rows: ${memoryMiB(worker.child.pid, 'VmHWM')} MiB`)
  }
}
