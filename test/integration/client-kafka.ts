/** Runs one Apache Kafka node from Maven Central's jars. */

import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { freePort } from '../cluster/support/free-port.ts'
import { fetchProfile } from '../interop/support/maven.ts'
import { hasPrerequisite } from '../support/prerequisites.ts'
import { execute, launch, tryExecuteSync } from '../support/processes.ts'

const LIBS = join(tmpdir(), 'sluice-interop/kafka')

export const hasMaven = hasPrerequisite('Maven', tryExecuteSync(['mvn', '--version']).code === 0)

/** Downloads Kafka on first use. */
export function kafkaClassPath(): string {
  return fetchProfile('Tools', LIBS)
}

/** Returns before the node accepts connections. */
export async function startKafka(configs: Record<string, string | number>) {
  const jvm = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-cp', kafkaClassPath()]
  const directory = temporaryDirectory('sluice-kafka-')
  const [broker, controller] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': 1,
    listeners: `PLAINTEXT://${broker},CONTROLLER://${controller}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': `1@${controller}`,
    'log.dirs': join(directory.path, 'data'),
    'offsets.topic.replication.factor': 1,
    'offsets.topic.num.partitions': 2,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'transaction.state.log.num.partitions': 2,
    'share.coordinator.state.topic.replication.factor': 1,
    'share.coordinator.state.topic.min.isr': 1,
    'share.coordinator.state.topic.num.partitions': 2,
    ...configs,
  }
  const file = join(directory.path, 'server.properties')
  writeFileSync(
    file,
    Object.entries(properties)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(''),
  )
  const format = ['kafka.tools.StorageTool', 'format', '-t', 'AAAAAAAAQACAAAAAAAAAAQ', '-c', file]
  await execute(['java', ...jvm, ...format])
  const child = launch(['java', ...jvm, 'kafka.Kafka', file], { stdio: 'inherit' })
  return {
    bootstrap: [broker],
    async close() {
      await child.kill('SIGKILL')
      directory.remove()
    },
  }
}
