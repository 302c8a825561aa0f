/** Starts Kafka's own Connect worker. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, workerApi } from '../../../services/connect/support.ts'

/** The heap and the collector of connect-distributed.sh and connect-mirror-maker.sh. */
export const JVM_FLAGS = [
  '-Xms256M',
  '-Xmx2G',
  '-XX:+UseG1GC',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=off',
]

/** KAFKA_CLASSPATH, or else jars from Maven Central. */
export function kafkaClasspath(): string {
  if (process.env.KAFKA_CLASSPATH) return process.env.KAFKA_CLASSPATH
  const libs = join(tmpdir(), 'sluice-interop/connect')
  if (!existsSync(join(libs, 'complete'))) {
    const pom = join(import.meta.dirname, '../java/pom.xml')
    execFileSync('mvn', [
      '-q',
      '-B',
      '-f',
      pom,
      '-P',
      'Connect',
      'dependency:copy-dependencies',
      `-DoutputDirectory=${libs}`,
    ])
    writeFileSync(join(libs, 'complete'), '')
  }
  return join(libs, '*')
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await new Promise((resolve) => server.close(resolve))
  return port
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
  const child = spawn(
    'java',
    [...JVM_FLAGS, '-cp', kafkaClasspath(), 'org.apache.kafka.connect.cli.ConnectDistributed', file],
    { stdio: 'ignore' },
  )
  const exited = once(child, 'close')
  const stop = async () => void (child.kill('SIGKILL') && (await exited))
  const api = workerApi(url)
  const isHealthy = async () => (await api.call('GET /health').catch(() => null))?.status === 200
  await eventually(isHealthy, 120_000).catch((error) => stop().then(() => Promise.reject(error)))
  return { ...api, url, child, [Symbol.asyncDispose]: stop }
}
