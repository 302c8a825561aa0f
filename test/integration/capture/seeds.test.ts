/**
 * Disturbs captures of PostgreSQL, MySQL and MariaDB at random, and kills the worker and the servers. Each topic must then equal its
 * table, or the status must name that table. `verify` must find the same differences, and repair them. The same holds
 * for the views of the Iceberg tables of PostgreSQL's and MySQL's topics.
 *
 * `CAPTURE_SEEDS=1,2` and `CAPTURE_ROUNDS` select other runs, and `CAPTURE_ENGINES=duckdb,spark` adds Spark.
 */
import { expect, it, vi } from 'vitest'
import { read } from '../../docs/pages.ts'
import { IS_FULL } from '../../support/counts.ts'
import { readTopics } from '../connectors/cdc-support.ts'
import { PASSWORD } from '../connectors/servers.ts'
import { TABLES, WAIT } from './capture.ts'
import * as disturbances from './disturbances.ts'
import { MAIN, servers, startStage } from './stage.ts'
import { upgradeCases } from './upgrade.ts'
import { startViews } from './views.ts'

const SEEDS = (process.env.CAPTURE_SEEDS ?? (IS_FULL ? '1,2,3,4' : '1')).split(',').map(Number)
const ROUNDS = Number(process.env.CAPTURE_ROUNDS ?? (IS_FULL ? 12 : 4))
/** Spark takes long to start. */
const VIEW_WAIT = { timeout: 240_000, interval: 1_000 }

/** Each disturbance comes once before any comes again. One table in each round is left in peace. */
async function disturb(capture, round: number) {
  const { random, server } = capture
  const harmful = server.flavor ? disturbances.mysql : disturbances.postgres
  const peaceful = TABLES[round % TABLES.length]
  const steps = {}
  const endings = []
  for (const table of TABLES) {
    if (!capture.deck?.length) capture.deck = Object.entries(harmful)
    const deck = table === peaceful ? Object.entries(disturbances.harmless) : capture.deck
    const [[name, act]] = deck.splice(random.below(deck.length), 1)
    steps[table] = name
    await capture.write(table)
    endings.push(await act({ ...capture, table, unique: `x${round}${table}` }))
    await capture.write(table)
  }
  const isGeneral = Object.values(steps).some((name) => disturbances.GENERAL.includes(name))
  return {
    steps,
    peaceful: isGeneral ? null : peaceful,
    endings: endings.filter((one) => typeof one === 'function'),
  }
}

async function expectNamed(capture, { steps, peaceful }) {
  await capture.catchUp()
  try {
    await vi.waitFor(
      async () => {
        const differences = await capture.differences()
        const status = await capture.status()
        const isNamed = (table) => status.includes(`${capture.name}.${table}`)
        expect(
          differences.filter((one) => !isNamed(one.split(' ')[0])),
          status,
        ).toEqual([])
        expect(isNamed(peaceful), status).toBe(false)
      },
      { ...WAIT, timeout: 30_000 },
    )
  } catch (cause) {
    const verdict = await capture.verify().catch(String)
    throw new Error(
      `${capture.name} after ${JSON.stringify(steps)}: ${cause.message}\nverify finds: ${verdict}`,
      { cause },
    )
  }
}

async function expectViews(capture, views) {
  await vi.waitFor(async () => {
    const status = await capture.status()
    const unnamed = TABLES.filter((table) => !status.includes(`${capture.name}.${table}`))
    for (const table of unnamed) await views.expectEqual(capture, table)
  }, VIEW_WAIT)
}

async function check(capture, views, round) {
  await expectNamed(capture, round)
  await expectViews(capture, views)
  for (const end of round.endings) await end()
  await expectNamed(capture, round)

  // The connector's own snapshots may still be changing the topics.
  await vi.waitFor(async () => expect(await capture.verify()).toEqual(await capture.differences()), WAIT)
  await Promise.all([
    vi.waitFor(() => capture.verify(true), WAIT),
    ...TABLES.map((table) => capture.write(table)),
  ])
  await expectNamed(capture, round)
  // It may notice the end of a cause only after a repair has begun.
  await vi.waitFor(async () => {
    expect(await capture.verify(true)).toEqual([])
    expect([await capture.differences(), await capture.status()]).toEqual([[], ''])
  }, WAIT)
  await expectViews(capture, views)
}

