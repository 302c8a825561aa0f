/** The queries in which MySQL's versions and MariaDB differ. */
import { expect, it } from 'vitest'
import { Server } from '../../../../../src/services/connect/connectors/cdc/mysql/server.ts'

async function open(version: string, rows) {
  const calls = []
  const stopping = new AbortController()
  async function query(sql, values = []) {
    if (sql.includes('GLOBAL VARIABLES')) return { rows: Object.entries({ version, gtid_mode: 'ON' }) }
    calls.push([sql, ...values].join(' '))
    return { rows }
  }
  const database = { run: (work) => work({ query }), close: () => calls.push('close') }
  return { server: await Server.connect(database, stopping.signal), calls, stopping }
}

it.each([
  ['8.1.0', 'SHOW MASTER STATUS', 'a:1,b:2'],
  ['8.2.0', 'SHOW BINARY LOG STATUS', 'a:1,b:2'],
  ['11.4.0-MariaDB', 'SHOW MASTER STATUS', null],
])('reads the status of %s', async (version, sql, gtids) => {
  const { server, calls } = await open(version, [['f', '7', '', 'x,y', 'a:1,\nb:2']])
  const status = await server.fetchStatus()
  expect([status, calls, ['y', 'z'].map(status.logsDatabase)]).toMatchObject([
    { file: 'f', pos: 7, gtids },
    [sql],
    [false, true],
  ])
})

it.each(['9.0.0', '11.4.0-MariaDB'])('needs no query of %s for a position without GTIDs', async (version) => {
  const { server, calls } = await open(version, [])
  expect([await server.hasTransactions({ gtids: null }), calls]).toEqual([true, []])
})

it.each([
  ['9.0.0', 1, 'a:1', true],
  ['9.0.0', 0, 'a:1', false],
  ['MariaDB', '0-1-5', '0-1-5', true],
  ['MariaDB', '0-1-5', '0-1-6', false],
  ['MariaDB', '0-1-5', '1-1-1', false],
])('%s that responds with %s has %s: %s', async (version, response, gtids, has) => {
  const { server } = await open(version, [[response]])
  expect(
    await Promise.all([
      server.hasTransactions({ gtids }),
      server.hasTransaction(gtids),
      server.hasPurged({ gtids }, 'f'),
    ]),
  ).toEqual([has, has, has])
})

it('logs in again once on request, and not after the stop', async () => {
  const { server, calls, stopping } = await open('9.0.0', [])
  await server.query('a')
  server.renewSession()
  await Promise.all([server.query('b'), server.query('c')])
  stopping.abort()
  await expect(server.query('d')).rejects.toThrow('stopping')
  expect(calls).toEqual(['a', 'close', 'b', 'c'])
})
