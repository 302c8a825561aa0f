/**
 * Crashes all three nodes under load, starts a random two, and requires that they serve without an operator.
 *
 *   npm run faults -- majority-restart --rounds 50
 *   npm run faults -- majority-restart --rounds 20 --fault power-cut     (root, Linux: ext4 on loop devices)
 *
 *   --fault kill|power-cut|kill-one   `kill-one` kills only the node that stays down
 *   --clients librdkafka,sarama       also runs these idempotent producers, and counts their duplicates
 *   --product sluice|kafka            Apache Kafka needs Java and Maven
 *   --wait SECONDS                    how long two nodes may take to serve (60)
 *   --seed N                          selects the nodes and the pauses between their kills
 *
 * The nodes have their default configs. In each round every partition must take acks=all writes, a consumer group must
 * advance, and a transaction must commit. Then the third node starts. At the end nothing acknowledged may be lost.
 */
import { join } from 'node:path'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { FOREIGN_CLIENTS, ForeignProducer } from '../support/foreign-producer.ts'
import { KafkaCluster } from '../support/kafka-cluster.ts'
import { LoopDisk, whyNoDisks } from '../support/loop-disk.ts'
import { ACTIVITIES, awaitFullHealth, ProgressLoad, timeToProgress } from '../support/progress-load.ts'
import { conclude, isProgram, numberArgument, pause, textArgument, wordArgument } from '../support/script.ts'
import { seededRandom } from '../support/seeded-random.ts'
import { connectTo } from '../support/test-client.ts'

const NODE_IDS = [1, 2, 3] as const
const FAULTS = ['kill', 'power-cut', 'kill-one'] as const
const DISK_MIB = 4_096
const LOAD_MS_MAX = 1_000
/** Nodes that crash a moment apart have logs that end differently. */
const KILL_GAP_MS_MAX = 100
const RECOVERY_MS_MAX = 120_000

type Nodes = BrokerCluster | KafkaCluster

export interface MajorityRestartOptions {
  readonly rounds: number
  readonly seed: number
  readonly fault: (typeof FAULTS)[number]
  /** How long two nodes may take to serve. */
  readonly waitMs: number
  readonly product?: 'sluice' | 'kafka'
  readonly clients?: readonly string[]
}

export interface MajorityRestartReport {
  /** For each round that served, from the start of the second node's process until every partition had taken a write. */
  readonly writableMs: readonly number[]
  readonly summary: readonly string[]
  readonly violations: readonly string[]
}

function shuffledNodes(random: () => number): number[] {
  const nodes: number[] = [...NODE_IDS]
  return NODE_IDS.flatMap(() => nodes.splice(Math.floor(random() * nodes.length), 1))
}

/** Cuts the power if the nodes have disks. Every second kill, on average, hits the nodes a moment apart. */
async function crashAll(nodes: Nodes, disks: readonly LoopDisk[], random: () => number): Promise<void> {
  const [first, ...others] = disks
  first?.cutPower(random() < 0.75 ? 'drop' : 'keep', others)

  const gapMsMax = first === undefined && random() < 0.5 ? KILL_GAP_MS_MAX : 0
  const kills: Promise<void>[] = []
  for (const node of shuffledNodes(random)) {
    kills.push(nodes.kill(node))
    if (gapMsMax > 0) await pause(random() * gapMsMax)
  }
  await Promise.all(kills)

  for (const disk of disks) {
    disk.unmount()
    disk.mount()
  }
}

function seconds(ms: number | null): string {
  return ms === null ? 'never' : `${(ms / 1_000).toFixed(1)} s`
}

