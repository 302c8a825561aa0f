/**
 * Injects random faults into a simulated cluster. The seed enables a subset of the fault kinds (swarm
 * testing).
 *
 * The fault atlas limits faults that destroy data. Other faults may hit all nodes at once. Some seeds run two
 * faults concurrently, so that one hits a replica that the other has left lagging.
 */

import type { CorruptionHistory } from '../corruption-history.ts'
import type { ReplicaLoss } from '../history.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import type { Simulation } from '../simulation.ts'
import { ABSENT_NODE, type Absence, beginAbsence } from './absent-node.ts'
import { CLOCK_FAULTS, type ClockFaultKind, ClockFaults, SHARED_JUMP } from './clock-faults.ts'
import { DISK_FAULTS, type DiskFaultKind, DiskFaults } from './disk-faults.ts'
import type { FaultAtlas } from './fault-atlas.ts'
import { FaultContext } from './fault-context.ts'
import { FILE_FAULTS, type FileFaultKind, FileFaults } from './file-faults.ts'
import { beginLastingFault, LASTING_FAULTS, type LastingFaultKind } from './lasting-faults.ts'
import { LOST_MAJORITY } from './lost-majority.ts'
import { MACHINE_FAULTS, type MachineFaultKind, MachineFaults } from './machine-faults.ts'
import { NETWORK_FAULTS, type NetworkFaultKind, NetworkFaults } from './network-faults.ts'
import { injectOperatorFault, OPERATOR_FAULTS, type OperatorFaultKind } from './operator-faults.ts'
import { SEGMENT_FAULTS, type SegmentFaultKind, SegmentFaults } from './segment-faults.ts'

export const FAULTS = [
  ...MACHINE_FAULTS,
  ...NETWORK_FAULTS,
  ...CLOCK_FAULTS,
  SHARED_JUMP,
  ...DISK_FAULTS,
  ...SEGMENT_FAULTS,
  ...FILE_FAULTS,
  ...OPERATOR_FAULTS,
  ...LASTING_FAULTS,
  ABSENT_NODE,
  LOST_MAJORITY,
] as const

export type FaultKind = (typeof FAULTS)[number]

type LiveFaultKind = Exclude<FaultKind, typeof ABSENT_NODE | typeof LOST_MAJORITY | typeof SHARED_JUMP>

const ON_SHARE = 0.5
const BETWEEN_MS_MAX = 2_500
/** The jump postpones every purge of its run, so few runs have it. */
const SHARED_JUMP_SHARE = 0.2
const CONCURRENT_SHARE = 0.4
/** Among other faults, a lasting one is long enough to be detected. That is expensive, so a run has at most one. */
const LASTING_MS_MAX = 8_000

export class Nemesis {
  readonly #simulation: Simulation
  readonly #random
  readonly #context: FaultContext
  readonly #machines: MachineFaults
  readonly #network: NetworkFaults
  readonly #clocks: ClockFaults
  readonly #disks: DiskFaults
  readonly #segments: SegmentFaults
  readonly #files: FileFaults
  readonly #sharesJump: boolean
  readonly #hasAbsence: boolean
  readonly #kinds: readonly LiveFaultKind[]
  #hasInjectedLasting = false
  /** Whether the run ends with `loseMajority`. */
  readonly losesMajority: boolean
  /** How often each fault was injected. */
  readonly counts = new Map<FaultKind, number>()

