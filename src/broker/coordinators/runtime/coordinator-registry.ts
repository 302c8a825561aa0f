/**
 * Runs one coordinator for each partition of an internal topic that this broker leads, and routes keys to them.
 */
import { coordinatorPartition } from '../../../coordination/coordinator-partition.ts'
import { type MetadataImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { isLeaderMovePlanned } from '../../../coordination/metadata/partitions/reassignment.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import { settleWithin } from '../../../runtime/scheduling/waiting.ts'
import type { Settings } from '../../config/settings.ts'
import type { ControllerLease } from '../../controller/broker-side/controller-lease.ts'
import type { Partition } from '../../partitions/partition.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import { Coordinator, type CoordinatorOptions } from './coordinator.ts'
import type { CoordinatorTypes, StateMachine } from './state-machine.ts'

const LOAD_POLL_MS = 2

/** The parts of the broker that coordinators use. */
export interface CoordinatorServices {
  readonly world: CoordinatorOptions['world']
  readonly config: { readonly nodeId: number }
  readonly settings: Pick<Settings, 'number'>
  readonly quorum: { readonly image: MetadataImage; readonly status: { readonly leaderId: number } }
  readonly partitions: Pick<PartitionRegistry, 'byName' | 'isConfirmedLeader'>
  readonly controllerLease: Pick<ControllerLease, 'holds'>
}

export interface CoordinatorDefinition<T extends CoordinatorTypes> {
  readonly topic: string
  readonly machine: StateMachine<T>
  readonly commitTimeoutMs: () => number
  /** An event that all coordinators receive at an interval, starting when this broker first leads a partition. */
  readonly periodic?: { readonly event: T['event']; readonly intervalMs: () => number }
}

interface Entry<T extends CoordinatorTypes> {
  readonly partition: Partition
  readonly leaderEpoch: number
  readonly coordinator: Coordinator<T>
}

export class CoordinatorRegistry<T extends CoordinatorTypes> {
  readonly #services: () => CoordinatorServices
  readonly #definition: CoordinatorDefinition<T>
  readonly #entries = new Map<number, Entry<T>>()
  #periodicTimer: Timer | null = null
  #followTimer: Timer | null = null
  #isMetadataStale = false
  #isStopping = false
  #isClosed = false

  constructor(services: () => CoordinatorServices, definition: CoordinatorDefinition<T>) {
    this.#services = services
    this.#definition = definition
  }

  /** Unlike `all`, starts no coordinator. */
  get running(): Coordinator<T>[] {
    return Array.from(this.#entries.values(), ({ coordinator }) => coordinator)
  }

  *all(): Generator<Coordinator<T>> {
    // This broker may have become a partition's leader since the last metadata update; see `at`.
    this.follow(this.#services().quorum.image)
    for (const { coordinator } of this.#entries.values()) yield coordinator
  }

  /** Returns the coordinator of `key`, or NOT_COORDINATOR. */
  of(key: string): Coordinator<T> | number {
    const topic = topicByName(this.#services().quorum.image, this.#definition.topic)
    if (topic === undefined) return errorCode.NOT_COORDINATOR
    return this.at(coordinatorPartition(key, topic.partitions.size))
  }

  /** Returns the coordinator of a partition, or NOT_COORDINATOR. */
  at(index: number): Coordinator<T> | number {
    const entry = this.#entries.get(index)
    if (entry !== undefined) return entry.coordinator
    // This broker can become the leader after the metadata update, if it had to wait for a truncation or for disk
    // space.
    const partition = this.#leaderPartition(index)
    return partition === null ? errorCode.NOT_COORDINATOR : this.#start(index, partition)
  }

  /** Passes a request to the coordinator of `key`, or fails it if this broker is not that coordinator. */
  request(key: string, build: (token: number) => T['request'], respond: (reply: T['reply']) => void): void {
    const coordinator = this.of(key)
    if (typeof coordinator === 'number') respond(this.#definition.machine.errorReply(build(0), coordinator))
    else coordinator.request(build, respond)
  }

  /** Starts and resigns coordinators to match this broker's leadership. */
  follow(image: MetadataImage): void {
    const led = new Map<number, Partition>()
    for (const [index, { leader }] of topicByName(image, this.#definition.topic)?.partitions ?? []) {
      const partition = this.#leaderPartition(index)
      if (partition !== null) led.set(index, partition)
      else if (leader === this.#services().config.nodeId) this.#followAgainSoon()
    }

    for (const [index, { partition, leaderEpoch, coordinator }] of this.#entries) {
      // A new leader epoch requires a reload, because another leader may have written in between.
      if (led.get(index) === partition && partition.leaderEpoch === leaderEpoch) continue
      coordinator.resign()
      this.#entries.delete(index)
    }

    for (const [index, partition] of led) {
      const entry = this.#entries.get(index)
      if (entry === undefined) this.#start(index, partition)
      else if (entry.coordinator.hasUnstoredRecords && this.#isMovePlanned(index))
        entry.coordinator.appendWaiting()
    }
  }

  setMetadataStale(isStale: boolean): void {
    this.#isMetadataStale = isStale
    for (const coordinator of this.running) coordinator.onMetadataStale()
  }

  /** Resolves when the records that were written behind so far have committed or failed, or after `waitMsMax`. */
  async storeWaiting(waitMsMax: number): Promise<void> {
    const stored = this.running
      .filter(({ hasUnstoredRecords }) => hasUnstoredRecords)
      .map((coordinator) => new Promise((resolve) => coordinator.whenCommitted(resolve)))
    if (stored.length > 0) await settleWithin(this.#services().world.clock, waitMsMax, Promise.all(stored))
  }

  /** Like `storeWaiting`, and writes nothing behind from now on. */
  prepareShutdown(waitMsMax: number): Promise<void> {
    this.#isStopping = true
    return this.storeWaiting(waitMsMax)
  }

  broadcast(event: T['event']): void {
    for (const { coordinator } of this.#entries.values()) coordinator.execute(event)
  }

  /** Resolves when no coordinator is loading, or after `waitMsMax`. */
  async whenLoaded(waitMsMax: number): Promise<void> {
    const { clock } = this.#services().world
    const deadlineMs = clock.monotonicMs() + waitMsMax
    const isLoading = (): boolean => [...this.all()].some((coordinator) => coordinator.phase === 'loading')
    while (isLoading() && clock.monotonicMs() < deadlineMs) {
      await new Promise<void>((resolve) => {
        clock.schedule(LOAD_POLL_MS, resolve)
      })
    }
  }

  close(): void {
    this.#isClosed = true
    this.#periodicTimer?.cancel()
    this.#followTimer?.cancel()
    for (const { coordinator } of this.#entries.values()) coordinator.resign()
    this.#entries.clear()
  }

  /**
   * The metadata names this broker as a partition's leader, but the replica does not lead yet. Check again later,
   * because the coordinator's timers must run even if no request starts it.
   */
  #followAgainSoon(): void {
    if (this.#isClosed) return
    const { world, quorum } = this.#services()
    this.#followTimer ??= world.clock.schedule(limits.coordinatorWriteRetryMs, () => {
      this.#followTimer = null
      this.follow(quorum.image)
    })
  }

  #isMovePlanned(index: number): boolean {
    const partition = topicByName(this.#services().quorum.image, this.#definition.topic)?.partitions.get(
      index,
    )
    return this.#isStopping || partition === undefined || isLeaderMovePlanned(partition)
  }

  #leaderPartition(index: number): Partition | null {
    if (this.#isClosed) return null
    const partition = this.#services().partitions.byName(this.#definition.topic, index)
    return typeof partition !== 'number' && partition.isLeader ? partition : null
  }

  #start(index: number, partition: Partition): Coordinator<T> {
    const { partitions, world, settings, quorum, controllerLease } = this.#services()
    const { machine, commitTimeoutMs } = this.#definition
    // Either the followers or the controller would reveal a new leader. If this broker has lost contact with both, a
    // new leader may exist.
    const mayBeDeposed = (): boolean => {
      if (partitions.isConfirmedLeader(partition)) return false
      const sessionMs = settings.number('broker.session.timeout.ms')
      return quorum.status.leaderId < 0 || !controllerLease.holds(world.clock.monotonicMs(), sessionMs)
    }
    const coordinator = new Coordinator(partition, machine, {
      world,
      commitTimeoutMs,
      mayBeDeposed,
      isMetadataStale: () => this.#isMetadataStale,
      isMovePlanned: () => this.#isMovePlanned(index),
    })
    this.#entries.set(index, { partition, leaderEpoch: partition.leaderEpoch, coordinator })
    this.#schedulePeriodicEvent()
    return coordinator
  }

  #schedulePeriodicEvent(): void {
    const { periodic } = this.#definition
    if (periodic === undefined || this.#periodicTimer !== null) return
    this.#periodicTimer = this.#services().world.calendar.schedule(periodic.intervalMs(), () => {
      this.#periodicTimer = null
      this.broadcast(periodic.event)
      this.#schedulePeriodicEvent()
    })
  }
}
