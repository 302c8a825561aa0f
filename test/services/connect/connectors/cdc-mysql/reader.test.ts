/** Snapshots, positions and keys, on a scripted server. */
import { describe, expect, it } from 'vitest'
import { change, commit, event, heartbeat, insert, payload, query, UUID, xaPrepare } from './events.ts'
import { Scene, streaming } from './scene.ts'
import { serverError, table } from './scripted-server.ts'

const SINGLY = { 'max.batch.size': 1, 'snapshot.fetch.size': 2 }
const NO_GTIDS = { gtid_mode: 'OFF' }
const SERVERS = [
  ['mysql', {}],
  ['mysql', NO_GTIDS],
  ['mariadb', {}],
]
const SIGNALS = {
  'signal.data.collection': 'shop.signals',
  'table.include.list': 'shop.t',
  'incremental.snapshot.chunk.size': 2,
}
const signal = (op = 'c') =>
  change(op, 'signals', [[1, 'execute-snapshot', '{"data-collections":["shop.t"]}']], {
    columns: ['id', 'type', 'data'],
  })

describe('a snapshot', () => {
  const TIMEOUT = 'SET lock_wait_timeout = 10'
  const BEGIN = 'SET TRANSACTION,START'

  it.each([
    ['mysql', {}, [], `${TIMEOUT},FLUSH,${BEGIN},UNLOCK`],
    [
      'mysql',
      {},
      [[/^FLUSH/, serverError(1227)]],
      `${TIMEOUT},FLUSH,${TIMEOUT},LOCK TABLES \`shop\`.\`t\` READ,${BEGIN},UNLOCK`,
    ],
    ['mysql', { 'snapshot.locking.mode': 'none' }, [], BEGIN],
    ['mariadb', {}, [], BEGIN],
  ])('of %s takes its locks in order (%#)', async (flavor, more, overrides, expected) => {
    const scene = new Scene(flavor)
    scene.server.overrides = overrides
    expect(await scene.start({ ...more, 'snapshot.mode': 'initial_only' })).toEqual(['r 1'])
    const steps = /^(SET lock.*|SET TRANSACTION|LOCK.*|FLUSH|START|UNLOCK|SELECT 1|COMMIT|DUMP.*)/gm
    expect(scene.server.statements.join('\n').match(steps).join()).toBe(`${expected},DUMP 0,SELECT 1,COMMIT`)
    expect(scene.offset).toMatchObject({ file: 'binlog.000002', pos: 28, file_id: '1-1000' })
  })

  it.each([
    [/^FLUSH/, 1205, /^MySQL.*error 1205/],
    [/^SELECT 1/, 1146, /^Cannot read shop.t for the snapshot/],
    [/^SELECT 1/, 1030, /^MySQL.*error 1030/],
    [/^SELECT \*/, 1030, /error 1030/],
  ])('fails if %s returns the error %i', async (pattern, number, message) => {
    const scene = new Scene()
    scene.server.overrides = [[pattern, serverError(number)]]
    await expect(scene.start()).rejects.toThrow(message)
  })

  it.each([
    [{}, ['r 3', 'r 4', 'r 0', 'c 9']],
    [{ 'table.include.list': 'shop.v,shop.u' }, ['r 0', 'r 2', 'r 3', 'r 4', 'c 9']],
  ])('continues after its last row and keeps its position, with %j', async (more, rest) => {
    const scene = new Scene()
    Object.assign(scene.server.tables, { u: table([2, 3, 4]), v: table([0]) })
    expect(await scene.start(SINGLY, 2)).toEqual(['r 1', 'r 2'])
    scene.server.commit(insert('u', 9))
    expect(await scene.start({ ...SINGLY, ...more })).toEqual(rest)
    expect(scene.server.statements.filter((sql) => sql.startsWith('START'))).toHaveLength(2)
  })

  it('still owes a table that it may no longer read when it continues', async () => {
    const scene = new Scene()
    scene.server.tables.u = table([2])
    await scene.start(SINGLY, 1)
    scene.server.tables.u.access = 'hidden'
    expect(await scene.start()).toEqual([])
    scene.server.tables.u.access = 'all'
    expect(await scene.start()).toEqual(['r 2'])
  })

  it("maps the columns of the user's query by name", async () => {
    const scene = await streaming('mysql', {
      'snapshot.select.statement.overrides': 'shop.t',
      'snapshot.select.statement.overrides.shop.t': 'SELECT n, id FROM `shop`.`t`',
    })
    expect(scene.records[0].value.after).toEqual({ id: 0, n: 1 })
  })

  it('is skipped with no_data, and repeated with always', async () => {
    const scene = await streaming('mysql', { 'snapshot.mode': 'no_data', 'include.schema.changes': true })
    expect(scene.records).toMatchObject([{ partition: 0, value: { ddl: 'CREATE TABLE' } }])
    expect([await scene.start({ 'snapshot.mode': 'always' }), scene.gaps]).toEqual([
      ['r 1'],
      ['shop.t deletes'],
    ])
  })

  it.each([
    ['8.1.0', 'SHOW MASTER STATUS'],
    ['8.2.0', 'SHOW BINARY LOG STATUS'],
  ])('of MySQL %s uses %s', async (version, sql) => {
    expect((await streaming('mysql', {}, { version })).server.statements).toContain(sql)
  })
})

