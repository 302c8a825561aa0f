/** Runs Debezium's connectors for MySQL and MariaDB on Kafka's Connect worker. */
import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { spawnJavaWorker } from '../connect/java-worker.ts'

const DIRECTORY = join(tmpdir(), 'sluice-interop/debezium-mysql')

/** A connector that is never restarted needs no stored history. */
export const HISTORY = { 'schema.history.internal': 'io.debezium.relational.history.MemorySchemaHistory' }

export async function spawnMysqlDebezium(bootstrap: string, configs) {
  const plugins = join(DIRECTORY, 'plugins')
  if (!existsSync(join(DIRECTORY, 'complete'))) {
    const pom = join(import.meta.dirname, '../java/pom.xml')
    const copy = [
      'dependency:copy-dependencies',
      '-DincludeScope=runtime',
      `-DoutputDirectory=${plugins}/mysql`,
    ]
    execFileSync('mvn', ['-q', '-B', '-f', pom, '-P', 'DebeziumMysql', ...copy])
    writeFileSync(join(DIRECTORY, 'complete'), '')
  }
  return await spawnJavaWorker(bootstrap, DIRECTORY, {
    'plugin.path': plugins,
    'offset.flush.interval.ms': 500,
    ...configs,
  })
}
