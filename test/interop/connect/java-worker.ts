/** Starts Kafka's own Connect worker. KAFKA_CLASSPATH must have connect-runtime, -json, -transforms and -file. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { eventually, workerApi } from '../../services/connect/support.ts'

/** The heap and the collector of connect-distributed.sh and connect-mirror-maker.sh. */
export const JVM_FLAGS = [
  '-Xms256M',
  '-Xmx2G',
  '-XX:+UseG1GC',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=off',
]

export function kafkaClasspath(): string {
  if (!process.env.KAFKA_CLASSPATH) throw new Error("Set KAFKA_CLASSPATH to Kafka's jars, with connect-file")
  return process.env.KAFKA_CLASSPATH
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
