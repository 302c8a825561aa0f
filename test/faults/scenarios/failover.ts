/**
 * Measures how long partitions are unwritable when one of three real brokers fails.
 *
 *   npm run faults -- failover --rounds 30 --fault kill|freeze|stop|none
 *   npm run faults -- failover --rounds 30 --fault alone|deaf|mute     (root, Linux: network namespaces)
 *
 * `none` measures the machine's own noise. `alone`, `deaf` and `mute` drop all, inbound or outbound traffic
 * of a node, including that of clients.
 *
 * Each partition has two acks=all producers: a raw one with minimal back-off, and kafkajs. Together they
 * saturate two cores, so `--clients raw` or `--clients kafkajs` runs only one kind. `prompt-kafkajs` uses the
 * options recommended for fast failover. `busy-kafkajs` uses the defaults and sends without waiting.
 *
 * Each round prints the longest gap between acknowledgements on partitions that the broker led, followed or
 * did not host. It also prints the time to rejoin every ISR and the longest disk sync, which is a lower
 * bound. The script fails if the raw producers' median gap exceeds 0.5 s after a kill or 3 s after a freeze.
 */

import { percentile } from '../../../bench/support/percentile.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { describeQuorum } from '../../../src/protocol/messages/describe-quorum.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { until } from '../../support/wait.ts'
import { AcknowledgedTimes } from '../support/acknowledged-times.ts'
import { DiskWatch } from '../support/disk-watch.ts'
import { GapWriter } from '../support/gap-writer.ts'
import { leadersBy, leadersOf, type TopicView } from '../support/leaders-of.ts'
import { type Direction, NodeNetworks } from '../support/node-networks.ts'
import { conclude, isProgram, numberArgument, pause, wordArgument } from '../support/script.ts'
import {
  busySettings,
  promptSettings,
  StockGapWriter,
  type StockSettings,
} from '../support/stock-gap-writer.ts'

const TOPIC = 'failover'
const PARTITIONS = 6
/** Each partition of this topic omits one node. */
const TOPIC_OF_TWO = 'failover-of-two'
const PAIRS = [
  [2, 3],
  [3, 1],
  [1, 2],
] as const
/** With its default request timeout, kafkajs would wait on a silent node for longer than a round lasts. */
const shortTimeoutSettings: StockSettings = { client: { requestTimeout: 1_000 } }
function stockSettings(kind: Exclude<ClientKind, 'raw'>, staysSilent: boolean): StockSettings {
  switch (kind) {
    case 'kafkajs':
      return staysSilent ? shortTimeoutSettings : {}
    case 'prompt-kafkajs':
      return promptSettings
    case 'busy-kafkajs':
      return busySettings
  }
}

/** A longer sync counts as a disk stall. */
const STALL_MS = 50

const CUT_FAULTS = ['alone', 'deaf', 'mute'] as const
type CutFault = (typeof CUT_FAULTS)[number]
const FAULTS = ['kill', 'freeze', 'stop', 'none', ...CUT_FAULTS] as const
export type Fault = (typeof FAULTS)[number]

/** Longest acceptable median write gap on the partitions that the failed broker led. */
const TARGET_MS: Partial<Record<Fault, number>> = { kill: 500, freeze: 3_000 }

const USUAL_CLIENTS = ['raw', 'kafkajs'] as const
const CLIENT_KINDS = [...USUAL_CLIENTS, 'prompt-kafkajs', 'busy-kafkajs'] as const
export type ClientKind = (typeof CLIENT_KINDS)[number]

const CUTS: Readonly<Record<CutFault, readonly Direction[]>> = {
  alone: ['in', 'out'],
  deaf: ['in'],
  mute: ['out'],
}

function isCut(fault: Fault): fault is CutFault {
  return fault in CUTS
}

/** A cluster, its network namespaces if the fault needs them, and its producers. */
interface Scene {
  readonly clients: readonly ClientKind[]
  readonly cluster: BrokerCluster
  readonly networks: NodeNetworks | null
  readonly disk: DiskWatch
}

/** `anybody` combines the records of all producers. */
type Writers = ClientKind | 'anybody'

/** Longest gap between two acknowledgements of a partition, in milliseconds. */
interface Gaps {
  readonly ledMs: number
  readonly othersMs: number
}

export interface Round {
  readonly node: number
  readonly wasController: boolean
  readonly gaps: ReadonlyMap<Writers, Gaps>
  /** The gap on the partition without a replica on the failed broker. */
  readonly elsewhereMs: number
  /** The time from the broker's restart until it was in every ISR. */
  readonly backMs: number
  /** The longest sync of a small file during the measurement. */
  readonly syncMs: number
}

