/** The state and helpers that all fault injectors share. */

import type { SeededRandom } from '../../runtime/seeded-random.ts'
import { CorruptionHistory } from '../corruption-history.ts'
import type { ReplicaLoss } from '../history.ts'
import { contentOf } from '../observers/replica-tracker.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import type { Simulation } from '../simulation.ts'
import { withoutFaults } from '../without-faults.ts'
import type { FaultAtlas } from './fault-atlas.ts'

const DOWN_MS_MAX = 3_000
const UNLIMITED_WAIT = { 'restarted.leader.wait.ms': '-1' }

export class FaultContext {
  readonly simulation: Simulation
  readonly random: SeededRandom
  readonly atlas: FaultAtlas
  /** The replicas that faults have removed or shortened so far. */
  readonly losses: ReplicaLoss[] = []
  /** The replicas that left the ISR because a disk fault kept them from creating their log. They too are not electable. */
  readonly missingLogs: ReplicaLoss[] = []
  readonly corruption = new CorruptionHistory()
  /** The nodes that `start` skips. */
  readonly keptDown = new Set<SimulatedNode>()
  /** The nodes whose wait as a restarted leader is extended. */
  readonly waitingNodes = new Set<SimulatedNode>()
  faultsInFlight = 0
  /** No fault begins before this resolves. */
  calm: Promise<void> = Promise.resolve()

  constructor(simulation: Simulation, random: SeededRandom, atlas: FaultAtlas) {
    this.simulation = simulation
    this.random = random
    this.atlas = atlas
  }

  /** Starts the nodes after a random downtime. */
  async restart(nodes: readonly SimulatedNode[]): Promise<void> {
    await this.downtime()
    for (const node of nodes) this.start(node)
  }

  /**
   * Does not wait for the start, which never completes if another fault kills the node. Skips nodes that have
   * left the cluster.
   */
  start(node: SimulatedNode): void {
    if (!node.isRunning && this.simulation.nodes.includes(node) && !this.keptDown.has(node)) void node.start()
  }

  /**
   * After a power loss, a client may wait out its request timeout of 30 s, which would be most of a run. Brokers get no such
   * help.
   */
  wakeClients(): void {
    const { network, machines } = this.simulation
    network.failHalfOpen(machines.map(({ host }) => host))
  }

  recordLoss({ id, brokerEpoch }: SimulatedNode, topicPartition: string): void {
    this.losses.push({ atMs: this.simulation.queue.nowMs, node: id, topicPartition, brokerEpoch })
  }

  /**
   * Files may not prove a loss. It is then safe only if another electable replica returns within the restarted leader's wait. Further
   * faults may keep the others away for any time, so the stopped node waits without limit.
   */
  extendWait(node: SimulatedNode): void {
    node.ownSettings = UNLIMITED_WAIT
    this.waitingNodes.add(node)
  }

  /** Ends the records of the flipped bits that their files no longer have. */
  noteRewrittenFiles(): void {
    const { machines, queue } = this.simulation
    for (const file of this.corruption.alteredFiles) {
      const { node, path, position, byte } = file
      const disk = machines.find(({ id }) => id === node)?.disk
      if (disk === undefined || Number.isFinite(file.untilMs)) continue
      if (withoutFaults(disk, () => contentOf(disk, path, position, position + 1))?.[0] !== byte)
        file.untilMs = queue.nowMs
    }
  }

  /** Takes effect at each node's next start. */
  restoreDefaultWaits(): void {
    for (const node of this.waitingNodes) node.ownSettings = {}
    this.waitingNodes.clear()
  }

  /** Waits for a random repair time. */
  downtime(): Promise<void> {
    return this.pause(this.random.between(0, DOWN_MS_MAX))
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.simulation.clientClock().schedule(ms, resolve))
  }
}
