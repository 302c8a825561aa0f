/** A running capture: new tables, signals, incremental snapshots, gaps that only the stream shows, and warnings. */
import { expect, it } from 'vitest'
import {
  decodeMessage,
  encodeStatus,
  formatLsn,
  parseLsn,
} from '../../../../../src/services/connect/connectors/cdc/postgres/pgoutput.ts'
import { eventually } from '../../../../support/wait.ts'
import { column, columns, leaf, publication, table } from './catalog.ts'
import { ScriptedServer, serverError, slot, summaryOf, wire } from './scripted-server.ts'

const ALL_ROWS = ['r 1', 'r 2', 'r 3']
const SIGNAL = ['1', 'execute-snapshot', '{"data-collections":["s.t"]}']
const SIGNALLED = {
  'table.include.list': 's.t',
  'signal.data.collection': 's.signals',
  'incremental.snapshot.chunk.size': '2',
}
const signals = (more = {}) => table({ id: 30, name: 'signals', rows: [SIGNAL], ...more })
const other = (more = {}) => table({ id: 20, name: 'u', isPublished: false, ...more })
const INSERT = wire.insert(10, '4', '0', '0')

/** Starts a capture, and passes its snapshot. */
async function follow(config = {}, state = {}) {
  const server = new ScriptedServer(state)
  const source = await server.start(config)
  await source.settle()
  return {
    server,
    source,
    events: async () => (await source.settle()).map(summaryOf),
    status: () => [...source.warnings.values()].join('\n'),
    signal: () => server.commit(wire.relation(signals()), wire.insert(30, ...SIGNAL)),
  }
}

const followSignals = () => follow(SIGNALLED, { tables: [table(), signals()] })

it('publishes a new table as soon as it can, and closes its gap with one snapshot', async () => {
  const { server, events, status } = await follow()
  const unlock = server.on(/IN SHARE MODE/, () => serverError('lock timeout', '55P03'))
  server.tables.push(other())
  expect([await events(), status()]).toEqual([
    [],
    expect.stringMatching(/^s.u cannot be added.*lock timeout/),
  ])
  unlock()
  expect([await events(), status()]).toEqual([ALL_ROWS, ''])
})

it('publishes and reads a table only once the stored offset knows of it', async () => {
  const server = new ScriptedServer({ slot: slot(), tables: [other()] })
  const source = await server.start({}, { lsn: 0x100n })
  const checks = () => server.ran(/"coveredBy"/).length
  await source.poll()
  expect(server.ran(/ADD TABLE/)).toEqual([])
  await eventually(() => checks() > 8)
  expect([server.ran(/ADD TABLE/).length, server.ran(/ORDER BY "id"/).length]).toEqual([1, 0])
  expect((await source.take(3)).map(summaryOf)).toEqual(ALL_ROWS)
})

it.each([
  [/s.u are not captured.*Run as their owner/, { isOwned: false }],
  [/s.u are not captured.*IDENTITY FULL/, { hasIdentity: false }],
  [/s.u are not captured/, {}, { 'publication.autocreate.mode': 'disabled' }],
  [/BYPASSRLS/, { hasRowSecurity: true }],
  [/only where n > 1/, { rowFilter: 'n > 1' }],
  [/key column id/, { isPublished: true, columns: columns({ isGenerated: true }) }],
])('shows %s, and reads a new table once that has ended', async (warning, cause, config = {}) => {
  const { server, events, status } = await follow(config)
  server.tables[1] = other(cause)
  expect([await events(), status()]).toEqual([[], expect.stringMatching(warning)])
  server.tables[1] = other({ isPublished: true })
  expect([await events(), status()]).toEqual([ALL_ROWS, expect.not.stringMatching(warning)])
})

const keyless = (options) => ({ tables: [table({ hasIdentity: false })], publication: publication(options) })
const UNKNOWN = { tables: [table({ columns: columns({}, { typeId: 99 }) })] }

