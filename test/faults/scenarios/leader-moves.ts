/**
 * Restarts nodes and moves leaders under stock kafkajs producers, and counts their acknowledged records.
 *
 *   npm run faults -- leader-moves [--restarts 100] [--moves 500] [--network direct|secure|proxy] [--only REGEX]
 *
 * A move is a preferred election or a reassignment of three partitions. Halfway through the moves a fourth node joins, and
 * the balancer fills it. At the end it is drained and stopped.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from '../../../src/client/index.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { execute } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { until } from '../../support/wait.ts'
import { clientNetwork, login, NETWORKS } from '../support/client-network.ts'
import { untilSettled } from '../support/leaders-of.ts'
import { conclude, numberArgument, pause, textArgument, wordArgument } from '../support/script.ts'
import { seededRandom } from '../support/seeded-random.ts'
import { readBack, type SenderKind, StockSender } from '../support/stock-sender.ts'
import { outcomeOf } from '../support/test-client.ts'

const TOPIC = 'moved'
const PARTITIONS = 12
const STEP_MS_MAX = 120_000

const KINDS: Record<string, SenderKind> = {
  keys: { delivery: 'plain', keys: true, pauseMs: 20 },
  'no-keys': { delivery: 'plain', keys: false, allowsCreation: false },
  concurrent: { delivery: 'plain', keys: false, concurrency: 20, pauseMs: 200 },
  unawaited: { delivery: 'plain', keys: true, isUnawaited: true, pauseMs: 50, gzip: true },
  'wakes-down': { delivery: 'plain', keys: false, wakes: 'down' },
  'wakes-back': { delivery: 'plain', keys: true, wakes: 'back' },
  idempotent: { delivery: 'idempotent', keys: true, allowsCreation: false },
  'idempotent-pausing': { delivery: 'idempotent', keys: false, pauseMs: 700 },
  'idempotent-no-keys': { delivery: 'idempotent', keys: false, gzip: true },
  'idempotent-concurrent': { delivery: 'idempotent', keys: false, concurrency: 20 },
  'idempotent-one-partition': { delivery: 'idempotent', keys: true, concurrency: 5, partition: 0 },
  // It makes one request at a time, so on a slow host its queue would grow until kafkajs rejects sends.
  'idempotent-unawaited': {
    delivery: 'idempotent',
    keys: true,
    isUnawaited: true,
    pauseMs: 200,
    pendingMax: 25,
  },
  'idempotent-wakes-down': { delivery: 'idempotent', keys: true, wakes: 'down' },
  'idempotent-wakes-back': { delivery: 'idempotent', keys: false, wakes: 'back' },
  transactional: { delivery: 'transactional', keys: false },
  'transactional-pausing': { delivery: 'transactional', keys: false, pauseMs: 1_300 },
  'transactional-concurrent': { delivery: 'transactional', keys: true, concurrency: 20 },
}

const restarts = numberArgument('restarts', 100)
const moves = numberArgument('moves', 500)
const network = wordArgument('network', NETWORKS) ?? 'direct'
const only = new RegExp(textArgument('only') ?? '')
const directory = mkdtempSync(join(tmpdir(), 'sluice-leader-moves-'))

if (network === 'proxy' && moves > 0) throw new Error('A proxy matters only in restarts. Pass --moves 0.')
const { authority, settings, settingsOf, bootstrapOf, security, authorizeApp } = await clientNetwork(
  network,
  Array(3).fill('127.0.0.1'),
)
const cluster = await BrokerCluster.start({
  settings: {
    'leader.imbalance.check.interval.seconds': '1',
    ...settings,
  },
  settingsOf,
})
const bootstrap = bootstrapOf(cluster)
const client = new Client({ bootstrap, ...security('node') })
const { admin } = client
const senders = Object.entries(KINDS)
  .filter(([name]) => only.test(name))
  .map(
    ([name, kind]) =>
      new StockSender(name, kind, TOPIC, {
        brokers: bootstrap.split(','),
        ...security('app'),
      }),
  )

async function sluice(...words: string[]): Promise<void> {
  const config = join(directory, 'client.properties')
  writeFileSync(join(directory, 'ca.pem'), authority.certificate)
  const properties = [
    'security.protocol=SASL_SSL',
    'sasl.mechanism=SCRAM-SHA-256',
    `sasl.jaas.config=${login('node')}`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${join(directory, 'ca.pem')}`,
  ]
  writeFileSync(config, network === 'secure' ? properties.join('\n') : '')
  await execute(sluiceCommand([...words, '--command-config', config], bootstrap))
}

async function wake(when: SenderKind['wakes']): Promise<void> {
  await Promise.all(senders.filter(({ kind }) => kind.wakes === when).map((sender) => sender.wake()))
}

function spread(values: number[]): string {
  const sorted = values.toSorted((a, b) => a - b).map(Math.round)
  return `median ${sorted[sorted.length >> 1]} ms, longest ${sorted.at(-1)} ms`
}

/** A failed send fails the run, so the remaining rounds need not run. */
const hasFailed = () => senders.some(({ failures }) => failures.length > 0)

