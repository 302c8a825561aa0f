/** Change data capture on real servers: the guards of MySQL and MariaDB, and a short run with kills for each database. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { hasSnapshot, startTask, takeUntil } from '../../interop/support/cdc-mysql/comparison.ts'
import { describeExtremes } from './captured-extremes.ts'
import { runCaptureKills } from './cdc-kills.ts'
import { describeAudit } from './cdc-mysql-audit.ts'
import { describeHistory } from './cdc-mysql-history.ts'
import { binlogConfig, startWithBinlog } from './cdc-mysql-support.ts'
import { captured, changesOf, onlyOffset, purgeBinlog, range, validate } from './cdc-mysql-tasks.ts'
import { PASSWORD, startPostgres } from './servers.ts'

const servers = {}

beforeAll(async () => {
  const starters = {
    mysql: startWithBinlog,
    mariadb: startWithBinlog,
    postgres: () => startPostgres(),
    target: () => startPostgres(),
  }
  const starts = Object.entries(starters).map(async ([name, start]) => {
    servers[name] = await start(name)
  })
  await Promise.allSettled(starts)
  await Promise.all(starts)
}, 240_000)

afterAll(() => Promise.all(Object.values(servers).map((server) => server.close())))

describeExtremes(servers)

describe.each(['mysql', 'mariadb'])('a capture of %s', (flavor) => {
  let server = null
  beforeAll(() => {
    server = servers[flavor]
  })

  it('names each missing setting and privilege, with statements that fix them', async () => {
    await server.sql(`SET GLOBAL binlog_row_metadata = MINIMAL, GLOBAL binlog_row_image = MINIMAL;
      CREATE USER reader IDENTIFIED BY '${PASSWORD}'`)
    const problem = await validate(server, { 'database.user': 'reader' })
    for (const [, fix] of problem.matchAll(/Run: (.*?);/g)) await server.asRoot(fix)

    expect(problem).toMatch(
      /binlog_row_image is MINIMAL.*binlog_row_metadata is MINIMAL.*GRANT SELECT, REPLICATION SLAVE/,
    )
    expect(await validate(server, { 'database.user': 'reader' })).toBeUndefined()
    expect(await validate(server, { 'database.server.id': 1 })).toMatch(/server's own id/)
    const { take } = await captured(server, 'granted', 'note TEXT', { 'database.user': 'reader' })
    await server.sql('INSERT INTO granted (id) VALUES (2)')
    expect(changesOf(await take(1))).toEqual(['c 2'])
  })

  it.each(['GTIDs', 'a file'])('continues from %s inside a transaction, and across files', async (mode) => {
    const table = mode === 'GTIDs' ? 'by_gtid' : 'by_file'
    const more = { 'max.batch.size': 1, 'provide.transaction.metadata': true }
    const { start, dropGtids } = await captured(server, table, 'note TEXT', more)
    if (mode !== 'GTIDs') dropGtids()
    const inserts = range(2, 8).map((id) => `INSERT INTO ${table} (id) VALUES (${id})`)
    await server.sql(
      `BEGIN; ${inserts.join(';')}; COMMIT; FLUSH BINARY LOGS; DELETE FROM ${table} WHERE id = 1`,
    )

    const records = []
    while (!changesOf(records).includes('d 1')) {
      await using task = await start()
      records.push(...(await task.take(1)))
    }
    const orders = records.map(({ value }) => value?.status ?? Number(value?.transaction.total_order))
    expect(changesOf(records)).toEqual([...range(2, 8).map((id) => `c ${id}`), 'd 1'])
    expect(orders.slice(0, 12)).toEqual(['BEGIN', ...range(1, 8), 'END', 'BEGIN', 1])
  })

  it('continues an interrupted snapshot after its last row, and reports what was deleted meanwhile', async () => {
    const rows = range(0, 6).map(
      (id) => `(${id}, '${id < 3 ? 'z' : 'a'}', ${2n ** 62n + BigInt(id >> 1)}, X'0${id}')`,
    )
    await server.sql(`CREATE TABLE parts (id INT, kind ENUM('z', 'a'), big BIGINT, bin BINARY(2), PRIMARY KEY (kind, big, bin));
      INSERT INTO parts VALUES ${rows.join()}`)
    const config = binlogConfig(server, 'db', { 'table.include.list': 'shop.parts', 'max.batch.size': 1 })
    const offsets = new Map()

    const records = []
    while (!changesOf(records).includes('d 0')) {
      await using task = await startTask(config, { offsets })
      records.push(...(await task.take(1)))
      if (changesOf(records).length === 2) await server.sql('DELETE FROM parts WHERE id = 0')
    }
    expect(changesOf(records)).toEqual([...range(0, 6).map((id) => `r ${id}`), 'd 0'])
  })

  it('reads a table in chunks when a signal requests it, also across restarts', async () => {
    await server.sql('CREATE TABLE signals (id VARCHAR(40) PRIMARY KEY, type VARCHAR(40), data TEXT)')
    const more = {
      'signal.data.collection': 'shop.signals',
      'incremental.snapshot.chunk.size': 2,
      'max.batch.size': 1,
    }
    const { take } = await captured(server, 'chunked', 'note TEXT', more)
    await server.sql('INSERT INTO chunked (id) VALUES (2), (3), (4), (5)')
    await take(4)
    await server.sql(
      `INSERT INTO signals VALUES ('a', 'execute-snapshot', '{"data-collections": ["shop.chunked"]}')`,
    )

    const records = [...(await take(2)), ...(await take(3))]
    expect(changesOf(records)).toEqual(range(1, 5).map((id) => `r ${id}`))
    expect(records[0].value.source.snapshot).toBe('incremental')
  })

  it('refuses a value that its type cannot hold, and names its place', async () => {
    const { take } = await captured(
      server,
      'unfit',
      'big BIGINT UNSIGNED, day DATE, wide VARCHAR(5) CHARACTER SET ucs2',
    )
    await server.sql(`SET sql_mode = ''; INSERT INTO unfit VALUES (2, 9223372036854775808, NULL, NULL),
      (3, NULL, '0000-00-00', NULL), (4, NULL, '2024-02-00', NULL), (5, NULL, NULL, X'D800')`)
    expect((await take(4)).map(({ error }) => error?.message)).toEqual([
      expect.stringMatching(/column big of shop.unfit \(id=2\).*bigint.unsigned.handling.mode=precise/),
      expect.stringMatching(/column day of shop.unfit \(id=3\).*zero date/),
      expect.stringMatching(/column day of shop.unfit \(id=4\).*zero date/),
      expect.stringMatching(/column wide of shop.unfit \(id=5\).*character set/),
    ])
  })

  it.each([
    ['binlog_format', 'STATEMENT', /logged as its statement/],
    ['binlog_row_image', 'MINIMAL', /in shop.\w+, the rows lack columns/],
  ])('stops at a change that a session logs with %s=%s', async (name, value, message) => {
    const { take } = await captured(server, name)
    await server.sql(`SET ${name} = ${value}; DELETE FROM ${name}`)
    await expect(take(1)).rejects.toThrow(message)
  })

  it('advances its offset while only other tables change', async () => {
    const { start, take, offsets } = await captured(server, 'quiet')
    await server.sql('CREATE TABLE busy (id INT); INSERT INTO busy VALUES (1); FLUSH BINARY LOGS')
    const [file] = (await server.sql('SHOW BINARY LOGS')).at(-1)
    {
      await using task = await start()
      await takeUntil(task, () => onlyOffset(offsets).file === file)
    }
    await purgeBinlog(server)
    await server.sql('INSERT INTO quiet (id) VALUES (2)')
    expect(changesOf(await take(1))).toEqual(['c 2'])
  })

  it.each(['GTIDs', 'a file'])(
    'stops at a purged binlog with %s, or takes a snapshot if it may',
    async (mode) => {
      const table = mode === 'GTIDs' ? 'purged_gtid' : 'purged_file'
      const { start, take, dropGtids } = await captured(server, table)
      if (mode !== 'GTIDs') dropGtids()
      await server.sql(`INSERT INTO ${table} (id) VALUES (2)`)
      await purgeBinlog(server)
      await expect(take(1)).rejects.toThrow(
        /no longer has that part of its binlog.*snapshot.mode=when_needed/,
      )

      await using task = await start({ 'snapshot.mode': 'when_needed' })
      expect(changesOf(await takeUntil(task, hasSnapshot))).toEqual(['r 1', 'r 2'])
      expect(task.warnings.get(`a gap in shop.${table}`)).toMatch(/some changes have no events/)
    },
  )

  it('stops if the binlog was reset, also when it has grown past the position again', async () => {
    const reset = flavor === 'mysql' ? 'RESET BINARY LOGS AND GTIDS' : 'RESET MASTER'
    await server.sql(reset)
    const { start, take, offsets } = await captured(server, 'was_reset')
    {
      await using task = await start()
      await takeUntil(task, () => onlyOffset(offsets).file_id)
    }
    // A file's identity is the second in which it was created.
    const created = Number(onlyOffset(offsets).file_id.split('-')[1])
    await expect.poll(() => Date.now() / 1000, { timeout: 50_000 }).toBeGreaterThan(created + 1)

    await server.sql(reset)
    await expect(take(1)).rejects.toThrow(/Cannot continue at/)
    await server.sql(
      range(2, 20)
        .map((id) => `INSERT INTO was_reset (id) VALUES (${id})`)
        .join(';'),
    )
    await expect(take(1)).rejects.toThrow(/another binlog of that name has replaced it/)
  })
})

describe('a capture of MySQL', () => {
  it('continues after GTIDs with tags', async () => {
    const { take, offsets } = await captured(servers.mysql, 'tagged')
    await servers.mysql.sql("SET gtid_next = 'AUTOMATIC:repair'; INSERT INTO tagged (id) VALUES (2)")
    await servers.mysql.sql('INSERT INTO tagged (id) VALUES (3)')
    const [tagged] = await take(2)
    await servers.mysql.sql('INSERT INTO tagged (id) VALUES (4)')

    expect(tagged.value.source.gtid).toMatch(/:repair:1$/)
    expect(Math.abs(Number(tagged.value.source.ts_ms) - Date.now())).toBeLessThan(600_000)
    expect(onlyOffset(offsets).gtids).toMatch(/:repair:1/)
    expect(changesOf(await take(1))).toEqual(['c 4'])
  })

  it('reads a row that needs several packets, and JSON in the large format', async () => {
    const { take } = await captured(servers.mysql, 'large', 'body LONGTEXT, document JSON')
    const document = JSON.stringify({ a: range(-70_000, 20_000), b: { c: 'x'.repeat(70_000) } })
    await servers.mysql.sql(`INSERT INTO large VALUES (2, REPEAT('x', 17000000), ?), (3, '', NULL)`, [
      document,
    ])
    const [first, second] = (await take(2)).map(({ value }) => value.after)
    expect([first.body.length, first.document === document, second.id]).toEqual([17_000_000, true, 3])
  })

  it.each(['GTIDs', 'a file'])('continues from %s inside a compressed transaction', async (mode) => {
    const table = mode === 'GTIDs' ? 'packed_gtid' : 'packed_file'
    const { take, dropGtids, offsets } = await captured(servers.mysql, table, 'note LONGTEXT', {
      'max.batch.size': 1,
    })
    if (mode !== 'GTIDs') dropGtids()
    const inserts = range(2, 3).map((id) => `INSERT INTO ${table} VALUES (${id}, REPEAT('x', 900000))`)
    await servers.mysql.sql(`SET binlog_transaction_compression = ON; BEGIN; ${inserts.join(';')}; COMMIT;
      INSERT INTO ${table} VALUES (5, REPEAT('x', 1000))`)

    const records = await take(1)
    expect(onlyOffset(offsets)).toMatchObject({ payload_event: 2 })
    while (records.length < 4) records.push(...(await take(1)))
    expect(changesOf(records)).toEqual(['c 2', 'c 3', 'c 4', 'c 5'])
  })

  it('locks the tables if it may not lock the server', async () => {
    await servers.mysql.asRoot(`CREATE USER managed IDENTIFIED BY '${PASSWORD}';
      GRANT SELECT, LOCK TABLES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO managed`)
    const { take } = await captured(servers.mysql, 'managed', 'note TEXT', { 'database.user': 'managed' })
    await servers.mysql.sql('INSERT INTO managed (id) VALUES (2)')
    expect(changesOf(await take(1))).toEqual(['c 2'])
  })
})

describe('a capture of MariaDB', () => {
  it.each([
    ['implicit_period', 'n INT WITH SYSTEM VERSIONING'],
    [
      'declared_period',
      `n INT WITH SYSTEM VERSIONING, s TIMESTAMP(6) AS ROW START, e TIMESTAMP(6) AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)`,
    ],
  ])('captures only the current rows of a system-versioned table: %s', async (table, columns) => {
    const { take, first } = await captured(servers.mariadb, table, columns)
    await servers.mariadb.sql(`UPDATE ${table} SET n = 2; DELETE FROM ${table}; DELETE HISTORY FROM ${table};
      INSERT INTO ${table} (id) VALUES (2)`)
    const records = [first, ...(await take(4))]
    expect(changesOf(records)).toEqual(['r 1', 'u 1', 'd 1', 'c 2'])
    expect(records.map(({ key }) => key)).toEqual([1, 1, 1, 1, 2].map((id) => ({ id })))
    expect(records[1].valueSchema).toEqual(first.valueSchema)
  })

  it('omits the hidden column of a long unique key, and warns of a type that it omits', async () => {
    const { start } = await captured(servers.mariadb, 'hosts', 'address INET6, note TEXT, UNIQUE (note)')
    await servers.mariadb.sql("INSERT INTO hosts VALUES (2, '::1', 'a')")
    await using task = await start()
    expect((await task.take(1))[0].value.after).toEqual({ id: 2, note: 'a' })
    expect([...task.warnings.values()]).toEqual([expect.stringMatching(/shop.hosts omit address, whose/)])
  })
})

describeAudit(servers)
describeHistory(servers)

describe('a capture that is killed', () => {
  it.concurrent.each(['mysql', 'postgres'])(
    'copies a table of %s exactly once',
    (name) =>
      runCaptureKills(
        { source: servers[name], target: servers.target },
        { rows: 1000, kills: 3, brokers: 1 },
      ),
    600_000,
  )
})