it.each([
  [/refuses updates and deletes of s.t/, keyless({ updates: false })],
  [/^$/, keyless({ updates: false, deletes: false }), { 'skipped.operations': 'u,d' }],
  [/omit n, whose type/, UNKNOWN],
  [/^$/, UNKNOWN, { 'column.exclude.list': 's.t.n' }],
  [/^$/, { slot: slot({ retainedBytes: 2 ** 30 }) }],
  [/retains 1024 MiB.*fill the database's disk/, { slot: slot({ retainedBytes: 2 ** 30 + 1 }) }],
  [/retains 2 MiB.*the slot is lost/, { slot: slot({ retainedBytes: 4e6, safeBytes: 3e6 }) }],
  [/^$/, {}, { 'heartbeat.interval.ms': '1' }],
  [/^$/, {}, { 'heartbeat.interval.ms': '1', 'heartbeat.action.query': 'COMMIT' }],
  [/query has failed.*WRONG/, {}, { 'heartbeat.interval.ms': '1', 'heartbeat.action.query': 'WRONG' }],
])('has the status %s (%#)', async (warning, state, config = {}) => {
  expect((await follow(config, state)).status()).toMatch(warning)
})

const WIDER = { columns: columns({}, {}, column('x', 3)) }

it.each([
  [
    /s.t may be incomplete: it was truncated.*To close/,
    [table()],
    wire.truncate(10),
    { 'skipped.operations': 't' },
  ],
  [/^$/, [table()], wire.truncate(10)],
  [/^$/, [other(), other({ id: 21 })], wire.truncate(20, 21), { 'table.include.list': 's.t' }],
  [/changed under the name s.old/, [table({ name: 'old' })], INSERT],
  [/its partition s.u was detached/, [table(), other()], INSERT],
  [/its column x was dropped.*An incremental/, [table(WIDER)], INSERT],
  [/^$/, [table(WIDER)], INSERT, { 'column.exclude.list': 's.t.x' }],
])('learns %s from the stream (%#)', async (warning, relations, change, config = {}) => {
  const { server, source, status } = await follow(config)
  server.commit(...relations.map(wire.relation), change)
  await source.settle()
  expect(status()).toMatch(warning)
})

it('has no gap for a column and a partition that are newer than the last check', async () => {
  const { server, events, status } = await follow(
    {},
    { tables: [table({ kind: 'p' })], publication: publication({ isViaRoot: true }) },
  )
  server.tables = [table({ kind: 'p', leaves: [leaf(10), leaf(20)], ...WIDER })]
  server.commit(wire.relation(server.tables[0]), wire.relation(other()), INSERT)
  expect([await events(), status()]).toEqual([['c 4'], ''])
})

it('applies a signal from before its table was published once, although the stream has it too', async () => {
  const { server, events, status, signal } = await follow(SIGNALLED)
  server.tables.push(signals({ isPublished: false }))
  expect([await events(), status()]).toEqual([ALL_ROWS, ''])
  for (const expected of [[], ALL_ROWS, ALL_ROWS]) {
    signal()
    expect(await events()).toEqual(expected)
  }
})

it('says if it cannot read the earlier signals, until the next one', async () => {
  const { server, events, status, signal } = await follow(SIGNALLED)
  server.on(/^SELECT \*/, () => serverError('denied'))
  server.tables.push(signals())
  expect([await events(), status()]).toEqual([
    [],
    expect.stringMatching(/s.signals.*denied.*Send them again/),
  ])
  signal()
  expect([await events(), status()]).toEqual([ALL_ROWS, ''])
})

it('reads a chunk once streamed commits are visible, and sends it once the stream has passed it', async () => {
  const { server, source, events, signal } = await followSignals()
  const locks = [[['{"xid":"9"}']]]
  server.on(/pg_locks/, () => locks.pop() ?? [['{"xid":"8"}']])
  const reach = server.on(/^SELECT CASE/, () => [['0/200']])
  server.statements.length = 0
  signal()
  await source.until(() => server.ran(/LIMIT 2/).length > 0)
  expect(await events()).toEqual([])
  expect(server.ran(/pg_locks/)).toHaveLength(2)

  server.commit(wire.relation(table()), wire.delete(10, 'K', '1', null))
  reach()
  server.lsn = 0x200
  expect(await events()).toEqual(['d 1', null, 'r 2', 'r 3'])
  expect(server.ran(/^BEGIN READ ONLY ISOLATION LEVEL READ COMMITTED|^ROLLBACK/)).toHaveLength(4)
  expect(server.ran(/RECURSIVE used/)).toHaveLength(2)
})

it.each([
  ['it has no primary key', { columns: columns({ keyPosition: null }) }],
  ['the publication lacks it', { isPublished: false, isOwned: false }],
  ['it was dropped', { columns: [] }],
])('abandons a snapshot because %s', async (reason, change) => {
  const { server, events, status, signal } = await followSignals()
  server.tables[0] = table(change)
  signal()
  expect([await events(), status()]).toEqual([[], expect.stringContaining(`s.t has stopped: ${reason}`)])
})

it('continues a snapshot after a transient error, with the columns that the stream has', async () => {
  const { server, source, signal } = await followSignals()
  const recover = server.on(/> \(E'2'\)/, () => serverError('shutting down', '57P01'))
  signal()
  await expect(source.take(3)).rejects.toThrow('shutting down')
  recover()
  server.tables[0] = table({ columns: columns({}, { isPublished: false }) })
  expect((await source.take(1)).map(({ value }) => value.after)).toEqual([{ id: 3 }])
})

it("allows a null that is older than a NOT NULL, but never in a delete's key", async () => {
  const { server, source } = await follow(
    {},
    { tables: [table({ columns: columns({}, { isRequired: true }) })] },
  )
  server.commit(
    wire.origin('east', 5),
    wire.relation(table()),
    wire.insert(10, '4', null),
    wire.delete(10, 'K', null, '1'),
  )
  const [{ value, valueSchema }, { error }] = await source.take(2)
  expect(value).toMatchObject({ after: { id: 4, n: null }, source: { origin: 'east', origin_lsn: 5n } })
  expect(valueSchema.fields[1].schema.fields.map(({ schema }) => schema.optional)).toEqual([false, true])
  expect(error.message).toMatch(/lacks the key column id of s.t/)
})

it.each([
  [INSERT, /table 10 without describing it/],
  [Buffer.from('?'), /unknown type "\?"/],
])('stops at a message that it cannot use: %#', async (message, reason) => {
  const { server, source } = await follow()
  server.commit(message)
  await expect(source.take(1)).rejects.toThrow(reason)
})

it('responds to a keepalive on request, and serves a signal without waiting for the next check', async () => {
  const server = new ScriptedServer({ tables: [signals()] })
  const source = await server.start({ ...SIGNALLED, 'status.update.interval.ms': '3600000' })
  await source.poll()
  await eventually(() => server.ran(/"coveredBy"/).length === 2)
  server.lsn = 0x200
  server.keepalive(true)
  await eventually(() => server.statuses.at(-1)?.readBigUInt64BE(1) === 0x200n)
  expect([server.statuses.at(-1).readBigUInt64BE(9), server.statuses.at(-1)[33]]).toEqual([0n, 0])

  server.tables.push(table())
  server.commit(wire.relation(signals()), wire.insert(30, ...SIGNAL))
  expect((await source.take(3)).map(summaryOf)).toEqual(ALL_ROWS)
})

it('encodes status updates and LSNs', () => {
  const numbers = ['01', '02', '02', '03e8'].map((hex) => hex.padStart(16, '0')).join('')
  expect(encodeStatus(1n, 2n, Date.UTC(2000, 0) + 1, true).toString('hex')).toBe(`72${numbers}01`)
  expect(decodeMessage(Buffer.from('k'.padEnd(18, '\0')))).toEqual({ type: 'keepalive', needsReply: false })
  expect([parseLsn('1B/F0000002'), formatLsn(0x1bf0000002n)]).toEqual([0x1bf0000002n, '1B/F0000002'])
})
