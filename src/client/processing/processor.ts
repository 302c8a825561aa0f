/**
 * `client.process`: polls a group's records into the scheduler, and commits what has finished.
 *
 * Only the poll loop reads the consumer's positions. Anywhere else, they could include records that the consumer has
 * returned but the scheduler has not received yet.
 */

import { nameFrame } from '../../common/await-chain.ts'
import { partitionName } from '../../common/partitions.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { Consumer } from '../consumer/consumer.ts'
import type { ConsumerBatch, ConsumerRecord } from '../consumer/consumer-record.ts'
import { Condition } from '../group/condition.ts'
import { without } from '../group/partitions.ts'
import type { TopicPartition } from '../types.ts'
import { isTransient, type Lifetime } from './lifetime.ts'
import { type ProcessHandler, type ProcessOptions, topicNames } from './processing-options.ts'
import { ProgressWatch } from './progress-watch.ts'
import { RecordRunner } from './record-runner.ts'
import { PartitionQueue, Scheduler, type Task } from './scheduler.ts'

const CONCURRENCY = 16
const PENDING_RECORDS = 1_000
const POLL_RECORDS = 500
const COMMIT_INTERVAL_MS = 1_000
/** How soon a loop that has no room for more records notices a rebalance. */
const CHECK_INTERVAL_MS = 250

class OwnedPartition extends PartitionQueue {
  readonly lost = new AbortController()
  /** Ends the retries of records whose failure is transient. */
  readonly draining = new AbortController()
  committedOffset = -1
  isPaused = false
  /** Runs until the next record of a retry topic is due. */
  delay: Timer | null = null
  /** The offset that `delay` waited for. It is due even if the clock of its producer was ahead. */
  delayedOffset = -1

  override drain(): void {
    super.drain()
    this.draining.abort()
  }
}

export class Processor<Key, Value> {
  readonly #cluster: Cluster
  readonly #options: ProcessOptions<Key, Value>
  readonly #runner: RecordRunner<Key, Value>
  readonly #scheduler: Scheduler
  readonly #watch: ProgressWatch
  readonly #consumer: Consumer
  readonly #partitions = new Map<string, OwnedPartition>()
  readonly #progress: Condition
  readonly #stopping = new AbortController()
  /** The most pending records at which one more poll still fits under `maxPendingRecords`. */
  readonly #pollAtMost: number
  readonly #commitIntervalMs: number
  #hasRoom = true
  #hasProgressed = false
  #committing: Promise<void> | null = null
  #failure: { readonly error: unknown } | null = null

