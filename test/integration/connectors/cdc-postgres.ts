/** Change data capture from a real PostgreSQL: what it does to the database, and what it does when changes are missing. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import { parseConfig, testSource } from '../../../src/services/connect/api/index.ts'
import { postgresSource } from '../../../src/services/connect/connectors/cdc/postgres/connector.ts'
import { startWorker } from '../../services/connect/support.ts'
import { execute } from '../../support/processes.ts'
import { eventually } from '../../support/wait.ts'
import { coverageCases } from './cdc-postgres-coverage.ts'
import { failoverCases } from './cdc-postgres-failover.ts'
import { captureConfig, pollUntil, summaryOf } from './cdc-support.ts'
import { PASSWORD } from './servers.ts'

const SLOT = "FROM pg_replication_slots WHERE slot_name = 'cdc'"
const ALERTS = join(import.meta.dirname, '../../../monitoring/alerts.yml')
const MANUAL = join(import.meta.dirname, '../../../docs/services/cdc.md')
const EXAMPLE = join(import.meta.dirname, '../../../examples/connect/outbox.js')

function helpersOf(server) {
  const sql = (text) => server().sql(text)
  const configOf = (more) => {
    const own = { 'schema.include.list': 'cdc', 'status.update.interval.ms': '20', ...more }
    const { 'connector.class': _, ...config } = captureConfig(server(), 'cdc', own)
    return config
  }
  const released = () =>
    eventually(async () => (await sql('SELECT FROM pg_replication_slots WHERE active')).length === 0)
  return {
    sql,
    configOf,
    released,
    start: (more = {}, offsets = undefined) =>
      released().then(() => testSource(postgresSource, configOf(more), { offsets })),
    validate(more = {}, warn = (_key, _message) => {}) {
      const properties = configOf(more)
      const context = {
        properties,
        warn,
        clock: createNodeClock({ keepsAlive: true }),
        signal: new AbortController().signal,
      }
      return postgresSource.validate(parseConfig(postgresSource.config, properties), context)
    },
  }
}

export function postgresCaptureCases(server): void {
  const helpers = helpersOf(server)
  const { sql, released } = helpers
  beforeEach(() =>
    sql(`CREATE SCHEMA cdc; CREATE TABLE cdc.orders (id int PRIMARY KEY, n numeric);
      INSERT INTO cdc.orders SELECT id, 0 FROM generate_series(1, 6) id`),
  )
  afterEach(async () => {
    await released()
    await sql('ALTER SYSTEM RESET max_slot_wal_keep_size')
    await sql('SELECT pg_reload_conf()')
    await sql('SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots')
    await sql(
      'DROP PUBLICATION IF EXISTS dbz_publication, outbox; DROP SCHEMA cdc CASCADE; DROP TABLE IF EXISTS shop_orders, shop_outbox',
    )
  })
  replicationCase(server)
  protectionCases(helpers)
  gapCases(helpers)
  coverageCases(helpers)
  failoverCases(helpers, server)
  snapshotCases(helpers, server)

  it("exports the alerts' metrics while the task runs, and withdraws them when it is paused", async () => {
    await sql("ALTER SYSTEM SET max_slot_wal_keep_size = '100GB'")
    await sql('SELECT pg_reload_conf()')
    await using cluster = await startCluster()
    await using worker = await startWorker(cluster)
    await worker.create('cdc', { 'connector.class': 'PostgresConnector', ...helpers.configOf() })

    const used = new Set(readFileSync(ALERTS, 'utf8').match(/sluice_connect_cdc_\w+/g))
    const exported = async () =>
      new Set((await worker.call('GET /metrics')).text.match(/^sluice_connect_cdc_\w+/gm))
    await expect.poll(exported, { timeout: 30_000 }).toEqual(used)
    await worker.call('PUT /connectors/cdc/pause')
    await expect.poll(exported, { timeout: 30_000 }).toEqual(new Set())
  })

  it('runs the outbox example', async () => {
    await using cluster = await startCluster()
    await using worker = await startWorker(cluster)
    const database = `postgres://app:${PASSWORD}@127.0.0.1:${server().port}/postgres`
    const stdout = await execute([process.execPath, EXAMPLE, database, cluster.bootstrap.join(), worker.url])
    expect(stdout).toBe('OrderPlaced: order 1 for 19.90 EUR\n')
  })
}

function replicationCase(server): void {
  it("runs the manual's replication example, which keeps a NULL beside a default", async () => {
    const { sql, port } = server()
    await sql(`CREATE EXTENSION IF NOT EXISTS hstore; CREATE TABLE public.customers (id int PRIMARY KEY, tier text DEFAULT 'basic', tags hstore);
      CREATE TABLE public.orders (id int PRIMARY KEY);
      CREATE TABLE public.copy_of_customers (LIKE public.customers INCLUDING ALL);
      INSERT INTO public.customers VALUES (1, NULL, hstore(ARRAY['a"b', 'c\\d', 'e', NULL])), (2, 'gold', NULL)`)
    onTestFinished(() => sql('DROP TABLE public.orders'))
    await using cluster = await startCluster()
    await using worker = await startWorker(cluster)
    const manual = readFileSync(MANUAL, 'utf8').replaceAll('"secret"', `"${PASSWORD}"`)
    const [source, sink] = [...manual.matchAll(/connectors\/\w+\/config .* -d '([^']+)'/g)].map(([, json]) =>
      JSON.parse(json),
    )
    const address = { 'database.hostname': '127.0.0.1', 'database.port': port, 'database.dbname': 'postgres' }
    await worker.create('shop', { ...source, ...address })
    await worker.create('copy', { ...sink, 'connection.url': server().config['connection.url'] })

    const rowsOf = (table) => sql(`SELECT * FROM public.${table} ORDER BY id`)
    const expectCopied = async () =>
      expect.poll(() => rowsOf('copy_of_customers'), { timeout: 60_000 }).toEqual(await rowsOf('customers'))
    await expectCopied()
    await sql('DELETE FROM public.customers WHERE id = 2; INSERT INTO public.customers VALUES (3, NULL)')
    await expectCopied()
    expect((await worker.status('copy')).tasks[0].problems ?? []).toEqual([])
    await sql('DROP TABLE public.customers, public.copy_of_customers')
  }, 180_000)
}

function protectionCases({ sql, start, validate }): void {
  it('names a table without a key, and leaves it writable', async () => {
    await sql('CREATE TABLE cdc.log (line text)')
    const advice = expect.stringContaining('ALTER TABLE "cdc"."log" REPLICA IDENTITY FULL')
    expect(await validate()).toEqual({ 'publication.name': advice })
    const all = await validate({
      'publication.autocreate.mode': 'all_tables',
      'table.include.list': 'cdc.orders',
    })
    expect(all['publication.name']).toMatch(/without a primary key/)

    await using source = await start()
    await source.take(6)
    expect(source.warnings.get('the publication')).toEqual(advice)
    await sql("INSERT INTO cdc.log VALUES ('a'); UPDATE cdc.log SET line = 'b'")
  })

  it('warns while a published table has lost its key, with the statement that makes it writable', async () => {
    await using source = await start()
    await source.take(6)
    await sql('ALTER TABLE cdc.orders DROP CONSTRAINT orders_pkey')
    await pollUntil(source, () => source.warnings.has('tables without a key'))

    await sql(source.warnings.get('tables without a key').split('for each: ')[1])
    await sql('UPDATE cdc.orders SET n = 1')
    await pollUntil(source, () => !source.warnings.has('tables without a key'))
  })

  it('warns if the include list matches no table', async () => {
    await using source = await start({ 'table.include.list': 'orders' })
    await source.poll()
    expect(source.warnings.get('table.include.list')).toMatch(/SCHEMA.TABLE/)
  })

  it('names each missing privilege with the statement that grants it', async () => {
    await sql(`CREATE ROLE reader LOGIN PASSWORD '${PASSWORD}'`)
    const problems = await validate({ 'database.user': 'reader' })
    const statements = Object.values(problems).flatMap(
      (text) => text?.match(/(?<=Run[^:]*: ).*?(?=\. |$)/g) ?? [],
    )
    expect(statements).toHaveLength(3)
    for (const statement of statements) await sql(statement)

    expect(await validate({ 'database.user': 'reader' })).toEqual({})
    await using source = await start({ 'database.user': 'reader' })
    await source.take(6)
    await sql('DELETE FROM cdc.orders WHERE id = 1')
    expect((await source.take(2)).map(summaryOf)).toEqual(['d 1', null])
    expect((await validate({ 'database.password': 'wrong' }))['database.password']).toMatch(
      /authentication failed/,
    )
  })

  it('advances the slot while the captured tables are quiet, and reports retained WAL', async () => {
    await using source = await start({
      'table.include.list': 'cdc.orders',
      'slot.retained.wal.warning.bytes': '1048576',
    })
    await source.take(6)
    await sql('CREATE TABLE cdc.busy AS SELECT generate_series(1, 50000) n')
    const [[end]] = await sql('SELECT pg_current_wal_flush_lsn()')
    await eventually(() => source.warnings.has('retained WAL'))
    expect(source.warnings.get('retained WAL')).toMatch(/slot cdc retains \d+ MiB.*max_slot_wal_keep_size/)

    const hasPassed = async () =>
      (await sql(`SELECT ${SLOT} AND confirmed_flush_lsn >= '${end}'`)).length === 1
    expect(await hasPassed()).toBe(false)
    expect(await pollUntil(source, hasPassed)).toEqual([])
  })
}

function gapCases({ sql, start, released }): void {
  it.each([
    ['dropped', `SELECT pg_drop_replication_slot('cdc')`, /does not exist/],
    [
      'advanced',
      "SELECT pg_replication_slot_advance('cdc', pg_current_wal_flush_lsn())",
      /past the stored offset/,
    ],
  ])('stops if the slot was %s, and takes a snapshot when told to', async (_, statement, message) => {
    await using first = await start()
    await first.take(6)
    await first.stop()
    await released()
    await sql('INSERT INTO cdc.orders VALUES (7, 0)')
    await sql(statement)

    await using second = await start({}, first.offsets)
    await expect(second.take(1)).rejects.toThrow(message)
    await using third = await start({ 'snapshot.mode': 'when_needed' }, first.offsets)
    expect((await third.take(7)).map(summaryOf).at(-1)).toBe('r 7')
    expect(third.warnings.get('a gap in cdc.orders')).toMatch(message)
  })

  it('continues after a lost connection, and names a value that its type cannot hold', async () => {
    await using source = await start()
    await source.take(6)
    await pollUntil(
      source,
      async () => (await sql(`SELECT pg_terminate_backend(active_pid) ${SLOT} AND active`)).length,
    )
    await expect(source.take(1)).rejects.toMatchObject({ name: 'RetriableError' })
    await released()

    await sql("INSERT INTO cdc.orders VALUES (7, 1), (8, 'NaN')")
    const [good, bad] = await source.take(2)
    expect(summaryOf(good)).toBe('c 7')
    expect(bad.error.message).toMatch(/column n of cdc.orders \(id=8\).*decimal.handling.mode=string/)
  })

  it('reads changes that are older than the columns in the catalog', async () => {
    await using first = await start()
    await first.take(6)
    await first.stop()
    await sql('INSERT INTO cdc.orders VALUES (7, NULL); DELETE FROM cdc.orders WHERE id = 7')
    await sql('ALTER TABLE cdc.orders ALTER n SET NOT NULL; ALTER TABLE cdc.orders RENAME id TO number')

    await using second = await start({}, first.offsets)
    const [{ key, value, valueSchema }] = await second.take(1)
    expect([key, value.after]).toEqual([{ id: 7 }, { id: 7, n: null }])
    expect(valueSchema.fields[1].schema.fields[1].schema.optional).toBe(true)
  })
}

function snapshotCases({ sql, start }, server): void {
  it('continues an interrupted snapshot, and delivers the deletes of the meantime', async () => {
    await using first = await start({ 'max.batch.size': '2' })
    expect((await first.take(2)).map(summaryOf)).toEqual(['r 1', 'r 2'])
    await first.stop()
    await sql('DELETE FROM cdc.orders WHERE id = 1')

    await using second = await start({}, first.offsets)
    expect((await second.take(6)).map(summaryOf)).toEqual(['r 3', 'r 4', 'r 5', 'r 6', 'd 1', null])
  })

  it('reads a new table that an interrupted snapshot has passed', async () => {
    await using first = await start({ 'max.batch.size': '2' })
    await first.take(2)
    await first.stop()
    await sql('CREATE TABLE cdc.accounts (id int PRIMARY KEY); INSERT INTO cdc.accounts VALUES (100)')

    await using second = await start({}, first.offsets)
    expect((await second.take(5)).map(summaryOf)).toEqual(['r 3', 'r 4', 'r 5', 'r 6', 'r 100'])
  })

  it('leaves no slot after a snapshot alone', async () => {
    await using source = await start({ 'snapshot.mode': 'initial_only' })
    expect((await source.take(6)).at(-1).value.source.snapshot).toBe('last')
    expect(await sql(`SELECT ${SLOT}`)).toEqual([])
  })

  it('publishes a new table, and reads the rows that it had by then', async () => {
    await using source = await start({ 'publish.via.partition.root': 'true' })
    await source.take(6)
    await sql(`CREATE TABLE cdc.parts (id int PRIMARY KEY) PARTITION BY RANGE (id);
      CREATE TABLE cdc.part PARTITION OF cdc.parts DEFAULT; INSERT INTO cdc.parts VALUES (1)`)
    expect(await source.take(1)).toMatchObject([
      { topic: 'cdc.cdc.parts', value: { source: { snapshot: 'incremental' } } },
    ])
    await sql('INSERT INTO cdc.parts VALUES (2)')
    expect(await source.take(1)).toMatchObject([{ topic: 'cdc.cdc.parts', value: { op: 'c' } }])
  })

  it('takes an incremental snapshot on a signal, and never sends an older row after a newer one', async () => {
    await sql(`CREATE TABLE cdc.signals (id text PRIMARY KEY, type text, data text);
      INSERT INTO cdc.orders SELECT id, 0 FROM generate_series(7, 200) id`)
    await using source = await start({
      'snapshot.mode': 'no_data',
      'table.include.list': 'cdc.orders',
      'signal.data.collection': 'cdc.signals',
      'incremental.snapshot.chunk.size': '20',
      'decimal.handling.mode': 'double',
    })
    await source.poll()
    const data = {
      'data-collections': ['cdc.orders'],
      'additional-conditions': [{ 'data-collection': 'cdc.orders', filter: 'id > 1' }],
    }
    await sql(`INSERT INTO cdc.signals VALUES ('1', 'execute-snapshot', '${JSON.stringify(data)}')`)

    const writer = await server().connect()
    const hasAll = async (records) => {
      await writer.sql('UPDATE cdc.orders SET n = n + 1 WHERE id % 7 = 0')
      return new Set(records.map(({ key }) => key.id)).size === 199
    }
    const records = await pollUntil(source, hasAll).finally(() => writer.end())
    const versions = Map.groupBy(records, ({ key }) => key.id)
    expect(versions.has(1)).toBe(false)
    for (const own of versions.values()) {
      const numbers = own.map(({ value }) => value.after.n)
      expect(numbers).toEqual(numbers.toSorted((a, b) => a - b))
    }
  })
}
