/** Spark with the REST catalog as `lake`, and a directory as the catalog `files`. Without a REST catalog, the directory is `lake`. */
import { join } from 'node:path'
import { java } from '../../interop/support/programs.ts'
import { converse } from './lake.ts'

/** Returns a function that runs a statement, and resolves to its rows in the form of `python`. */
export function startSpark({ properties }, python, directory: string) {
  const catalog = (name, own) => [
    [`spark.sql.catalog.${name}`, 'org.apache.iceberg.spark.SparkCatalog'],
    ...Object.entries({ ...own, 'cache-enabled': false }).map(([key, value]) => [
      `spark.sql.catalog.${name}.${key}`,
      value,
    ]),
  ]
  const files = { type: 'hadoop', warehouse: directory }
  const rest = {
    ...properties,
    type: 'rest',
    'io-impl': 'org.apache.iceberg.aws.s3.S3FileIO',
    'rest-metrics-reporting-enabled': false,
  }
  const configs = [
    ['spark.ui.enabled', false],
    ['spark.log.level', 'ERROR'],
    ['spark.sql.extensions', 'org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions'],
    ['spark.sql.session.timeZone', 'UTC'],
    ['spark.sql.shuffle.partitions', 1],
    ['spark.sql.warehouse.dir', join(directory, 'spark')],
    ['spark.sql.parquet.outputTimestampType', 'TIMESTAMP_MICROS'],
    ...catalog('lake', properties ? rest : files),
    ...catalog('files', files),
  ]
  const flags = [
    // Iceberg's vectorized reader needs Netty to use Unsafe, which it no longer does by default on Java 25.
    '--sun-misc-unsafe-memory-access=allow',
    ...['sun.nio.ch', 'java.nio', 'sun.util.calendar'].map(
      (name) => `--add-opens=java.base/${name}=ALL-UNNAMED`,
    ),
    ...configs.map(([name, value]) => `-D${name}=${value}`),
  ]
  const spark = converse(java('SparkSql').toSpliced(1, 0, ...flags), { SPARK_LOCAL_IP: '127.0.0.1' })
  const result = join(directory, 'result')
  const sql = async (statement) => ((await spark(statement, result)) ? await python('parquet', result) : [])
  return Object.assign(sql, { [Symbol.asyncDispose]: spark[Symbol.asyncDispose] })
}
