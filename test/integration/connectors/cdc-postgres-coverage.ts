/** What a real PostgreSQL leaves out of its stream, and whether the connector closes that gap or names the table. */

import { expect, it } from 'vitest'
import { pollUntil, summaryOf } from './cdc-support.ts'
import { PASSWORD } from './servers.ts'

const PUBLICATION = 'PUBLICATION dbz_publication'
const PLAIN =
  "CREATE TABLE @ (id int PRIMARY KEY, n int, s varchar); INSERT INTO @ VALUES (1, 1, 'a'), (2, 2, 'b')"
const PARTITIONED = `CREATE TABLE @ (id int PRIMARY KEY) PARTITION BY LIST (id);
  CREATE TABLE @_1 PARTITION OF @ FOR VALUES IN (1); INSERT INTO @ VALUES (1)`
const ENUM = "CREATE TYPE @_mood AS ENUM ('a'); CREATE TABLE @ (id int PRIMARY KEY, moods @_mood[])"
const SWAP =
  'CREATE TABLE @_new (LIKE @ INCLUDING ALL); INSERT INTO @_new TABLE @; DROP TABLE @; ALTER TABLE @_new RENAME TO @'
const ATTACH = 'ALTER TABLE @ ATTACH PARTITION @_2 FOR VALUES IN (2)'
const ADD_PARTITION = 'CREATE TABLE @_2 PARTITION OF @ FOR VALUES IN (2); INSERT INTO @ VALUES (2)'

/** By table: its definition, what happens while the connector is stopped, and the gap. `@` is the table. */
const CHANGES = {
  harmless: [
    PLAIN,
    'ALTER TABLE @ ADD note text, ALTER s TYPE text, ALTER n SET DEFAULT 1; CREATE INDEX ON @ (n)',
    null,
  ],
  clustered: [PLAIN, 'CLUSTER @ USING @_pkey', null],
  swapped: [PLAIN, `${SWAP}; DELETE FROM @ WHERE id = 2`, /To close the gap/],
  dropped: [PLAIN, 'DROP TABLE @', /dropped or renamed/],
  renamed: [
    PLAIN,
    'ALTER TABLE @ RENAME TO @_1; DELETE FROM @_1; ALTER TABLE @_1 RENAME TO @',
    /under the name cdc.renamed_1/,
  ],
  truncated: [PLAIN, 'TRUNCATE @', /was truncated/],
  filled: [PLAIN, 'ALTER TABLE @ ADD flag int DEFAULT 1', /column flag was added/],
  rewritten: [PLAIN, 'ALTER TABLE @ ALTER n TYPE int USING n + 1', /rewritten its rows/],
  renumbered: [PLAIN, 'ALTER TABLE @ ALTER id TYPE int USING id + 1', /rewritten its keys/],
  emptied: [PLAIN, 'ALTER TABLE @ DROP s, ADD s varchar', /captured columns have changed/],
  rekeyed: [PLAIN, 'ALTER TABLE @ DROP CONSTRAINT @_pkey, ADD PRIMARY KEY (n)', /key has changed/],
  relabelled: [ENUM, "ALTER TYPE @_mood RENAME VALUE 'a' TO 'b'", /captured columns have changed/],
  extended: [ENUM, "ALTER TYPE @_mood ADD VALUE 'b' BEFORE 'a'", null],
  reverted: [
    PLAIN,
    'ALTER TABLE @ RENAME n TO m; UPDATE @ SET m = 0; ALTER TABLE @ RENAME m TO n',
    /column m was/,
  ],
  grown: [PARTITIONED, ADD_PARTITION, null],
  prepared: [PARTITIONED, `CREATE TABLE @_2 (LIKE @); ${ATTACH}`, null],
  attached: [
    PARTITIONED,
    `CREATE TABLE @_2 (LIKE @); INSERT INTO @_2 VALUES (2); ${ATTACH}`,
    /attached_2 was attached/,
  ],
  detached: [PARTITIONED, 'ALTER TABLE @ DETACH PARTITION @_1', /detached or dropped/],
  reattached: [
    `${PARTITIONED}; ${ADD_PARTITION}`,
    `ALTER TABLE @ DETACH PARTITION @_2; ${ATTACH}`,
    /detached or dropped/,
  ],
  fleeting: [PARTITIONED, `${ADD_PARTITION}; DROP TABLE @_2`, /fleeting_2 was detached/],
  cleared: [PARTITIONED, 'TRUNCATE @_1', /partition was truncated/],
}
const CHANGES_BY_PUBLICATION = {
  '': {
    readded: [
      PLAIN,
      `ALTER ${PUBLICATION} DROP TABLE @; ALTER ${PUBLICATION} ADD TABLE @`,
      /did not send all/,
    ],
    removed: [PLAIN, `ALTER ${PUBLICATION} DROP TABLE @`, /did not send all/],
  },
  'FOR TABLES IN SCHEMA cdc': {
    created: ['', PLAIN, null],
    adopted: [PLAIN.replaceAll('@', '@_1'), 'ALTER TABLE @_1 RENAME TO @', /had rows before/],
    moved: [
      PLAIN,
      'ALTER TABLE @ SET SCHEMA public; ALTER TABLE public.@ SET SCHEMA cdc',
      /did not send all/,
    ],
    unlogged: [PLAIN, 'ALTER TABLE @ SET UNLOGGED; ALTER TABLE @ SET LOGGED', /may have been unlogged/],
  },
}