describe.each(SERVERS)('the stream of %s %j', (flavor, variables) => {
  it('continues inside a transaction', async () => {
    const scene = await streaming(flavor, {}, variables)
    await scene.stop()
    scene.server.commit(insert('t', 2, 3), heartbeat, insert('t', 4))
    expect(await scene.start(SINGLY, 1)).toEqual(['c 2', 'c 3'])
    expect(scene.offset).toMatchObject({ event: 2, row: 2 })
    scene.offset.row = 1
    expect(await scene.start(SINGLY, 2)).toEqual(['c 3', 'c 4'])
    expect(scene.offset).toMatchObject({ event: 4, row: 1 })
    expect([await scene.start(), scene.offset.event]).toEqual([[], undefined])
  })

  it('passes the changes of other tables once a second, and sends heartbeats', async () => {
    const scene = await streaming(
      flavor,
      { ...SIGNALS, 'heartbeat.interval.ms': 500, 'heartbeat.action.query': 'DO 1' },
      variables,
    )
    scene.server.commit(insert('u', 1))
    await scene.pass(0)
    expect(scene.offset.pos).toBe(28)
    await scene.pass(1)
    expect(scene.offset.pos).toBe(scene.server.pos)
    expect(scene.records.filter(({ topic }) => topic.includes('heartbeat'))).toHaveLength(4)
    expect(scene.server.statements.filter((sql) => sql === 'DO 1')).toHaveLength(4)
    expect(scene.server.statements.join()).toContain('@source_heartbeat_period = 500000000')
  })

  it('reads chunks for a signal, without the rows that changed meanwhile', async () => {
    const scene = await streaming(flavor, SIGNALS, variables)
    scene.server.tables.t = table([1, 2, 3, 4])
    scene.server.commit(signal(), signal('d'))
    scene.server.commit(change('d', 't', [[2, 0]]))
    expect(await scene.pass()).toEqual(['d 2', 'r 1', 'r 3', 'r 4'])
    expect(scene.records.at(-1).valueSchema).toBe(scene.records.at(-3).valueSchema)
    expect(scene.server.statements.some((sql) => sql.endsWith('FOR SHARE'))).toBe(variables === NO_GTIDS)
  })

  it('stops at another file of the same name, or takes a snapshot if it may', async () => {
    const scene = await streaming(flavor, {}, variables)
    scene.server.createdSeconds++
    await expect(scene.start()).rejects.toThrow(/binlog.000002:28: another binlog of that name/)
    expect([await scene.start({ 'snapshot.mode': 'when_needed' }), scene.gaps]).toEqual([
      ['r 1'],
      ['shop.t deletes'],
    ])
  })
})

