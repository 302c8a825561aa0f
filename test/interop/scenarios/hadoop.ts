/**
 * Runs MapReduce jobs over the S3 sink's Avro and Parquet files in every codec, and compares each value that they read.
 * `npm run interop -- hadoop` needs CONNECTOR_SERVERS, and a JDK with Maven.
 *
 * The jobs run in Hadoop's local runner, and read the bucket through S3A.
 */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { Decimal, schemas, Timestamp, testSink } from '../../../src/services/connect/api/index.ts'
import { s3Sink } from '../../../src/services/connect/connectors/s3/connector.ts'
import { conclude } from '../../faults/support/script.ts'
import { startS3 } from '../../integration/connectors/servers.ts'
import { execute } from '../../support/processes.ts'
import { java } from '../support/programs.ts'

process.env.AWS_EC2_METADATA_DISABLED = 'true'

const ROWS = 12_000
const PARTITIONS = 2
const ROWS_PER_FILE = 3_000
/** Less than a file, so that map tasks start in the middle of one. */
const SPLIT_BYTES = 100_000
const TIMEOUT_MS = 600_000
const DAY_MS = 86_400_000

const FORMATS = [
  ...['null', 'deflate', 'snappy'].map((codec) => ({ format: 'avro', codec, 'format.class': 'AvroFormat' })),
  ...['none', 'gzip', 'snappy'].map((codec) => ({
    format: 'parquet',
    codec,
    'format.class': 'ParquetFormat',
  })),
].map((entry) => ({ ...entry, topic: `${entry.format}-${entry.codec}` }))

const optional = { optional: true }
const noteOf = (n: number) => `😀 ${n}`.repeat(20)
const timeMsOf = (n: number) => (n - 100) * 1_000_000

/** Each column's schema, its value in row n, and the text that `HadoopJob.java` must make of that. */
const COLUMNS = {
  id: [schemas.int64(), (n) => [2n ** 62n + BigInt(n), `${2n ** 62n + BigInt(n)}`]],
  amount: [
    schemas.decimal(2, { precision: 38, optional: true }),
    (n) =>
      n % 3
        ? [new Decimal(-(10n ** 37n + BigInt(n) * 100n + 90n), 2), `-${10n ** 35n + BigInt(n)}.90`]
        : [null, 'null'],
  ],
  price: [schemas.decimal(2, { precision: 9 }), (n) => [new Decimal(BigInt(n) * 100n + 5n, 2), `${n}.05`]],
  at: [
    schemas.timestamp('micros'),
    (n) => [
      new Timestamp(BigInt(timeMsOf(n)) * 1_000_000n + 7_000n),
      new Date(timeMsOf(n)).toISOString().replace('Z', '007Z'),
    ],
  ],
  day: [
    schemas.date(),
    (n) => [
      new Timestamp(BigInt((n - 100) * DAY_MS) * 1_000_000n),
      new Date((n - 100) * DAY_MS).toISOString().slice(0, 10),
    ],
  ],
  small: [schemas.int8(), (n) => [(n % 256) - 128, `${(n % 256) - 128}`]],
  ratio: [schemas.float64(), (n) => [n + 0.25, `${n}.25`]],
  flag: [schemas.boolean(), (n) => [n % 2 === 0, `${n % 2 === 0}`]],
  note: [schemas.string(optional), (n) => (n % 5 ? [noteOf(n), noteOf(n)] : [null, 'null'])],
  blob: [schemas.bytes(), (n) => [Buffer.of(0, 255, n), Buffer.of(0, 255, n).toString('hex')]],
  list: [
    schemas.array(schemas.int32(optional), optional),
    (n) =>
      [
        [null, 'null'],
        [[], '[]'],
        [[n, null], `[${n},null]`],
      ][n % 3],
  ],
  map: [
    schemas.map(schemas.string(), schemas.int64()),
    (n) => (n % 2 ? [new Map([['k', BigInt(n)]]), `[k=${n}]`] : [new Map(), '[]']),
  ],
  inner: [
    schemas.struct([{ name: 'text', schema: schemas.string() }], { name: 'Inner', optional: true }),
    (n) => (n % 4 ? [{ text: 'x' }, '[x]'] : [null, 'null']),
  ],
}

const valueSchema = schemas.struct(Object.entries(COLUMNS).map(([name, [schema]]) => ({ name, schema })))
const rows = Array.from({ length: ROWS }, (_, n) => {
  const cells = Object.entries(COLUMNS).map(([name, [, cellOf]]) => [name, ...cellOf(n)])
  const value = Object.fromEntries(cells)
  return { value, line: `${value.id}\t[${cells.map(([, , text]) => text)}]` }
})

async function upload(store, { topic, format, codec, ...configs }): Promise<void> {
  await using sink = await testSink(s3Sink, {
    ...store.config,
    ...configs,
    [`${format}.codec`]: codec,
    'flush.size': String(ROWS_PER_FILE),
  })
  await sink.put(rows.map(({ value }, n) => ({ topic, partition: n % PARTITIONS, valueSchema, value })))
}

async function runJobs(store, directory: string): Promise<void> {
  const configs = {
    'fs.s3a.endpoint': store.url,
    'fs.s3a.endpoint.region': store.config['s3.region'],
    'fs.s3a.path.style.access': true,
    'fs.s3a.aws.credentials.provider': 'org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider',
    'fs.s3a.access.key': store.config['aws.access.key.id'],
    'fs.s3a.secret.key': store.config['aws.secret.access.key'],
    'mapreduce.input.fileinputformat.input.dir.recursive': true,
    'mapreduce.input.fileinputformat.split.maxsize': SPLIT_BYTES,
    // Otherwise parquet-avro wraps each element of a standard list in a record.
    'parquet.avro.add-list-element-records': false,
    'mapreduce.client.completion.pollinterval': 100,
    'mapreduce.task.io.sort.mb': 8,
    'hadoop.tmp.dir': directory,
    'mapreduce.jobtracker.staging.root.dir': join(directory, 'staging'),
  }
  const options = Object.entries(configs).map(([name, value]) => `-D${name}=${value}`)
  const jobs = FORMATS.flatMap(({ format, topic }) => [
    format,
    `s3a://${store.config['s3.bucket.name']}/topics/${topic}`,
    join(directory, topic),
  ])
  const command = java('HadoopJob')
  await execute([...command, ...options, ...jobs], { timeout: TIMEOUT_MS })
}

function violationsOf(topic: string, directory: string): string[] {
  const lines = readFileSync(join(directory, topic, 'part-r-00000'), 'utf8')
    .trimEnd()
    .split('\n')
  console.log(`${topic}: read ${lines.length} of ${ROWS} rows`)
  const wrong = rows.findIndex(({ line }, n) => lines[n] !== line)
  if (wrong >= 0) return [`${topic}: row ${wrong} is ${lines[wrong]}, not ${rows[wrong].line}`]
  return lines.length === ROWS ? [] : [`${topic} has additional rows`]
}

async function run(): Promise<string[]> {
  await using cleanup = new AsyncDisposableStack()
  const store = cleanup.adopt(await startS3(), (server) => server.close())
  const { path } = cleanup.adopt(temporaryDirectory('sluice-hadoop-'), ({ remove }) => remove())
  for (const format of FORMATS) await upload(store, format)
  await runJobs(store, path)
  return FORMATS.flatMap(({ topic }) => violationsOf(topic, path))
}

conclude(await run(), 'MapReduce read every value exactly')