async function controllerOf(cluster: BrokerCluster): Promise<number> {
  const asked = cluster.runningNodes[0] ?? 1
  const connection = await RawConnection.open(cluster.portOf(asked), cluster.hostOf(asked))
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const response = await connection.request(describeQuorum, 0, { topics })
  connection.close()
  return response.topics[0]?.partitions[0]?.leaderId ?? -1
}

async function inject({ cluster, networks }: Scene, fault: Fault, node: number): Promise<void> {
  if (isCut(fault)) {
    const others = [1, 2, 3].filter((other) => other !== node)
    networks?.cut(node, others, CUTS[fault])
    networks?.cutClients(node, CUTS[fault])
  } else if (fault === 'freeze') cluster.signal(node, 'SIGSTOP')
  else if (fault !== 'none') await cluster.kill(node, fault === 'kill' ? 'SIGKILL' : 'SIGTERM')
}

/** Checks every node, because one that was partitioned has stale metadata. */
async function allBack(cluster: BrokerCluster): Promise<void> {
  await until('every replica in sync', 60_000, async () => {
    const views = await Promise.all(cluster.runningNodes.map((node) => leadersBy(cluster, TOPIC, node)))
    const isWhole = (view: TopicView | null) =>
      view?.size === PARTITIONS && [...view.values()].every(({ inSync }) => inSync.length === 3)
    return views.every(isWhole)
  })
}

async function oneRound(scene: Scene, fault: Fault, node: number): Promise<Round> {
  const { cluster, networks, clients, disk } = scene
  const staysSilent = fault === 'freeze' || isCut(fault)
  let avoided = 0
  const indexes = Array.from({ length: PARTITIONS }, (_, index) => index)
  const writerOf = (kind: ClientKind, index: number): GapWriter | StockGapWriter => {
    if (kind === 'raw') return new GapWriter(cluster, TOPIC, index, () => avoided)
    return new StockGapWriter(cluster, TOPIC, index, stockSettings(kind, staysSilent))
  }
  const writers = new Map(clients.map((kind) => [kind, indexes.map((index) => writerOf(kind, index))]))
  const elsewhere = new GapWriter(cluster, TOPIC_OF_TWO, node - 1, () => avoided)
  const all = [...[...writers.values()].flat(), elsewhere]
  const loops = all.map((writer) => writer.run())
  await pause(1_500)
  const before = await leadersOf(cluster, TOPIC)
  const wasController = (await controllerOf(cluster)) === node
  const injectedMs = performance.now()
  // Avoid the silent node, as a client with fresh metadata from the other nodes would.
  if (staysSilent) avoided = node
  await inject(scene, fault, node)
  await pause(staysSilent ? 5_000 : 2_000)
  const endMs = performance.now()
  for (const writer of all) writer.stop()
  const gapsOf = (some: readonly (GapWriter | StockGapWriter)[]): Gaps => {
    const gapMs = (index: number): number => {
      const ofPartition = some.filter(({ partition }) => partition === index)
      return new AcknowledgedTimes(ofPartition.map(({ acknowledged }) => acknowledged)).gapMs(
        injectedMs,
        endMs,
      )
    }
    const longest = (led: boolean): number =>
      Math.max(0, ...indexes.filter((index) => (before?.get(index)?.leader === node) === led).map(gapMs))
    return { ledMs: longest(true), othersMs: longest(false) }
  }
  const gaps = new Map<Writers, Gaps>([...writers].map(([kind, ofKind]) => [kind, gapsOf(ofKind)]))
  if (clients.length > 1) gaps.set('anybody', gapsOf([...writers.values()].flat()))
  const elsewhereMs = elsewhere.acknowledged.gapMs(injectedMs, endMs)
  const syncMs = disk.longestMs(injectedMs, endMs)
  const restartedMs = performance.now()
  if (isCut(fault)) networks?.heal()
  else if (fault === 'freeze') cluster.signal(node, 'SIGCONT')
  else if (fault !== 'none') await cluster.startNode(node)
  await allBack(cluster)
  const backMs = performance.now() - restartedMs
  await Promise.all(loops)
  return { node, wasController, gaps, elsewhereMs, backMs, syncMs }
}

/** Elects the preferred leaders, so that each node leads two partitions when a round starts. */
async function balance(cluster: BrokerCluster): Promise<void> {
  const { electLeaders } = await import('../../../src/protocol/messages/elect-leaders.ts')
  const connection = await RawConnection.open(cluster.portOf(1), cluster.hostOf(1))
  await connection.request(electLeaders, 2, { electionType: 0, topicPartitions: null, timeoutMs: 5_000 })
  connection.close()
}