describe.each(['mysql', 'mariadb'])('a position with GTIDs of %s', (flavor) => {
  const unpurged = [
    [/gtid_purged/, [[0]]],
    [/POS\(\?, 4\)/, [['0-1-1']]],
  ]
  const afterChange = async () => {
    const scene = await streaming(flavor)
    scene.server.commit(insert('t', 2))
    await scene.pass()
    await scene.stop()
    return scene
  }

  it.each([
    [{ lastGtid: 1 }, /lacks transactions/],
    [{ pos: 100 }, /has given the GTIDs/],
    [{ file: 'binlog.000001', overrides: unpurged }, /has given the GTIDs/],
    [
      { file: 'binlog.000003', createdSeconds: 5, overrides: [[/BINARY LOGS/, [['binlog.000002', 999]]]] },
      /another binlog/,
    ],
    [{ overrides: [[/DUMP 9/, serverError(1236, 'has purged')]] }, /no longer has that part/],
    [{ overrides: [[/DUMP 9/, serverError(1236, 'has diverged')]] }, /lacks transactions/],
    [
      { overrides: [[/DUMP 9/, serverError(1236, 'same server_uuid')]] },
      /Another reader has the database.server.id 9/,
    ],
    [{ overrides: [[/DUMP 9/, serverError(4052)]] }, /Another reader/],
    [{ overrides: [[/DUMP 9/, serverError(1236)]] }, /^MySQL at/],
    [{ overrides: [[/DUMP 9/, serverError(1030, 'position diverged')]] }, /^MySQL at/],
  ])('is refused (%#)', async (state, message) => {
    const scene = await afterChange()
    Object.assign(scene.server, state)
    await expect(scene.start()).rejects.toThrow(message)
  })

  it.each([
    ['after its file was purged', { file: 'binlog.000003' }, {}],
    [
      'on another server',
      { createdSeconds: 5 },
      flavor === 'mysql' ? { server_uuid: 'b' } : { server_id: 2 },
    ],
  ])('continues %s', async (_, state, variables) => {
    const scene = await afterChange()
    Object.assign(Object.assign(scene.server, state).variables, variables)
    scene.server.commit(insert('t', 3))
    expect(await scene.start()).toEqual(['c 3'])
    expect(scene.offset.gtids).toBe(flavor === 'mysql' ? `${UUID}:1-3` : '0-1-3')
  })

  it('waits for its last transaction to become visible, and needs no identity', async () => {
    const scene = await afterChange()
    delete scene.offset.file_id
    scene.server.lastGtid--
    scene.clock.schedule(500, () => scene.server.lastGtid++)
    expect([await scene.start(), scene.offset.file_id]).toEqual([[], '1-1000'])
  })

  it('includes the transaction that it is inside of', async () => {
    const scene = await afterChange()
    scene.server.commit(insert('t', 3), insert('t', 4))
    await scene.start(SINGLY, 1)
    Object.assign(scene.server, { lastGtid: 2, overrides: [[/binlog_state/, [['0-2-9,0-1-2']]]] })
    await expect(scene.start()).rejects.toThrow(/lacks transactions/)
  })

  it('holds a chunk back until queries see it', async () => {
    const scene = await streaming(flavor, SIGNALS)
    const earlier = Object.entries({ binlog_snapshot_file: 'binlog.000001', binlog_snapshot_position: 999 })
    scene.server.overrides = [
      [/GTID_SUBSET/, [[0]]],
      [/binlog_snapshot/, earlier],
    ]
    scene.server.commit(signal())
    expect(await scene.pass()).toEqual([])
    scene.server.overrides = []
    expect(await scene.pass()).toEqual(['r 1'])
  })
})

describe('a chunk', () => {
  it.each([
    [{ indexes: {} }, /needs a primary key/],
    [{ access: 'some' }, /may not select all/],
    [{ columns: [] }, /does not exist/],
  ])('of a table with %j is abandoned', async (state, message) => {
    const scene = await streaming('mysql', SIGNALS)
    Object.assign(scene.server.tables.t, state)
    scene.server.commit(signal())
    expect([await scene.pass(), scene.status]).toEqual([[], expect.stringMatching(message)])
  })

  it.each(['its commit', 'a new snapshot'])('waits for a prepared XA transaction, until %s', async (end) => {
    const scene = await streaming('mysql', SIGNALS)
    scene.server.log([insert('t', 2), "XA END X'01',X'',1", xaPrepare(false)], false)
    scene.server.commit(signal())
    expect([await scene.pass(), scene.status]).toEqual([['c 2'], expect.stringMatching(/shop.t waits.*XA/)])

    scene.server.tables.t = table([1, 2])
    if (end === 'its commit') scene.server.run("XA COMMIT X'01',X'',1")
    else {
      await scene.start({ ...SIGNALS, 'snapshot.mode': 'always' })
      scene.server.commit(signal())
    }
    expect([await scene.pass(), scene.status]).toEqual([['r 1', 'r 2'], expect.not.stringMatching(/XA/)])
  })

  it('keeps a row whose change has no event', async () => {
    const scene = await streaming('mysql', { ...SIGNALS, 'skipped.operations': 'u' })
    scene.server.commit(signal())
    scene.server.commit(change('u', 't', Array(2).fill([1, 0])))
    expect(await scene.pass()).toEqual(['r 1'])
  })

  it('outlasts a transient error, but not the exclusion of its table', async () => {
    const scene = await streaming('mysql', SIGNALS)
    scene.server.overrides = [[/LIMIT 2/, serverError(1205)]]
    scene.server.commit(signal(), insert('t', 2))
    await expect(scene.pass()).rejects.toThrow(/error 1205/)
    await scene.start({ 'table.exclude.list': 'shop.t' })
    expect(scene.status).toMatch(/shop.t has stopped: it is no longer captured/)
  })
})

