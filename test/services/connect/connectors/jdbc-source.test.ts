/** The JDBC source on a database in memory. */
import { describe, expect, it } from 'vitest'
import { parseConfig, testSource } from '../../../../src/services/connect/api/index.ts'
import { jdbcSource } from '../../../../src/services/connect/connectors/jdbc/source/connector.ts'
import { FakePostgres, LOGIN, serverError } from './fake-postgres.ts'
import { start } from './jdbc-source.ts'

const SERIAL = 'CREATE TABLE t (id INTEGER PRIMARY KEY, note TEXT);'
const insert = (...ids) => `INSERT INTO t (id) VALUES (${ids.join('), (')})`

describe('bulk mode', () => {
  it('reads each table to its end, and again after the poll interval', async () => {
    const database = new FakePostgres(
      `${SERIAL} ${insert(1, 2, 3, 4)}; CREATE TABLE u (id BIGINT NOT NULL); INSERT INTO u VALUES (9)`,
    )
    const source = await start(database, { mode: 'bulk', 'topic.prefix': 'db-' })
    const [first, second] = await source.records()
    expect(first).toMatchObject({
      topic: 'db-t',
      value: { id: 1n, note: null },
      valueSchema: {
        name: 't',
        fields: [{ schema: { type: 'int64', optional: false } }, { schema: { optional: true } }],
      },
      sourcePartition: { protocol: '1', table: 'main.t' },
    })
    expect([await source.polls(3), database.clock.nowMs]).toEqual([[[3, 4], [], [9]], 0])
    expect((await source.records())[0].valueSchema).toBe(second.valueSchema)
    expect([database.clock.nowMs, source.offsets.size, database.sessions.size]).toEqual([1_000, 0, 1])
    await source.stop()
    expect(database.sessions.size).toBe(0)
  })

  it('follows a new column, and waits for a table that was dropped', async () => {
    const database = new FakePostgres(`${SERIAL} ${insert(1)}`)
    const source = await start(database, { mode: 'bulk', 'table.poll.interval.ms': '5000' })
    await source.poll()
    database.sql("ALTER TABLE t ADD more TEXT DEFAULT 'x'")
    expect((await source.records())[0].value).toEqual({ id: 1n, note: null, more: 'x' })
    database.sql('DROP TABLE t')
    expect([await source.polls(2), database.clock.nowMs]).toEqual([[[], []], 7_000])
    expect([...source.warnings.values()]).toEqual([expect.stringContaining('waits for table main.t')])
    database.sql(SERIAL)
    expect([await source.poll(), source.warnings.size]).toEqual([[], 0])
  })

  it('returns nothing from a poll that a stop interrupts', async () => {
    const database = new FakePostgres(`${SERIAL} ${insert(1)}`)
    const source = await testSource(jdbcSource, { ...LOGIN, mode: 'bulk' }, { clock: database.clock })
    await database.clock.run(source.poll())
    const waiting = source.poll()
    await source.stop()
    expect([await waiting, database.sessions.size]).toEqual([[], 0])
  })
})

