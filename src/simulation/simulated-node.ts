/**
 * A simulated machine with a disk and clocks, which runs successive incarnations of the real broker.
 *
 * A kill loses unwritten data, and a power loss also loses unsynced data. A frozen process resumes later with
 * its state intact. The caller decides when faults happen.
 */

import { loadConfig } from '../broker/config/load-config.ts'
import { type Broker, type BrokerOptions, createBroker } from '../broker/node/broker.ts'
import { emptyImage, type MetadataImage } from '../coordination/metadata/image/image.ts'
import type { ObjectStores } from '../runtime/objects/object-store.ts'
import type { AlteredBatch } from './observers/observed-batch.ts'
import { originalContentOf } from './observers/replica-tracker.ts'
import { REGION_LIMITS, withRegions } from './region-network.ts'
import { withoutFaults } from './without-faults.ts'
// The broker imports these modules lazily. That takes real time, which virtual time cannot wait for, so load them
// up front.
import '../broker/quorum/transport/peer-codec.ts'
import '../broker/backup/backups.ts'
import '../broker/tiering/tiering.ts'
import type { Clock } from '../runtime/clock.ts'
import { joinPath } from '../runtime/disk.ts'
import type { Log } from '../runtime/log.ts'
import { type DiskOperation, MemoryDisk, type MemoryDiskOptions } from '../runtime/memory/memory-disk.ts'
import type { PeerNetwork } from '../runtime/peers.ts'
import type { SeededRandom } from '../runtime/seeded-random.ts'
import type { World } from '../runtime/world.ts'
import { withSyncCheck } from './blocking-syncs.ts'
import type { EventQueue, EventSource } from './event-queue.ts'
import { type ClockErrors, VirtualClock, wallMs } from './virtual-clock.ts'
import type { HostIncarnation, VirtualNetwork } from './virtual-network.ts'
import type { VirtualPeers } from './virtual-peers.ts'

export const CLIENT_PORT = 9092
export const CONTROLLER_PORT = 9093
const DESCRIPTORS = 10_000
export const DATA = '/data'
const FOREIGN_FILE = '/foreign'

/** The infrastructure that all nodes of a simulation share. */
export interface SimulatedMachines {
  readonly queue: EventQueue
  readonly network: VirtualNetwork
  readonly peers: VirtualPeers
  readonly logOf: (host: string) => Log
  readonly hooks: SimulationHooks
}

/** Hooks through which a test or an observer wraps the simulated brokers. */
export interface SimulationHooks {
  readonly brokerOptions?: (nodeId: number) => BrokerOptions
  /** Wraps the peer network of each incarnation. */
  readonly tapPeers?: (peers: PeerNetwork) => PeerNetwork
  /** Builds the clocks of a node's incarnation, or of a client, on top of the machine's clock. */
  readonly wrapClocks?: (machine: Clock) => IncarnationClocks
  /** Adds to or replaces parts of an incarnation's world. */
  readonly wrapWorld?: (world: World, nodeId: number) => World
  /** The object stores as an incarnation with that clock sees them. */
  readonly objects?: (clock: Clock) => ObjectStores
  /** A partition's batches in tiered storage below the offset. */
  readonly tieredBatches?: (topic: string, partition: number, offset: number) => Buffer
  /** Brokers send even the smallest batches as file regions, wherever they may. */
  readonly sendsRegions?: boolean
  /** Reads the files that configs name. */
  readonly readFile?: (path: string) => Buffer | null
}

export interface IncarnationClocks {
  readonly clock: Clock
  readonly calendar: Clock
  end(): void
}

export interface NodeOptions {
  readonly id: number
  readonly voters: readonly number[]
  readonly settings: Readonly<Record<string, string>>
}

interface Incarnation {
  /** Identifies this incarnation to the network. */
  readonly endpoint: HostIncarnation
  readonly source: EventSource
  readonly clocks: IncarnationClocks
  readonly broker: Broker
  isStopping: boolean
}

export function hostOf(nodeId: number): string {
  return `node-${nodeId}`
}

