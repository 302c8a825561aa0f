/**
 * Implements `TestCluster` over a real or simulated world. Each operation validates its arguments, runs, and
 * is recorded in the history.
 */
import type { VirtualLinks } from '../simulation/virtual-links.ts'
import { type Duration, toMilliseconds } from './duration.ts'
import type { EventHistory } from './event-history.ts'
import type { ApiName } from './faults/error-responses.ts'
import type { DelayFault, FailFault, Fault, FaultRules } from './faults/fault-rules.ts'
import type { AdvanceOptions, TestCluster } from './test-cluster.ts'
import { validateAdvanceOptions } from './validate-options.ts'

/** How much of an `advance` also moves the failure detection clock. Every such timeout has fired by then. */
export const PASSING_MS_MAX = 60_000

/** The part that differs between real and simulated clusters. */
export interface ClusterWorld {
  readonly nodes: readonly ControlledNode[]
  readonly links: VirtualLinks
  readonly history: EventHistory
  readonly rules: FaultRules
  readonly nowMs: number
  /** Runs the world until `work` settles. */
  settled<T>(work: Promise<T>): Promise<T>
  advance(ms: number, keepsMembers: boolean): Promise<void>
  close(): Promise<void>
}

export interface ControlledNode {
  readonly id: number
  readonly host: string
  readonly isRunning: boolean
  start(): Promise<void>
  kill(): Promise<void> | void
}

export class ControlledCluster implements TestCluster {
  readonly #world: ClusterWorld
  #closed: Promise<void> | null = null

  constructor(world: ClusterWorld) {
    this.#world = world
  }

  get nodes(): readonly number[] {
    return this.#world.nodes.map(({ id }) => id)
  }

  get nowMs(): number {
    return this.#world.nowMs
  }

  async kill(node: number): Promise<void> {
    const killed = this.#node(node)
    if (!killed.isRunning) throw new Error(`node ${node} is not running`)
    this.#world.history.record(`node ${node} is killed`)
    await this.#world.settled(Promise.resolve(killed.kill()))
  }

  async restart(node: number): Promise<void> {
    if (this.#node(node).isRunning) await this.kill(node)
    // Nothing would stop the node again, and it would keep the process alive.
    if (this.#closed !== null) throw new Error(`cannot restart node ${node}: the cluster is closed`)
    this.#world.history.record(`node ${node} starts again`)
    await this.#world.settled(this.#node(node).start())
    this.#world.history.record(`node ${node} serves`)
  }

  async partition(...groups: readonly (readonly number[])[]): Promise<void> {
    const named = groups.flat()
    if (groups.length < 2) throw new RangeError('a network partition needs at least two groups of nodes')
    if (new Set(named).size < named.length)
      throw new RangeError('a node can be in only one group of a network partition')
    const hosts = groups.map((group) => group.map((id) => this.#node(id).host))
    const { links, history } = this.#world
    links.heal()
    for (const [index, group] of hosts.entries())
      for (const from of group)
        for (const to of hosts.filter((_, other) => other !== index).flat()) links.cut(from, to)
    history.record(`the network is cut: ${groups.map((group) => group.join(', ')).join(' | ')}`)
  }

  async heal(): Promise<void> {
    this.#world.links.heal()
    this.#world.history.record('the network is whole')
  }

  fail<A extends ApiName>(api: A, fault: FailFault<A>): Fault {
    const added = this.#world.rules.fail(api, fault)
    const how = fault.executed === true ? ' after it was executed' : ''
    return this.#recordFault(added, `${api}${topicSuffix(fault)} fails with ${fault.code}${how}`)
  }

  delay<A extends ApiName>(api: A, fault: DelayFault<A>): Fault {
    const added = this.#world.rules.delay(api, fault)
    return this.#recordFault(added, `${api}${topicSuffix(fault)} waits for ${fault.ms} ms`)
  }

  async advance(duration: Duration, options: AdvanceOptions = {}): Promise<void> {
    validateAdvanceOptions(options)
    const ms = toMilliseconds(duration)
    this.#world.history.record(`${typeof duration === 'number' ? `${duration} ms` : duration} pass`)
    await this.#world.advance(ms, options.expireMembers !== true)
  }

  history(): string[] {
    return this.#world.history.lines()
  }

  close(): Promise<void> {
    this.#closed ??= this.#world.close()
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #recordFault(fault: Fault, text: string): Fault {
    this.#world.history.record(() => `${text}: applied ${fault.count} times`)
    return fault
  }

  #node(id: number): ControlledNode {
    const node = this.#world.nodes.find((candidate) => candidate.id === id)
    if (node === undefined)
      throw new RangeError(`there is no node ${id}; the nodes are ${this.nodes.join(', ')}`)
    return node
  }
}

function topicSuffix({ topic }: { readonly topic?: string | undefined }): string {
  return topic === undefined ? '' : ` of ${topic}`
}
