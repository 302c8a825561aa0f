/**
 * Sends a text file with stock kafkajs to the cluster of `docker-compose.yml`, while each node restarts and a fourth joins.
 *
 *   npm run faults -- compose-restarts --file FILE
 *
 * It needs the ports 9092 to 9095. The file is sent again and again until the balancer has filled the new node. A consumer
 * group must then read every line of every pass.
 */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import kafkajs from 'kafkajs'
import { ComposeProject, docker, waitUntilHealthy } from '../../integration/docker/docker-cli.ts'
import { until } from '../../support/wait.ts'
import { conclude, textArgument } from '../support/script.ts'

const TOPIC = 'lines'
const LINES_PER_SEND = 50
const STEP_MS_MAX = 300_000
const NODES = ['sluice-1', 'sluice-2', 'sluice-3']

const file = textArgument('file')
if (file === null) throw new Error('Pass --file FILE')
const lines = readFileSync(file, 'utf8').split('\n')
const project = new ComposeProject(resolve(import.meta.dirname, '../../../docker-compose.yml'))
const fourth = `${project.name}-fourth`
const brokers = ['localhost:9092', 'localhost:9093', 'localhost:9094']
const direct = new kafkajs.Kafka({
  clientId: 'admin;sluice.direct',
  brokers,
  logLevel: kafkajs.logLevel.NOTHING,
})
const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING })
const sluice = (...words: string[]) => project.run('exec', '-T', 'sluice-1', 'sluice', ...words)

async function withAdmin(work) {
  const admin = direct.admin()
  await admin.connect()
  return await work(admin).finally(() => admin.disconnect())
}

async function untilBalanced(nodes: number): Promise<void> {
  await until(`${nodes} nodes lead`, STEP_MS_MAX, async () => {
    const { topics } = await withAdmin((admin) => admin.fetchTopicMetadata({ topics: [TOPIC] }))
    const { partitions } = topics[0]
    const isSettled = partitions.every(
      ({ leader, replicas, isr }) => leader === replicas[0] && isr.length === replicas.length,
    )
    return isSettled && new Set(partitions.map(({ leader }) => leader)).size === nodes
  })
}

async function operate(): Promise<void> {
  for (const node of NODES) {
    await project.run('restart', node)
    await until('The cluster is healthy', STEP_MS_MAX, () => sluice('cluster', 'health').catch(() => null))
    await untilBalanced(3)
    console.log(`Restarted ${node}`)
  }

  const settings = {
    NODE_ID: 4,
    CONTROLLER_QUORUM_VOTERS: NODES.map((node, index) => `${index + 1}@${node}:9192`).join(),
    LISTENER_SECURITY_PROTOCOL_MAP: 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
    INTER_BROKER_LISTENER_NAME: 'INSIDE',
    LISTENERS: 'INSIDE://0.0.0.0:29092,OUTSIDE://0.0.0.0:9095',
    ADVERTISED_LISTENERS: `INSIDE://${fourth}:29092,OUTSIDE://localhost:9095`,
  }
  const variables = Object.entries(settings).map(([name, value]) => `--env=SLUICE_${name}=${value}`)
  const network = [`--network=${project.name}_default`, '--publish=127.0.0.1:9095:9095']
  await docker('run', '--detach', `--name=${fourth}`, ...network, ...variables, 'sluice')
  await waitUntilHealthy(fourth)
  await untilBalanced(4)
  console.log('The fourth node leads partitions')
}

/** Resolves with the number of records. */
async function send(isDone: () => boolean): Promise<number> {
  const producer = kafka.producer()
  await producer.connect()
  let sent = 0
  while (!isDone())
    for (let at = 0; at < lines.length; at += LINES_PER_SEND) {
      const messages = lines.slice(at, at + LINES_PER_SEND).map((value) => ({ key: `${sent++}`, value }))
      await producer.send({ topic: TOPIC, messages })
    }
  await producer.disconnect()
  return sent
}

/** Resolves with the number of records in the topic, and of distinct lines that are right. */
async function readBack(): Promise<{ stored: number; intact: number }> {
  const ends = await withAdmin((admin) => admin.fetchTopicOffsets(TOPIC))
  const unread = new Map(ends.map(({ partition, high }) => [partition, Number(high) - 1]))
  const intact = new Set<number>()
  const consumer = kafka.consumer({ groupId: 'readers' })
  await consumer.subscribe({ topics: [TOPIC], fromBeginning: true })
  await consumer.run({
    async eachMessage({ partition, message: { key, value, offset } }) {
      if (String(value) === lines[Number(key) % lines.length]) intact.add(Number(key))
      if (Number(offset) === unread.get(partition)) unread.delete(partition)
    },
  })
  await until('The group has read the topic', STEP_MS_MAX, () => unread.size === 0)
  await consumer.disconnect()
  return { stored: ends.reduce((sum, { high }) => sum + Number(high), 0), intact: intact.size }
}

const violations: string[] = []
try {
  await project.up('--build', ...NODES)
  await sluice('topic', 'create', TOPIC, '--partitions', '12')
  let isDone = false
  const [sent] = await Promise.all([send(() => isDone), operate().finally(() => (isDone = true))])
  const { stored, intact } = await readBack()
  console.log(
    `${sent / lines.length} passes of ${lines.length} lines: ${sent} sent, ${intact} read intact, ${stored} stored`,
  )
  if (intact !== sent) violations.push(`${sent - intact} lines are lost or altered`)
} finally {
  await docker('rm', '--force', '--volumes', fourth)
  await project.remove()
}
conclude(violations, 'the group read every line')