it.each([{}, NO_GTIDS])(
  "continues inside a compressed transaction, without Debezium's event count: %j",
  async (variables) => {
    const scene = await streaming('mysql', {}, variables)
    await scene.stop()
    scene.server.log([payload([query('BEGIN'), ...insert('t', 2, 3), insert('t', 4)[1], commit])])
    expect(await scene.start(SINGLY, 1)).toEqual(['c 2', 'c 3'])
    expect([scene.offset.payload_event, scene.offset.event]).toEqual([2, undefined])
    expect([await scene.start(SINGLY, 1), scene.offset.payload_event]).toEqual([['c 4'], 3])
    expect([await scene.start(), scene.offset.pos]).toEqual([[], scene.server.pos])
  },
)

it.each([
  ['DELETE FROM t', /a change of shop.t was logged as its statement/],
  ['SELECT f()', /a change of unknown tables/],
  [change('u', 't', [], { present: 1 }), /in shop.t, the rows lack columns/],
  [change('c', 't', [], { columns: [], key: [] }), /in shop.t, its columns have no names/],
  [change('c', 't', [[1]]), /ends too early/],
  [[insert('t')[0], { ...insert('t')[1], type: 166 }], /rows are compressed/],
  [insert('t', 2)[1], /inside a transaction/],
  [event(26), /incident/],
  [event(99), /type 99 is unknown/],
  [payload([commit], { extraBytes: 1 }), /Cannot continue.*corrupt/],
])('stops at what it cannot read (%#)', async (events, message) => {
  const scene = await streaming()
  scene.server.commit(events)
  await expect(scene.pass()).rejects.toThrow(message)
})

describe('the key', () => {
  it.each([
    [{ z: ['n'], a: ['id'] }, ['n'], ['n']],
    [{ z: ['n', 'id'], a: ['id', 'n'] }, ['n', 'id'], ['n', 'id']],
    [{ a: [null], prefix: ['n'] }, [], ['n']],
  ])('of %j is the same in snapshot and stream', async (indexes, key, expected) => {
    const scene = new Scene()
    scene.server.tables.t.indexes = indexes
    await scene.start()
    scene.server.commit(change('c', 't', [[2, 0, 0]], { key, columns: ['id', 'n', 'DB_ROW_HASH_1'] }))
    await scene.pass()
    expect(scene.records.map((record) => Object.keys(record.key))).toEqual([expected, expected])
    expect(scene.records[1].value.after).toEqual({ id: 2, n: 0 })
  })

  const logged = { columns: ['id', 'row_start', 'row_end', 'n'], key: ['id', 'row_end'] }
  const declared = { columns: logged.columns, indexes: { PRIMARY: logged.key } }
  it.each([
    ['hidden', {}, ['u 1', 'd 1'], ['id'], ['id', 'n']],
    ['declared', { ...declared, periodEnd: 'row_end' }, ['u 1', 'd 1'], ['id'], logged.columns],
    ['imitated', declared, ['u 1', 'c 1', 'd 1', 'c 1'], logged.key, logged.columns],
  ])(
    'and the rows follow the query if the period of system versioning is %s',
    async (_, state, changes, key, columns) => {
      const scene = await streaming('mariadb')
      Object.assign(scene.server.tables.t, state)
      const current = [1, 5, 2 ** 31 - 1, 7]
      const ended = [1, 5, 6, 7]
      scene.server.commit(
        change('u', 't', [current, current], logged),
        change('c', 't', [ended], logged),
        change('u', 't', [current, ended], logged),
      )
      expect(await scene.pass()).toEqual(changes)
      const { key: own, value } = scene.records[1]
      expect([Object.keys(own), Object.keys(value.after), value.after.n]).toEqual([key, columns, 7])
    },
  )
})
