/**
 * Kills workers, brokers and the database 20 times under a capture, and compares the copy that a JDBC sink makes.
 *
 *   npm run interop -- cdc-kills [postgres|mysql|mariadb…]
 *
 * It needs the servers of `.ci/connector-servers` and `.ci/mariadb`. It exits with 1 for a lost or repeated change.
 */
import assert from 'node:assert/strict'
import { runCaptureKills } from '../../integration/connectors/cdc-kills.ts'
import { startWithBinlog } from '../../integration/connectors/cdc-mysql-support.ts'
import { startPostgres } from '../../integration/connectors/servers.ts'

const named = process.argv.slice(2)
for (const name of named.length > 0 ? named : ['postgres', 'mysql', 'mariadb']) {
  await using cleanup = new AsyncDisposableStack()
  const keep = (server) => cleanup.adopt(server, server.close)
  const source = keep(await (name === 'postgres' ? startPostgres() : startWithBinlog(name)))
  const target = keep(await startPostgres())

  const size = { rows: 20_000, kills: 20, brokers: 3 }
  const duringSnapshot = await runCaptureKills({ source, target }, size, (line) =>
    console.log(`${name}: ${line}`),
  )
  console.log(`${name}: ${duringSnapshot} of the kills were during the snapshot`)
  assert(duringSnapshot > 0, 'The snapshot ended before the first kill. Raise the number of rows')
}
