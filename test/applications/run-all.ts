/** Runs many programs at once on a cluster. Those that restart the nodes with the same signal share that restart. */
import { metadata } from '../../src/protocol/messages/metadata.ts'
import { BrokerCluster } from '../cluster/support/broker-cluster.ts'
import { RawConnection } from '../cluster/support/raw-connection.ts'
import { KafkaCluster } from '../faults/support/kafka-cluster.ts'
import { ProcessPool } from './member.ts'
import { range, type Signal } from './program.ts'
import { type AnyOutcome, type AnyProgram, isService } from './programs.ts'
import { type Environment, run } from './run.ts'
import { runService } from './services/run.ts'
import { retry } from './topic.ts'

type Cluster = BrokerCluster | KafkaCluster
export type StartCluster = (nodes: number, settings: Record<string, string>) => Promise<Cluster>

export interface Options {
  /** How many programs without a restart run at once. A service counts as four. */
  readonly concurrency: number
  trace?(line: string): void
  onOutcome?(program: AnyProgram, outcome: AnyOutcome): void
}

const SETTINGS = {
  // A coordinator would return some time after a restart, and cause a rejoin in whichever step a program then is.
  'leader.imbalance.check.interval.seconds': '3600',
  // These only save time: in a pass of the cleaner, and in a node's start.
  'log.cleaner.backoff.ms': '500',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
}

/** Leaders then gather in seconds. Kafka ignores this config. */
const SERVICE_SETTINGS = { ...SETTINGS, 'balancer.interval.ms': '5000' }

export const startKafka: StartCluster = (nodes, settings) => KafkaCluster.start({ nodes, settings })

/** `program` is the entry point of another build. */
export function sluiceStarter(overrides: Record<string, string>, program?: string): StartCluster {
  return (nodes, settings) =>
    BrokerCluster.start({ nodes, settings: { ...settings, ...overrides }, programOf: () => program })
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

function signalOf({ steps }: AnyProgram): Signal | undefined {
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
  programs: AnyProgram[],
  concurrency: number,
  runOne: (program: AnyProgram, restart?: Environment['restart']) => Promise<void>,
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

  const isSlow = (program: AnyProgram) =>
    Number(isService(program) || program.application.timing === 'default')
  const pending = programs
    .filter((program) => !signalOf(program))
    .sort((a, b) => isSlow(b) - isSlow(a))
    .values()
  // The programs that have shared the last restart still run, so each of them holds a place.
  const work = async (place: number) => {
    await running[place]
    for (const program of pending) await runOne(program)
  }
  await Promise.all([...running, ...range(concurrency).map(work)])
}

/** Returns the outcomes by the programs' names. */
export async function runAll(
  all: readonly AnyProgram[],
  start: StartCluster,
  { concurrency, trace, onOutcome }: Options,
): Promise<Map<string, AnyOutcome>> {
  const outcomes = new Map<string, AnyOutcome>()
  await using pool = new ProcessPool(all.flatMap((program) => (isService(program) ? [] : program.client)))
  for (const programs of Map.groupBy(all, (program) => `${isService(program)} ${program.nodes}`).values()) {
    const [first] = programs
    const cluster = await start(first.nodes, isService(first) ? SERVICE_SETTINGS : SETTINGS)
    const gathersLeaders = cluster instanceof BrokerCluster
    const count = isService(first) ? Math.ceil(concurrency / 4) : concurrency
    await runOn(cluster, programs, count, async (program, restart) => {
      const environment = { bootstrap: cluster.bootstrap, pool, gathersLeaders, restart, trace }
      const outcome = await (isService(program)
        ? runService(program, environment)
        : run(program, environment))
      outcomes.set(program.name, outcome)
      onOutcome?.(program, outcome)
    }).finally(() => cluster.close())
  }
  return outcomes
}
