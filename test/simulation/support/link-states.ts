/**
 * The states of the twelve links between three nodes: the quorum port and the Kafka port, in each direction.
 *
 * A state has one bit for each blocked link. Nodes are numbered by their role, so that node 0 is the active controller when the
 * fault begins. The other two are interchangeable.
 */
import { commitOffsets } from '../../../src/client/group/offsets.ts'
import { Admin, Producer } from '../../../src/client/internal.ts'
import { topicByName } from '../../../src/coordination/metadata/image/image.ts'
import { CLIENT_PORT, CONTROLLER_PORT } from '../../../src/simulation/simulated-node.ts'
import { PARTITIONS, sickCluster, TOPIC } from './sick-cluster.ts'

/** `running`: the links of a running cluster break. `new`: only new connections fail. `restart`: all nodes start with the fault. */
export const ONSETS = ['running', 'new', 'restart'] as const
export type Onset = (typeof ONSETS)[number]

const ROLES = [0, 1, 2]
const PORTS = { quorum: CONTROLLER_PORT, kafka: CLIENT_PORT }
const LINKS = ROLES.flatMap((from) =>
  ROLES.filter((to) => to !== from).flatMap((to) => Object.keys(PORTS).map((port) => ({ from, to, port }))),
)
const NO_MEMBER = { groupId: 'group', generation: -1, memberId: '', instanceId: null }
export const SERVE_MS_MAX = 20_000
const WORK_INTERVAL_MS = 5_000
/** Time for an impairment to expire, for its broker to take back its partitions, and for it to lose them again. */
const STEADY_MS = 40_000
const HEAL_MS_MAX = 120_000
/** A client on a silent connection waits for its own timeout. A node that cannot finish its start is silent too. */
const CLIENT_OPTIONS = { requestTimeoutMs: 2_000 }

const everyPartition = (value: string) =>
  Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value }))
const nameOf = ({ from, to, port }) => `${from}>${to}:${port}`
export const blockedIn = (state: number) => LINKS.filter((_, bit) => (state >> bit) & 1)

/** `names` are like `1>0:quorum`. */
export function stateOf(names: readonly string[]): number {
  return LINKS.reduce((state, link, bit) => state | (Number(names.includes(nameOf(link))) << bit), 0)
}

export function describeState(state: number): string {
  return blockedIn(state).map(nameOf).join(' ') || 'no blocked link'
}

function mirrorOf(state: number): number {
  const swap = [0, 2, 1]
  return stateOf(
    blockedIn(state).map((link) => nameOf({ ...link, from: swap[link.from], to: swap[link.to] })),
  )
}

/** One of each two states that differ only in the order of nodes 1 and 2. */
export const DISTINCT_STATES = Array.from({ length: 2 ** LINKS.length }, (_, state) => state).filter(
  (state) => state <= mirrorOf(state),
)

/** Whether some two nodes can each connect to both ports of the other. */
export function hasConnectedPair(state: number): boolean {
  return ROLES.some((third) => blockedIn(state).every(({ from, to }) => from === third || to === third))
}

/** Returns what went wrong. Throws if an acknowledged record is lost. */
export async function tryLinkState(
  state: number,
  onset: Onset,
  { seed = 1, onEnd = (_lines: readonly string[]) => {} } = {},
) {
  const cluster = await sickCluster({
    seed,
    settings: { 'transaction.state.log.num.partitions': '3' },
    clientOptions: CLIENT_OPTIONS,
  })
  const { simulation, run } = cluster
  const controller = await cluster.controller()
  const nodes = ROLES.map((role) => simulation.node(((controller - 1 + role) % 3) + 1))
  const client = simulation.client('application', CLIENT_OPTIONS)
  let round = 0

  /** Writes to every partition, commits an offset and commits a transaction. */
  async function work(): Promise<void> {
    const producer = new Producer(client, { transactionalId: `transaction-${round++}` })
    await Promise.all([
      cluster.writeAll(100),
      commitOffsets(client, NO_MEMBER, [{ topic: TOPIC, partition: 0, offset: 1 }]),
      producer.transaction((transaction) => transaction.send(TOPIC, everyPartition('in a transaction'))),
    ])
  }

  /** Starts new work each second, because a client on a silent connection waits for its own timeout. */
  async function servesWithin(limitMs: number): Promise<boolean> {
    let hasServed = false
    for (let waitedMs = 0; waitedMs < limitMs && !hasServed; waitedMs += 1_000) {
      work().then(
        () => (hasServed = true),
        () => {},
      )
      await simulation.pass(1_000)
    }
    return hasServed
  }

  /** The highest that any node knows, each with how far it may still rise: a replica may join its ISR, and then lead. */
  function epochs() {
    const highest = (index: number, field: string) =>
      Math.max(...nodes.map(({ image }) => topicByName(image, TOPIC)?.partitions.get(index)?.[field] ?? 0))
    return [
      { name: 'the controller', epoch: cluster.quorumEpoch(), riseMax: 0 },
      ...everyPartition('').flatMap(({ partition }) => [
        { name: `the leader of ${partition}`, epoch: highest(partition, 'leaderEpoch'), riseMax: 1 },
        { name: `the ISR of ${partition}`, epoch: highest(partition, 'partitionEpoch'), riseMax: 2 },
      ]),
    ]
  }

  await run(work())
  if (onset === 'restart') {
    await run(
      new Admin(client).alterConfigs([{ type: 'topic', name: TOPIC, set: { 'leader.acks.enable': 'true' } }]),
    )
    await run(nodes[2].stop())
    await run(nodes[1].stop())
    // Node 0 returns with the longest logs, so the others would hand over to it.
    await run(
      new Producer(client, { acks: 1, idempotent: false }).send(TOPIC, everyPartition('unreplicated')),
    )
    await run(nodes[0].stop())
  }
  for (const { from, to, port } of blockedIn(state)) {
    const route = { from: nodes[from].host, to: nodes[to].host, port: PORTS[port] }
    simulation.links.block(route, { sparesEstablished: onset === 'new' })
  }
  if (onset === 'restart') for (const node of nodes) void node.start()

  const problems: string[] = []
  const settledMs = simulation.queue.nowMs + SERVE_MS_MAX
  for (let ms = WORK_INTERVAL_MS; ms < SERVE_MS_MAX; ms += WORK_INTERVAL_MS) {
    // This work may fail. It makes the brokers open the connections that a transaction needs.
    work().catch(() => {})
    await simulation.pass(WORK_INTERVAL_MS)
  }
  if (hasConnectedPair(state)) {
    if (!(await servesWithin(WORK_INTERVAL_MS))) problems.push(`it does not serve after ${SERVE_MS_MAX} ms`)
    await simulation.pass(Math.max(0, settledMs - simulation.queue.nowMs))
    const before = epochs()
    await simulation.pass(STEADY_MS)
    const moved = epochs().filter(({ epoch, riseMax }, index) => epoch > before[index].epoch + riseMax)
    if (moved.length > 0) problems.push(`these still change: ${moved.map(({ name }) => name).join(', ')}`)
    if (!(await servesWithin(WORK_INTERVAL_MS))) problems.push('it has stopped serving again')
  }

  simulation.links.heal()
  if (await servesWithin(HEAL_MS_MAX)) await cluster.expectEveryRecord()
  else problems.push('it does not serve after the links have healed')
  onEnd(simulation.transcript.lines)
  return problems
}
