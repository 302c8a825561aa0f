/** Runs one Apache Kafka node from Maven Central's jars. */

import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { freePort } from '../cluster/support/free-port.ts'
import { hasPrerequisite } from '../support/prerequisites.ts'

const run = promisify(execFile)
const POM = resolve(import.meta.dirname, '../interop/support/java/pom.xml')
const LIBS = join(tmpdir(), 'sluice-interop/kafka')

export const hasMaven = hasPrerequisite('Maven', spawnSync('mvn', ['--version']).status === 0)

/** Downloads Kafka on first use. */
export async function kafkaClassPath(): Promise<string> {
  if (!existsSync(join(LIBS, 'complete'))) {
    await run('mvn', [
      '-q',
      '-B',
      '-f',
      POM,
      '-P',
      'Tools',
      'dependency:copy-dependencies',
      `-DoutputDirectory=${LIBS}`,
    ])
    writeFileSync(join(LIBS, 'complete'), '')
  }
  return `${LIBS}/*`
}

/** Returns before the node accepts connections. */
export async function startKafka(configs: Record<string, string | number>) {
  const jvm = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-cp', await kafkaClassPath()]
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
  await run('java', [...jvm, 'kafka.tools.StorageTool', 'format', '-t', 'AAAAAAAAQACAAAAAAAAAAQ', '-c', file])
  const child = spawn('java', [...jvm, 'kafka.Kafka', file], { stdio: 'inherit' })
  const exited = once(child, 'exit')
  return {
    bootstrap: [broker],
    async close() {
      child.kill('SIGKILL')
      await exited
      directory.remove()
    },
  }
}