describe('incrementing mode', () => {
  const mode = 'incrementing'

  it('reads pages without a pause, and resumes after its offset', async () => {
    const database = new FakePostgres(`${SERIAL} ${insert(1, 2, 3, 4)}`)
    const source = await start(database, { mode })
    expect((await source.records()).map(({ sourceOffset }) => sourceOffset)).toMatchObject([
      { incrementing: 1n },
      { incrementing: 2n },
    ])
    expect([await source.poll(), database.clock.nowMs]).toEqual([[3, 4], 0])
    expect([await source.poll(), database.clock.nowMs]).toEqual([[], 1_000])
    database.sql(insert(5))
    expect(await (await start(database, { mode }, { offsets: source.offsets })).poll()).toEqual([5])
  })

  it('waits at a gap for a late commit, and passes all gaps that are older than the timeout', async () => {
    const database = new FakePostgres(`${SERIAL} ${insert(1, 3, 5, 8)}`)
    const source = await start(database, { mode, 'incrementing.gap.timeout.ms': '3000' })
    expect(await source.polls(2)).toEqual([[1], []])
    database.sql(insert(2, 10))
    expect([await source.polls(2), database.clock.nowMs]).toEqual([[[2, 3], []], 2_000])
    expect([await source.polls(2), database.clock.nowMs]).toEqual([[[5, 8], []], 3_000])
    expect([await source.polls(2), database.clock.nowMs]).toEqual([[[], [10]], 5_000])
  })

  it('judges a gap by the time before its query, whose snapshot may lack a row that committed in time', async () => {
    const database = new FakePostgres(`${SERIAL} ${insert(2)}`)
    const source = await start(database, { mode, 'incrementing.gap.timeout.ms': '1500' })
    expect(await source.poll()).toEqual([])
    database.intercept = (sql) => void (database.clock.nowMs += sql.includes('ORDER BY "id"') ? 5_000 : 0)
    expect(await source.polls(2)).toEqual([[], [2]])
  })

  it('never ends a page among the rows of one id, in a query that ends with a comment', async () => {
    const database = new FakePostgres(`CREATE TABLE t (id BIGINT); ${insert(5, 7, 7, 7, 7, 7, 9, 'NULL')}`)
    const source = await start(database, {
      mode,
      query: 'SELECT x.id FROM t x -- all;',
      'topic.prefix': 'q',
      'incrementing.column.name': 'x.id',
      'incrementing.gap.timeout.ms': '0',
    })
    expect(await source.records()).toMatchObject([
      { topic: 'q', sourcePartition: { query: 'query' }, sourceOffset: { incrementing: 5n } },
    ])
    expect(
      (await source.records()).map(({ value, sourceOffset }) => [value.id, sourceOffset?.incrementing]),
    ).toEqual([...Array(4).fill([7n, undefined]), [7n, 7n], [9n, 9n]])
    expect(await source.poll()).toEqual([])
  })

  it('holds a gap until its writer has ended, also under another id, and names a slow one', async () => {
    const database = new FakePostgres(`${SERIAL} ${insert(1, 3)}`)
    database.transactions = [['3/1', 71, 'batch', null, 1]]
    const source = await start(database, { mode, 'poll.interval.ms': '10000' })
    expect((await source.polls(5)).flat()).toEqual([1])
    expect([...source.warnings.values()]).toEqual([expect.stringContaining('of process 71 (user batch)')])

    database.transactions = [['-1/900', null, null, null, 1]]
    expect(await source.poll()).toEqual([])
    database.transactions = [['4/1', 72, 'report', null, 0]]
    database.sql(insert(2, 5))
    expect({ ids: (await source.polls(4)).flat(), warnings: source.warnings.size }).toEqual({
      ids: [2, 3, 5],
      warnings: 0,
    })
  })

  it('passes gaps although some writer is always open', async () => {
    const database = new FakePostgres(`${SERIAL} ${insert(2, 4)}`)
    let count = 0
    database.intercept = () => void (database.transactions = [[`3/${count++}`, 71, 'app', null, 1]])
    const source = await start(database, { mode, 'poll.interval.ms': '10000' })
    expect(await source.polls(3)).toEqual([[], [], [2, 4]])
  })

  it.each([
    ['all', 'DELETE FROM t', 0],
    ['the newest', 'DELETE FROM t WHERE id > 1', 1],
  ])('halts at a row below the offset, and not when %s rows are deleted', async (_, deletion, warnings) => {
    const database = new FakePostgres(`${SERIAL} ${insert(1, 2, 3)}`)
    const source = await start(database, { mode })
    await source.polls(2)
    database.sql(deletion)
    expect([await source.poll(), source.halts, source.warnings.size]).toEqual([[], [], warnings])
    database.sql(insert(2, 3, 4))
    expect(await source.poll()).toEqual([])
    expect(source.halts[0].error.message).toContain('started again, because a row with id 3 has appeared')
  })

  it.each([
    [{}, 'No column tracks table main.t; set incrementing.column.name'],
    [{ 'incrementing.column.name': 'none' }, 'There is no column none in table main.t'],
    [{ 'incrementing.column.mapping': 'other:id,main\\.t:note' }, 'Column note of table main.t allows NULL'],
    [
      { 'incrementing.column.name': 'NOTE', 'quote.sql.identifiers': 'never', 'validate.non.null': 'false' },
      'must hold integers',
    ],
    [
      { query: 'SELECT id FROM t', 'topic.prefix': 'q', 'incrementing.column.name': 'rowid' },
      /no column rowid in the query|no such column/,
    ],
    [{ mode: 'timestamp', 'timestamp.column.name': 'id' }, 'Column id of table main.t must be a timestamp'],
    [
      { mode: 'bulk', query: 'SELECT id, id FROM t', 'topic.prefix': 'q' },
      'Two columns of the query have the same name',
    ],
  ])('with %j halts: %s', async (configs, message) => {
    const database = new FakePostgres(
      "CREATE TABLE t (id BIGINT NOT NULL, note TEXT); INSERT INTO t VALUES (1, 'x')",
    )
    const source = await start(database, { mode, ...configs })
    expect(await source.poll()).toEqual([])
    expect(source.halts.map(({ error }) => error.message)).toEqual([expect.stringMatching(message)])
  })
})

