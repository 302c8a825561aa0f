/**
 * Crashes nodes under stock kafkajs producers, and requires that a stock group gets every acknowledged record.
 *
 *   npm run faults -- kafkajs-crashes [--kills 50] [--freezes 0] [--power-cuts 0] [--link-cuts 0] [--restarts 0] [--nodes 3]
 *                                       [--network direct|secure|proxy] [--kafka] [--only REGEX] [--seed N]
 *
 * Power cuts and link cuts need root on Linux. Every fourth power cut hits all nodes, and every tenth freeze outlasts kafkajs's
 * request timeout. `--kafka` runs the kills against Apache Kafka instead.
 */
import { join } from 'node:path'
import { Client } from '../../../src/client/index.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { until } from '../../support/wait.ts'
import { clientNetwork, NETWORKS } from '../support/client-network.ts'
import { DefaultGroup } from '../support/default-group.ts'
import { KafkaCluster } from '../support/kafka-cluster.ts'
import { LoopDisk } from '../support/loop-disk.ts'
import { NodeNetworks } from '../support/node-networks.ts'
import { conclude, numberArgument, pause, textArgument, wordArgument } from '../support/script.ts'
import { seededRandom } from '../support/seeded-random.ts'
import { readBack, type SenderKind, StockSender } from '../support/stock-sender.ts'

const TOPICS = ['first', 'second']
const PARTITIONS = 12
const STEP_MS_MAX = 300_000
const STALL_MS = 90_000
const DISK_MIB = 2_048
const BOTH = ['in', 'out'] as const

const KINDS: Record<string, SenderKind> = {
  keys: { delivery: 'plain', keys: true, pauseMs: 100 },
  'no-keys': { delivery: 'plain', keys: false, pauseMs: 100 },
  unawaited: { delivery: 'plain', keys: true, isUnawaited: true, pauseMs: 200 },
  'two-topics': { delivery: 'plain', keys: true, pauseMs: 100, otherTopic: TOPICS[1] },
  idempotent: { delivery: 'idempotent', keys: true, pauseMs: 50 },
  'idempotent-two-topics': { delivery: 'idempotent', keys: true, pauseMs: 100, otherTopic: TOPICS[1] },
  'idempotent-no-keys': { delivery: 'idempotent', keys: false, pauseMs: 100 },
  'idempotent-unawaited': { delivery: 'idempotent', keys: true, isUnawaited: true, pauseMs: 400 },
  transactional: { delivery: 'transactional', keys: true, pauseMs: 100, otherTopic: TOPICS[1] },
}

const rounds = {
  kill: numberArgument('kills', 50),
  freeze: numberArgument('freezes', 0),
  'power cut': numberArgument('power-cuts', 0),
  'link cut': numberArgument('link-cuts', 0),
  restart: numberArgument('restarts', 0),
}
const nodes = Array.from({ length: numberArgument('nodes', 3) }, (_, index) => index + 1)
const only = new RegExp(textArgument('only') ?? '')
const random = seededRandom(numberArgument('seed', 1))
const between = (least: number, most: number) => least + random() * (most - least)
const othersOf = (node: number) => nodes.filter((other) => other !== node)

const links = rounds['power cut'] + rounds['link cut'] > 0 ? new NodeNetworks(nodes.length) : null
const disks = rounds['power cut'] > 0 ? nodes.map(() => new LoopDisk(DISK_MIB)) : []
const places = nodes.map((node) => ({
  host: links?.hostOf(node) ?? '127.0.0.1',
  launcher: links?.launcherOf(node),
  dataDirectory: disks[node - 1] && join(disks[node - 1].mountPoint, 'data'),
}))
const network = await clientNetwork(
  wordArgument('network', NETWORKS) ?? 'direct',
  places.map(({ host }) => host),
)
const cluster = process.argv.includes('--kafka')
  ? await KafkaCluster.start({})
  : await BrokerCluster.start({
      nodes: nodes.length,
      places,
      settings: {
        ...network.settings,
        'leader.imbalance.check.interval.seconds': '1',
      },
      settingsOf: network.settingsOf,
    })
const bootstrap = network.bootstrapOf(cluster)
const config = { brokers: bootstrap.split(','), ...network.security('app') }
const client = new Client({ bootstrap, ...network.security('node') })
const group = new DefaultGroup()
const senders = Object.entries(KINDS)
  .filter(([name]) => only.test(name))
  .map(([name, kind]) => new StockSender(name, kind, TOPICS[0], config))