it.each(SEEDS)(
  'delivers or names every table, with seed %i',
  async (seed) => {
    const { stage, each } = await startStage(seed)
    await using views = startViews(stage)
    await each(async (capture) => {
      for (const table of capture.server.flavor === 'mariadb' ? [] : TABLES)
        await views.create(capture, table)
    })
    for (let round = 0; round < ROUNDS; round++) {
      const kill = ['nothing', 'the worker first', 'the worker afterwards', 'the servers'][(seed + round) % 4]
      if (kill === 'the worker first') await stage.killWorker()
      const rounds = await each((capture) => disturb(capture, round))
      if (kill === 'the worker afterwards') await stage.killWorker()
      if (kill.startsWith('the worker')) await stage.startWorker()
      if (kill === 'the servers') await each(({ server }) => server.kill().then(server.start))
      await each((capture, index) =>
        check(capture, views, { ...rounds[index], steps: { ...rounds[index].steps, round, kill } }),
      )
    }
  },
  300_000 * ROUNDS,
)

it('has a view that equals the table through every kind of change, in a topic with several partitions', async () => {
  const { stage, each } = await startStage(105, MAIN, ['postgres', 'mysql'], () => ({
    'skipped.operations': 'none',
    'topic.creation.default.partitions': 3,
    'topic.creation.default.replication.factor': 1,
    'topic.creation.default.message.timestamp.type': 'LogAppendTime',
    'topic.creation.marks.partitions': 1,
    'topic.creation.marks.include': '.*marks',
    'topic.creation.groups': 'marks',
  }))
  await using views = startViews(stage)
  await each(async (capture) => {
    const { sql, server, name } = capture
    const retype = (column, type) =>
      `ALTER TABLE t1 ${server.flavor ? `MODIFY ${column} ${type}` : `ALTER ${column} TYPE ${type}`}`
    const large = `'${Array.from({ length: 600 }, () => capture.random.below(2 ** 30).toString(36)).join('')}'`
    await sql(`TRUNCATE t1; ALTER TABLE t1 ADD total NUMERIC(10, 2), ADD zip INT`)
    await sql(retype('note', 'TEXT'))
    await sql(`INSERT INTO t1 VALUES ${[1, 2, 3, 4, 5, 6].map((id) => `(${id}, 0, ${large}, 9.12, 1${id})`)}`)
    await views.create(capture, 't1')

    for (const [statements, needsRepair] of [
      [
        'DELETE FROM t1 WHERE id = 2; UPDATE t1 SET n = 1; UPDATE t1 SET n = 2, total = NULL WHERE id = 1',
        false,
      ],
      ['UPDATE t1 SET id = 2 WHERE id = 3', !server.flavor],
      ["ALTER TABLE t1 ADD region VARCHAR(9) DEFAULT 'eu'", true],
      [`${retype('id', 'BIGINT')}; DELETE FROM t1 WHERE id = 4; UPDATE t1 SET n = 3 WHERE id > 4`, true],
      [`${retype('total', 'NUMERIC(12, 4)')}; UPDATE t1 SET total = 9.1234 WHERE id = 5`, true],
      [`${retype('zip', 'VARCHAR(9)')}; UPDATE t1 SET zip = 'SW1' WHERE id = 5`, true],
      [`${retype('n', 'DOUBLE PRECISION')}; UPDATE t1 SET n = 0.5 WHERE id = 5`, true],
      [
        `${retype('total', server.flavor ? 'NUMERIC(9, 4)' : 'NUMERIC')}; UPDATE t1 SET n = 7 WHERE id = 5`,
        true,
      ],
      [`UPDATE t1 SET n = 8; TRUNCATE t1; INSERT INTO t1 (id) VALUES (1), (7), (8), (9)`, false],
    ]) {
      await sql(statements)
      await capture.catchUp()
      if (needsRepair)
        await expect
          .poll(() => capture.status(), { ...WAIT, message: statements })
          .toContain(`${name}.t1 may be incomplete`)
      await vi.waitFor(async () => {
        if (await capture.status()) await capture.verify(true)
        expect(await capture.status()).toBe('')
        await views.expectEqual(capture, 't1', statements)
      }, VIEW_WAIT)
    }

    // No repair deletes the keys without the new column, so the gap stays until it is accepted.
    await sql(
      `ALTER TABLE t1 DROP ${server.flavor ? 'PRIMARY KEY' : 'CONSTRAINT t1_pkey'}, ADD PRIMARY KEY (region, id); DELETE FROM t1 WHERE id = 7`,
    )
    await vi.waitFor(async () => {
      await capture.report(true)
      await views.expectEqual(capture, 't1', 'a key with another column')
    }, VIEW_WAIT)
  })
}, 1_200_000)

