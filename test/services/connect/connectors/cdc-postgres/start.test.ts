/** How a capture starts: its publication, slot and snapshot, and the server's history. */
import { describe, expect, it } from 'vitest'
import { postgresSource } from '../../../../../src/services/connect/connectors/cdc/postgres/connector.ts'
import { columns, publication, scopeOf, table } from './catalog.ts'
import { ScriptedServer, serverError, slot, summaryOf, wire } from './scripted-server.ts'

const MODE = 'publication.autocreate.mode'
const ALL_ROWS = ['r 1', 'r 2', 'r 3']

/** Runs a task until it is idle. */
async function run(server, config = {}, offset = undefined) {
  const source = await server.start(config, offset)
  const records = await source.settle().finally(source.stop)
  return {
    events: records.map(summaryOf),
    offset: source.offset(),
    warnings: Object.fromEntries(source.warnings),
  }
}

it("publishes the tables, creates the slot, and reads only captured columns in the slot's view", async () => {
  const server = new ScriptedServer({ publication: null, tables: [table({ isPublished: false })] })
  const { events, warnings } = await run(server, { 'column.exclude.list': '.*', 'snapshot.fetch.size': '2' })
  expect([events.length, warnings]).toEqual([3, {}])
  expect(
    server
      .ran(/^(CREATE| ALTER|BEGIN|SELECT FROM|DECLARE|FETCH|CLOSE|COMMIT|START|TIMELINE)/)
      .map((text) => text.trim().replaceAll('  ', ' ')),
  ).toEqual([
    'CREATE PUBLICATION "dbz_publication" WITH (publish_via_partition_root = false)',
    'ALTER PUBLICATION "dbz_publication" ADD TABLE ONLY "s"."t"',
    'CREATE_REPLICATION_SLOT "debezium" LOGICAL pgoutput EXPORT_SNAPSHOT',
    "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT 'view'",
    'SELECT FROM ONLY "s"."t" LIMIT 0',
    'DECLARE sluice NO SCROLL CURSOR FOR SELECT "id",NULL FROM ONLY "s"."t" WHERE (true) ORDER BY "id"',
    ...['FETCH 2 FROM sluice', 'FETCH 2 FROM sluice', 'CLOSE sluice', 'COMMIT'],
    expect.stringContaining('START_REPLICATION SLOT "debezium" LOGICAL 0/100 '),
  ])
})

it.each([
  [{ [MODE]: 'all_tables' }, /FOR ALL TABLES WITH .* = false/],
  [{ 'table.include.list': 's.t' }, /"id","n" FROM "s"."t"/],
  [{ 'slot.failover': 'true' }, /FAILOVER/],
])('with %j runs %s', async (config, statement) => {
  const server = new ScriptedServer({
    publication: null,
    tables: [table({ kind: 'p' }), table({ id: 20, name: 'u', ancestorIds: [10] })],
  })
  await run(server, config)
  expect(server.ran(statement)).toHaveLength(1)
})

it.each([
  [/autocreate.mode is disabled/, { publication: null }, { [MODE]: 'disabled' }],
  [
    /without a primary key/,
    { publication: null, tables: [table({ hasIdentity: false })] },
    { [MODE]: 'all_tables' },
  ],
  [/slot debezium exists, but the publication/, { publication: null, slot: slot() }, {}],
  [/in use by the server process 4/, { slot: slot({ activePid: 4 }) }, {}],
])('stops with %s', async (message, state, config) => {
  await expect(run(new ScriptedServer(state), config)).rejects.toThrow(message)
})

it.each([
  [/^CREATE PUB/, serverError('denied'), /^Error.*denied/],
  [/ADD TABLE/, serverError('denied'), /^Error.*denied/],
  [/pg_relation_filenode/, [['{"id":10}']], /^Retriable.*"s"."t" was rewritten/],
  [/^START/, serverError('active', '55006'), /^Retriable.*set slot.name/],
  [/^START/, [], /^Retriable.*has ended the replication/],
])('fails after %s', async (statement, response, message) => {
  const server = new ScriptedServer({ publication: null, tables: [table({ isPublished: false })] })
  server.on(statement, () => response)
  expect(await run(server).catch(String)).toMatch(message)
})

