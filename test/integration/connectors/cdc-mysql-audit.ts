/** What MySQL and MariaDB leave out of a snapshot or the binlog, and how they encode keys and text. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { testSource } from '../../../src/services/connect/api/index.ts'
import { jdbcSource } from '../../../src/services/connect/connectors/jdbc/source/connector.ts'
import { hasSnapshot, startTask, takeUntil } from '../../interop/support/cdc-mysql/comparison.ts'
import { binlogConfig } from './cdc-mysql-support.ts'
import { captured, changesOf, range, statusOf, validate } from './cdc-mysql-tasks.ts'
import { PASSWORD } from './servers.ts'

const PARTITIONED =
  'PARTITION BY RANGE (id) (PARTITION a VALUES LESS THAN (5), PARTITION b VALUES LESS THAN (99))'

/** By the table that each one changes, which `@` stands for. */
const UNLOGGED = {
  truncated: 'TRUNCATE @',
  recreated: 'DROP TABLE @; CREATE TABLE @ (id INT PRIMARY KEY)',
  swapped: 'CREATE TABLE @2 LIKE @; RENAME TABLE @ TO @3, @2 TO @',
  exchanged: `CREATE TABLE @2 LIKE @; ALTER TABLE @ ${PARTITIONED}; ALTER TABLE @ EXCHANGE PARTITION a WITH TABLE @2`,
  emptied: `ALTER TABLE @ ${PARTITIONED}; ALTER TABLE @ TRUNCATE PARTITION a`,
  pruned: `ALTER TABLE @ ${PARTITIONED}; ALTER TABLE @ DROP PARTITION a`,
  discarded: 'ALTER TABLE @ DISCARD TABLESPACE',
  filled: 'ALTER TABLE @ ADD n INT DEFAULT 7',
  shortened: "SET sql_mode = ''; ALTER TABLE @ MODIFY note VARCHAR(1)",
  prepared: "XA START 'a'; DELETE FROM @; XA END 'a'; XA PREPARE 'a'; XA ROLLBACK 'a'",
}
const UNLOGGED_IN_MARIADB = {
  undone: 'BEGIN; DELETE FROM @; CREATE TEMPORARY TABLE scratch (id INT); ROLLBACK',
  saved:
    'BEGIN; DELETE FROM ddl_indexed; SAVEPOINT a; DELETE FROM @; CREATE TEMPORARY TABLE scratch (id INT); ROLLBACK TO a; COMMIT',
}
const HARMLESS = {
  indexed: `ALTER TABLE @ ADD n INT, ADD INDEX (note), ENGINE = InnoDB; ALTER TABLE @ ${PARTITIONED}`,
  widened: 'ALTER TABLE @ MODIFY note VARCHAR(300)',
  decided: "XA START 'b'; DELETE FROM @; XA END 'b'; XA PREPARE 'b'; XA COMMIT 'b'",
}

const configOf = (server, tables: string, more = {}) =>
  binlogConfig(server, 'db', { 'table.include.list': tables, 'include.schema.changes': false, ...more })

async function namesChangedTables(server): Promise<void> {
  const unlogged = { ...UNLOGGED, ...(server.flavor === 'mariadb' && UNLOGGED_IN_MARIADB) }
  const { start } = await captured(server, 'ddl_marks', 'note TEXT', {
    'table.include.list': 'shop.ddl_[a-z]+',
    'skipped.operations': 't',
  })
  for (const [name, sql] of Object.entries({ ...HARMLESS, ...unlogged }))
    await server.sql(
      `CREATE TABLE @ (id INT PRIMARY KEY, note VARCHAR(9)); INSERT INTO @ VALUES (1, 'text'); ${sql}`.replaceAll(
        '@',
        `ddl_${name}`,
      ),
    )
  await server.sql('INSERT INTO ddl_marks (id) VALUES (2)')

  await using task = await start()
  await takeUntil(task, (records) => changesOf(records).includes('c 2'))
  expect([...task.warnings.keys()]).toEqual(Object.keys(unlogged).map((name) => `a gap in shop.ddl_${name}`))
}

