/** Starts Kafka's own Connect worker. */
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../../cluster/support/free-port.ts'
import { workerApi } from '../../../services/connect/support.ts'
import { launch } from '../../../support/processes.ts'
import { eventually } from '../../../support/wait.ts'
import { fetchProfile } from '../maven.ts'

/** The heap and the collector of connect-distributed.sh and connect-mirror-maker.sh. */
export const JVM_FLAGS = [
  '-Xms256M',
  '-Xmx2G',
  '-XX:+UseG1GC',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=off',
]

/** KAFKA_CLASSPATH, or else jars from Maven Central. */
export function kafkaClasspath(): string {
  return process.env.KAFKA_CLASSPATH || fetchProfile('Connect', join(tmpdir(), 'sluice-interop/connect'))
}

export async function spawnJavaWorker(bootstrap: string, directory: string, configs) {
  const url = `http://127.0.0.1:${await freePort()}`
  const group = configs['group.id']
  const topics = ['config', 'offset', 'status'].flatMap((store) => [
    `${store}.storage.topic=${group}-${store}`,
    `${store}.storage.replication.factor=1`,
  ])
  const all = {
    'bootstrap.servers': bootstrap,
    listeners: url,
    'plugin.discovery': 'service_load',
    'offset.storage.partitions': 1,
    'status.storage.partitions': 1,
    'key.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
    ...configs,
  }
  const file = join(directory, `${group}.properties`)
  writeFileSync(file, [...topics, ...Object.entries(all).map((entry) => entry.join('='))].join('\n'))
  const main = 'org.apache.kafka.connect.cli.ConnectDistributed'
  const worker = launch(['java', ...JVM_FLAGS, '-cp', kafkaClasspath(), main, file], { stdio: 'ignore' })
  const api = workerApi(url)
  const isHealthy = async () => (await api.call('GET /health').catch(() => null))?.status === 200
  await eventually(isHealthy, 120_000).catch((error) =>
    worker.kill('SIGKILL').then(() => Promise.reject(error)),
  )
  return { ...worker, ...api, url }
}
