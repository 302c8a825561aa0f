/**
 * Heals only a majority, like TigerBeetle's liveness mode: one node stays down or cut off, and the others must serve.
 *
 * In most runs all nodes crash under load first, so that their logs end differently and every leader is a restarted one.
 * One of the majority may then return with older partition directories.
 */
import type { ReplicaLoss } from '../history.ts'
import { hasRejoined } from '../invariants/exemptions.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import { TOPIC } from '../workload/topics.ts'
import type { FaultContext } from './fault-context.ts'
import { copyPartitions, restorePartitions } from './older-partitions.ts'
import { currentAssignment } from './partition-copies.ts'

export const ABSENT_NODE = 'absent node'

export interface Absence {
  readonly node: SimulatedNode
  /**
   * Resolves if a partition depends on the absent node, because its replica in the majority has lost records or has no log.
   * The promise does not require that partition to serve, so the node must return.
   */
  readonly needed: Promise<void>
}

const CRASH_SHARE = 0.7
const OLDER_SHARE = 0.4
const CUT_OFF_SHARE = 0.3
/** The crash does not wait longer for full ISRs. */
const RECOVERY_MS_MAX = 4_000
const LOAD_MS_MAX = 700
const APART_MS_MAX = [0, 5, 400, 400] as const
const DOWN_MS_MAX = 500
const POLL_MS = 100

/**
 * Call once the other faults have ended. Returns null if no node can be spared. `olderPartitions` allows that fault.
 */
export async function beginAbsence(context: FaultContext, olderPartitions: boolean): Promise<Absence | null> {
  const { simulation, random, atlas } = context
  const { nodes, links, transcript } = simulation
  const losses = new OpenLosses(context)

  // A node gets its default wait back only by a restart.
  if (context.waitingNodes.size > 0 || random.chance(CRASH_SHARE))
    await crashUnderLoad(context, losses, olderPartitions && random.chance(OLDER_SHARE))

  const spare = nodes.filter(({ id }) => atlas.canSpare(id))
  if (spare.length === 0) return null
  const node = random.pick(spare)
  const others = nodes.filter((other) => other !== node)
  if (random.chance(CUT_OFF_SHARE)) {
    transcript.note('nemesis', `${node.host} stays cut off`)
    for (const { host } of others) {
      links.cut(node.host, host)
      links.cut(host, node.host)
    }
  } else {
    transcript.note('nemesis', `${node.host} stays down`)
    context.keptDown.add(node)
    if (random.chance(0.5)) node.kill()
    else node.losePower()
  }
  for (const one of nodes) context.start(one)
  context.wakeClients()

  const awaitNeeded = async (): Promise<void> => {
    while (!losses.needs(node)) await context.pause(POLL_MS)
  }
  return { node, needed: losses.areOpen ? awaitNeeded() : new Promise(() => {}) }
}

async function crashUnderLoad(
  context: FaultContext,
  losses: OpenLosses,
  restoresOlder: boolean,
): Promise<void> {
  const { simulation, random } = context
  const { nodes, queue, transcript } = simulation
  const restored = random.pick(nodes)
  const older = restoresOlder ? copyPartitions(restored) : null

  const isRecovered = (): boolean => {
    const { isr = [], replicas = [] } = currentAssignment(nodes, `${TOPIC}-0`) ?? {}
    return isr.length === replicas.length && nodes.every(({ hasRecovered }) => hasRecovered)
  }
  const untilMs = queue.nowMs + RECOVERY_MS_MAX
  while (!isRecovered() && queue.nowMs < untilMs) await context.pause(POLL_MS)
  await context.pause(random.between(0, LOAD_MS_MAX))
  losses.update()

  const losesPower = random.chance(0.5)
  const apartMsMax = random.pick(APART_MS_MAX)
  for (const left = [...nodes]; left.length > 0;) {
    const node = random.pick(left)
    left.splice(left.indexOf(node), 1)
    transcript.note('nemesis', `${losesPower ? 'cuts the power of' : 'kills'} ${node.host}`)
    context.keptDown.add(node)
    if (losesPower) node.losePower()
    else node.kill()
    if (apartMsMax > 0) await context.pause(random.between(0, apartMsMax))
  }

  await context.pause(random.between(0, DOWN_MS_MAX))
  if (older !== null) restorePartitions(context, restored, older)
  context.restoreDefaultWaits()
  context.keptDown.clear()
}

/** The losses and missing logs whose replicas have not been seen back in the ISR. */
class OpenLosses {
  readonly #context: FaultContext
  readonly #closed = new Set<ReplicaLoss>()

  constructor(context: FaultContext) {
    this.#context = context
    this.update()
  }

  get areOpen(): boolean {
    return this.#open.length > 0
  }

  update(): void {
    const { nodes } = this.#context.simulation
    for (const loss of this.#open)
      if (nodes.some(({ image }) => hasRejoined(image, loss))) this.#closed.add(loss)
  }

  /** Whether a partition with an open loss has no other electable replica than `absent`. */
  needs(absent: SimulatedNode): boolean {
    this.update()
    return this.#open.some(({ node, topicPartition }) => {
      const assignment = currentAssignment(this.#context.simulation.nodes, topicPartition)
      if (node === absent.id || assignment?.replicas.includes(node) !== true) return false
      return [...assignment.isr, ...assignment.eligibleLeaderReplicas].every(
        (id) => id === node || id === absent.id,
      )
    })
  }

  get #open(): ReplicaLoss[] {
    const { losses, missingLogs } = this.#context
    return [...losses, ...missingLogs].filter((loss) => !this.#closed.has(loss))
  }
}
