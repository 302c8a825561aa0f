/** Runs many programs at once on one cluster. Those that restart the nodes with the same signal share that restart. */
import { metadata } from '../../src/protocol/messages/metadata.ts'
import { BrokerCluster } from '../cluster/support/broker-cluster.ts'
import { RawConnection } from '../cluster/support/raw-connection.ts'
import { KafkaCluster } from '../faults/support/kafka-cluster.ts'
import { ProcessPool } from './member.ts'
import { type Outcome, type Program, range, type Signal } from './program.ts'
import { type Environment, run } from './run.ts'
import { retry } from './topic.ts'

type Cluster = BrokerCluster | KafkaCluster
export type StartCluster = (nodes: number) => Promise<Cluster>

export interface Options {
  /** How many programs without a restart run at once. */
  readonly concurrency: number
  trace?(line: string): void
  onOutcome?(program: Program, outcome: Outcome): void
}

const SETTINGS = {
  // A coordinator would return some time after a restart, and cause a rejoin in whichever step a program then is.
  'leader.imbalance.check.interval.seconds': '3600',
  // These only save time: in a pass of the cleaner, and in a node's start.
  'log.cleaner.backoff.ms': '500',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
}

export const startKafka: StartCluster = (nodes) => KafkaCluster.start({ nodes, settings: SETTINGS })

/** `program` is the entry point of another build. */
export function sluiceStarter(settings: Record<string, string>, program?: string): StartCluster {
  return (nodes) =>
    BrokerCluster.start({ nodes, settings: { ...SETTINGS, ...settings }, programOf: () => program })
}

/** Waits until each node lists all brokers, and every replica is in the ISR. */
async function awaitHealthy(cluster: Cluster, nodes: number): Promise<void> {
  for (const index of range(nodes)) {
    const isHealthy = async () => {
      const connection = await RawConnection.open(cluster.portOf(index + 1))
      const { brokers, topics } = await connection
        .request(metadata, 12, { topics: null })
        .finally(() => connection.close())
      const partitions = topics.flatMap((topic) => topic.partitions)
      return (
        brokers.length === nodes &&
        partitions.every((one) => one.leaderId > 0 && one.isrNodes.length === one.replicaNodes.length)
      )
    }
    await retry(`node ${index + 1} is healthy`, isHealthy)
  }
}

type OnDown = (node: number) => void

function signalOf({ steps }: Program): Signal | undefined {
  return steps.find((step) => step.do === 'restart')?.signal
}

async function restartNodes(
  cluster: Cluster,
  nodes: number,
  signal: Signal,
  listeners: OnDown[],
): Promise<void> {
  for (let node = 1; node <= nodes; node++) {
    await cluster.kill(node, signal)
    for (const onDown of listeners) onDown(node)
    await cluster.startNode(node)
    await awaitHealthy(cluster, nodes)
  }
}

async function runOn(
  cluster: Cluster,
  programs: Program[],
  concurrency: number,
  runOne: (program: Program, restart?: Environment['restart']) => Promise<void>,
): Promise<void> {
  const [{ nodes }] = programs
  await awaitHealthy(cluster, nodes)

  // These go first, because a node with few topics restarts sooner.
  let running: Promise<void>[] = []
  for (const [signal, sharing] of Map.groupBy(programs.filter(signalOf), signalOf)) {
    // A restart waits until each of its programs has reached it or ended, and until all other programs have ended.
    const arrivals = sharing.map(() => Promise.withResolvers<OnDown | undefined>())
    const restarted = Promise.all([...running, ...arrivals.map(({ promise }) => promise)]).then((listeners) =>
      restartNodes(cluster, nodes, signal, listeners.filter(Boolean) as OnDown[]),
    )
    running = sharing.map(async (program, index) => {
      await runOne(program, (onDown) => {
        arrivals[index].resolve(onDown)
        return restarted
      })
      arrivals[index].resolve(undefined)
    })
    await restarted
  }

  const isSlow = ({ application }: Program) => Number(application.timing === 'default')
  const pending = programs
    .filter((program) => !signalOf(program))
    .sort((a, b) => isSlow(b) - isSlow(a))
    .values()
  const work = async () => {
    for (const program of pending) await runOne(program)
  }
  await Promise.all([...running, ...range(concurrency).map(work)])
}

/** Returns the outcomes by the programs' names. */
export async function runAll(
  all: readonly Program[],
  start: StartCluster,
  { concurrency, trace, onOutcome }: Options,
): Promise<Map<string, Outcome>> {
  const outcomes = new Map<string, Outcome>()
  await using pool = new ProcessPool(all.map(({ client }) => client))
  for (const [nodes, programs] of Map.groupBy(all, (program) => program.nodes)) {
    const cluster = await start(nodes)
    await runOn(cluster, programs, concurrency, async (program, restart) => {
      const outcome = await run(program, { bootstrap: cluster.bootstrap, pool, restart, trace })
      outcomes.set(program.name, outcome)
      onOutcome?.(program, outcome)
    }).finally(() => cluster.close())
  }
  return outcomes
}
