/** Moves a capture from a server to its replica, whose binlog has other files and positions. */
import assert from 'node:assert/strict'
import { binlogConfig, startWithBinlog } from '../../integration/connectors/cdc-mysql-support.ts'
import { PASSWORD } from '../../integration/connectors/servers.ts'
import { eventually } from '../../services/connect/support.ts'
import { startTask } from './comparison.ts'

const RESET = { mysql: 'RESET BINARY LOGS AND GTIDS', mariadb: 'RESET MASTER' }
const FOLLOW = {
  mysql: (port: number) => `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${port},
    SOURCE_USER = 'app', SOURCE_PASSWORD = '${PASSWORD}', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1`,
  mariadb: (port: number) => `CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = ${port},
    MASTER_USER = 'app', MASTER_PASSWORD = '${PASSWORD}', MASTER_USE_GTID = slave_pos`,
}

export async function failOver(primary): Promise<void> {
  const { flavor } = primary
  await using replica = await startWithBinlog(flavor)
  const offsets = new Map()
  const take = async (server, count: number) => {
    const own = { 'table.include.list': 'shop.moved', 'include.schema.changes': false }
    await using task = await startTask(binlogConfig(server, 'db', own), { offsets })
    return (await task.take(count)).map(({ value }) => `${value.op} ${value.after.id}`)
  }

  await primary.sql(`${RESET[flavor]}; CREATE TABLE moved (id INT PRIMARY KEY); INSERT INTO moved VALUES (1)`)
  await replica.sql(`${RESET[flavor]}; SET GLOBAL server_id = 2; FLUSH BINARY LOGS`)
  assert.deepEqual(await take(primary, 1), ['r 1'])
  await primary.sql('INSERT INTO moved VALUES (2)')
  assert.deepEqual(await take(primary, 1), ['c 2'])
  await assert.rejects(take(replica, 1), /Cannot continue at/)

  await primary.sql('INSERT INTO moved VALUES (3)')
  await replica.sql(`${FOLLOW[flavor](primary.port)}; START REPLICA`)
  const hasCaughtUp = () =>
    replica.sql('SELECT 1 FROM moved WHERE id = 3').then(
      ({ length }) => length,
      () => 0,
    )
  await eventually(hasCaughtUp, 120_000)
  await primary.kill()
  await replica.sql('STOP REPLICA; INSERT INTO moved VALUES (4)')
  assert.deepEqual(await take(replica, 2), ['c 3', 'c 4'])
  console.log(
    `failover_${flavor}: a replica that was behind was refused, and one that had caught up continued`,
  )
}
