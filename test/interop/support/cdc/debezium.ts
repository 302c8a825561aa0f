/** Runs Debezium's PostgreSQL connector on Kafka's Connect worker. */
import { existsSync, mkdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEBEZIUM_VERSION } from '../../../../src/services/connect/connectors/cdc/common/events.ts'
import { executeSync } from '../../../support/processes.ts'
import { spawnJavaWorker } from '../connect/java-worker.ts'
import { fetchArtifact } from '../maven.ts'

const DIRECTORY = join(tmpdir(), 'sluice-interop/debezium-postgres')

export async function spawnDebezium(bootstrap: string, configs) {
  const plugins = join(DIRECTORY, 'plugins')
  if (!existsSync(join(plugins, 'debezium-connector-postgres'))) {
    const artifact = `io.debezium:debezium-connector-postgres:${DEBEZIUM_VERSION}:tar.gz:plugin`
    mkdirSync(plugins, { recursive: true })
    fetchArtifact(artifact, DIRECTORY)
    const archive = join(DIRECTORY, `debezium-connector-postgres-${DEBEZIUM_VERSION}-plugin.tar.gz`)
    executeSync(['tar', '-C', plugins, '-xzf', archive])
  }
  return await spawnJavaWorker(bootstrap, DIRECTORY, {
    'plugin.path': plugins,
    'offset.flush.interval.ms': 500,
    ...configs,
  })
}
