/** Clock faults: the wall clock jumps or stops, and the monotonic clock drifts. */
import type { SimulatedNode } from '../simulated-node.ts'
import type { FaultContext } from './fault-context.ts'

export const CLOCK_FAULTS = ['clock jump', 'clock freeze', 'clock drift'] as const

export type ClockFaultKind = (typeof CLOCK_FAULTS)[number]

const JUMP_MS = 3_600_000
/** Far more than a hardware clock drifts, but possible on a virtual machine. */
const DRIFT = 0.05

export class ClockFaults {
  readonly #context: FaultContext

  constructor(context: FaultContext) {
    this.#context = context
  }

  /** Resolves when the fault has ended. Skew and drift remain. */
  async inject(kind: ClockFaultKind, node: SimulatedNode): Promise<void> {
    const { random } = this.#context
    const { clockErrors } = node
    switch (kind) {
      case 'clock jump':
        clockErrors.skewMs += random.between(-JUMP_MS, JUMP_MS)
        return
      case 'clock freeze':
        node.freezeWallTime()
        await this.#context.downtime()
        clockErrors.frozenMs = null
        return
      case 'clock drift':
        // The rate must stay constant within an incarnation.
        node.kill()
        clockErrors.rate = random.between(1 - DRIFT, 1 + DRIFT)
        return await this.#context.restart([node])
    }
  }

  /** Restarts stopped wall clocks. Their skew remains. */
  heal(): void {
    for (const { clockErrors } of this.#context.simulation.nodes) clockErrors.frozenMs = null
  }
}
