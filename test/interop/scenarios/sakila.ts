/**
 * Copies MySQL's sample database through Avro to PostgreSQL, OpenSearch and Parquet, and compares every value of its 16 tables:
 * `npm run interop -- sakila DIRECTORY`. The directory has sakila-schema.sql and sakila-data.sql. Needs CONNECTOR_SERVERS, and
 * PYTHON with `pip install pyarrow`.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parse } from 'lossless-json'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startMysql, startPostgres, startS3, startSearch } from '../../integration/connectors/servers.ts'
import { spawnWorker } from '../../services/connect/support.ts'
import { executeSync } from '../../support/processes.ts'

process.env.AWS_EC2_METADATA_DISABLED = 'true'

const TABLE_COUNT = 16
const TIMEOUT_MS = 180_000

/** How each side prints a value of a kind, so that equal values have equal texts. */
const KINDS = {
  text: {
    mysql: (name) => `LOWER(HEX(${name}))`,
    postgres: (name) => `encode(convert_to(${name}, 'UTF8'), 'hex')`,
    search: (value) => Buffer.from(value).toString('hex'),
  },
  bytes: {
    mysql: (name) => `LOWER(HEX(${name}))`,
    postgres: (name) => `encode(${name}, 'hex')`,
    search: (value) => Buffer.from(value, 'base64').toString('hex'),
  },
  time: {
    mysql: String,
    postgres: String,
    search: (value) => new Date(Number(value)).toISOString().replace('T', ' ').replace('.000Z', ''),
  },
  number: { mysql: String, postgres: String, search: String },
}

function kindOf(type: string) {
  if (/char|text|enum|set/.test(type)) return KINDS.text
  if (/blob|geometry/.test(type)) return KINDS.bytes
  return /time/.test(type) ? KINDS.time : KINDS.number
}

function connectorsOf({ mysql, postgres, search, s3 }, registryUrl: string) {
  const avro = {
    'value.converter': 'io.confluent.connect.avro.AvroConverter',
    'value.converter.schema.registry.url': registryUrl,
  }
  const sink = { ...avro, 'topics.regex': 'sakila_.*', 'consumer.override.metadata.max.age.ms': 1000 }
  return {
    source: {
      ...avro,
      ...mysql.config,
      'connector.class': 'JdbcSource',
      'connection.url': mysql.config['connection.url'].replace('shop', 'sakila'),
      mode: 'bulk',
      'poll.interval.ms': 86_400_000,
      'topic.prefix': 'sakila_',
    },
    postgres: { ...sink, ...postgres.config, 'connector.class': 'JdbcSink', 'auto.create': true },
    search: {
      ...sink,
      'connector.class': 'ElasticsearchSink',
      'connection.url': search.url,
      'key.ignore': true,
    },
    parquet: {
      ...sink,
      ...s3.config,
      'connector.class': 'S3Sink',
      'format.class': 'io.confluent.connect.s3.format.parquet.ParquetFormat',
      'flush.size': 5000,
      'rotate.max.age.ms': 5000,
    },
  }
}

/** Each returns the rows of a topic's copy, as arrays of texts. */
const READERS = {
  PostgreSQL: ({ postgres }, topic, columns) =>
    postgres.print(`SELECT ${columns.map(({ name, kind }) => kind.postgres(`"${name}"`))} FROM ${topic}`),

  async OpenSearch({ search }, topic, columns) {
    await search.call(`PUT /${topic}/_settings`, { 'index.max_result_window': 100_000 })
    await search.call(`POST /${topic}/_refresh`)
    const { hits } = parse(await search.call(`GET /${topic}/_search?size=100000`), null, String).hits
    return hits.map(({ _source }) =>
      columns.map(({ name, kind }) => (_source[name] === null ? 'NULL' : kind.search(_source[name]))),
    )
  },

  async Parquet({ s3 }, topic, columns) {
    const directory = mkdtempSync(join(tmpdir(), 'sluice-sakila-'))
    try {
      for (const [index, key] of (await s3.list(`topics/${topic}/`)).entries())
        writeFileSync(join(directory, `${index}.parquet`), await s3.read(key))
      const script = join(import.meta.dirname, '../support/connect/sakila.py')
      const printed = executeSync([process.env.PYTHON ?? 'python3', script, directory])
      return JSON.parse(String(printed)).map((row) => columns.map(({ name }) => row[name]))
    } finally {
      rmSync(directory, { recursive: true })
    }
  },
}

/** Waits until a copy has as many rows as its table. */
async function readComplete(read, count: number, deadline: number) {
  for (; ; await sleep(1000)) {
    const isLast = Date.now() > deadline
    // The copy may not exist yet.
    const rows = await read().catch((error) => (isLast ? Promise.reject(error) : []))
    if (rows.length >= count || isLast) return rows
  }
}

async function compare(servers, table: string, deadline: number): Promise<void> {
  const described = await servers.mysql.print(
    `SELECT column_name, data_type FROM information_schema.columns WHERE table_schema = 'sakila' AND table_name = '${table}'`,
  )
  const columns = described.map(([name, type]) => ({ name, kind: kindOf(type) }))
  const select = `SELECT ${columns.map(({ name, kind }) => kind.mysql(`\`${name}\``))} FROM sakila.${table}`
  const expected = await servers.mysql.print(`SET time_zone = '+00:00'; ${select}`)
  assert(expected.length > 0, `Table ${table} is empty`)

  const sorted = (rows) => rows.map((row) => row.join(' ')).sort()
  for (const [target, read] of Object.entries(READERS)) {
    const rows = await readComplete(
      () => read(servers, `sakila_${table}`, columns),
      expected.length,
      deadline,
    )
    console.log(`${table}: comparing ${expected.length} rows with ${rows.length} in ${target}`)
    assert.deepEqual(sorted(rows), sorted(expected))
  }
}

const [directory] = process.argv.slice(2)
assert(directory, 'Usage: npm run interop -- sakila DIRECTORY')

await using cleanup = new AsyncDisposableStack()
const servers = {}
for (const [name, start] of Object.entries({
  s3: startS3,
  mysql: startMysql,
  postgres: startPostgres,
  search: startSearch,
}))
  servers[name] = cleanup.adopt(await start(), (server) => server.close())
for (const part of ['schema', 'data']) await servers.mysql.load(resolve(directory, `sakila-${part}.sql`))

const cluster = cleanup.use(await startCluster({ registry: true }))
const worker = cleanup.use(await spawnWorker(cluster.bootstrap))
for (const [name, config] of Object.entries(connectorsOf(servers, cluster.registryUrl)))
  await worker.create(name, config)

const tables = await servers.mysql.print("SHOW FULL TABLES FROM sakila WHERE table_type = 'BASE TABLE'")
assert.equal(tables.length, TABLE_COUNT)
const deadline = Date.now() + TIMEOUT_MS
try {
  for (const [table] of tables) await compare(servers, table, deadline)
} finally {
  for (const { status } of Object.values((await worker.call('GET /connectors?expand=status')).body))
    console.log(`${status.name}: ${status.tasks.map(({ state, trace }) => trace ?? state)}`)
}
console.log(`All ${TABLE_COUNT} tables are equal in MySQL, PostgreSQL, OpenSearch and Parquet.`)
