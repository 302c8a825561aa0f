/**
 * Network faults: one-way and two-way partitions, latency, delayed packets, and broken or duplicated
 * connections.
 */
import type { SimulatedNode } from '../simulated-node.ts'
import { HEALTHY_DELAYS } from '../virtual-links.ts'
import type { FaultContext } from './fault-context.ts'

export const NETWORK_FAULTS = [
  'partition',
  'one-way cut',
  'swizzled cuts',
  'wandering cut',
  'stuck parcels',
  'slow network',
  'split bytes',
  'broken connections',
  'ghost connections',
] as const

export type NetworkFaultKind = (typeof NETWORK_FAULTS)[number]

const SWIZZLE_MS_MAX = 800
const ISOLATION_MS_MAX = 1_500
const ROTATIONS_MAX = 5
const STUCK_SHARE_MAX = 0.005
const BROKEN_SHARE = 0.5

export class NetworkFaults {
  readonly #context: FaultContext

  constructor(context: FaultContext) {
    this.#context = context
  }

  /**
   * Resolves when a partition has ended. Latency, delayed packets, split writes and duplicated connections
   * last until `heal`. Returns false if the fault needs a second node and there is none.
   */
  async inject(kind: NetworkFaultKind, node: SimulatedNode): Promise<boolean> {
    const { simulation, random } = this.#context
    const { links, network, nodes } = simulation
    const others = nodes.filter(({ id }) => id !== node.id)
    switch (kind) {
      case 'partition':
        for (const one of others) this.#cutBoth(node, one)
        return others.length > 0 && (await this.#healLater())
      case 'one-way cut':
        if (others.length === 0) return false
        links.cut(node.host, random.pick(others).host)
        return await this.#healLater()
      case 'swizzled cuts':
        return others.length > 0 && (await this.#swizzle())
      case 'wandering cut':
        return others.length > 0 && (await this.#rotateIsolation(node))
      case 'stuck parcels': {
        const share = random.between(0, STUCK_SHARE_MAX)
        for (const one of others) this.#stallBoth(node, one, share)
        return others.length > 0
      }
      case 'slow network':
        links.delays = { minMs: 1, maxMs: random.between(2, 60), slowShare: 0.02 }
        return true
      case 'split bytes':
        network.splitShare = random.between(0.1, 1)
        return true
      case 'broken connections':
        network.breakSome(node.host, BROKEN_SHARE)
        return true
      case 'ghost connections':
        network.ghostShare = random.between(0.1, 1)
        return true
    }
  }

  /** Ends every network fault. */
  heal(): void {
    const { links, network } = this.#context.simulation
    const { nodes } = this.#context.simulation
    links.heal()
    for (const one of nodes) for (const other of nodes) links.stall(one.host, other.host, 0)
    links.delays = HEALTHY_DELAYS
    network.splitShare = null
    network.ghostShare = 0
  }

  /** Isolates nodes one at a time and reconnects them in a different order (FoundationDB's swizzle-clog). */
  async #swizzle(): Promise<boolean> {
    const { simulation, random } = this.#context
    const { links, nodes } = simulation
    const left = nodes.filter(() => random.chance(0.7))
    const cut: SimulatedNode[] = []
    while (left.length > 0) {
      const [one] = left.splice(random.below(left.length), 1)
      if (one === undefined) return true
      for (const other of nodes) if (other !== one) this.#cutBoth(one, other)
      cut.push(one)
      await this.#context.pause(random.between(0, SWIZZLE_MS_MAX))
    }
    while (cut.length > 0) {
      cut.splice(random.below(cut.length), 1)
      links.heal()
      for (const one of cut) for (const other of nodes) if (other !== one) this.#cutBoth(one, other)
      await this.#context.pause(random.between(0, SWIZZLE_MS_MAX))
    }
    return true
  }

  /**
   * Isolates one node after another. Each returns lagging just as the next one, possibly the most up to date,
   * is cut off.
   */
  async #rotateIsolation(first: SimulatedNode): Promise<true> {
    const { simulation, random } = this.#context
    const { links, nodes } = simulation
    let isolated = first
    for (let left = 1 + random.below(ROTATIONS_MAX); left >= 0; left--) {
      links.heal()
      for (const other of nodes) if (other !== isolated) this.#cutBoth(isolated, other)
      await this.#context.pause(random.between(0, ISOLATION_MS_MAX))
      const previous = isolated
      isolated = random.pick(nodes.filter((node) => node !== previous))
    }
    links.heal()
    return true
  }

  #stallBoth(one: SimulatedNode, other: SimulatedNode, share: number): void {
    const { links } = this.#context.simulation
    links.stall(one.host, other.host, share)
    links.stall(other.host, one.host, share)
  }

  #cutBoth(one: SimulatedNode, other: SimulatedNode): void {
    const { links } = this.#context.simulation
    links.cut(one.host, other.host)
    links.cut(other.host, one.host)
  }

  async #healLater(): Promise<true> {
    await this.#context.downtime()
    this.#context.simulation.links.heal()
    return true
  }
}
