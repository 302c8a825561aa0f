/**
 * Has other implementations read the sinks' files: large ones in every codec, and the extremes of every type. `npm run interop -- sinks`
 * needs CONNECTOR_SERVERS, and PYTHON with `pip install pyarrow duckdb avro fastavro cramjam`.
 */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { Decimal, schemas, Timestamp, testSink } from '../../../src/services/connect/api/index.ts'
import { s3Sink } from '../../../src/services/connect/connectors/s3/connector.ts'
import { startS3 } from '../../integration/connectors/servers.ts'
import { executeSync } from '../../support/processes.ts'
import { compareValues } from '../support/sink-values.ts'

process.env.AWS_EC2_METADATA_DISABLED = 'true'

/** Enough for several spills, row groups and parts. */
const ROWS = 30_000
const optional = { optional: true }
const fields = {
  id: schemas.int64(),
  amount: schemas.decimal(10, { precision: 38, optional: true }),
  at: schemas.timestamp('micros'),
  day: schemas.date(),
  time: schemas.time('micros'),
  small: schemas.int8(),
  ratio: schemas.float64(),
  flag: schemas.boolean(),
  note: schemas.string(optional),
  blob: schemas.bytes(),
  list: schemas.array(schemas.int32(optional), optional),
  map: schemas.map(schemas.string(), schemas.int64()),
  inner: schemas.struct([{ name: 'text', schema: schemas.string() }], { name: 'Inner', optional: true }),
}
const valueSchema = schemas.struct(Object.entries(fields).map(([name, schema]) => ({ name, schema })))

/** `s3-files.py` computes the same. */
const rowOf = (n: number) => ({
  id: 2n ** 63n - 1n - BigInt(n),
  amount: n % 3 ? new Decimal((10n ** 37n + BigInt(n)) * (n % 2 ? -1n : 1n), 10) : null,
  at: new Timestamp(BigInt(n - 100) * 1_000_003_000n),
  day: new Timestamp(BigInt(n - 100) * 86_400_000_000_000n),
  time: new Timestamp(BigInt(n) * 1000n),
  small: (n % 256) - 128,
  ratio: n / 7,
  flag: n % 2 === 0,
  note: n % 5 ? `😀 ${n}`.repeat(50) : null,
  blob: Buffer.from([0, 255, n % 256]),
  list: [null, [], [n, null]][n % 3],
  map: new Map(n % 2 ? [['k', BigInt(n)]] : []),
  inner: n % 4 ? { text: 'x' } : null,
})

const FORMATS = [
  ...['null', 'deflate', 'snappy'].map((codec) => ({ 'format.class': 'AvroFormat', 'avro.codec': codec })),
  ...['none', 'gzip', 'snappy'].map((codec) => ({ 'format.class': 'ParquetFormat', 'parquet.codec': codec })),
  { 'format.class': 'JsonFormat', 's3.compression.type': 'gzip', 'json.decimal.format': 'NUMERIC' },
]

await using cleanup = new AsyncDisposableStack()
const store = cleanup.adopt(await startS3(), (server) => server.close())
const directory = cleanup.adopt(temporaryDirectory('sluice-s3-files-'), ({ remove }) => remove())
const paths = []
for (const format of FORMATS) {
  const topic = Object.values(format).join('-')
  await using sink = await testSink(s3Sink, { ...store.config, ...format, 'flush.size': String(ROWS) })
  for (let start = 0; start < ROWS; start += 1000)
    await sink.put(
      Array.from({ length: 1000 }, (_, index) => ({ topic, valueSchema, value: rowOf(start + index) })),
    )
  const [key] = await store.list(`topics/${topic}/`)
  paths.push(join(directory.path, key.split('/').at(-1)))
  writeFileSync(paths.at(-1), await store.read(key))
}
const reader = join(import.meta.dirname, '../support/s3-files.py')
executeSync([process.env.PYTHON ?? 'python3', reader, String(ROWS), ...paths], { stdio: 'inherit' })
await compareValues(store, directory.path)