async function runRounds(
  nodes: Nodes,
  disks: readonly LoopDisk[],
  load: ProgressLoad,
  { rounds, seed, fault, waitMs }: MajorityRestartOptions,
  log: (line: string) => void,
): Promise<{ writableMs: number[]; violations: string[] }> {
  const random = seededRandom(seed)
  const writableMs: number[] = []
  const violations: string[] = []
  await awaitFullHealth(nodes, load)

  for (let round = 1; round <= rounds; round++) {
    const roundStartMs = performance.now()
    const [absent, ...majority] = shuffledNodes(random)
    await pause(random() * LOAD_MS_MAX)
    if (fault === 'kill-one') await nodes.kill(absent)
    else await crashAll(nodes, disks, random)

    const sinceMs = performance.now()
    const [times] = await Promise.all([
      Promise.all(ACTIVITIES.map((activity) => timeToProgress(load, activity, sinceMs, waitMs))),
      ...(fault === 'kill-one' ? [] : majority.map((node) => nodes.startNode(node))),
    ])
    if (times[0] !== null) writableMs.push(times[0])
    for (const activity of ACTIVITIES.filter((_, index) => times[index] === null)) {
      const where = activity === 'transactions' ? '' : ` in partitions ${load.stalled(activity, sinceMs)}`
      violations.push(`round ${round}, without node ${absent}: ${activity} stalled${where}`)
    }

    await nodes.startNode(absent)
    await awaitFullHealth(nodes, load)
    const results = ACTIVITIES.map((activity, index) => `${activity} ${seconds(times[index])}`).join(', ')
    log(
      `round ${round}, without node ${absent}: ${results}; the round took ${seconds(performance.now() - roundStartMs)}`,
    )
  }
  return { writableMs, violations }
}

export async function runMajorityRestarts(
  options: MajorityRestartOptions,
  log: (line: string) => void = () => {},
): Promise<MajorityRestartReport> {
  const commands = (options.clients ?? []).map((name) => [name, FOREIGN_CLIENTS[name]()] as const)
  await using cleanup = new AsyncDisposableStack()
  const disks = (options.fault === 'power-cut' ? NODE_IDS : []).map(() =>
    cleanup.adopt(new LoopDisk(DISK_MIB), (disk) => disk.remove()),
  )
  const places = disks.map((disk) => ({ dataDirectory: join(disk.mountPoint, 'data') }))
  const nodes = await (options.product === 'kafka' ? KafkaCluster : BrokerCluster).start({ places })
  cleanup.defer(() => nodes.close())

  const client = cleanup.adopt(connectTo(nodes.bootstrap, RECOVERY_MS_MAX), (one) => one.close())
  const producers: ForeignProducer[] = []
  for (const [name, command] of commands) {
    const producer = await ForeignProducer.start(name, command, client, nodes.bootstrap)
    producers.push(cleanup.adopt(producer, (one) => one.kill()))
  }
  const load = cleanup.adopt(await ProgressLoad.start(client), (one) => one.abandon())

  const { writableMs, violations } = await runRounds(nodes, disks, load, options, log)
  await load.finish(violations)
  const counts = await Promise.all(producers.map((producer) => producer.finish(client, violations)))
  return { writableMs, summary: [load.summary, ...counts.flat()], violations }
}

if (isProgram(import.meta.url)) {
  const options = {
    rounds: numberArgument('rounds', 50),
    seed: numberArgument('seed', Date.now() % 1_000_000),
    fault: wordArgument('fault', FAULTS) ?? 'kill',
    waitMs: numberArgument('wait', 60) * 1_000,
    product: wordArgument('product', ['sluice', 'kafka']) ?? 'sluice',
    clients: textArgument('clients')?.split(',') ?? [],
  }
  if (!options.clients.every((name) => name in FOREIGN_CLIENTS))
    throw new Error(`--clients must be among ${Object.keys(FOREIGN_CLIENTS).join(', ')}`)
  const problem = options.fault === 'power-cut' ? whyNoDisks() : null
  if (problem !== null) {
    console.log(`Cannot test power cuts on this machine: ${problem}`)
    process.exit(2)
  }

  console.log(`seed ${options.seed}`)
  const { writableMs, summary, violations } = await runMajorityRestarts(options, console.log)
  const sorted = writableMs.toSorted((one, other) => one - other)
  const since = options.fault === 'kill-one' ? 'the kill' : "the second node's start"
  console.log(
    `All partitions took writes in ${sorted.length} of ${options.rounds} rounds. From ${since}: median ${seconds(sorted[sorted.length >> 1] ?? null)}, at most ${seconds(sorted.at(-1) ?? null)}`,
  )
  console.log(summary.join('\n'))
  conclude(violations, 'two nodes served in every round, and nothing acknowledged was lost')
}
