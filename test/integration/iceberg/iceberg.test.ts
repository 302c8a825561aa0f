/** pyiceberg and DuckDB read the Iceberg sink's tables, and the guide runs on the demo. */
import { symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { parseExactJson } from '../../../src/services/connect/converters/exact-json.ts'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { read } from '../../docs/pages.ts'
import {
  rebuild,
  sampleDocuments,
  TABLE_DEFAULTS,
  withoutNulls,
} from '../../services/connect/connectors/iceberg/documents.ts'
import { Driver } from '../../services/connect/connectors/iceberg/driver.ts'
import { execute, launch } from '../../support/processes.ts'
import { PROGRAM, sluiceCommand } from '../../support/sluice.ts'
import { checkExtremes, checkPartitions, idsOf, startLake, startReaders } from './lake.ts'

const cleanup = new AsyncDisposableStack()
let lake = null
let python = null
beforeAll(async () => {
  lake = cleanup.use(await startLake())
  python = cleanup.use(startReaders(lake))
}, 200_000)
afterAll(() => cleanup.disposeAsync())

const readersOf = (table) => ['pyiceberg', 'duckdb'].map((name) => (where) => python(name, table, where))

it('reads every type exactly through the catalog, and skips files by their bounds', async () => {
  await checkExtremes(lake.rest, readersOf('db.t'))
  expect(await python('count files', 'db.t', 'id = 17')).toBe(1)
})

it('reads every type exactly from a bucket without a catalog', () =>
  checkExtremes(lake.bucket, readersOf('s3://lake/w/db/t')))

it('finds rows by every partition transform', async () => {
  await checkPartitions({ ...lake.rest, 'iceberg.tables': 'db.p' }, (where) =>
    python('pyiceberg', 'db.p', where),
  )
  // DuckDB 1.5.5 computes other months and days before 1970 than pyiceberg and Spark do.
  await checkPartitions(
    { ...lake.rest, 'iceberg.tables': 'db.d' },
    (where) => python('duckdb', 'db.d', where),
    ['y', 'h', 'i'],
  )
})

it.each([1, 2, 3])('DuckDB rebuilds arbitrary documents from their rows, with seed %i', async (seed) => {
  const sink = await new Driver({
    ...lake.bucket,
    ...TABLE_DEFAULTS,
    'iceberg.tables': `db.json${seed}`,
  }).start()
  const documents = await sampleDocuments(seed, 60)
  for (let first = 0; first < documents.length; first += 10)
    await sink.commit(documents.slice(first, first + 10).map((one) => parseExactJson(JSON.stringify(one))))

  const rows = await python(
    'json',
    `SELECT * FROM iceberg_scan('s3://lake/w/db/json${seed}') ORDER BY _kafka.offset`,
  )
  expect([sink.halts, rows.map(rebuild)]).toEqual([[], documents.map(withoutNulls)])
})

it("keeps another engine's delete through merges and expiry", async () => {
  const sink = await new Driver({
    ...lake.rest,
    'iceberg.tables': 'db.shared',
    'iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms': '0',
    'iceberg.tables.auto-create-props.history.expire.min-snapshots-to-keep': '2',
  }).start()
  for (let id = 0; id < 60; id += 2) {
    sink.context.clock.nowMs = Date.now()
    await sink.commit([{ id }, { id: id + 1 }])
    if (id === 6) await python('delete', 'db.shared', 'id = 3')
  }

  const { snapshots } = (await sink.table()).metadata
  expect(snapshots.length).toBeLessThan(20)
  expect([...sink.warnings]).toEqual([])
  for (const reader of readersOf('db.shared'))
    expect(idsOf(await reader('true'))).toEqual([...Array(60).keys()].toSpliced(3, 1))
})

it('follows the guide from the demo to the result of a query', { timeout: 180_000 }, async () => {
  const { path: cwd, remove } = temporaryDirectory('sluice-iceberg-')
  onTestFinished(remove)
  symlinkSync(PROGRAM, join(cwd, 'sluice'))
  const page = read('docs/services/iceberg.md').replaceAll('/home/me/sluice', cwd)
  const services = ['SCHEMA_REGISTRY', 'KAFKA_REST', 'CONNECT', 'KSQL', 'CONSOLE']
  const env = {
    ...process.env,
    ...Object.fromEntries(services.map((prefix) => [`${prefix}_LISTENERS`, '127.0.0.1:0'])),
    KSQL_KSQL_STREAMS_STATE_DIR: join(cwd, 'sql'),
    PATH: `${cwd}:${dirname(process.execPath)}:${process.env.PATH}`,
  }
  const listen = `127.0.0.1:${await freePortWith([0])}`
  await using demo = launch(
    sluiceCommand(`start ${/npm start -- ([^`\n]+)/.exec(page)[1]} --listen ${listen}`),
    { cwd, env },
  )
  const urlOf = async (name) => (await demo.line(new RegExp(`^ {2}.*${name} +(http\\S+)`), 90_000))[1]
  Object.assign(env, {
    SLUICE_BOOTSTRAP: listen,
    SLUICE_CONNECT: await urlOf('Connect'),
    SLUICE_REGISTRY: await urlOf('Registry'),
  })

  for (const step of /```console\n(.*?)```/s.exec(page)[1].split(/^\$ /m).slice(1)) {
    const [, command, output] = /^(.*?)\n(.*)$/s.exec(step)
    const pattern = output.split('…').map(RegExp.escape).join('.*')
    await expect
      .poll(() => execute(['sh', '-c', command], { cwd, env }), { timeout: 60_000, interval: 1_000 })
      .toMatch(new RegExp(`^${pattern}$`, 's'))
  }

  const rows = await python('query', /^SELECT \* FROM iceberg_scan.*/m.exec(page)[0])
  expect(rows.map(({ _kafka }) => _kafka.offset)).toContain('0')
  const [first] = await python('query', /```sql\n(.*?)```/s.exec(page)[1])
  expect(first).toEqual({
    method: expect.stringMatching(/CARD|INVOICE/),
    total: expect.stringMatching(/^[1-9]\d+$/),
  })
  const view = await fetch(`${await urlOf('Console')}/api/connector?name=demo-payments-table`)
  expect(await view.json()).toMatchObject({ tasks: [{ lastCommitAgeMs: expect.any(Number) }] })
})