  constructor(simulation: Simulation, atlas: FaultAtlas, allowed: readonly FaultKind[] = FAULTS) {
    this.#simulation = simulation
    this.#random = simulation.random.stream('nemesis')
    const enabled = allowed.filter(() => this.#random.chance(ON_SHARE))
    this.#kinds = enabled.filter(
      (kind) => kind !== ABSENT_NODE && kind !== LOST_MAJORITY && kind !== SHARED_JUMP,
    )
    this.#sharesJump =
      enabled.includes(SHARED_JUMP) && (enabled.length === 1 || this.#random.chance(SHARED_JUMP_SHARE))
    this.#hasAbsence = enabled.includes(ABSENT_NODE)
    this.losesMajority = enabled.includes(LOST_MAJORITY)
    this.#context = new FaultContext(simulation, this.#random, atlas)
    this.#machines = new MachineFaults(this.#context)
    this.#network = new NetworkFaults(this.#context)
    this.#clocks = new ClockFaults(this.#context)
    this.#segments = new SegmentFaults(this.#context)
    this.#files = new FileFaults(this.#context)
    this.#disks = new DiskFaults(this.#context)
  }

  get corruption(): CorruptionHistory {
    return this.#context.corruption
  }

  /** Call after the last observation of the disks. */
  noteRewrittenFiles(): void {
    this.#context.noteRewrittenFiles()
  }

  /** Resolves when the brokers have repaired every batch that a fault altered, as far as the guarantees promise. */
  awaitRepaired(): Promise<void> {
    return this.#segments.awaitRepaired()
  }

  /** The replicas that faults have removed or shortened. */
  get losses(): readonly ReplicaLoss[] {
    return this.#context.losses
  }

  /** Injects faults repeatedly for `forMs`. */
  async run(forMs: number): Promise<void> {
    const endMs = this.#simulation.queue.nowMs + forMs
    if (this.#sharesJump) {
      this.#simulation.transcript.note('nemesis', SHARED_JUMP)
      this.#count(SHARED_JUMP)
      await this.#clocks.jumpTogether()
    }
    const concurrency = this.#random.chance(CONCURRENT_SHARE) ? 2 : 1
    await Promise.all(Array.from({ length: concurrency }, () => this.#runUntil(endMs)))
  }

  async #runUntil(endMs: number): Promise<void> {
    const { queue } = this.#simulation
    while (queue.nowMs < endMs) {
      await this.#context.pause(this.#random.between(0, BETWEEN_MS_MAX))
      if (this.#kinds.length > 0) await this.#injectAndCount(this.#random.pick(this.#kinds))
    }
  }

  /**
   * Ends all faults and starts every node. A node whose pending start fails on an earlier fault is started
   * again.
   */
  async heal(): Promise<void> {
    this.#context.keptDown.clear()
    for (const family of [this.#network, this.#clocks, this.#disks]) family.heal()
    this.#context.wakeClients()
    for (const node of this.#simulation.nodes) {
      this.#context.start(node)
      void node.started.then(() => this.#context.start(node))
    }
  }

  /** Ends all faults, but keeps one node away until `heal`. Returns null if the seed has no such fault, or needs every node. */
  async healMajority(): Promise<Absence | null> {
    if (!this.#hasAbsence) return null
    await this.heal()
    const absence = await beginAbsence(this.#context, this.#kinds.includes('older partitions'))
    if (absence !== null) this.#count(ABSENT_NODE)
    return absence
  }

  /** Begins one of the enabled lasting faults on a healed cluster. Returns null if none is enabled. */
  async beginLasting(): Promise<{ readonly name: string; readonly end: () => void } | null> {
    const kinds = LASTING_FAULTS.filter((kind) => this.#kinds.includes(kind))
    if (kinds.length === 0) return null
    const kind = this.#random.pick(kinds)
    const node = this.#random.pick(this.#simulation.nodes)
    const name = `${kind} ${node.host}`
    this.#simulation.transcript.note('nemesis', name)
    const end = await beginLastingFault(this.#context, kind, node)
    if (end !== null) this.#count(kind)
    return end && { name, end }
  }

  async #injectLasting(kind: LastingFaultKind, node: SimulatedNode): Promise<boolean> {
    if (this.#hasInjectedLasting) return false
    this.#hasInjectedLasting = true
    const end = await beginLastingFault(this.#context, kind, node)
    if (end === null) return false
    await this.#context.pause(this.#random.between(0, LASTING_MS_MAX))
    end()
    // A node may have failed to start on the full disk.
    this.#context.start(node)
    return true
  }

  #count(kind: FaultKind): void {
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1)
  }

  async #injectAndCount(kind: LiveFaultKind): Promise<void> {
    await this.#context.calm
    const { nodes, transcript } = this.#simulation
    const node = this.#random.pick(nodes)
    transcript.note('nemesis', `${kind} ${node.host}`)
    this.#context.faultsInFlight++
    const outcome = await this.#inject(kind, node)
    this.#context.faultsInFlight--
    if (outcome !== false) this.#count(typeof outcome === 'string' ? outcome : kind)
  }

  /** Returns false if the fault could not be injected, and another kind if only that part of it was. */
  #inject(kind: LiveFaultKind, node: SimulatedNode): Promise<boolean | FaultKind | undefined> {
    if (isOneOf<MachineFaultKind>(kind, MACHINE_FAULTS)) return this.#machines.inject(kind, node)
    if (isOneOf<DiskFaultKind>(kind, DISK_FAULTS)) return this.#disks.inject(kind, node)
    if (isOneOf<SegmentFaultKind>(kind, SEGMENT_FAULTS)) return this.#segments.inject(kind, node)
    if (isOneOf<FileFaultKind>(kind, FILE_FAULTS)) return this.#files.inject(kind, node)
    if (isOneOf<OperatorFaultKind>(kind, OPERATOR_FAULTS))
      return injectOperatorFault(this.#context, kind, node)
    if (isOneOf<LastingFaultKind>(kind, LASTING_FAULTS)) return this.#injectLasting(kind, node)
    if (isOneOf<ClockFaultKind>(kind, CLOCK_FAULTS)) return done(this.#clocks.inject(kind, node))
    return this.#network.inject(kind satisfies NetworkFaultKind, node)
  }
}

async function done(injection: Promise<void>): Promise<undefined> {
  await injection
}

function isOneOf<K extends FaultKind>(kind: FaultKind, kinds: readonly K[]): kind is K {
  return kinds.some((one) => one === kind)
}