describe('the timestamp modes', () => {
  const table = (type, ...times) =>
    `CREATE TABLE t (id INTEGER PRIMARY KEY, at ${type} NOT NULL, changed ${type}); INSERT INTO t (at) VALUES ('${times.join("'), ('")}')`
  const configs = { mode: 'timestamp', 'timestamp.column.name': 'at' }

  it.each([
    ['timestamp', { timestamp: 1_577_836_800_001, timestamp_nanos: 1_001_000 }, [[2, 3], [4, 5], []]],
    [
      'timestamp+incrementing',
      { timestamp: 1_577_836_800_001, timestamp_nanos: 1_002_000, incrementing: 2n },
      [[3, 4], [5], []],
    ],
  ])('%s skips no row of one microsecond after a restart, and sees updates', async (mode, offset, rest) => {
    const database = new FakePostgres(
      table('TIMESTAMP', ...[1, 2, 2, 2, 3].map((micros) => `2020-01-01 00:00:00.00100${micros}`)),
    )
    const own = { mode, 'timestamp.column.name': 'changed,at' }
    const first = await start(database, own)
    expect([await first.poll(), [...first.offsets.values()]]).toEqual([
      [1, 2],
      [{ ...offset, read: expect.any(String) }],
    ])
    const second = await start(database, own, { offsets: first.offsets })
    expect(await second.polls(3)).toEqual(rest)
    database.sql("UPDATE t SET changed = '2020-01-01 00:00:00.001004' WHERE id = 1")
    expect(await second.polls(2)).toEqual([[1], []])
  })

  it.each([
    ['shows', '2024-12-31 23:00:00+00', [1]],
    ['hides', null, []],
  ])('stays before an open transaction whose start the database %s', async (_, startText, early) => {
    const database = new FakePostgres(
      table('TIMESTAMP', '2024-12-31 22:00:00.000000', '2024-12-31 23:30:00.000000'),
    )
    database.transactions = [['3/1', 71, 'batch', startText, 0]]
    const source = await start(database, configs)
    expect((await source.polls(3)).flat()).toEqual(early)
    database.sql("INSERT INTO t (at) VALUES ('2024-12-31 23:00:00.000000')")
    database.transactions = [['3/2', 71, 'batch', null, 1]]
    expect([...early, ...(await source.polls(2)).flat()]).toEqual([1, 3, 2])
  })

  it.each([
    ['timestamp', 'timestamp.delay.interval.ms'],
    ['incrementing', 'incrementing.gap.timeout.ms'],
  ])('like %s mode, need an explicit %s on a standby', async (mode, name) => {
    const database = new FakePostgres(table('TIMESTAMP', '2020-01-01 00:00:00.000000'))
    database.isStandby = true
    const unsafe = await start(database, { ...configs, mode })
    expect(await unsafe.poll()).toEqual([])
    expect(unsafe.halts[0].error.message).toContain(`Connect to the primary, or set ${name}`)
    expect(await (await start(database, { ...configs, mode, [name]: '60000' })).poll()).toEqual([1])
  })

  it('reads a row once it is older than the delay, and its whole second is over', async () => {
    const database = new FakePostgres(
      table('TIMESTAMP(0)', '2024-12-31 23:59:54.000000', '2024-12-31 23:59:55.000000'),
    )
    const source = await start(database, { ...configs, 'poll.interval.ms': '500' })
    expect(await source.polls(3)).toEqual([[1], [], [2]])
  })

  it.each([
    ['TIMESTAMP', '-1', [3]],
    ['TIMESTAMP', '0', [1, 2, 3]],
    ['TIMESTAMP', `${Date.parse('2024-12-31T22:00:00Z')}`, [2, 3]],
    ['TIMESTAMPTZ', '0', [1]],
  ])('applies db.timezone to a %s column, starting at %s', async (type, initial, ids) => {
    const database = new FakePostgres(
      table(type, '2024-12-31 23:00:00.000000', '2025-01-01 00:30:00.000000', '2025-01-01 01:00:00.500000'),
    )
    const source = await start(database, {
      ...configs,
      'db.timezone': 'Europe/Berlin',
      'timestamp.initial': initial,
      'timestamp.delay.interval.ms': '0',
      'batch.max.rows': '9',
    })
    expect((await source.polls(2)).flat()).toEqual(ids)
  })

  it.each([
    ['TIMESTAMP', {}, /table main.t are withheld until their at .* 2025-01-01 05:30:00.* set db.timezone/],
    ['TIMESTAMPTZ', {}, /are withheld .* Check the clock/],
    ['TIMESTAMP', { 'db.timezone': 'Asia/Kolkata' }, null],
  ])('says why it withholds a %s that is ahead, with %j', async (type, more, warning) => {
    const database = new FakePostgres(table(type, '2024-12-31 05:30:00.000000', '2025-01-01 05:30:00.000000'))
    const source = await start(database, { ...configs, ...more })
    expect(await source.polls(3)).toEqual([[1], [], []])
    expect([...source.warnings.values()]).toEqual(warning ? [expect.stringMatching(warning)] : [])
    expect(database.statements.filter((sql) => sql.includes('MAX('))).toHaveLength(1)

    await database.clock.pass(6 * 3_600_000)
    expect({ ids: await source.poll(), warnings: source.warnings.size }).toEqual({ ids: [2], warnings: 0 })
  })

  it('continues from an offset that a user has stored in milliseconds', async () => {
    const database = new FakePostgres(
      table('TIMESTAMP', '1970-01-01 00:00:01.500000', '1970-01-01 00:00:01.500001'),
    )
    const offsets = new Map([['{"protocol":"1","table":"main.t"}', { timestamp: 1_500 }]])
    expect(
      await (await start(database, { ...configs, mode: 'timestamp+incrementing' }, { offsets })).poll(),
    ).toEqual([2])
  })

  it('replaces a connection that the database has closed between two reads, without a failure', async () => {
    const database = new FakePostgres(table('TIMESTAMP', '2020-01-01 00:00:00.000000'))
    const source = await start(database, configs)
    expect(await source.poll()).toEqual([1])
    for (const onLost of database.sessions) onLost(new Error('idle-session timeout'))
    database.sql("INSERT INTO t (id, at) VALUES (2, '2020-01-02 00:00:00.000000')")
    expect([await source.polls(2), database.sessions.size]).toEqual([[[2], []], 1])
  })

  it('takes a lost cursor as retriable, and continues after its last offset on a new connection', async () => {
    const database = new FakePostgres(
      table('TIMESTAMP', ...[1, 2, 3, 4, 5].map((day) => `2020-01-0${day} 00:00:00.000000`)),
    )
    const source = await start(database, configs)
    expect(await source.poll()).toEqual([1, 2])
    for (const onLost of database.sessions) onLost(new Error('reset'))
    await expect(source.poll()).rejects.toMatchObject({
      name: 'RetriableError',
      message: 'PostgreSQL at db:5432: reset',
    })
    expect([await source.polls(2), database.sessions.size]).toEqual([[[3, 4], [5]], 1])
  })
})

