/**
 * Sends a text file with stock kafkajs to the cluster of `docker-compose.yml`, while the consumers are deployed anew, each
 * container is stopped and then killed, and the topic grows.
 *
 *   npm run faults -- compose-kills --file FILE
 *
 * It needs the ports 9092 to 9094. The producer and one group have default options, and another group has a large `minBytes`.
 * Both start at the end of a topic that has records. From their first join on, the file is sent again and again. Each must get
 * every line of every pass, and no older record.
 */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import kafkajs from 'kafkajs'
import { ComposeProject } from '../../integration/docker/docker-cli.ts'
import { until } from '../../support/wait.ts'
import { DefaultGroup } from '../support/default-group.ts'
import { conclude, pause, textArgument } from '../support/script.ts'

const TOPIC = 'lines'
const OLDER = 'older'
const LINES_PER_SEND = 20
const STEP_MS_MAX = 300_000
const NODES = ['sluice-1', 'sluice-2', 'sluice-3']
/** Longer than the retries of a kafkajs consumer. */
const DOWN_MS = 15_000

const file = textArgument('file')
if (file === null) throw new Error('Pass --file FILE')
const lines = readFileSync(file, 'utf8').split('\n')
const project = new ComposeProject(resolve(import.meta.dirname, '../../../docker-compose.yml'))
const config = { brokers: ['localhost:9092', 'localhost:9093', 'localhost:9094'] }
const producer = new kafkajs.Kafka({ ...config, logLevel: kafkajs.logLevel.NOTHING }).producer()
const groups = [
  { id: 'default', options: {} },
  { id: 'large-fetches', options: { minBytes: 500_000, maxBytes: 1_048_576 } },
].map((one) => ({ ...one, group: new DefaultGroup() }))
const sent: string[] = []
const partitions = new Set<number>()
const sluice = (node: string, ...words: string[]) => project.run('exec', '-T', node, 'sluice', ...words)

const addMember = ({ id, options, group }) =>
  group.addMember(id, { ...config, clientId: id }, { topics: [TOPIC] }, options)

async function deploy(): Promise<void> {
  await Promise.all([...groups, ...groups].map(addMember))
  await Promise.all(groups.map((one) => one.group.deploy(() => addMember(one))))
  console.log(`After the deploy: ${sent.length} lines sent`)
}

async function killEach(): Promise<void> {
  for (const [at, node] of NODES.entries()) {
    await sluice(node, 'topic', 'add-partitions', TOPIC, String(8 + 2 * at), '--execute')
    for (const command of ['stop', 'kill']) {
      await project.run(command, node)
      await pause(DOWN_MS)
      await project.run('start', node)
      await until('The cluster is healthy', STEP_MS_MAX, () =>
        sluice(node, 'cluster', 'health').catch(() => null),
      )
      console.log(
        `After the ${command} of ${node}: ${sent.length} lines sent to ${partitions.size} partitions`,
      )
    }
  }
}

async function send(isDone: () => boolean): Promise<void> {
  while (!isDone())
    for (let at = 0; at < lines.length; at += LINES_PER_SEND) {
      const values = lines
        .slice(at, at + LINES_PER_SEND)
        .map((line, index) => `${sent.length + index} ${line}`)
      const results = await producer.send({ topic: TOPIC, messages: values.map((value) => ({ value })) })
      sent.push(...values)
      for (const { partition } of results) partitions.add(partition)
      await pause(50)
    }
}

const findUnread = () =>
  groups.flatMap(({ id, group }) => {
    const count = sent.filter((value) => !group.received.has(value)).length
    return count === 0 ? [] : `group ${id} did not receive ${count} lines`
  })

try {
  await project.up('--build', ...NODES)
  await sluice(NODES[0], 'topic', 'create', TOPIC, '--partitions', '6')
  await producer.connect()
  const older = Array.from({ length: 6 }, (_, partition) => ({ value: OLDER, partition }))
  await producer.send({ topic: TOPIC, messages: older })
  await Promise.all(groups.map(addMember))

  // The only members stop before they have committed, and the first lines arrive while the groups are empty.
  await Promise.all(groups.map(({ group }) => group.close()))
  let isDone = false
  await Promise.all([
    send(() => isDone),
    deploy()
      .then(killEach)
      .finally(() => (isDone = true)),
  ])
  await until('Each group has every line', STEP_MS_MAX, () => findUnread().length === 0).catch(console.log)
  await Promise.all([producer.disconnect(), ...groups.map(({ group }) => group.close())])
} finally {
  await project.remove()
}

console.log(`${sent.length / lines.length} passes of ${lines.length} lines to ${partitions.size} partitions`)
for (const { id, group } of groups) {
  const copies = group.deliveries - group.received.size
  console.log(
    `Group ${id} received ${copies} copies, and crashed ${group.crashes.length} times`,
    group.crashes,
  )
}
const tooOld = groups
  .filter(({ group }) => group.received.has(OLDER))
  .map(({ id }) => `group ${id} received an older record`)
conclude([...findUnread(), ...tooOld], 'each group got every line, and no older record')