export class SimulatedNode {
  /** What the broker takes for the busy share of its event loop. Virtual work takes no time. */
  busyShare = 0
  readonly id: number
  readonly host: string
  readonly #options: NodeOptions
  readonly #machines: SimulatedMachines
  readonly #random: SeededRandom
  readonly clockErrors: ClockErrors
  disk: MemoryDisk
  /** Every batch that a fault has altered on this node, repaired or not. */
  readonly alterations: AlteredBatch[] = []
  /** The latest metadata that any incarnation has applied. */
  image: MetadataImage = emptyImage
  /** The latest epoch of its own registration that any incarnation has applied, or -1. */
  brokerEpoch = -1n
  /** Replace the cluster's static configs from the next start on. Null removes one. */
  ownSettings: Readonly<Record<string, string | null>> = {}
  /** The maximum extra latency of a disk operation. */
  slowDiskMs = 0
  /** The extra latency of every sync. */
  slowSyncMs = 0
  /** The operations that hang, and their withheld completions. */
  #hang: { readonly operations: readonly DiskOperation[]; readonly held: (() => void)[] } | null = null
  #incarnation: Incarnation | null = null
  #incarnations = 0
  #recoveredIncarnation = 0
  #started: Promise<void> = Promise.resolve()

  constructor(options: NodeOptions, machines: SimulatedMachines, random: SeededRandom) {
    this.id = options.id
    this.host = hostOf(options.id)
    this.#options = options
    this.#machines = machines
    this.#random = random
    this.clockErrors = { skewMs: 0, rate: random.between(0.999, 1.001), frozenMs: null }
    this.disk = this.#newDisk()
  }

  get isRunning(): boolean {
    return this.#incarnation !== null
  }

  /** The running broker has loaded its logs, and applied metadata. */
  get hasRecovered(): boolean {
    return this.isRunning && this.#recoveredIncarnation === this.#incarnations
  }

  /** The result of the latest `start`. */
  get started(): Promise<void> {
    return this.#started
  }

  /**
   * Starts a new incarnation. Resolves when it serves or has failed to start, and never if it is killed
   * first.
   */
  start(): Promise<void> {
    this.#started = this.#startIncarnation()
    return this.#started
  }

