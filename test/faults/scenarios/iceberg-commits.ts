/**
 * Commits to a table in a directory with the default configs, on a clock that skips the 30 s between commits:
 * `npm run faults -- iceberg-commits [--commits 5000]`. A commit's time includes the maintenance that follows it.
 */
import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { idsOf, startReaders } from '../../integration/iceberg/lake.ts'
import { Driver } from '../../services/connect/connectors/iceberg/driver.ts'
import { numberArgument } from '../support/script.ts'

const PERIODS = 10
const commitsPerPeriod = numberArgument('commits', 5_000) / PERIODS

using cleanup = new DisposableStack()
const { path } = cleanup.adopt(temporaryDirectory('sluice-iceberg-'), (directory) => directory.remove())
const table = join(path, 'db/t')
const sizesIn = (name) => readdirSync(join(table, name)).map((file) => statSync(join(table, name, file)).size)
const sink = await new Driver({
  'iceberg.catalog.type': 'hadoop',
  'iceberg.catalog.warehouse': path,
  'iceberg.tables.kafka-column': '_kafka',
  'iceberg.tables.default-partition-by': 'day(_kafka.timestamp)',
}).start()

let count = 0
const periods = []
while (periods.length < PERIODS) {
  const startMs = performance.now()
  const startCpu = process.cpuUsage()
  for (let index = 0; index < commitsPerPeriod; index++)
    await sink.commit(
      Array.from({ length: 10 }, () => ({ id: count++ })),
      { timestampMs: sink.context.clock.nowMs },
    )
  const { user, system } = process.cpuUsage(startCpu)
  periods.push({
    commits: (periods.length + 1) * commitsPerPeriod,
    ms: Math.round((performance.now() - startMs) / commitsPerPeriod),
    cpuMs: Math.round((user + system) / 1_000 / commitsPerPeriod),
    metadataFileBytes: Math.max(...sizesIn('metadata')),
    metadataFiles: sizesIn('metadata').length,
    dataFiles: sizesIn('data').length,
  })
}
console.table(periods)

assert.deepEqual([...sink.warnings], [])
for (const name of ['cpuMs', 'metadataFileBytes', 'metadataFiles', 'dataFiles'])
  assert.ok(periods.at(-1)[name] < 1.5 * periods[1][name], `${name} keeps growing`)
await using python = startReaders()
const [oldest] = (await sink.table()).metadata.snapshots
assert.deepEqual(idsOf(await python('pyiceberg', table, 'true', oldest['snapshot-id'])), [
  ...Array(Number(oldest.summary['total-records'])).keys(),
])
assert.deepEqual(idsOf(await python('duckdb', table)), [...Array(count).keys()])
console.log('OK: the table has levelled off, and its oldest and newest snapshots read')