const on = (table, statements) => `SET search_path = cdc; ${statements.replaceAll('@', table)}`

export function coverageCases(helpers): void {
  /** Returns the records up to a new change, which follows a check of the tables. */
  let lastId = 100
  const drain = async (source) => {
    const id = ++lastId
    await source.poll()
    await helpers.sql(`INSERT INTO cdc.orders VALUES (${id}, 0)`)
    return await pollUntil(source, (records) => records.some(({ key }) => key?.id === id))
  }
  for (const cases of [changeCases, omissionCases, newTableCases, keyCases]) cases({ ...helpers, drain })
}

function changeCases({ sql, start, drain }): void {
  it.each(Object.keys(CHANGES_BY_PUBLICATION))(
    'names exactly the tables that changed without events: %s',
    async (scope) => {
      const cases = Object.entries({ ...CHANGES, ...CHANGES_BY_PUBLICATION[scope] })
      const config = {
        'table.include.list': 'cdc.[a-z]+',
        'snapshot.mode': 'no_data',
        'skipped.operations': 't',
      }
      await sql(cases.map(([table, [definition]]) => on(table, definition)).join(';'))
      await sql(`CREATE ${PUBLICATION} ${scope} WITH (publish_via_partition_root)`)
      await using first = await start(config)
      await drain(first)
      await first.stop()
      expect([...first.warnings]).toEqual([])

      await sql(cases.map(([table, [, change]]) => on(table, change)).join(';'))
      await using second = await start(config, first.offsets)
      await drain(second)
      const gaps = cases.flatMap(([table, [, , gap]]) =>
        gap ? [[`a gap in cdc.${table}`, expect.stringMatching(gap)]] : [],
      )
      expect(Object.fromEntries(second.warnings)).toEqual(Object.fromEntries(gaps))
    },
  )

  it('notices operations that were unpublished only while it was stopped', async () => {
    await using first = await start()
    await first.take(6)
    await first.stop()
    await sql(
      `ALTER ${PUBLICATION} SET (publish = 'insert'); ALTER ${PUBLICATION} SET (publish = 'insert, update, delete, truncate')`,
    )
    await using second = await start({}, first.offsets)
    await second.poll()
    expect(second.warnings.get('a gap in cdc.orders')).toMatch(/publication was altered/)
  })
}

function omissionCases({ sql, start, validate }): void {
  it('names each entry that will not deliver everything, at validation and in the status', async () => {
    await sql(`${on('parts', PARTITIONED)}; CREATE UNLOGGED TABLE scratch (); CREATE VIEW seen AS SELECT 1;
      CREATE TABLE late (id int PRIMARY KEY DEFERRABLE); ALTER TABLE late REPLICA IDENTITY FULL;
      CREATE ${PUBLICATION} FOR TABLE orders (id) WHERE (id > 3) WITH (publish = 'insert, update')`)
    const config = { 'table.include.list': 'cdc.orders,cdc.ordres?,cdc.parts,cdc.scratch,cdc.seen,cdc.late' }
    const warnings = []
    expect(await validate(config, (_, message) => warnings.push(message))).toEqual({})
    await using source = await start(config)
    await source.take(6)

    for (const expected of [
      'matches cdc.ordres? in table.include.list',
      'cdc.parts is not captured, because it is partitioned',
      'cdc.scratch is not captured, because it is unlogged',
      'cdc.seen is not captured, because it is a view',
      'primary key of cdc.late is deferrable',
      'omits the deletes of cdc.orders',
      'omits the columns n of cdc.orders',
      'changes of cdc.orders only where (id > 3)',
    ])
      for (const shown of [warnings, source.warnings.values()]) expect([...shown].join()).toContain(expected)
  })

  it('runs with column privileges, and warns of row security and of a revoked grant', async () => {
    await sql(`CREATE ROLE narrow LOGIN REPLICATION PASSWORD '${PASSWORD}'; GRANT USAGE ON SCHEMA cdc TO narrow;
      GRANT SELECT (id) ON cdc.orders TO narrow; CREATE ${PUBLICATION} FOR TABLE cdc.orders (id)`)
    const config = { 'database.user': 'narrow', 'column.exclude.list': 'cdc.orders.n' }
    expect(await validate(config)).toEqual({})
    await using source = await start(config)
    expect((await source.take(6))[0].value.after).toEqual({ id: 1 })
    await sql('INSERT INTO cdc.orders VALUES (7, 0)')
    expect((await source.take(1))[0].value.after).toEqual({ id: 7 })
    expect([...source.warnings]).toEqual([])

    await sql(
      'ALTER TABLE cdc.orders ENABLE ROW LEVEL SECURITY; REVOKE SELECT (id) ON cdc.orders FROM narrow',
    )
    await pollUntil(source, () => /GRANT.*BYPASSRLS/.test(source.warnings.get('reading cdc.orders')))
    await sql(
      source.warnings
        .get('reading cdc.orders')
        .match(/(?<=Run: ).*?(?=\. |$)/g)
        .join(';'),
    )
    await pollUntil(source, () => source.warnings.size === 0)
  })
}