it('shares a publication with a connector that is faster', async () => {
  const server = new ScriptedServer({ publication: null, tables: [table({ isPublished: false })] })
  server.on(
    /^CREATE PUB/,
    () => Object.assign(server, { publication: publication() }) && serverError('exists'),
  )
  server.on(/ADD TABLE/, () => Object.assign(server, { tables: [table()] }) && serverError('exists'))
  expect((await run(server)).events).toEqual(ALL_ROWS)
})

it.each([
  ['initial', ALL_ROWS, []],
  ['always', ALL_ROWS, ALL_ROWS],
  ['no_data', [], []],
  ['never', [], []],
])('with snapshot.mode=%s reads %j, and after a restart %j', async (mode, ...expected) => {
  const server = new ScriptedServer()
  const first = await run(server, { 'snapshot.mode': mode })
  const second = await run(server, { 'snapshot.mode': mode }, { ...first.offset, signal_offsets: '{"a":1}' })
  expect([first.events, second.events]).toEqual(expected)
  expect(second.offset.signal_offsets).toBe('{"a":1}')
})

it('takes a snapshot alone without a slot, and continues it', async () => {
  const server = new ScriptedServer()
  const config = { 'snapshot.mode': 'initial_only', 'max.batch.size': '1', 'table.include.list': 's.t,s.x' }
  const first = await server.start(config)
  await first.take(1)
  await first.stop()
  server.lsn++
  const second = await server.start(config, first.offset())
  expect((await second.take(2)).map(summaryOf)).toEqual(['r 2', 'r 3'])
  expect([second.offset().lsn, [...second.warnings.keys()], server.slot]).toEqual([
    0x100n,
    ['table.include.list'],
    null,
  ])
})

it('closes gaps only for the tables that a continued snapshot reads whole, and reads those that it has passed afterwards', async () => {
  const server = new ScriptedServer()
  const first = await server.start({ 'max.batch.size': '1' })
  await first.take(1)
  await first.stop()
  const added = (id, name) => table({ id, name, isPublished: false, rows: [[String(id), '0']] })
  server.tables = [added(30, 'z'), table({ columns: columns({}, { name: 'm' }) }), added(20, 'a')]
  const { events, warnings } = await run(server, {}, first.offset())
  expect(events).toEqual(['r 2', 'r 3', 'r 30', 'r 20'])
  expect(Object.keys(warnings)).toEqual(['a gap in s.t'])
  expect(server.ran(/IN SHARE MODE/)).toHaveLength(2)
})

it('replaces a lost slot on request, and keeps the gap', async () => {
  const server = new ScriptedServer({ slot: slot({ isLost: true }) })
  const config = { 'snapshot.mode': 'when_needed', 'offset.mismatch.strategy': 'trust_slot' }
  const { events, warnings } = await run(server, config, { lsn: 1n })
  expect(events).toEqual(ALL_ROWS)
  expect(warnings['a gap in s.t']).toMatch(/the slot debezium has been invalidated.*To close the gap/)
  expect(server.ran(/pg_drop_repl|^CREATE_REPL/)).toHaveLength(2)
})

it.each([
  [{ server: 'q' }, { lsn: 1 }, /must be \{"server":"p"\}/],
  [{ server: 'p' }, {}, /needs an lsn/],
  [{ server: 'p' }, { lsn: '0/1' }, /lsn must be an integer/],
])('refuses to store %j %j, but not to delete it', (partition, offset, message) => {
  expect(() => postgresSource.checkOffset(scopeOf().config, partition, offset)).toThrow(message)
  expect(() => postgresSource.checkOffset(scopeOf().config, partition, null)).not.toThrow()
})

