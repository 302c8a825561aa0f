/** Spark reads the Iceberg sink's tables, and changes one between the sink's commits: `npm run interop -- iceberg`. */
import assert from 'node:assert/strict'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import {
  checkExtremes,
  checkPartitions,
  idsOf,
  startLake,
  startReaders,
} from '../../integration/iceberg/lake.ts'
import { startSpark } from '../../integration/iceberg/spark.ts'
import { Driver } from '../../services/connect/connectors/iceberg/driver.ts'

await using cleanup = new AsyncDisposableStack()
const { path } = cleanup.adopt(temporaryDirectory('sluice-iceberg-'), (directory) => directory.remove())
await using lake = await startLake()
await using python = startReaders(lake)
await using sql = startSpark(lake, python, path)
const readerOf = (table) => (where) => sql(`SELECT * FROM ${table} WHERE ${where}`)
const files = {
  'iceberg.catalog.type': 'hadoop',
  'iceberg.catalog.warehouse': path,
  'iceberg.control.commit.interval-ms': '1',
}

// Spark has no type for a time of day. It reads flat tables with another, vectorized reader.
await checkExtremes(lake.rest, [readerOf('lake.db.t')], ['clock'])
await checkExtremes(files, [readerOf('files.db.t')], ['clock', 'grid', 'lookup', 'point'])
await checkPartitions({ ...lake.rest, 'iceberg.tables': 'db.parts' }, readerOf('lake.db.parts'))
console.log('OK: Spark reads every type, and finds rows in every kind of partition')

const TABLE = 'files.db.shared'
await sql(`CREATE TABLE ${TABLE} (id BIGINT NOT NULL, at TIMESTAMP_NTZ) USING iceberg
  TBLPROPERTIES ('write.delete.mode' = 'merge-on-read', 'history.expire.max-snapshot-age-ms' = '1')`)
const sink = await new Driver({ ...files, 'iceberg.tables': 'db.shared' }).start()
let count = 0
async function append(commits) {
  for (let index = 0; index < commits; index++) {
    sink.context.clock.nowMs = Date.now()
    await sink.commit([count++, count++].map((id) => ({ id, at: '2025-01-02T03:04:05' })))
  }
}
const check = async () =>
  assert.deepEqual(
    idsOf(await readerOf(TABLE)("at = '2025-01-02 03:04:05'")),
    [...Array(count).keys()].toSpliced(3, 1),
  )

await append(3)
await sql(`ALTER TABLE ${TABLE} CREATE TAG early`)
await sql(`DELETE FROM ${TABLE} WHERE id = 3`)
await append(30)
await check()

await sql(`ALTER TABLE ${TABLE} ADD PARTITION FIELD day(at)`)
await sql(`CALL files.system.rewrite_manifests('db.shared')`)
await append(30)
await check()

await sql(`CALL files.system.rewrite_data_files(table => 'db.shared', options => map('rewrite-all', 'true'))`)
await sql(`CALL files.system.expire_snapshots(table => 'db.shared', retain_last => 1)`)
await sink.start()
await append(1)
const { refs } = (await sink.table()).metadata
await append(2)
assert.deepEqual([...sink.warnings.keys()], ['history'])
await sql(`CALL files.system.rollback_to_snapshot('db.shared', ${refs.main['snapshot-id']})`)
await append(30)
await check()
assert.deepEqual(idsOf(await sql(`SELECT * FROM ${TABLE} VERSION AS OF 'early'`)), [0, 1, 2, 3, 4, 5])
console.log("OK: each row is there once after Spark's tag, delete, new spec, compaction, expiry and rollback")
