/** Clock faults: the wall clock jumps, stops or is days off, and the monotonic clock drifts. */
import type { SimulatedNode } from '../simulated-node.ts'
import type { FaultContext } from './fault-context.ts'

export const CLOCK_FAULTS = ['clock jump', 'clock freeze', 'clock drift', 'wrong date'] as const

export type ClockFaultKind = (typeof CLOCK_FAULTS)[number]

export const SHARED_JUMP = 'shared clock jump'

const JUMP_MS = 3_600_000
/** Far more than a hardware clock drifts, but possible on a virtual machine. */
const DRIFT = 0.05
const DAY_MS = 86_400_000
/** Beyond the default retention of records and offsets. */
const WRONG_DAYS = { min: 8, max: 400 }
/** Covers a retention check. */
const WRONG_DATE_MS_MIN = 1_000
/** Covers a checkpoint of the arrival times. */
const ARRIVALS_SAVED_MS = 5_000
/** With fewer nodes, no majority can show that a clock was wrong from the start. */
const WRONG_START_NODES_MIN = 3

export class ClockFaults {
  readonly #context: FaultContext
  /** The one node whose date is wrong. */
  #wrongDate: { readonly node: SimulatedNode; readonly skewMs: number } | null = null
  #sharedJump: { readonly nodes: readonly SimulatedNode[]; readonly skewMs: number } | null = null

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
      case 'wrong date':
        return await this.#setWrongDate(node)
    }
  }

  /**
   * All clocks jump ahead together until the healing. The cluster must be healthy, because a node that is down cannot tell
   * a jump from its downtime.
   */
  async jumpTogether(): Promise<void> {
    const { random, simulation, atlas } = this.#context
    const { nodes } = simulation
    const skewMs = random.between(WRONG_DAYS.min, WRONG_DAYS.max) * DAY_MS
    this.#sharedJump = { nodes, skewMs }
    atlas.protectsDisks = true
    for (const { clockErrors } of nodes) clockErrors.skewMs += skewMs
    await this.#context.pause(WRONG_DATE_MS_MIN)
    if (random.chance(0.5)) return

    // Records without a saved arrival count as new after the restart, so a node that forgot the jump would still keep them.
    if (random.chance(0.5)) await this.#context.pause(ARRIVALS_SAVED_MS)
    for (const node of nodes) node.losePower()
    await this.#context.restart(nodes)
  }

  /** The date stays wrong until the next such fault or the healing, also across restarts. */
  async #setWrongDate(node: SimulatedNode): Promise<void> {
    const { random, simulation } = this.#context
    if (simulation.nodes.length < WRONG_START_NODES_MIN) return
    this.#correctDate()
    const skewMs = random.pick([1, 1, -1]) * random.between(WRONG_DAYS.min, WRONG_DAYS.max) * DAY_MS
    this.#wrongDate = { node, skewMs }
    node.clockErrors.skewMs += skewMs
    if (random.chance(0.5)) {
      node.kill()
      await this.#context.restart([node])
    }
    await this.#context.pause(WRONG_DATE_MS_MIN)
  }

  #correctDate(): void {
    if (this.#wrongDate !== null) this.#wrongDate.node.clockErrors.skewMs -= this.#wrongDate.skewMs
    this.#wrongDate = null
  }

  /** Restarts stopped wall clocks, and corrects the dates. The skew from small jumps remains. */
  heal(): void {
    const { nodes = [], skewMs = 0 } = this.#sharedJump ?? {}
    for (const { clockErrors } of nodes) clockErrors.skewMs -= skewMs
    this.#sharedJump = null
    this.#context.atlas.protectsDisks = false
    this.#correctDate()
    for (const { clockErrors } of this.#context.simulation.nodes) clockErrors.frozenMs = null
  }
}