async function namesOmittedTables(server): Promise<void> {
  const tables = ['whole', 'hidden', 'partly', 'written']
  await server.asRoot(`USE shop; ${tables.map((name, id) => `CREATE TABLE ${name} (id INT PRIMARY KEY, n INT); INSERT INTO ${name} VALUES (${id}, 7)`).join(';')};
    CREATE TABLE child (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES whole (id) ON DELETE CASCADE);
    CREATE VIEW seen AS SELECT 1; CREATE USER narrow IDENTIFIED BY '${PASSWORD}';
    GRANT RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO narrow; GRANT SELECT ON child TO narrow; GRANT SELECT ON seen TO narrow;
    GRANT SELECT ON whole TO narrow; GRANT SELECT (id) ON partly TO narrow; GRANT INSERT ON written TO narrow`)
  const list = [...tables, 'child', 'seen', 'mispelt'].map((name) => `shop.${name}`).join()
  const config = configOf(server, list, { 'database.user': 'narrow', 'include.schema.changes': true })
  const named = (text: string) => text.match(/(?<=shop\.)\w+/g).sort()
  const lasting = [...(server.flavor === 'mariadb' ? ['child'] : []), 'mispelt', 'seen']

  const warnings = []
  expect(await validate(server, config, (_, message) => warnings.push(message))).toMatch(
    /^There is no table shop.hidden, shop.seen, shop.mispelt /,
  )
  expect(named(warnings.join())).toEqual([...lasting, 'hidden', 'partly', 'written'].sort())
  await using task = await startTask(config)
  expect(changesOf(await takeUntil(task, hasSnapshot))).toEqual(['r 0'])
  expect([...task.warnings.values()].sort()).toEqual(warnings.sort())

  await server.asRoot('GRANT SELECT ON *.* TO narrow')
  expect((await task.take(3)).map(({ value }) => value.after)).toEqual([1, 2, 3].map((id) => ({ id, n: 7 })))
  expect(named(statusOf(task))).toEqual(lasting)
}

async function keepsOneKey(server, table: string, indexes: string, key: string[]): Promise<void> {
  await server.sql(
    `CREATE TABLE ${table} (uid INT NOT NULL, email VARCHAR(50) NOT NULL, ${indexes}); INSERT INTO ${table} VALUES (1, 'a')`,
  )
  await using task = await startTask(configOf(server, `shop.${table}`))
  const [read] = await task.take(1)
  await server.sql(`DELETE FROM ${table}`)
  const [deleted] = await task.take(1)
  expect(Object.keys(read.key)).toEqual(key)
  expect([deleted.key, deleted.keySchema]).toEqual([read.key, read.keySchema])
}

async function ignoresInheritedSettings(server): Promise<void> {
  const isMariadb = server.flavor === 'mariadb'
  await server.sql(`CREATE TABLE limited (id INT PRIMARY KEY, code CHAR(5)) ${isMariadb ? 'WITH SYSTEM VERSIONING' : ''};
    INSERT INTO limited VALUES (1, 'a'), (2, 'b'), (3, 'c')`)
  const timeouts = isMariadb
    ? ['max_statement_time', 'idle_transaction_timeout', 'idle_readonly_transaction_timeout']
    : ['max_execution_time']
  const settings = Object.entries({
    ...Object.fromEntries(timeouts.map((name) => [name, 30_000])),
    wait_timeout: 600,
    sql_select_limit: 1,
    sql_mode: `'PAD_CHAR_TO_FULL_LENGTH${isMariadb ? ',EMPTY_STRING_IS_NULL' : ''}'`,
    completion_type: "'RELEASE'",
    sql_auto_is_null: 'ON',
    [isMariadb ? 'tx_isolation' : 'transaction_isolation']: "'READ-UNCOMMITTED'",
    ...(isMariadb
      ? { system_versioning_asof: "'2020-01-01'" }
      : { show_gipk_in_create_table_and_information_schema: 'OFF' }),
  })
  onTestFinished(() => server.sql(`SET ${settings.map(([name]) => `GLOBAL ${name} = DEFAULT`)}`))
  await server.sql(`SET ${settings.map(([name, value]) => `GLOBAL ${name} = ${value}`)}`)

  await using task = await startTask(configOf(server, 'shop.limited'))
  const records = await takeUntil(task, hasSnapshot)
  await server.sql("INSERT INTO limited VALUES (4, 'd')")
  records.push(...(await task.take(1)))
  expect(records.map(({ value }) => value.after.code)).toEqual(['a', 'b', 'c', 'd'])

  await using source = await testSource(jdbcSource, {
    ...server.config,
    mode: 'bulk',
    'table.whitelist': 'limited',
    'topic.prefix': 'db.',
  })
  expect((await source.take(1)).map(({ value }) => value.code)).toEqual(['a', 'b', 'c', 'd'])

  await using session = await testSource(jdbcSource, {
    ...server.config,
    mode: 'bulk',
    query: `SELECT CONCAT_WS(' ', @@wait_timeout, ${timeouts.map((name) => `ROUND(@@${name})`)}) AS timeouts`,
    'topic.prefix': 'session',
  })
  expect((await session.take(1))[0].value.timeouts).toBe([3600, ...timeouts.map(() => 0)].join(' '))
}

