/** A simulated cluster with one partition `t-0`, for scripted histories of its replicas. */
import { expect } from 'vitest'
import { requestElections } from '../../../src/client/admin/cluster/cluster.ts'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import type { SimulationHooks } from '../../../src/simulation/simulated-node.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'
import { createTopic, reassign } from '../../client/admin-calls.ts'
import { untilIn } from '../../support/wait.ts'

type Configs = Readonly<Record<string, string>>

export interface ReplicaClusterOptions {
  readonly nodes?: number
  /** The preferred leader first. */
  readonly replicas: readonly number[]
  readonly configs?: Configs
  readonly settings?: Configs
  readonly hooks?: SimulationHooks
}

const POLL_MS = 100
const WAIT_MS_MAX = 60_000

export async function replicaCluster({
  nodes = 3,
  replicas,
  configs = {},
  settings,
  hooks,
}: ReplicaClusterOptions) {
  const simulation = new Simulation({
    seed: 1,
    nodes,
    settings: { 'balancer.enable': 'false', 'auto.leader.rebalance.enable': 'false', ...settings },
    hooks,
    keepsLines: true,
    hostTurn: promiseTurn,
  })
  await simulation.start()
  const client = simulation.client('client')
  await simulation.settled(createTopic(client, { name: 't', replicas: [replicas], configs }))
  const producer = new Producer(client)

  const partition = async () => {
    const [described] = await simulation.settled(client.retrying(() => describePartitions(client, 't')))
    return described ?? expect.unreachable()
  }
  /** Repeats `step` until the condition holds. */
  const until = async (
    condition: () => boolean | Promise<boolean>,
    step: () => Promise<unknown> = () => simulation.pass(POLL_MS),
  ) => {
    await untilIn({ nowMs: () => simulation.queue.nowMs, step }, String(condition), WAIT_MS_MAX, condition)
  }
  const untilInSync = (node: number) => until(async () => (await partition()).isrNodes.includes(node))
  const assign = (to: readonly number[]) =>
    simulation.settled(client.retrying(() => reassign(client, [{ topic: 't', partition: 0, replicas: to }])))

  return {
    simulation,
    client,
    partition,
    until,
    untilInSync,
    assign,
    /** Runs a command of the CLI. */
    sluice: (words: string) =>
      sluiceIn(
        {
          nodes: simulation.nodes.map(({ id }) => id),
          client: () => client,
          nowMs: client.world.clock.wallMs(),
          settled: (work) => simulation.settled(work),
        },
        words,
      ),
    log: () => simulation.transcript.lines.join('\n'),
    write: (key: string, value: string | null) => simulation.settled(producer.send('t', { key, value })),
    async makeLeader(node: number) {
      await untilInSync(node)
      const { replicaNodes } = await partition()
      await assign([node, ...replicaNodes.filter((other) => other !== node)])
      await simulation.settled(
        client.retrying(() => requestElections(client, [{ topic: 't', partitions: [0] }], false)),
      )
      await until(async () => (await partition()).leaderId === node)
    },
  }
}

export type ReplicaCluster = Awaited<ReturnType<typeof replicaCluster>>