  constructor(cluster: Cluster, options: ProcessOptions<Key, Value>, handler: ProcessHandler<Key, Value>) {
    const { concurrency = CONCURRENCY, maxPendingRecords = Math.max(PENDING_RECORDS, 2 * concurrency) } =
      options
    const maxPollRecords = Math.min(
      options.consumer?.maxPollRecords ?? POLL_RECORDS,
      Math.ceil(maxPendingRecords / 2),
    )
    this.#cluster = cluster
    this.#options = options
    this.#pollAtMost = maxPendingRecords - maxPollRecords
    this.#commitIntervalMs = options.commitIntervalMs ?? COMMIT_INTERVAL_MS
    this.#progress = new Condition(cluster.world.clock)
    this.#watch = new ProgressWatch(cluster, options)
    this.#runner = new RecordRunner(cluster, options, handler, this.#watch)
    this.#scheduler = new Scheduler(concurrency, (task) => this.#start(task))
    this.#consumer = new Consumer(cluster, {
      ...options.consumer,
      groupId: options.groupId,
      topics: topicNames(options)?.concat(this.#runner.retryTopics) ?? (options.topics as RegExp),
      autoCommit: false,
      maxPollRecords,
      onReset: (reset) => this.#watch.onReset(reset),
      onAssigned: (partitions) => this.#onAssigned(partitions),
      onRevoked: (partitions) => this.#onRevoked(this.#owned(partitions)),
      onLost: (partitions) => this.#onLost(this.#owned(partitions)),
    })
  }

  async run({ stop, abandon, frameName }: Lifetime): Promise<void> {
    nameFrame(this.#runner.run, frameName)
    const onStop = (): void => this.#stop()
    const onAbandon = (): void => {
      this.#abort([...this.#partitions.values()])
      this.#progress.close()
    }
    if (stop.aborted) onStop()
    stop.addEventListener('abort', onStop)
    abandon.addEventListener('abort', onAbandon)
    const checks = this.#watch.start(() =>
      [...this.#partitions.values()].flatMap(({ oldest }) => oldest?.record ?? []),
    )
    try {
      await this.#runner.open(this.#stopping.signal)
      await this.#pollLoop()
    } catch (error) {
      if (!this.#stopping.signal.aborted) this.#fail(error)
    }
    await this.#drain([...this.#partitions.values()])
    checks.cancel()
    // Closing revokes the partitions, which commits them.
    await this.#consumer.close().catch((error: unknown) => this.#fail(error))
    await this.#runner.close(abandon)
    stop.removeEventListener('abort', onStop)
    abandon.removeEventListener('abort', onAbandon)
    if (this.#failure !== null) throw this.#failure.error
  }

  async #pollLoop(): Promise<void> {
    const { clock } = this.#cluster.world
    const { signal } = this.#stopping
    let commitAtMs = clock.monotonicMs() + this.#commitIntervalMs
    let checkAtMs = 0
    while (!signal.aborted) {
      const nowMs = clock.monotonicMs()
      if (nowMs >= commitAtMs) {
        commitAtMs = nowMs + this.#commitIntervalMs
        this.#commitInBackground()
      }
      this.#setRoom(this.#scheduler.pendingCount <= this.#pollAtMost)
      if (this.#hasRoom) await this.#poll(commitAtMs - nowMs)
      else if (nowMs < checkAtMs) await this.#progress.wait(Math.min(checkAtMs, commitAtMs) - nowMs, signal)
      else {
        checkAtMs = nowMs + CHECK_INTERVAL_MS
        await this.#checkMembership()
      }
    }
  }

  /** The consumer runs its rebalance callbacks only while it is polled. */
  async #checkMembership(): Promise<void> {
    this.#abort(without([...this.#partitions.values()], this.#consumer.assignment))
    // Every partition is paused, so the poll returns nothing. Without progress there is no poll, so that the member
    // leaves its group after `maxPollIntervalMs`.
    if (this.#hasProgressed) await this.#poll(0)
  }

  async #poll(timeoutMs: number): Promise<void> {
    this.#hasProgressed = false
    for (const batch of await this.#consumer.poll({ timeoutMs, signal: this.#stopping.signal }))
      this.#enqueue(batch)
    this.#scheduler.dispatch()
  }

  #enqueue({ records, nextOffset, leaderEpoch, topic, topicId, partition }: ConsumerBatch): void {
    const owned = this.#partitions.get(partitionName({ topic, partition }))
    if (owned === undefined) return
    owned.topicId = topicId
    const delayMs = this.#runner.delayOf(topic)
    for (const record of records) {
      if (delayMs !== undefined && this.#delayUntilDue(owned, record, delayMs)) return
      this.#scheduler.add(owned, record, this.#laneOf(record))
    }
    owned.end = { topic, topicId, partition, offset: nextOffset, leaderEpoch }
    this.#updatePause(owned)
  }

  #laneOf({ key }: ConsumerRecord): string | null {
    const { orderBy = 'key' } = this.#options
    if (orderBy === 'key') return key?.toString('latin1') ?? null
    return orderBy === 'partition' ? '' : null
  }

  /** Returns false if the record is due. A waiting record stays in its topic, so it holds up no drain and no other record. */
  #delayUntilDue(owned: OwnedPartition, record: ConsumerRecord, delayMs: number): boolean {
    const { clock } = this.#cluster.world
    const waitMs = Math.min(delayMs, record.timestampMs + delayMs - clock.wallMs())
    if (waitMs <= 0 || record.offset === owned.delayedOffset) return false
    owned.delayedOffset = record.offset
    owned.delay = clock.schedule(waitMs, () => {
      owned.delay = null
      this.#updatePause(owned)
    })
    this.#updatePause(owned)
    this.#seekIfOwned(owned, record.offset)
    return true
  }

  #start(task: Task): void {
    const owned = task.queue as OwnedPartition
    const complete = (isFinished: boolean): void => {
      this.#scheduler.complete(task, isFinished)
      this.#hasProgressed = true
      this.#updatePause(owned)
      this.#progress.notify()
    }
    this.#runner
      .run(task.record, owned.lost.signal, owned.draining.signal)
      .then(complete, (error: unknown) => {
        if (!owned.lost.signal.aborted) this.#fail(error)
        complete(false)
      })
  }

  #setRoom(hasRoom: boolean): void {
    if (hasRoom === this.#hasRoom) return
    this.#hasRoom = hasRoom
    for (const owned of this.#partitions.values()) this.#updatePause(owned)
  }

  #updatePause(owned: OwnedPartition): void {
    const isPaused = !this.#hasRoom || owned.delay !== null || owned.span > this.#pollAtMost
    if (isPaused === owned.isPaused) return
    owned.isPaused = isPaused
    if (isPaused) this.#consumer.pause([owned])
    else this.#consumer.resume([owned])
  }

  #commitInBackground(): void {
    for (const { topic, partition, position } of this.#consumer.progress()) {
      const owned = this.#partitions.get(partitionName({ topic, partition }))
      // The position also moves without records: at an offset reset, and over transaction markers.
      if (owned !== undefined && position !== null && position !== owned.end?.offset)
        owned.end = { topic, partition, offset: position }
    }
    this.#committing ??= this.#commit([...this.#partitions.values()]).finally(() => {
      this.#committing = null
    })
  }

  /** Never rejects. After a transient failure, a later commit catches up or the records are delivered again. */
  async #commit(partitions: readonly OwnedPartition[]): Promise<void> {
    const changed = partitions.flatMap((owned) => {
      const { committable } = owned
      const isNew = committable !== null && committable.offset !== owned.committedOffset
      return isNew && !owned.lost.signal.aborted ? [{ owned, committable }] : []
    })
    if (changed.length === 0) return
    try {
      await this.#consumer.commit(changed.map(({ committable }) => committable))
      for (const { owned, committable } of changed) owned.committedOffset = committable.offset
    } catch (error) {
      if (!isTransient(error) && (error as ClientError).code !== 'CLOSED') this.#fail(error)
    }
  }

  #owned(partitions: readonly TopicPartition[]): OwnedPartition[] {
    return partitions.flatMap((partition) => this.#partitions.get(partitionName(partition)) ?? [])
  }

  async #onAssigned(partitions: readonly TopicPartition[]): Promise<void> {
    for (const partition of partitions) {
      const owned = new OwnedPartition(partition)
      this.#partitions.set(partitionName(partition), owned)
      this.#updatePause(owned)
    }
    if ((this.#options.consumer?.offsetReset ?? 'earliest') === 'earliest') return
    // A reset to the end of a retry topic would skip the records that have already failed.
    const retrying = partitions.filter(({ topic }) => this.#runner.retryTopics.includes(topic))
    const unread = without(retrying, await this.#consumer.committed(retrying))
    for (const partition of unread) this.#seekIfOwned(partition, 'earliest')
  }

  /** The partition may have been lost since the consumer reported it. */
  #seekIfOwned({ topic, partition }: TopicPartition, offset: number | 'earliest'): void {
    const isOwned = this.#consumer.assignment.some(
      (one) => one.topic === topic && one.partition === partition,
    )
    if (isOwned) this.#consumer.seek({ topic, partition, offset })
  }

  async #onRevoked(partitions: readonly OwnedPartition[]): Promise<void> {
    await this.#drain(partitions)
    await this.#commit(partitions)
    this.#remove(partitions)
  }

  /** Waits for the running handlers, so that a key never runs twice at once if its partition comes back. */
  async #onLost(partitions: readonly OwnedPartition[]): Promise<void> {
    this.#abort(partitions)
    await this.#drain(partitions)
    this.#remove(partitions)
  }

  #abort(partitions: readonly OwnedPartition[]): void {
    for (const owned of partitions) owned.limit = 0
    this.#scheduler.prune()
    for (const owned of partitions) {
      owned.lost.abort()
      owned.drain()
    }
  }

  async #drain(partitions: readonly OwnedPartition[]): Promise<void> {
    for (const owned of partitions) owned.drain()
    for (;;) {
      this.#scheduler.prune()
      if (this.#progress.isClosed || partitions.every(({ pendingCount }) => pendingCount === 0)) return
      await this.#progress.wait()
    }
  }

  #remove(partitions: readonly OwnedPartition[]): void {
    for (const owned of partitions) {
      owned.delay?.cancel()
      this.#partitions.delete(partitionName(owned))
    }
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    this.#stop()
  }

  #stop(): void {
    for (const owned of this.#partitions.values()) owned.drain()
    this.#stopping.abort()
  }
}