/** The nodes fall silent, as they do without power, and close no connection. */
async function cutPower(cut: readonly number[]): Promise<void> {
  const [first, ...others] = cut.map((node) => disks[node - 1])
  for (const node of cut) {
    links.cut(node, othersOf(node), BOTH)
    links.cutClients(node, BOTH)
  }
  first.cutPower('drop', others)
  await Promise.all(cut.map((node) => cluster.kill(node)))
  for (const disk of [first, ...others]) {
    disk.unmount()
    disk.mount()
  }
  await pause(between(0, 3_000))
  links.heal()
  await Promise.all(cut.map((node) => cluster.startNode(node)))
}

const faults: Record<keyof typeof rounds, (node: number, round: number) => Promise<void>> = {
  async kill(node) {
    await cluster.kill(node)
    await pause(1_500)
    await cluster.startNode(node)
  },
  async freeze(node, round) {
    cluster.signal(node, 'SIGSTOP')
    await pause(round % 10 === 9 ? 35_000 : between(1_000, 7_000))
    cluster.signal(node, 'SIGCONT')
  },
  'power cut': (node, round) => cutPower(round % 4 === 3 ? nodes : [node]),
  async 'link cut'(node, round) {
    const directions = [BOTH, ['in'], ['out'], BOTH][round % 4]
    links.cut(node, othersOf(node).slice(0, round % 4 === 3 ? 1 : undefined), directions)
    await pause(between(4_000, 15_000))
    links.heal()
  },
  async restart(node) {
    await cluster.kill(node, 'SIGTERM')
    await cluster.startNode(node)
  },
}

const stalled = new Set<string>()

/** Waits for full ISRs, and until every producer has had another send acknowledged. */
async function untilRecovered(): Promise<void> {
  await until('All replicas are in sync', STEP_MS_MAX, async () => {
    const topics = await client.admin.describeTopics(TOPICS).catch(() => null)
    return topics?.every(({ partitions }) => partitions.every(({ isr }) => isr.length === 3))
  })
  const sinceMs = performance.now()
  const waits = senders
    .filter(({ name }) => !stalled.has(name))
    .map(({ name, timings }) =>
      until(`${name} sends again`, STALL_MS, () => timings.at(-1)?.startMs > sinceMs).catch(() =>
        stalled.add(name),
      ),
    )
  await Promise.all(waits)
}

const unread = () =>
  senders.flatMap((sender) => sender.acknowledgedValues.filter((one) => !group.received.has(one)))

try {
  await client.admin.createTopics(
    TOPICS.map((name) => ({ name, partitions: PARTITIONS, replicationFactor: 3 })),
  )
  await network.authorizeApp(client.admin)
  await Promise.all(
    ['reader-1', 'reader-2'].map((clientId) =>
      group.addMember('readers', { clientId, ...config }, { topics: TOPICS, fromBeginning: true }),
    ),
  )
  for (const sender of senders) await sender.start()

  for (const [name, count] of Object.entries(rounds))
    for (let round = 0; round < count; round++) {
      await pause(between(0, 1_000))
      await faults[name](nodes[round % nodes.length], round)
      await untilRecovered()
      const seconds = Math.round(performance.now() / 1_000)
      console.log(`${seconds} s: ${name} ${round + 1} of ${count}, ${unread().length} records unread`)
    }

  await Promise.all(senders.map((sender) => sender.stop()))
  for (const topic of TOPICS) await readBack(client, topic, senders)
  const lost = senders.reduce((sum, { result }) => sum + result.lost, 0)
  await until('The group has read the topics', STEP_MS_MAX, () => unread().length <= lost).catch(console.log)
  await group.close()
} finally {
  await client.close()
  await cluster.close()
  for (const disk of disks) disk.remove()
  links?.remove()
}

console.table(Object.fromEntries(senders.map(({ name, result }) => [name, result])))
for (const { name, failures } of senders)
  if (failures.length > 0)
    console.log(`${name} failed with: ${[...new Set(failures)].slice(0, 3).join('; ')}`)
const redelivered = group.deliveries - group.received.size
console.log(`The group received ${group.received.size} records and ${redelivered} copies`)
console.log(`Its members crashed ${group.crashes.length} times`, [...new Set(group.crashes)])

const isExact = ({ delivery, keys, isUnawaited }: SenderKind) => delivery !== 'plain' && keys && !isUnawaited
conclude(
  [
    ...senders.flatMap((sender) => sender.violations({ mayRepeat: !isExact(sender.kind), mayFail: true })),
    ...[...stalled].map((name) => `${name} had no send acknowledged for ${STALL_MS} ms after a recovery`),
    ...(unread().length > 0 ? [`the group missed ${unread().length} acknowledged records`] : []),
  ],
  'the group got every acknowledged record',
)
