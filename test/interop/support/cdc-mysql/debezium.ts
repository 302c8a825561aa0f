/** Runs Debezium's connectors for MySQL and MariaDB on Kafka's Connect worker. */
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { spawnJavaWorker } from '../connect/java-worker.ts'
import { fetchProfile } from '../maven.ts'

const DIRECTORY = join(tmpdir(), 'sluice-interop/debezium-mysql')

/** A connector that is never restarted needs no stored history. */
export const HISTORY = { 'schema.history.internal': 'io.debezium.relational.history.MemorySchemaHistory' }

export async function spawnMysqlDebezium(bootstrap: string, configs) {
  const plugins = join(DIRECTORY, 'plugins')
  fetchProfile('DebeziumMysql', join(plugins, 'mysql'), '-DincludeScope=runtime')
  return await spawnJavaWorker(bootstrap, DIRECTORY, {
    'plugin.path': plugins,
    'offset.flush.interval.ms': 500,
    ...configs,
  })
}