describe('a row that cannot be read', () => {
  const table = (key, ...times) =>
    `CREATE TABLE t (id BIGINT NOT NULL ${key}, at TIMESTAMP NOT NULL); INSERT INTO t VALUES ${times.map((at, index) => `(${index + 1}, '${at}')`)}`
  const GOOD = '2020-01-01 00:00:00.000000'

  it.each([
    ['PRIMARY KEY', 'bulk', 'the row with id=2', undefined],
    ['', 'bulk', 'a row without a key', undefined],
    ['', 'incrementing', 'the row with id=2', { incrementing: 2n }],
  ])(
    'with the key "%s" in %s mode is reported as %s, between its neighbours',
    async (key, mode, place, sourceOffset) => {
      const database = new FakePostgres(table(key, GOOD, 'infinity', GOOD))
      const source = await start(database, { mode, 'incrementing.column.name': 'id', 'batch.max.rows': '9' })
      const [before, bad, after] = await source.records()
      expect([before, after]).toMatchObject([{ value: { id: 1n } }, { value: { id: 3n } }])
      expect(bad).toMatchObject({ topic: 't', value: '{"id":"2","at":"infinity"}', sourceOffset })
      expect(String(bad.error)).toBe(
        `DataError: Cannot read column at of table main.t in ${place}: it is not a date in the years 1 to 9999`,
      )
    },
  )

  it.each(['timestamp', 'timestamp+incrementing'])(
    'in the tracking column is reported once in %s mode, and hides no later row',
    async (mode) => {
      const database = new FakePostgres(
        table('PRIMARY KEY', '-infinity', '2020-02-30 01:00:00', '2020-02-31 00:00:00'),
      )
      const configs = {
        mode,
        'timestamp.column.name': 'at',
        'incrementing.column.name': 'id',
        'batch.max.rows': '1',
      }
      const source = await start(database, configs)
      const records = []
      for (let count = 0; count < 5; count++) records.push(...(await source.records()))
      expect(
        records.map(({ error, sourceOffset }) => [/id=\d/.exec(error.message)[0], sourceOffset?.timestamp]),
      ).toEqual([
        ['id=1', Date.parse('0001-01-01')],
        ['id=2', undefined],
        ['id=3', Date.parse('2020-03-01')],
      ])
      database.sql("INSERT INTO t VALUES (0, '2020-03-01 00:00:00.000000')")
      expect(await (await start(database, configs, { offsets: source.offsets })).polls(2)).toEqual([[0], []])
    },
  )
})

