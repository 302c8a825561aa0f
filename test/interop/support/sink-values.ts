/**
 * Passes the extremes of every type through each format of the S3 sink and through the file sink, and has pyarrow, DuckDB, Apache
 * Avro and Python's own parsers read them back. `s3-files.ts` runs it.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { logicalTypeOf, testSink } from '../../../src/services/connect/api/index.ts'
import { fileSink } from '../../../src/services/connect/connectors/file/sink.ts'
import { s3Sink } from '../../../src/services/connect/connectors/s3/connector.ts'
import { EXTREMES, rowsOf, toData } from '../../services/connect/extremes.ts'
import { executeSync } from '../../support/processes.ts'

/** With repetitions, Parquet's writer uses dictionaries and run lengths. */
const FORMATS = [
  [{ 'format.class': 'ParquetFormat', 'parquet.codec': 'none' }, 1],
  [{ 'format.class': 'ParquetFormat', 'parquet.codec': 'snappy' }, 30],
  [{ 'format.class': 'ParquetFormat', 'parquet.codec': 'gzip' }, 2],
  [{ 'format.class': 'AvroFormat', 'avro.codec': 'deflate' }, 1],
  [{ 'format.class': 'JsonFormat', 'json.decimal.format': 'NUMERIC' }, 1],
  [{ 'format.class': 'JsonFormat', 'json.decimal.format': 'BASE64' }, 1],
]

function describe(schema) {
  const { type, items, keys, values, fields } = schema
  return {
    type,
    ...logicalTypeOf(schema),
    items: items && describe(items),
    keys: keys && describe(keys),
    values: values && describe(values),
    fields: fields && Object.fromEntries(fields.map((field) => [field.name, describe(field.schema)])),
  }
}

export async function compareValues(store, directory: string): Promise<void> {
  const files = []
  const write = async (connector, configs, topic, schema, rows) => {
    await using sink = await testSink(connector, configs)
    await sink.put(rows.map((row) => ({ topic, valueSchema: schema, value: toData(schema, row) })))
    if (sink.halts.length > 0) throw new Error(`${topic} was refused`, { cause: sink.halts[0].error })
  }
  const upload = async (name, format, schema, rows) => {
    const topic = `${name}-${files.length}`
    await write(s3Sink, { ...store.config, ...format, 'flush.size': `${rows.length}` }, topic, schema, rows)
    const [key] = await store.list(`topics/${topic}/`)
    const path = join(directory, key.split('/').at(-1))
    writeFileSync(path, await store.read(key))
    files.push({ name, path, schema: describe(schema), rows })
  }

  for (const [name, [type, values]] of Object.entries(EXTREMES)) {
    const { schema, rows } = rowsOf([type, values])
    for (const [format, repeats] of FORMATS)
      await upload(name, format, schema, Array(repeats).fill(rows).flat())
    // Alone, it makes columns without any value.
    await upload(name, FORMATS[1][0], schema, rows.slice(0, 1))
    if (name === 'bytes') await upload(name, { 'format.class': 'ByteArrayFormat' }, type, values)

    const path = join(directory, `${name}.txt`)
    await write(fileSink, { file: path }, name, type, [...values, null])
    files.push({ name, path, schema: describe(type), rows: [...values, null] })
  }

  const manifest = join(directory, 'manifest.json')
  writeFileSync(manifest, JSON.stringify(files))
  executeSync([process.env.PYTHON ?? 'python3', join(import.meta.dirname, 'sink-values.py'), manifest], {
    stdio: 'inherit',
  })
}