async function restartNodes(): Promise<void> {
  const stopsMs: number[] = []
  for (let round = 0; round < restarts && !hasFailed(); round++) {
    const node = 1 + (round % 3)
    const startMs = performance.now()
    await cluster.kill(node, 'SIGTERM')
    stopsMs.push(performance.now() - startMs)
    await wake('down')
    await cluster.startNode(node)
    await wake('back')
    await untilSettled(admin, await admin.listTopics({ includeInternal: true }))
    if (stopsMs.length % 10 === 0) console.log(`${stopsMs.length} of ${restarts} restarts`)
  }
  if (restarts > 0) console.log(`${stopsMs.length} shutdowns: ${spread(stopsMs)}`)
}

async function moveLeaders(count: number): Promise<void> {
  const random = seededRandom(count)
  const longestMs: number[] = []
  for (let move = 0; move < count && !hasFailed(); move++) {
    const startMs = performance.now()
    const [{ partitions }] = await admin.describeTopics([TOPIC])
    const first = Math.floor(random() * PARTITIONS)
    const changes = [0, 1, 2].map((step) => {
      const partition = (first + step) % PARTITIONS
      const [leader, ...followers] = partitions[partition].replicas
      const spare = cluster.runningNodes.find((node) => node !== leader && !followers.includes(node))
      return {
        topic: TOPIC,
        partition,
        replicas: [...followers.slice(0, 2), move % 2 === 0 ? (spare ?? leader) : leader],
      }
    })
    await admin.alterReassignments(changes)
    await until('Reassigned', STEP_MS_MAX, async () => (await admin.listReassignments()).length === 0)
    await Promise.all([untilSettled(admin, [TOPIC]), outcomeOf(admin.electLeaders(changes))])
    await Promise.all([wake('back'), pause(100)])
    const during = senders[0].timings.filter((send) => send.startMs + send.durationMs > startMs)
    longestMs.push(Math.max(0, ...during.map(({ durationMs }) => durationMs)))
    if (longestMs.length % 50 === 0) console.log(`${longestMs.length} of ${count} moves`)
  }
  console.log(
    `${longestMs.length} moves, the slowest send of "${senders[0].name}" in each: ${spread(longestMs)}`,
  )
}

try {
  await admin.createTopics([{ name: TOPIC, partitions: PARTITIONS, replicationFactor: 3 }])
  await authorizeApp(admin)
  for (const sender of senders) await sender.start()

  await restartNodes()
  if (moves > 0) {
    await moveLeaders(Math.ceil(moves / 2))
    const added = await cluster.addNode()
    await sluice('cluster', 'balance', '--release', TOPIC)
    await sluice('cluster', 'balance', '--execute')
    await sluice('cluster', 'balance', '--pause')
    await moveLeaders(Math.floor(moves / 2))
    await sluice('node', 'drain', String(added), '--execute')
    await cluster.kill(added, 'SIGTERM')
    await wake('down')
  }

  await Promise.all(senders.map((sender) => sender.stop()))
  await readBack(client, TOPIC, senders)
} finally {
  await client.close()
  await cluster.close()
  rmSync(directory, { recursive: true })
}

const slowestMs = ({ timings }: StockSender) =>
  Math.round(timings.reduce((most, one) => Math.max(most, one.durationMs), 0))
console.table(
  Object.fromEntries(senders.map((one) => [one.name, { ...one.result, slowestMs: slowestMs(one) }])),
)
const violations = senders.flatMap((sender) => sender.violations({ mayRepeat: false }))
conclude(violations, 'no acknowledged record was lost or repeated, and no send failed')