/** Row 2 has whatever Unicode converts to. Row 3 has every character of one or two bytes, also those that nothing converts to. */
async function decodesEveryCharacter(server): Promise<void> {
  const sets = await server.sql(
    "SELECT character_set_name, maxlen FROM information_schema.character_sets WHERE character_set_name <> 'binary'",
  )
  const { take } = await captured(
    server,
    'alphabets',
    sets.map(([name]) => `c_${name} LONGTEXT CHARACTER SET ${name}`).join(),
  )
  const textOf = (points: number[]) => points.map((point) => String.fromCodePoint(point)).join('')
  const basic = textOf([...range(0, 0xd800), ...range(0xe000, 0x2000)])
  const converted = sets.map(
    ([name, width]) => `CONVERT(${Number(width) === 4 ? '@every' : '@basic'} USING ${name})`,
  )
  const coded = sets.map(([name, width]) =>
    /^(utf|ucs|ascii)/.test(name)
      ? "''"
      : `(SELECT GROUP_CONCAT(CHAR(n USING ${name}) SEPARATOR '') FROM codes WHERE n < ${256 ** Math.min(width, 2)}
          AND CHAR_LENGTH(CHAR(n USING ${name})) = 1 AND CHAR_LENGTH(CONVERT(CHAR(n USING ${name}) USING utf8mb4)) = 1)`,
  )
  await server.sql(
    `SET @basic = ?; SET @every = CONCAT(@basic, ?), group_concat_max_len = 1000000;
    CREATE TEMPORARY TABLE codes (n INT PRIMARY KEY); INSERT INTO codes VALUES (${[...range(0, 256), ...range(0x8000, 0x8000)].join('),(')});
    ${coded.map((sql, index) => `SET @c${index} = ${sql};`).join('')}
    SET sql_mode = ''; INSERT INTO alphabets VALUES (2, ${converted}), (3, ${sets.map((_, index) => `@c${index}`)})`,
    [basic, textOf(range(0x10000, 0x100000))],
  )

  const returned = await server.sql('SELECT * FROM alphabets WHERE id > 1 ORDER BY id')
  expect(sets.length).toBeGreaterThan(35)
  for (const [row, { value, error }] of (await take(2)).entries()) {
    expect(error).toBeUndefined()
    expect(sets.filter((_, index) => returned[row][index + 1] === null)).toEqual([])
    expect(sets.filter(([name], index) => value.after[`c_${name}`] !== returned[row][index + 1])).toEqual([])
  }
}

export function describeAudit(servers): void {
  describe.each(['mysql', 'mariadb'])('the audit of %s', (flavor) => {
    it('names exactly the tables that changed without events', () => namesChangedTables(servers[flavor]))
    it('names what the include list will not deliver, and reads a table once it may', () =>
      namesOmittedTables(servers[flavor]))
    it("is not cut short by the server's settings", () => ignoresInheritedSettings(servers[flavor]))
    it('streams every character of every set as a query returns it', () =>
      decodesEveryCharacter(servers[flavor]))
    it.each([
      ['two_keys', 'UNIQUE (uid), UNIQUE (email)', ['uid']],
      ['two_orders', 'UNIQUE z (email, uid), UNIQUE a (uid, email)', ['email', 'uid']],
      ['prefix_first', 'UNIQUE (email(3)), UNIQUE (uid)', ['uid']],
      ['prefix_only', 'UNIQUE (email(3))', ['email']],
    ])('gives %s one key in snapshot and stream', (...own) => keepsOneKey(servers[flavor], ...own))
  })
}
