/**
 * How long the partitions of a broker cannot be written to when it dies, freezes or stops: three real processes, every
 * partition on all of them, and on each two writers that wait for acks=all, one impatient and one of stock kafkajs.
 *
 *   node test/faults/failover.ts --rounds 30 --fault kill|freeze|stop|none
 *   node test/faults/failover.ts --rounds 30 --fault alone|deaf|mute     (root, Linux: network namespaces)
 *
 * `--clients raw` or `--clients kafkajs` runs only these writers: all of them together keep two cores busy on their own.
 * `--clients prompt-kafkajs` has the settings that the README advises to those who cannot wait; `busy-kafkajs` none at all, but
 * does not wait for one record before it sends the next.
 * `none` does nothing: it tells what the machine itself does to the writers. The last three cut a node off, from nodes and
 * clients: wholly, only what comes to it, only what leaves it.
 * For each round it prints the longest gap between two acknowledgements on the partitions that the broker led, and on those
 * that it followed, for each kind of writer and for anybody's records; on partitions that it has no copy of; how long the broker, started again, took
 * until it was in every ISR; and the longest that the disk took for one sync of a small file, which no cluster can better.
 * The script fails when the raw writers' median gap misses its target: 0.5 s after a kill, 3 s after a freeze.
 */
import { createTopics } from '../../src/protocol/messages/create-topics.ts'
import { describeQuorum } from '../../src/protocol/messages/describe-quorum.ts'
import { BrokerCluster } from '../cluster/broker-cluster.ts'
import { RawConnection } from '../cluster/raw-connection.ts'
import { AcknowledgedTimes } from './acknowledged-times.ts'
import { DiskWatch } from './disk-watch.ts'
import { GapWriter } from './gap-writer.ts'
import { leadersBy, leadersOf, type TopicView } from './leaders-of.ts'
import { type Direction, NodeNetworks } from './node-networks.ts'
import { conclude, isProgram, numberArgument, pause, until, wordArgument } from './script.ts'
import { busySettings, promptSettings, StockGapWriter, type StockSettings } from './stock-gap-writer.ts'

const TOPIC = 'failover'
const PARTITIONS = 6
/** Its partitions leave out one node each. */
const TOPIC_OF_TWO = 'failover-of-two'
const PAIRS = [
  [2, 3],
  [3, 1],
  [1, 2],
] as const
/** For kafkajs where a node falls silent: it would wait for an answer for longer than anybody looks on. */
const settingsInSilence: StockSettings = { client: { requestTimeout: 1_000 } }
function stockSettings(kind: Exclude<ClientKind, 'raw'>, staysSilent: boolean): StockSettings {
  switch (kind) {
    case 'kafkajs':
      return staysSilent ? settingsInSilence : {}
    case 'prompt-kafkajs':
      return promptSettings
    case 'busy-kafkajs':
      return busySettings
  }
}

/** A disk that takes longer for one sync has stalled. */
const STALL_MS = 50

const CUT_FAULTS = ['alone', 'deaf', 'mute'] as const
type CutFault = (typeof CUT_FAULTS)[number]
const FAULTS = ['kill', 'freeze', 'stop', 'none', ...CUT_FAULTS] as const
export type Fault = (typeof FAULTS)[number]

/** Longest acceptable median write gap on the partitions that the failed broker led. */
const TARGET_MS: Partial<Record<Fault, number>> = { kill: 500, freeze: 3_000 }

/** Impatient ones of our own, and stock kafkajs. */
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

/** A cluster, its networks where they are to be cut, and who writes. */
interface Scene {
  readonly clients: readonly ClientKind[]
  readonly cluster: BrokerCluster
  readonly networks: NodeNetworks | null
  readonly disk: DiskWatch
}

/** `anybody`: the records of all of them together. */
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
  /** On the partition that the broker has no copy of. */
  readonly elsewhereMs: number
  /** From its start until it was in every ISR. */
  readonly backMs: number
  /** The longest sync of a small file while acknowledgements were watched. */
  readonly syncMs: number
}

async function controllerOf(cluster: BrokerCluster): Promise<number> {
  const asked = cluster.runningNodes[0] ?? 1
  const connection = await RawConnection.open(cluster.portOf(asked), cluster.hostOf(asked))
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const answer = await connection.request(describeQuorum, 0, { topics })
  connection.close()
  return answer.topics[0]?.partitions[0]?.leaderId ?? -1
}

async function strike({ cluster, networks }: Scene, fault: Fault, node: number): Promise<void> {
  if (isCut(fault)) {
    const others = [1, 2, 3].filter((other) => other !== node)
    networks?.cut(node, others, CUTS[fault])
    networks?.cutClients(node, CUTS[fault])
  } else if (fault === 'freeze') cluster.signal(node, 'SIGSTOP')
  else if (fault !== 'none') await cluster.kill(node, fault === 'kill' ? 'SIGKILL' : 'SIGTERM')
}

