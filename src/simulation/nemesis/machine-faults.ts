/** Process and machine faults: kills, power losses, pauses, graceful shutdowns and wiped disks. */
import type { SimulatedNode } from '../simulated-node.ts'
import type { FaultContext } from './fault-context.ts'

export const MACHINE_FAULTS = [
  'kill',
  'kill all',
  'power cut',
  'power cut of all',
  'freeze',
  'stalls',
  'clean stop',
  'wiped disk',
  'long absence',
] as const

export type MachineFaultKind = (typeof MACHINE_FAULTS)[number]

const FREEZE_MS_MAX = 6_000
/** With the downtime, long enough for the other replicas to write, compact and purge a tombstone. */
const ABSENCE_MS = 2_500
const STOP_MS_MAX = 10_000
const STALL_MS_MAX = 400
const STALLS_MAX = 10

export class MachineFaults {
  readonly #context: FaultContext

  constructor(context: FaultContext) {
    this.#context = context
  }

  /** Resolves when the fault has ended. Returns false if it could not be injected. */
  async inject(kind: MachineFaultKind, node: SimulatedNode): Promise<boolean> {
    const { simulation, random, atlas } = this.#context
    const { nodes, queue } = simulation
    switch (kind) {
      case 'kill':
        node.kill()
        return await this.#restart([node])
      case 'power cut':
        node.losePower()
        return await this.#restart([node])
      case 'kill all':
        for (const one of nodes) one.kill()
        return await this.#restart(nodes)
      case 'power cut of all':
        for (const one of nodes) one.losePower()
        return await this.#restart(nodes)
      case 'freeze':
        node.freeze(queue.nowMs + random.between(1, FREEZE_MS_MAX))
        return true
      case 'stalls':
        for (let left = random.below(STALLS_MAX); left >= 0; left--) {
          random.pick(nodes).freeze(queue.nowMs + random.between(1, STALL_MS_MAX))
          await this.#context.pause(random.between(1, STALL_MS_MAX))
        }
        return true
      case 'clean stop':
        // `stop` never resolves if another fault kills the node first.
        await Promise.race([node.stop(), this.#context.pause(STOP_MS_MAX)])
        node.kill()
        return await this.#restart([node])
      case 'long absence':
        node.kill()
        await this.#context.pause(ABSENCE_MS)
        return await this.#restart([node])
      case 'wiped disk':
        if (!atlas.tryWipe(node.id)) return false
        node.wipe()
        return await this.#restart([node])
    }
  }

  async #restart(nodes: readonly SimulatedNode[]): Promise<boolean> {
    await this.#context.restart(nodes)
    return true
  }
}
