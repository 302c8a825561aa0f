/** The JDBC source and sink against a real database. The same cases run on MySQL, MariaDB and PostgreSQL. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { Decimal, schemas, Timestamp, testSink, testSource } from '../../../src/services/connect/api/index.ts'
import { jdbcSink } from '../../../src/services/connect/connectors/jdbc/sink/connector.ts'
import { jdbcSource } from '../../../src/services/connect/connectors/jdbc/source/connector.ts'
import { struct } from '../../services/connect/values.ts'
import { PASSWORD } from './servers.ts'

const optional = { optional: true }
const ids = (records) => records.map(({ value }) => Number(value.id))
const NAMED = struct({ id: schemas.int64(), name: schemas.string(optional) })
const named = (topic: string, id: bigint, name: string | null) => ({
  topic,
  key: id,
  keySchema: schemas.int64(),
  value: name === null ? null : { id, name },
  valueSchema: NAMED,
})

/** `server` returns the running server. `tls` has URL parameters, given the paths of a right and a wrong authority. */
export function jdbcCases(server, { datetime, instant, serial, tls }) {
  const sql = (text: string) => server().sql(text)
  const isPostgres = () => server().asRoot === undefined
  const asOwner = (text: string) => (isPostgres() ? sql(text) : server().asRoot(text))
  const rows = async (text: string) => (await sql(text)).map((row) => row.map(String).join(' '))
  const source = (table: string, configs, options?) => {
    const defaults = { 'poll.interval.ms': '10', 'timestamp.delay.interval.ms': '0', 'batch.max.rows': '2' }
    const selection = table ? { 'table.whitelist': table } : {}
    return testSource(jdbcSource, { ...server().config, ...defaults, ...selection, ...configs }, options)
  }
  const sink = (configs, options?) => testSink(jdbcSink, { ...server().config, ...configs }, options)
  const keyed = { 'pk.mode': 'record_key', 'pk.fields': 'id', 'auto.create': 'true' }

  it('writes and reads back every type exactly, under hostile names', async () => {
    const odd = 'a"b`c; DROP TABLE x --?$1'
    const valueSchema = struct({
      id: schemas.int64(),
      amount: schemas.decimal(10, optional),
      at: schemas.timestamp('micros', optional),
      day: schemas.date(optional),
      time: schemas.time('micros', optional),
      ratio: schemas.float64(optional),
      small: schemas.int16(optional),
      blob: schemas.bytes(optional),
      [odd]: schemas.string(optional),
    })
    const full = {
      id: -(2n ** 63n),
      amount: Decimal.from('-12345678901234567890.0123456789'),
      at: Timestamp.from('1969-12-31T23:59:59.000001Z'),
      day: Timestamp.from('0999-02-28T00:00:00Z'),
      time: Timestamp.from('1970-01-01T23:59:59.999999Z'),
      ratio: 0.1 + 0.2,
      small: -32768,
      blob: Buffer.from([0, 255, 39, 92]),
      [odd]: "😀 '); \\",
    }
    const empty = { ...Object.fromEntries(Object.keys(full).map((name) => [name, null])), id: 2n ** 63n - 1n }
    await using writer = await sink({ 'auto.create': 'true', 'db.timezone': 'Asia/Kolkata' })
    await writer.put([full, empty].map((value) => ({ topic: 'All-Types', value, valueSchema })))
    await using reader = await source('All-Types', { mode: 'bulk', 'db.timezone': 'Asia/Kolkata' })
    const values = (await reader.take(2)).map(({ value }) => ({
      ...value,
      amount: value.amount && Decimal.from(value.amount),
    }))
    expect(values).toEqual([full, empty])
  })

  it('reads decimals, and applies db.timezone only to columns without a zone', async () => {
    await sql(`CREATE TABLE zones (d DECIMAL(30, 4) NOT NULL, wall ${datetime}(6), utc ${instant}(6))`)
    const at = Timestamp.from('2024-07-01T10:00:00.123456Z')
    const value = { d: Decimal.from('12345678901234567890123456.7891'), wall: at, utc: at }
    const valueSchema = struct({
      d: schemas.decimal(4),
      wall: schemas.timestamp('micros'),
      utc: schemas.timestamp('micros'),
    })
    await using writer = await sink({ 'db.timezone': 'Europe/Berlin' })
    await writer.put([{ topic: 'zones', value, valueSchema }])
    expect(await rows('SELECT wall FROM zones')).toEqual(['2024-07-01 12:00:00.123456'])
    await using reader = await source('zones', { mode: 'bulk' })
    const [record] = await reader.take(1)
    expect(record.value).toEqual({ ...value, wall: Timestamp.from('2024-07-01T12:00:00.123456Z') })
    expect(record.valueSchema.fields[0].schema).toEqual(
      schemas.decimal(4, { precision: 30, optional: false }),
    )
  })

  it('waits for a late commit of a lower id, passes a rollback, and resumes', async () => {
    await sql(`CREATE TABLE late (id ${serial} PRIMARY KEY, n INT)`)
    const insert = 'INSERT INTO late (n) VALUES (0)'
    const slow = await server().connect()
    await sql(insert)
    await slow.sql(`BEGIN; ${insert}`)
    await sql(insert)
    await using patient = await source('late', {
      mode: 'incrementing',
      'incrementing.gap.timeout.ms': '60000',
    })
    expect(ids([...(await patient.poll()), ...(await patient.poll())])).toEqual([1])
    await slow.sql('COMMIT')
    expect(ids(await patient.take(2))).toEqual([2, 3])
    await slow.sql(`BEGIN; ${insert}; ROLLBACK; ${insert}`)
    await slow.end()
    const configs = { mode: 'incrementing', 'incrementing.gap.timeout.ms': '100' }
    await using restarted = await source('late', configs, { offsets: patient.offsets })
    expect(ids(await restarted.take(1))).toEqual([5])
  })

  /** A user who may only read the table. */
  async function readerOf(table: string) {
    const user = `${table}_reader`
    const login = isPostgres() ? 'PASSWORD' : 'IDENTIFIED BY'
    await asOwner(
      `CREATE USER ${user} ${login} '${PASSWORD}'; GRANT SELECT ON ${isPostgres() ? '' : 'shop.'}${table} TO ${user}`,
    )
    return { 'connection.user': user }
  }

  it.each(['incrementing', 'timestamp', 'timestamp+incrementing'])(
    'in %s mode copies a row whose transaction outlasts the delay, also across a restart',
    async (mode) => {
      const table = `outlast${mode.length}`
      await sql(
        `CREATE TABLE ${table} (id ${serial} PRIMARY KEY, n INT, at ${instant}(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6))`,
      )
      const insert = `INSERT INTO ${table} (n) VALUES (0)`
      const login = await readerOf(table)
      if (!isPostgres()) await asOwner(`GRANT PROCESS ON *.* TO ${login['connection.user']}`)
      const configs = { ...login, mode, 'timestamp.column.name': 'at', 'incrementing.gap.timeout.ms': '0' }
      await sql(insert)
      await using first = await source(table, configs)
      expect(ids(await first.take(1))).toEqual([1])

      const slow = await server().connect()
      await slow.sql(`BEGIN; ${insert}`)
      await sql(insert)
      await using second = await source(table, configs, { offsets: first.offsets })
      expect([...(await first.poll()), ...(await second.poll()), ...(await second.poll())]).toEqual([])
      await slow.sql('COMMIT')
      await slow.end()
      expect(ids(await second.take(2))).toEqual([2, 3])
    },
  )

  it('waits only for the transactions that can commit an earlier row', async () => {
    await sql(`CREATE TABLE aside (n INT);
      CREATE TABLE timely (id ${serial} PRIMARY KEY, n INT, at ${instant}(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6))`)
    const insert = 'INSERT INTO timely (n) VALUES (0)'
    const other = await server().connect()
    await other.sql(`BEGIN; ${insert}; ROLLBACK`)
    await other.sql(isPostgres() ? 'BEGIN; INSERT INTO aside VALUES (1)' : 'BEGIN; SELECT * FROM timely')
    await sql(insert)
    await using byId = await source('timely', { mode: 'incrementing', 'incrementing.gap.timeout.ms': '0' })
    expect(ids(await byId.poll())).toEqual([2])

    // PostgreSQL dates the later insert with the start of its transaction, and MySQL with that of its statement.
    await using byTime = await source('timely', { mode: 'timestamp', 'timestamp.column.name': 'at' })
    expect(ids(await byTime.poll())).toEqual(isPostgres() ? [] : [2])
    await other.sql(`${insert}; COMMIT`)
    await other.end()
    expect(ids(await byTime.take(isPostgres() ? 2 : 1))).toEqual(isPostgres() ? [3, 2] : [3])
  })

  it('halts when the ids start again, and not when the newest row is deleted', async () => {
    await sql(
      `CREATE TABLE again (id ${serial} PRIMARY KEY, n INT); INSERT INTO again (n) VALUES (0), (0), (0)`,
    )
    await using first = await source('again', { mode: 'incrementing' })
    await first.take(3)
    await sql('DELETE FROM again WHERE id = 3')
    await sql(`${isPostgres() ? 'VACUUM FULL' : 'OPTIMIZE TABLE'} again`)
    expect([await first.poll(), first.halts, first.warnings.size]).toEqual([[], [], 0])

    await sql(`TRUNCATE again ${isPostgres() ? 'RESTART IDENTITY' : ''}; INSERT INTO again (n) VALUES (1)`)
    await using second = await source('again', { mode: 'incrementing' }, { offsets: first.offsets })
    expect(await second.poll()).toEqual([])
    expect(second.halts[0].error.message).toContain('its ids have started again, because the next id is 2')
  })

  it('pages through a query whose ids repeat and exceed 2^53', async () => {
    const all = [0n, 1n, 1n, 1n, 1n, 1n, 2n, 3n, 4n].map((id) => 2n ** 62n + id)
    await sql(`CREATE TABLE big (id BIGINT); INSERT INTO big VALUES (${all.join('), (')})`)
    const configs = {
      mode: 'incrementing',
      'incrementing.column.name': 'b.id',
      'incrementing.gap.timeout.ms': '0',
    }
    await using reader = await source('', {
      ...configs,
      query: 'SELECT b.id FROM big b;',
      'topic.prefix': 't',
    })
    expect((await reader.take(all.length)).map(({ value }) => value.id)).toEqual(all)
    expect(await reader.poll()).toEqual([])
  })

  it.each([
    ['timestamp', [2, 3, 4, 5]],
    ['timestamp+incrementing', [3, 4, 5]],
  ])('in %s mode skips no row of one microsecond after a restart, and sees updates', async (mode, rest) => {
    const table = `stamps${mode.length}`
    const values = [1, 2, 2, 2, 3].map((micros) => `('2020-01-01 00:00:00.00000${micros}')`)
    await sql(`CREATE TABLE ${table} (id ${serial} PRIMARY KEY, at ${datetime}(6) NOT NULL)`)
    await sql(`INSERT INTO ${table} (at) VALUES ${values}`)
    const configs = { mode, 'timestamp.column.name': 'at' }
    await using first = await source(table, configs)
    expect(ids(await first.poll())).toHaveLength(2)
    await first.stop()
    await using second = await source(table, configs, { offsets: first.offsets })
    expect(ids(await second.take(rest.length)).sort()).toEqual(rest)
    await sql(`UPDATE ${table} SET at = '2020-01-01 00:00:00.000004' WHERE id = 1`)
    expect(ids(await second.take(1))).toEqual([1])
    expect(await second.poll()).toEqual([])
  })

  it('holds back recent timestamps until a slower transaction has committed', async () => {
    await sql(`CREATE TABLE recent (id INT, at ${instant}(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6))`)
    const configs = {
      mode: 'timestamp',
      'timestamp.column.name': 'at',
      'timestamp.delay.interval.ms': '2500',
    }
    await using reader = await source('recent', configs)
    const slow = await server().connect()
    await slow.sql('BEGIN; INSERT INTO recent (id) VALUES (1)')
    await sql('INSERT INTO recent (id) VALUES (2)')
    expect(await reader.poll()).toEqual([])
    await slow.sql('COMMIT')
    await slow.end()
    expect(ids(await reader.take(2))).toEqual([1, 2])
  })

  it('says why it withholds a row whose time is ahead', async () => {
    await sql(`CREATE TABLE ahead (id INT, at ${datetime} NOT NULL);
      INSERT INTO ahead VALUES (1, '2001-01-01'), (2, '2201-01-01')`)
    await using reader = await source('ahead', { mode: 'timestamp', 'timestamp.column.name': 'at' })
    expect(ids(await reader.take(1))).toEqual([1])
    expect([...reader.warnings.values()]).toEqual([expect.stringMatching(/has 2201-01-01.*db.timezone/)])
  })

  it('divides tables among tasks, and refuses a tracking column that allows NULL', async () => {
    await sql('CREATE TABLE part1 (id INT); CREATE TABLE part2 (id INT); CREATE TABLE part3 (id INT)')
    const configs = {
      mode: 'incrementing',
      'table.include.list': '.*\\.part\\d',
      'incrementing.column.mapping': '.*:id',
    }
    await using reader = await source('', configs, { maxTasks: 2 })
    expect(reader.taskConfigs.map((task) => JSON.parse(task['task.tables']).length)).toEqual([2, 1])
    expect(await reader.poll()).toEqual([])
    expect(reader.halts[0].error.message).toMatch(/part1 allows NULL/)
  })

  it('upserts, deletes and updates in order, by keys above 2^53', async () => {
    const [a, b, c] = [2n ** 62n, 2n ** 62n + 1n, 2n ** 62n + 2n]
    await using writer = await sink({ ...keyed, 'insert.mode': 'upsert', 'delete.enabled': 'true' })
    const changes = [
      [c, null],
      [a, 'one'],
      [b, 'two'],
      [a, 'three'],
      [c, 'four'],
      [b, null],
      [c, null],
      [c, 'five'],
    ]
    await writer.put(changes.map(([id, name]) => named('changes', id, name)))
    await using updater = await sink({ ...keyed, 'insert.mode': 'update' })
    await updater.put([named('changes', b, 'absent'), named('changes', c, 'six')])
    expect(await rows('SELECT * FROM changes ORDER BY id')).toEqual([`${a} three`, `${c} six`])
  })

  it('adds columns only with auto.evolve, also when two tasks race', async () => {
    const valueSchema = struct({ id: schemas.int64(), note: schemas.string({ defaultValue: "it's \\" }) })
    const wider = (id: bigint) => ({ ...named('growing', id, ''), value: { id, note: 'new' }, valueSchema })
    await using strict = await sink(keyed)
    await strict.put([named('growing', 1n, 'old')])
    await strict.put([wider(2n)])
    expect(strict.halts[0].error.message).toContain('has no column note; add it or set auto.evolve=true')
    await using one = await sink({ ...keyed, 'auto.evolve': 'true' })
    await using other = await sink({ ...keyed, 'auto.evolve': 'true' })
    await Promise.all([one.put([wider(2n)]), other.put([wider(3n)])])
    expect(await rows('SELECT * FROM growing ORDER BY id')).toEqual([
      "1 old it's \\",
      '2 null new',
      '3 null new',
    ])
  })

  it('reports each bad record without its values, or else halts before it', async () => {
    await sql('CREATE TABLE picky (id BIGINT PRIMARY KEY, name DATE)')
    const good = '2020-01-01'
    const batch = [
      [1n, good],
      [2n, 'confidential'],
      [3n, good],
      [1n, good],
      [4n, null],
      [5n, good],
    ]
    const records = [
      ...batch.map(([id, name]) => named('picky', id, name)),
      { topic: 'picky', value: { id: 6 } },
    ]
    await using strict = await sink({})
    await strict.put(records.slice(0, 3))
    expect(strict.halts[0].error.message).toContain('Cannot write to table picky')
    expect(await rows('SELECT id FROM picky')).toEqual(['1'])
    await sql('DELETE FROM picky')
    await using tolerant = await sink({}, { toleratesErrors: true })
    await tolerant.put(records)
    expect(await rows('SELECT id FROM picky ORDER BY id')).toEqual(['1', '3', '5'])
    expect(tolerant.errors.map(({ record }) => record.offset).sort()).toEqual([1, 3, 4, 6])
    expect(tolerant.errors.map(({ error }) => error.message).join()).not.toContain('confidential')
  })

  it('fails closed on TLS options, and hides the password', async () => {
    const login = async (parameters: string, host = '127.0.0.1') => {
      const url = `${server().config['connection.url'].replace('127.0.0.1', host)}?${parameters}`
      await using reader = await source('', {
        'connection.url': url,
        mode: 'bulk',
        query: tls.cipherQuery,
        'topic.prefix': 't',
      })
      return Object.values((await reader.take(1))[0].value).at(-1)
    }
    expect(await login(tls.off)).toBeFalsy()
    expect(await login('')).toMatch(/TLS/)
    expect(await login(`sslmode=verify-full&${tls.trust('right')}`)).toMatch(/TLS/)
    expect(await login(`sslmode=verify-ca&${tls.trust('right')}`, 'localhost')).toMatch(/TLS/)
    await expect(login(`sslmode=verify-full&${tls.trust('right')}`, 'localhost')).rejects.toThrow(/Hostname/)
    await expect(login(`sslmode=require&${tls.trust('wrong')}`)).rejects.toThrow(/certificate/)
    await expect(login('sslmode=verify-full')).rejects.toThrow(/certificate/)
    const refusal = await login(`password=${PASSWORD}x`).catch((error) => error)
    expect(refusal).toMatchObject({
      name: 'Error',
      message: expect.stringMatching(/denied|authentication failed/),
    })
    expect(refusal.stack).not.toContain(PASSWORD)
  })

  it('takes a crash under an open cursor as retriable, and continues after it', async () => {
    await sql(`CREATE TABLE wide (id ${serial} PRIMARY KEY, at ${datetime} NOT NULL, pad TEXT)`)
    await sql(`INSERT INTO wide (at, pad) VALUES ${Array(600).fill("('2020-01-01', REPEAT('x', 60000))")}`)
    await using reader = await source('wide', {
      mode: 'timestamp+incrementing',
      'timestamp.column.name': 'at',
    })
    await using writer = await sink(keyed)
    await writer.put([named('survivor', 1n, 'before')])
    const seen = ids(await reader.poll())
    await server().kill()
    await sleep(100)
    const drain = async () => {
      while (seen.length < 600) seen.push(...ids(await reader.poll()))
    }
    for (const call of [drain, drain, ...Array(2).fill(() => writer.put([named('survivor', 2n, 'during')]))])
      await expect(call()).rejects.toMatchObject({ name: 'RetriableError' })
    await server().start()
    await drain()
    expect(seen).toEqual(Array.from({ length: 600 }, (_, index) => index + 1))
    await writer.put([named('survivor', 2n, 'after')])
    expect(await rows('SELECT name FROM survivor ORDER BY id')).toEqual(['before', 'after'])
  })
}