describe("the server's history", () => {
  const SECOND = '1\t0/50\tno recovery target specified\n'
  const forkAt = (lsn) => ({ timeline: '3', file: `${SECOND}\n2\t${lsn}\tno recovery target specified\n` })
  const OWN = [0x118, 0x118]
  const OTHER = /are not those that were captured/

  /** On timeline 2, one transaction commits from 0/118 to 0/120. Then the server restarts, and writes much more. */
  async function restart(identity, commit) {
    const server = new ScriptedServer()
    Object.assign(server.identity, { timeline: '2', file: SECOND })
    const source = await server.start({ 'max.batch.size': '1' })
    await source.settle()
    const before = source.offset()
    server.commit(wire.relation(table()), wire.insert(10, '4', '0'))
    await source.take(1)
    const inside = source.offset()
    await source.settle()
    await source.stop()

    server.lsn = 0x1000
    Object.assign(server.identity, { startTime: '2' }, identity)
    server.on(/peek_binary/, () => (commit ? [[wire.commit(...commit).toString('hex')]] : []))
    return { server, offsets: { before, inside, after: source.offset() } }
  }

  it.each([
    ['after', {}, OWN],
    ['after', forkAt('0/120'), OWN],
    ['after', { ...forkAt('0/60'), startTime: '1' }, null],
    ['after', {}, null, '0/119'],
    ['after', {}, [0x119, 1], '0/120'],
    ['before', forkAt('0/100'), [0xff, 1]],
    ['inside', forkAt('0/120'), OWN],
  ])('is continued %s a transaction: %j', async (place, identity, commit, confirmedLsn = '0/10') => {
    const { server, offsets } = await restart(identity, commit)
    server.slot = slot({ confirmedLsn })
    const { events, warnings } = await run(server, {}, offsets[place])
    expect([events, warnings]).toEqual([[], {}])
  })

  it.each([
    ['after', /system id 8, but the stored offset is from 7/, { systemId: '8' }, OWN],
    ['after', /left timeline 2 at 0\/11F, before the stored offset 0\/120/, forkAt('0/11F'), OWN],
    ['inside', /left timeline 2 at 0\/118/, forkAt('0/118'), OWN],
    ['after', /timeline 1 does not descend from timeline 2/, { timeline: '1' }, OWN],
    ['after', /timeline 2 does not descend/, { file: '1\t0/60\t' }, OWN],
    ['after', /timeline 3 does not descend/, { timeline: '3' }, OWN],
    ['after', OTHER, {}, null, '0/118'],
    ['after', OTHER, {}, [0x110, 0x118]],
    ['inside', OTHER, {}, [0x118, 1], '0/100'],
    ['before', OTHER, {}, [0x100, 1]],
  ])('has diverged %s a transaction: %s', async (place, message, identity, commit, confirmedLsn = '0/10') => {
    const { server, offsets } = await restart(identity, commit)
    server.slot = slot({ confirmedLsn })
    await expect(run(server, {}, offsets[place])).rejects.toThrow(message)
  })

  it('is replaced together with the position, so that a crash does not skip the new snapshot', async () => {
    const { server, offsets } = await restart({ systemId: '8' }, null)
    const recover = server.on(/^DECLARE/, () => serverError('crashed'))
    const source = await server.start({ 'snapshot.mode': 'when_needed' }, offsets.after)
    await expect(source.take(1)).rejects.toThrow('crashed')
    recover()
    expect(await run(server, {}, source.offset())).toMatchObject({
      events: ALL_ROWS,
      warnings: { 'a gap in s.t': expect.stringContaining('system id 8') },
    })
  })

  it('is read again when a standby is promoted, and needs no history file', async () => {
    const server = new ScriptedServer()
    Object.assign(server.identity, { isStandby: true, timeline: '2' })
    server.on(/^TIMELINE/, () => serverError('no such file', '58P01'))
    const source = await server.start()
    await source.settle()
    server.on(/pg_control_checkpoint/, () => [[]])
    await expect(source.take(1)).rejects.toThrow('left timeline 2')
  })
})