function newTableCases({ sql, start, drain }): void {
  it('captures a partitioned table by its own name, and reads the rows of an attached partition', async () => {
    await sql(on('parts', PARTITIONED))
    await using source = await start({ 'table.include.list': 'cdc.parts' })
    expect(await source.take(1)).toMatchObject([{ topic: 'cdc.cdc.parts' }])
    await sql(on('parts', CHANGES.attached[1]))
    expect((await source.take(2)).map(summaryOf)).toEqual(['r 1', 'r 2'])
    expect([...source.warnings]).toEqual([])
  })

  it('delivers the first rows of a created and of a recreated table with snapshot.mode=no_data', async () => {
    await using source = await start({ 'snapshot.mode': 'no_data' })
    await drain(source)
    await sql(on('fresh', PLAIN))
    expect((await source.take(2)).map(summaryOf)).toEqual(['r 1', 'r 2'])
    await pollUntil(source, () => source.warnings.size === 0)
    await sql(on('fresh', `DROP TABLE @; ${PLAIN}`))
    expect((await source.take(2)).map(summaryOf)).toEqual(['r 1', 'r 2'])
    expect(source.warnings.get('a gap in cdc.fresh')).toMatch(/To close the gap/)
  })

  it('obeys a signal that was inserted before its table was published', async () => {
    await using source = await start({
      'table.include.list': 'cdc.orders',
      'signal.data.collection': 'cdc.signals',
    })
    await source.take(6)
    await sql(`CREATE TABLE cdc.signals (id text PRIMARY KEY, type text, data text);
      INSERT INTO cdc.signals VALUES ('1', 'execute-snapshot', '{"data-collections": ["cdc.orders"]}')`)
    expect((await source.take(6)).at(-1).value.source.snapshot).toBe('incremental')
    expect([...source.warnings]).toEqual([])
  })
}

function keyCases({ sql, start, validate }): void {
  it.each([
    ['replaced', SWAP],
    ['dropped', 'DROP TABLE @'],
    ['altered', 'ALTER TABLE @ RENAME id TO number; ALTER TABLE @ ADD note text'],
  ])('has the key of changes with a full identity, although the table was %s since', async (_, change) => {
    await sql('ALTER TABLE cdc.orders REPLICA IDENTITY FULL')
    await using first = await start()
    const [{ key, keySchema }] = await first.take(6)
    await first.stop()
    await sql('DELETE FROM cdc.orders WHERE id = 1')
    await sql(on('orders', change))

    await using second = await start({}, first.offsets)
    expect((await second.take(2)).slice(0, 2)).toMatchObject([
      { key, keySchema },
      { key, value: null },
    ])
  })

  it('refuses a key with a generated column, until other columns replace it', async () => {
    await sql(`CREATE TABLE cdc.users (tenant int, email text, norm text GENERATED ALWAYS AS (lower(email)) STORED, PRIMARY KEY (tenant, norm));
      INSERT INTO cdc.users VALUES (1, 'A')`)
    const config = { 'table.include.list': 'cdc.users' }
    const refusal = /key column norm of cdc.users, because it is generated/
    expect(await validate(config)).toEqual({ 'message.key.columns': expect.stringMatching(refusal) })
    await using refused = await start(config)
    await expect(refused.take(1)).rejects.toThrow(refusal)

    await sql('ALTER TABLE cdc.users REPLICA IDENTITY FULL')
    await using source = await start({ ...config, 'message.key.columns': 'cdc.users:tenant,email' })
    const read = await source.take(1)
    await sql('DELETE FROM cdc.users')
    expect([...read, ...(await source.take(2))].map(({ key }) => key)).toEqual(
      Array(3).fill({ tenant: 1, email: 'A' }),
    )
  })
}