/** Injects one kind of fault into each node in turn. */
export async function measureFailover(
  fault: Fault,
  rounds: number,
  report: (round: Round) => void,
  clients: readonly ClientKind[] = USUAL_CLIENTS,
): Promise<Round[]> {
  const networks = isCut(fault) ? new NodeNetworks(3) : null
  const places = [1, 2, 3].map((node) =>
    networks === null ? {} : { host: networks.hostOf(node), launcher: networks.launcherOf(node) },
  )
  const cluster = await BrokerCluster.start({ places })
  const disk = DiskWatch.start()
  const results: Round[] = []
  try {
    const connection = await RawConnection.open(cluster.portOf(1), cluster.hostOf(1))
    const configs = [{ name: 'min.insync.replicas', value: '2' }]
    const assignments = PAIRS.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    await connection.request(createTopics, 7, {
      topics: [
        { name: TOPIC, numPartitions: PARTITIONS, replicationFactor: 3, assignments: [], configs },
        { name: TOPIC_OF_TWO, numPartitions: -1, replicationFactor: -1, assignments, configs },
      ],
      timeoutMs: 10_000,
    })
    connection.close()
    for (let round = 0; round < rounds; round++) {
      await balance(cluster)
      const result = await oneRound({ cluster, networks, clients, disk }, fault, (round % 3) + 1)
      results.push(result)
      report(result)
    }
  } finally {
    await cluster.close()
    await disk.stop()
    networks?.remove()
  }
  return results
}

function lineOf(fault: Fault, round: Round): string {
  const { node, wasController, gaps, elsewhereMs, backMs, syncMs } = round
  const ofClients = [...gaps].map(
    ([kind, { ledMs, othersMs }]) => `${kind} ${ledMs.toFixed(0)} ms, others ${othersMs.toFixed(0)} ms`,
  )
  const rest = [
    `without a replica there ${elsewhereMs.toFixed(0)} ms`,
    `back in every ISR after ${backMs.toFixed(0)} ms`,
    `longest disk sync ${syncMs.toFixed(0)} ms`,
  ]
  return `${fault} node ${node}${wasController ? ' (controller)' : ''}: ${[...ofClients, ...rest].join('; ')}`
}

function tellAll(results: readonly Round[]): void {
  const report = (name: string, measured: (round: Round) => number, rounds = results): void => {
    const values = rounds.map(measured)
    console.log(
      `${name}: p50 ${percentile(values, 0.5).toFixed(0)} p99 ${percentile(values, 0.99).toFixed(0)} worst ${Math.max(...values).toFixed(0)} ms over ${values.length}`,
    )
  }
  const ofController = results.filter((round) => round.wasController)
  const onHealthyDisk = results.filter(({ syncMs }) => syncMs < STALL_MS)
  for (const kind of results[0]?.gaps.keys() ?? []) {
    const led = (round: Round): number => round.gaps.get(kind)?.ledMs ?? Number.NaN
    report(`${kind}: gap`, led)
    report(`${kind}: gap, it was the controller`, led, ofController)
    const others = (round: Round): number => round.gaps.get(kind)?.othersMs ?? Number.NaN
    report(`${kind}: gap of others`, others)
    if (onHealthyDisk.length === results.length) continue
    report(`${kind}: gap, while no sync took ${STALL_MS} ms`, led, onHealthyDisk)
    report(`${kind}: gap of others, while no sync took ${STALL_MS} ms`, others, onHealthyDisk)
  }
  report('gap without a replica there', (round) => round.elsewhereMs)
  report('gap without a replica there, it was the controller', (round) => round.elsewhereMs, ofController)
  report('back in every ISR', (round) => round.backMs)
  report('longest disk sync', (round) => round.syncMs)
}

if (isProgram(import.meta.url)) {
  const fault = wordArgument('fault', FAULTS) ?? 'kill'
  const only = wordArgument('clients', CLIENT_KINDS)
  const clients = only === null ? USUAL_CLIENTS : [only]
  const results = await measureFailover(
    fault,
    numberArgument('rounds', 30),
    (round) => console.log(lineOf(fault, round)),
    clients,
  )
  tellAll(results)
  const targetMs = TARGET_MS[fault]
  const gapsMs = results.flatMap(({ gaps }) => gaps.get('raw')?.ledMs ?? [])
  if (targetMs !== undefined && gapsMs.length > 0) {
    const medianMs = percentile(gapsMs, 0.5)
    const summary = `median write gap ${medianMs.toFixed(0)} ms, target ${targetMs} ms`
    conclude(medianMs > targetMs ? [summary] : [], summary)
  }
}