  async #startIncarnation(): Promise<void> {
    if (this.#incarnation !== null) throw new Error(`${this.host} is already running`)
    const { queue, network, peers, logOf, hooks } = this.#machines
    this.#incarnations++
    const source = queue.source(this.host)
    const endpoint = { host: this.host, source }
    const machine = new VirtualClock(queue, source, this.clockErrors)
    const clocks = hooks.wrapClocks?.(machine) ?? { clock: machine, calendar: machine, end() {} }

    const isServing = (): boolean => this.#incarnation?.broker.isServing === true
    // In a turn of its own, because the broker would catch the error and log it.
    const fail = (error: Error): void =>
      source.endOfTurn(() => {
        throw error
      })
    const world: World = {
      clock: clocks.clock,
      calendar: clocks.calendar,
      disk: withSyncCheck(this.disk, isServing, fail),
      network: hooks.sendsRegions
        ? withRegions(network.of(endpoint), machine, this.#random)
        : network.of(endpoint),
      peers: hooks.tapPeers?.(peers.of(endpoint)) ?? peers.of(endpoint),
      random: this.#random.stream(`life-${this.#incarnations}`),
      log: logOf(this.host),
      busyMs: this.#countBusyTime(machine),
      descriptorsMax: DESCRIPTORS,
      ...(hooks.objects && { objects: hooks.objects(clocks.clock) }),
    }

    const broker = createBroker(
      this.#config(),
      hooks.wrapWorld?.(world, this.id) ?? world,
      this.#brokerOptions(),
    )
    const incarnation: Incarnation = { endpoint, source, clocks, broker, isStopping: false }
    this.#incarnation = incarnation
    this.#attach(source)
    incarnation.broker.onFailed((error) => {
      world.log.error('Node halted', { reason: error.message })
      source.endOfTurn(() => this.kill())
    })

    try {
      await incarnation.broker.start()
    } catch (error) {
      // A stop during startup aborts the start.
      if (incarnation.isStopping) return
      world.log.error('Node failed to start', { reason: String(error) })
      if (this.#incarnation === incarnation) this.kill()
    }
  }

  #brokerOptions(): BrokerOptions {
    const options = this.#machines.hooks.brokerOptions?.(this.id)
    return {
      ...options,
      followed: (image, delta) => {
        this.image = image
        const epoch = image.brokers.get(this.id)?.epoch ?? -1n
        if (epoch > this.brokerEpoch) this.brokerEpoch = epoch
        this.#recoveredIncarnation = this.#incarnations
        options?.followed?.(image, delta)
      },
    }
  }

  /** Runs a tool on the disk of the stopped node. */
  offline<T>(tool: (world: Pick<World, 'clock' | 'disk' | 'random'>) => Promise<T>): Promise<T> {
    const { queue } = this.#machines
    const source = queue.source(this.host)
    this.#attach(source)
    const clock = new VirtualClock(queue, source, this.clockErrors)
    return tool({ clock, disk: this.disk, random: this.#random.stream(`offline-${this.#incarnations}`) })
  }

  /** Shuts down gracefully, as on SIGTERM. */
  async stop(): Promise<void> {
    const incarnation = this.#incarnation
    if (incarnation === null) return
    incarnation.isStopping = true
    await incarnation.broker.stop()
    if (this.#incarnation === incarnation) this.kill()
  }

  /** Simulates SIGKILL: written data survives, synced or not. */
  kill(): void {
    if (this.#endIncarnation()) this.disk.killed()
  }

  /** Simulates a power loss: the seed decides which unsynced data survives. */
  losePower(): void {
    this.#endIncarnation('silent')
    this.disk.crash((limit) => this.#random.below(limit))
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.#endIncarnation()
    this.disk = this.#newDisk()
  }

  /** Takes a snapshot of a volume for this node. It holds what a power loss would leave. */
  copyDisk(source = this.disk): MemoryDisk {
    const copy = source.copy(this.#diskOptions())
    copy.crash((limit) => this.#random.below(limit))
    copy.remove(FOREIGN_FILE)
    return copy
  }

  /** Stops the wall clock until `clockErrors.frozenMs` is reset to null. */
  freezeWallTime(): void {
    this.clockErrors.frozenMs = wallMs(this.#machines.queue.nowMs, this.clockErrors)
  }

  /** Clears all disk faults and keeps the contents. */
  repairDisk(): void {
    this.disk.fault = () => null
    this.disk.capacityBytes = Number.POSITIVE_INFINITY
    this.slowDiskMs = 0
    this.slowSyncMs = 0
    this.resumeDisk()
  }

  /** Another program takes all the free space of a disk with a finite capacity. */
  fillDisk(): void {
    withoutFaults(this.disk, () => {
      const file = this.disk.open(FOREIGN_FILE, 'create')
      file.truncateSync(file.sizeBytes() + (this.disk.space(DATA)?.usableBytes ?? 0))
      file.close()
    })
  }

  /** Reverses `fillDisk`. */
  freeDisk(): void {
    withoutFaults(this.disk, () => this.disk.remove(FOREIGN_FILE))
  }

  get hasHungDisk(): boolean {
    return this.#hang !== null
  }

  /** Asynchronous operations of these kinds do not complete until `resumeDisk`. */
  hangDisk(operations: readonly DiskOperation[]): void {
    this.#hang = { operations, held: this.#hang?.held ?? [] }
  }

  resumeDisk(): void {
    const held = this.#hang?.held ?? []
    this.#hang = null
    for (const complete of held) complete()
  }

  /** The concatenated segments of this node's replica, with the alterations in `undone` reverted. */
  segmentBytes(topic: string, partition: number, undone: readonly AlteredBatch[] = []): Buffer {
    const directory = joinPath(DATA, `${topic}-${partition}`)
    return Buffer.concat(
      this.#segmentNames(directory).map(
        (name) => originalContentOf(this.disk, joinPath(directory, name), undone) as Buffer,
      ),
    )
  }

  /** The same, after what tiered storage has below them. */
  wholeLog(topic: string, partition: number): Buffer {
    const [first = '0'] = this.#segmentNames(joinPath(DATA, `${topic}-${partition}`))
    const tiered = this.#machines.hooks.tieredBatches?.(topic, partition, Number.parseInt(first, 10))
    const local = this.segmentBytes(topic, partition)
    return tiered === undefined ? local : Buffer.concat([tiered, local])
  }

  #segmentNames(directory: string): string[] {
    const names = this.disk.list(directory).map(({ name }) => name)
    return names.filter((name) => name.endsWith('.log')).sort()
  }

  /** Simulates SIGSTOP until `untilMs`. */
  freeze(untilMs: number): void {
    this.#incarnation?.source.freeze(untilMs)
  }

  /** A killed process resets its connections. After a power loss its peers receive nothing. */
  #endIncarnation(how: 'reset' | 'silent' = 'reset'): boolean {
    const incarnation = this.#incarnation
    if (incarnation === null) return false
    this.#incarnation = null
    this.#machines.network.end(incarnation.endpoint, how)
    this.#machines.peers.end(incarnation.endpoint, how)
    incarnation.source.end()
    incarnation.clocks.end()
    return true
  }

  #countBusyTime(clock: VirtualClock): () => number {
    let busyMs = 0
    let lastMs = clock.monotonicMs()
    return () => {
      busyMs += this.busyShare * (clock.monotonicMs() - lastMs)
      lastMs = clock.monotonicMs()
      return busyMs
    }
  }

  #config() {
    const { voters, settings } = this.#options
    const listed = voters.map((id) => `${id}@${hostOf(id)}:${CONTROLLER_PORT}`).join(',')
    const loaded = loadConfig({
      files: [],
      environment: {},
      readFile: this.#machines.hooks.readFile ?? (() => null),
      overrides: Object.entries({
        'node.id': String(this.id),
        'log.dirs': DATA,
        'log.journal.bytes': '262144',
        listeners: `PLAINTEXT://${this.host}:${CLIENT_PORT},CONTROLLER://${this.host}:${CONTROLLER_PORT}`,
        'controller.quorum.voters': listed,
        ...settings,
        ...this.ownSettings,
      }).filter(([, value]) => value !== null),
    })
    if (!loaded.ok) throw new Error(loaded.problems.join('; '))
    return loaded.config
  }

  /** Routes disk completions to the incarnation that owns `source`. */
  #attach(source: EventSource): void {
    this.#scheduleCompletion = (callback, operation) => {
      const complete = (): void =>
        void source.schedule(this.#machines.queue.nowMs + this.#latencyMs(operation), callback)
      if (this.#hang?.operations.includes(operation)) this.#hang.held.push(complete)
      else complete()
    }
  }

  #scheduleCompletion: (callback: () => void, operation: DiskOperation) => void = () => {
    throw new Error('The disk was used before its node started')
  }

  #latencyMs(operation: DiskOperation): number {
    const isSync = operation === 'sync' || operation === 'syncDirectory'
    const baseMs = isSync ? this.slowSyncMs + this.#random.between(0.2, 3) : this.#random.between(0.01, 0.2)
    return this.slowDiskMs === 0 ? baseMs : baseMs + this.#random.between(0, this.slowDiskMs)
  }

  #diskOptions(): MemoryDiskOptions {
    const { queue } = this.#machines
    return {
      later: (callback, operation) => this.#scheduleCompletion(callback, operation),
      tracksDurability: true,
      regionLimits: this.#machines.hooks.sendsRegions ? REGION_LIMITS : undefined,
      wallMs: () => wallMs(queue.nowMs, this.clockErrors),
    }
  }

  #newDisk(): MemoryDisk {
    const disk = new MemoryDisk(this.#diskOptions())
    disk.makeDirectory(DATA)
    disk.syncDirectorySync('/')
    return disk
  }
}