it('follows the guide from PostgreSQL to the current rows', async () => {
  const { stage } = await startStage(107, MAIN, [])
  const { postgres } = servers
  await postgres.sql(`ALTER ROLE app REPLICATION; GRANT CREATE ON DATABASE postgres TO app; GRANT CREATE ON SCHEMA public TO app;
    SET ROLE app; CREATE TABLE orders (id int PRIMARY KEY, total numeric(10, 2), note text);
    INSERT INTO orders VALUES (1, 12.34, 'a'), (2, 5, 'b')`)

  const guide = read('docs/services/cdc-tables.md').replaceAll('/home/me', stage.directory)
  const [capture, table, output] = /```console\n\$ (.*?)\n[A-Z][^$]*\$ (.*?)\n(.*?)```/s.exec(guide).slice(1)
  const own = capture
    .replace('dbname=shop', `dbname=postgres --set database.port=${postgres.port}`)
    .replace('=secret', `=${PASSWORD}`)
  expect(guide).toContain(await stage.shell(`mkdir lake; ${own}`))
  const countEvents = async () =>
    (await readTopics(stage.client, /^shop.public.orders$/))['shop.public.orders']?.length
  await expect.poll(countEvents, WAIT).toBe(2)
  await postgres.sql('DELETE FROM orders WHERE id = 2')
  await expect.poll(countEvents, WAIT).toBe(4)
  expect(await stage.shell(table)).toBe(output)

  await using views = startViews(stage)
  await vi.waitFor(async () => {
    const rows = await views.duckDb(`${/CREATE OR REPLACE VIEW.*?;/s.exec(output)[0]} FROM orders`)
    expect(rows).toEqual([{ id: '1', total: '1234', note: 'a' }])
  }, VIEW_WAIT)
}, 240_000)

const FLAT = {
  'transforms.flat.type': 'io.debezium.transforms.ExtractNewRecordState',
  transforms: 'flat,route',
}
/** With whether a record then proves its origin. */
const SHAPES = [
  [{ transforms: 'route' }, true],
  [FLAT, true],
  [
    {
      ...FLAT,
      'transforms.flat.delete.tombstone.handling.mode': 'rewrite',
      'extended.headers.enabled': false,
    },
    false,
  ],
]