describe('a table that fails', () => {
  const SCRIPT = `${SERIAL} ${insert(1, 2, 3)}; CREATE TABLE u (id INTEGER PRIMARY KEY); INSERT INTO u VALUES (9)`
  const failing = (error) => (sql) => sql.includes('"t"') && Promise.reject(error)

  it('halts alone, and is not read again', async () => {
    const database = new FakePostgres(SCRIPT)
    const source = await start(database, { mode: 'bulk' })
    database.intercept = failing(serverError('42501', 'permission denied'))
    expect(await source.polls(3)).toEqual([[], [9], [9]])
    expect(source.halts).toMatchObject([
      {
        partition: { table: 'main.t' },
        error: { message: expect.stringMatching(/table main.t: .*permission denied/) },
      },
    ])
  })

  it('for a time lets the other tables go first', async () => {
    const database = new FakePostgres(SCRIPT)
    const source = await start(database, { mode: 'bulk' })
    await database.clock.pass(1)
    database.intercept = failing(serverError('55P03', 'lock timeout'))
    await expect(source.poll()).rejects.toMatchObject({ name: 'RetriableError' })
    expect([await source.poll(), source.halts]).toEqual([[9], []])
  })

  it('because it was dropped between two pages is waited for', async () => {
    const database = new FakePostgres(SCRIPT)
    const source = await start(database, { mode: 'incrementing' })
    await source.poll()
    database.sql('DROP TABLE t')
    expect([await source.poll(), source.halts, source.warnings.size]).toEqual([[], [], 1])
  })

  it('because a column begins to allow NULL between two pages writes no default for it', async () => {
    const database = new FakePostgres(
      `CREATE TABLE t (id INTEGER PRIMARY KEY, n TEXT NOT NULL DEFAULT 'x'); ${insert(1, 2, 3)}`,
    )
    const source = await start(database, { mode: 'incrementing' })
    await source.poll()
    for (const sql of ['DROP TABLE t', 'CREATE TABLE t (id INTEGER PRIMARY KEY, n TEXT)', insert(3)])
      database.sql(sql)
    expect([await source.poll(), source.halts[0].error.message]).toEqual([
      [],
      expect.stringContaining('Column n began to allow NULL'),
    ])
  })

  it('is not blamed for a refused login', async () => {
    const database = new FakePostgres(SCRIPT)
    const source = await start(database, { mode: 'bulk' })
    database.intercept = () => Promise.reject(serverError('28P01', 'wrong password'))
    await expect(source.poll()).rejects.toThrow('wrong password')
    expect(source.halts).toEqual([])
  })

  it('in the worker gives up its cursor, and every read is watched', async () => {
    const database = new FakePostgres(SCRIPT)
    const watched = []
    const task = jdbcSource.startTask(
      parseConfig(jdbcSource.config, { ...LOGIN, mode: 'bulk', 'batch.max.rows': '2' }),
      {
        clock: database.clock,
        signal: new AbortController().signal,
        properties: { 'task.tables': JSON.stringify(['t', 'u'].map((name) => ({ schema: 'main', name }))) },
        setWarning() {},
        watch: (what, work) => watched.push(what) && work,
      },
    )
    const [{ sourcePartition }] = await database.clock.run(task.poll())
    task.onHalted({ ...sourcePartition })
    for (let count = 0; count < 2; count++)
      expect(await database.clock.run(task.poll())).toMatchObject([{ topic: 'u' }])
    expect(watched).toEqual(['t', 'u', 'u'].map((name) => `table main.${name} from PostgreSQL at db:5432`))
  })
})

