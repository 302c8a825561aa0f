/** The state and helpers that all fault injectors share. */

import type { SeededRandom } from '../../runtime/seeded-random.ts'
import { CorruptionHistory } from '../corruption-history.ts'
import type { Corruption } from '../history.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import type { Simulation } from '../simulation.ts'
import type { FaultAtlas } from './fault-atlas.ts'

const DOWN_MS_MAX = 3_000

export class FaultContext {
  readonly simulation: Simulation
  readonly random: SeededRandom
  readonly atlas: FaultAtlas
  /** The replicas that faults have removed or shortened so far. */
  readonly corruptions: Corruption[] = []
  readonly corruption = new CorruptionHistory()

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
    if (!node.isRunning && this.simulation.nodes.includes(node)) void node.start()
  }

  /** Waits for a random repair time. */
  downtime(): Promise<void> {
    return this.pause(this.random.between(0, DOWN_MS_MAX))
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.simulation.clientClock().schedule(ms, resolve))
  }
}