it.each(SEEDS)(
  'repairs connectors and tables that share a topic, with seed %i',
  async (seed) => {
    const shapeOf = (name) => SHAPES[(seed + name.length) % SHAPES.length]
    const configOf = (name) => ({
      'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
      'transforms.route.regex': '.*\\.t\\d',
      'transforms.route.replacement': 'shared',
      ...shapeOf(name)[0],
    })
    const { stage, each } = await startStage(200 + seed, MAIN, undefined, configOf)
    const recordsOf = async () => (await readTopics(stage.client, /^shared$/)).shared ?? []
    const firstIdOf = (index, table) => 1_000 * (index + 1) + 100 * TABLES.indexOf(table)
    await each(async (capture, index) => {
      for (const table of TABLES) await capture.sql(`DELETE FROM ${table}`)
      for (const table of [...TABLES, ...TABLES]) await capture.write(table, firstIdOf(index, table))
      await capture.catchUp()
    })

    // One table leaves each connector, another loses its rows without an event, and the notes become secret.
    const truncated = await each(async (capture) => {
      const { name, random } = capture
      const [, emptied, ...others] = TABLES.map((table) => [random.below(1_000), table])
        .sort(([a], [b]) => a - b)
        .map(([, table]) => table)
      await stage.worker.call(`PATCH /connectors/${name}/config`, {
        'table.include.list': [emptied, ...others, 'marks'].map((table) => `${name}.${table}`).join(),
        'column.mask.with.3.chars': '.*\\.note',
      })
      await vi.waitFor(async () => {
        await capture.sql("UPDATE marks SET note = 'seen', n = n + 1")
        expect(String((await capture.records('marks')).at(-1).value)).toContain('***')
      }, WAIT)
      await capture.sql(`TRUNCATE TABLE ${emptied}`)
      return { emptied, others }
    })
    const earlierCount = (await recordsOf()).length
    await each(async (capture, index) => {
      const writes = truncated[index].others.map((table) => capture.write(table, firstIdOf(index, table)))
      await Promise.all([capture.report(true), ...writes])
      await capture.report(true)
      await capture.catchUp()
    })

    const records = await recordsOf()
    const live = new Set()
    for (const { key, value } of records) {
      const { id } = JSON.parse(key).payload
      const row = JSON.parse(value)?.payload
      if (!row || row.op === 'd' || row.__deleted === 'true') live.delete(id)
      else live.add(id)
    }
    expect(
      records
        .slice(earlierCount)
        .map(({ value }) => String(value))
        .filter((value) => value.includes('é')),
    ).toEqual([])
    await each(async (capture, index) => {
      for (const table of TABLES) {
        const ids = (await capture.rows(table)).map(({ id }) => Number(id))
        const own = [...live].filter((id) => id - (id % 100) === firstIdOf(index, table))
        expect(own, `${capture.name}.${table}`).toEqual(expect.arrayContaining(ids))
        if (shapeOf(capture.name)[1]) expect(own, `${capture.name}.${table}`).toHaveLength(ids.length)
      }
    })
  },
  300_000,
)

it('streams beside a locked table of PostgreSQL, and repairs no rows that a filter withholds', async () => {
  const { stage, each } = await startStage(101, MAIN, ['postgres'])
  await each(async (capture) => {
    const { name, server } = capture
    const session = await server.connect()
    try {
      await session.sql(`BEGIN; LOCK ${name}.t1`)
      await expect.poll(() => capture.status(), WAIT).toMatch('exclusive lock')
      await capture.catchUp()
    } finally {
      await session.end()
    }
    await expect.poll(() => capture.status(), WAIT).toBe('')

    await capture.sql(`ALTER PUBLICATION ${name} SET TABLE t1 WHERE (id < 50), t2, t3, t4, marks`)
    await capture.sql('INSERT INTO t1 (id) VALUES (99)')
    const path = `/connectors/${name}/verification`
    await stage.worker.call(`POST ${path}`, { repair: true })
    await expect
      .poll(() => stage.worker.call(`GET ${path}`), WAIT)
      .toMatchObject({ body: { state: 'DONE', notes: [expect.stringContaining('row filter')] } })
    expect(await capture.differences()).toEqual(['t1 missing 99'])
  })
}, 240_000)

it("repairs through the table's snapshot query", async () => {
  const { each } = await startStage(103, MAIN, undefined, (name) => ({
    'skipped.operations': 'c,t',
    'snapshot.select.statement.overrides': `${name}.t1`,
    [`snapshot.select.statement.overrides.${name}.t1`]: `SELECT 'hidden' AS note, id FROM ${name}.t1 WHERE n > 0 -- consent;`,
  }))
  await each(async (capture) => {
    const ids = Array.from({ length: 25 }, (_, index) => 200 + index)
    await capture.sql(
      `INSERT INTO t1 (id, n, note) VALUES ${ids.map((id) => `(${id}, ${id % 2}, 'secret')`)}`,
    )
    await capture.verify(true, [`${capture.name}.t1`])
    const sent = (await capture.records('t1')).flatMap(({ value }) => JSON.parse(value)?.payload.after ?? [])
    expect(sent.filter(({ id }) => id >= 200)).toEqual(
      ids.filter((id) => id % 2 === 1).map((id) => ({ id, n: null, note: 'hidden' })),
    )
  })
}, 240_000)

upgradeCases()