describe('tables', () => {
  const SCRIPT =
    'CREATE TABLE a (id INT); CREATE TABLE b (id INT); CREATE TABLE c (id INT); CREATE VIEW v AS SELECT 1; CREATE TABLE sluice_topic_keys (id INT)'
  const namesOf = (taskConfigs) =>
    taskConfigs.map((task) =>
      JSON.parse(task['task.tables'])
        .map(({ name }) => name)
        .join(''),
    )

  it.each([
    [{}, ['ac', 'b'], 0],
    [{ 'table.types': 'VIEW' }, ['v'], 0],
    [{ 'table.whitelist': '"main"."a",shop.main.c', 'table.include.list': 'v' }, ['a', 'c'], 0],
    [{ 'table.whitelist': 'a,none' }, ['a'], 1],
    [{ 'table.include.list': 'main\\.[ab]', 'table.exclude.list': 'a' }, ['b'], 0],
    [{ 'table.blacklist': 'B', 'quote.sql.identifiers': 'never' }, ['a', 'c'], 0],
    [{ 'table.blacklist': 'B', 'catalog.pattern': 'ignored' }, ['ac', 'b'], 0],
    [{ 'schema.pattern': 'other' }, [], 1],
  ])('with %j are divided as %j', async (configs, shares, warnings) => {
    const database = new FakePostgres(SCRIPT)
    const { taskConfigs } = await start(database, { mode: 'bulk', ...configs }, { maxTasks: 2 })
    expect([namesOf(taskConfigs), database.log.lines.length, database.sessions.size]).toEqual([
      shares,
      warnings,
      0,
    ])
  })

  it('are looked for again at each interval, through outages, until the connector stops', async () => {
    const database = new FakePostgres(SCRIPT)
    const { clock, log } = database
    const events = []
    const stop = new AbortController()
    const context = {
      clock,
      log,
      signal: stop.signal,
      properties: {},
      requestTaskReconfiguration: () => events.push('changed'),
      fail: (error) => events.push(error.message),
    }
    const config = parseConfig(jdbcSource.config, { ...LOGIN, mode: 'bulk' })
    const instance = await jdbcSource.start(config, context)
    await clock.pass(60_000)
    database.sql('DROP TABLE a')
    database.intercept = () => Promise.reject(new Error('Connection terminated unexpectedly'))
    await clock.pass(60_000)
    expect(events).toEqual([])
    database.intercept = () => {}
    await clock.pass(120_000)
    expect([events, namesOf(instance.taskConfigs(1))]).toEqual([['changed'], ['bc']])

    database.intercept = () => Promise.reject(serverError('28P01', 'wrong password hunter22'))
    await clock.pass(60_000)
    expect(events.at(-1)).toBe('PostgreSQL at db:5432: wrong password [hidden] (SQLSTATE 28P01)')
    database.intercept = () => {}
    await jdbcSource.start(config, context)
    database.sql('DROP TABLE b')
    stop.abort()
    await clock.pass(60_000)
    expect(events).toHaveLength(2)
  })
})

it.each([
  [{ query: 'query' }, { incrementing: 2n ** 60n, timestamp: 1, timestamp_nanos: 0 }, null],
  [{ table: 't' }, { incrementing: 1, read: 'text' }, null],
  [{ table: 't' }, null, null],
  [{ protocol: '1' }, null, 'The partition must be'],
  [{ table: 't' }, { id: 1 }, 'may only hold the integers'],
  [{ table: 't' }, { timestamp: 1.5 }, 'may only hold the integers'],
])('judges an offset that a user stores for %j: $2', (partition, offset, problem) => {
  const check = expect(() => jdbcSource.checkOffset({}, partition, offset))
  if (problem === null) check.not.toThrow()
  else check.toThrow(problem)
})

it('supports exactly-once only in the modes with an id', () => {
  const modes = ['bulk', 'incrementing', 'timestamp', 'timestamp+incrementing']
  expect(modes.map((mode) => jdbcSource.supportsExactlyOnce({ mode }))).toEqual([false, true, false, true])
})
