/** Runs Debezium's PostgreSQL connector on Kafka's Connect worker. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEBEZIUM_VERSION } from '../../../../src/services/connect/connectors/cdc/common/events.ts'
import { spawnJavaWorker } from '../connect/java-worker.ts'

const DIRECTORY = join(tmpdir(), 'sluice-interop/debezium-postgres')

export async function spawnDebezium(bootstrap: string, configs) {
  const plugins = join(DIRECTORY, 'plugins')
  if (!existsSync(join(plugins, 'debezium-connector-postgres'))) {
    const artifact = `io.debezium:debezium-connector-postgres:${DEBEZIUM_VERSION}:tar.gz:plugin`
    mkdirSync(plugins, { recursive: true })
    execFileSync(
      'mvn',
      ['-q', 'dependency:copy', `-Dartifact=${artifact}`, `-DoutputDirectory=${DIRECTORY}`],
      { cwd: DIRECTORY },
    )
    execFileSync('tar', [
      '-C',
      plugins,
      '-xzf',
      join(DIRECTORY, `debezium-connector-postgres-${DEBEZIUM_VERSION}-plugin.tar.gz`),
    ])
  }
  return await spawnJavaWorker(bootstrap, DIRECTORY, {
    'plugin.path': plugins,
    'offset.flush.interval.ms': 500,
    ...configs,
  })
}