/** Every node says so: one that was cut off still believes what was before. */
async function allBack(cluster: BrokerCluster): Promise<void> {
  await until('every replica in sync', 60_000, async () => {
    const views = await Promise.all(cluster.runningNodes.map((node) => leadersBy(cluster, TOPIC, node)))
    const isWhole = (view: TopicView | null) =>
      view?.size === PARTITIONS && [...view.values()].every(({ inSync }) => inSync.length === 3)
    return views.every(isWhole) ? true : null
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
  const struckMs = performance.now()
  // A silent node would be asked again and again; a client that was told by others asks them.
  if (staysSilent) avoided = node
  await strike(scene, fault, node)
  await pause(staysSilent ? 5_000 : 2_000)
  const endMs = performance.now()
  for (const writer of all) writer.stop()
  const gapsOf = (some: readonly (GapWriter | StockGapWriter)[]): Gaps => {
    const gapMs = (index: number): number => {
      const ofPartition = some.filter(({ partition }) => partition === index)
      return new AcknowledgedTimes(ofPartition.map(({ acknowledged }) => acknowledged)).gapMs(struckMs, endMs)
    }
    const longest = (led: boolean): number =>
      Math.max(0, ...indexes.filter((index) => (before?.get(index)?.leader === node) === led).map(gapMs))
    return { ledMs: longest(true), othersMs: longest(false) }
  }
  const gaps = new Map<Writers, Gaps>([...writers].map(([kind, ofKind]) => [kind, gapsOf(ofKind)]))
  if (clients.length > 1) gaps.set('anybody', gapsOf([...writers.values()].flat()))
  const elsewhereMs = elsewhere.acknowledged.gapMs(struckMs, endMs)
  const syncMs = disk.longestMs(struckMs, endMs)
  const restartedMs = performance.now()
  if (isCut(fault)) networks?.heal()
  else if (fault === 'freeze') cluster.signal(node, 'SIGCONT')
  else if (fault !== 'none') await cluster.startNode(node)
  await allBack(cluster)
  const backMs = performance.now() - restartedMs
  await Promise.all(loops)
  return { node, wasController, gaps, elsewhereMs, backMs, syncMs }
}

/** Asks for preferred leaders again, so that every node leads two partitions at the start of a round. */
async function balance(cluster: BrokerCluster): Promise<void> {
  const { electLeaders } = await import('../../src/protocol/messages/elect-leaders.ts')
  const connection = await RawConnection.open(cluster.portOf(1), cluster.hostOf(1))
  await connection.request(electLeaders, 2, { electionType: 0, topicPartitions: null, timeoutMs: 5_000 })
  connection.close()
}

/** Runs rounds of one fault, each on the next node. */
export async function measureFailover(
  fault: Fault,
  rounds: number,
  told: (round: Round) => void,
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
      told(result)
    }
  } finally {
    await cluster.close()
    await disk.stop()
    networks?.remove()
  }
  return results
}

function percentile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN
}

function lineOf(fault: Fault, round: Round): string {
  const { node, wasController, gaps, elsewhereMs, backMs, syncMs } = round
  const ofClients = [...gaps].map(
    ([kind, { ledMs, othersMs }]) => `${kind} ${ledMs.toFixed(0)} ms, others ${othersMs.toFixed(0)} ms`,
  )
  const rest = [
    `without a copy there ${elsewhereMs.toFixed(0)} ms`,
    `back in every ISR after ${backMs.toFixed(0)} ms`,
    `longest sync of the disk ${syncMs.toFixed(0)} ms`,
  ]
  return `${fault} node ${node}${wasController ? ' (controller)' : ''}: ${[...ofClients, ...rest].join('; ')}`
}

function tellAll(results: readonly Round[]): void {
  const told = (name: string, measured: (round: Round) => number, rounds = results): void => {
    const values = rounds.map(measured)
    console.log(
      `${name}: p50 ${percentile(values, 0.5).toFixed(0)} p99 ${percentile(values, 0.99).toFixed(0)} worst ${Math.max(...values).toFixed(0)} ms over ${values.length}`,
    )
  }
  const ofController = results.filter((round) => round.wasController)
  const onSoundDisk = results.filter(({ syncMs }) => syncMs < STALL_MS)
  for (const kind of results[0]?.gaps.keys() ?? []) {
    const led = (round: Round): number => round.gaps.get(kind)?.ledMs ?? Number.NaN
    told(`${kind}: gap`, led)
    told(`${kind}: gap, it was the controller`, led, ofController)
    const others = (round: Round): number => round.gaps.get(kind)?.othersMs ?? Number.NaN
    told(`${kind}: gap of others`, others)
    if (onSoundDisk.length === results.length) continue
    told(`${kind}: gap, while no sync took ${STALL_MS} ms`, led, onSoundDisk)
    told(`${kind}: gap of others, while no sync took ${STALL_MS} ms`, others, onSoundDisk)
  }
  told('gap without a copy there', (round) => round.elsewhereMs)
  told('gap without a copy there, it was the controller', (round) => round.elsewhereMs, ofController)
  told('back in every ISR', (round) => round.backMs)
  told('longest sync of the disk', (round) => round.syncMs)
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
