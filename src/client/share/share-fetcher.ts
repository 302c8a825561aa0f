/** Joins a share group, keeps a session with each leader of its assignment, and queues the acquired records. */

import { bestEffort } from '../../common/errors.ts'
import { alterConfigs } from '../admin/configs.ts'
import type { Cluster } from '../cluster.ts'
import { BackgroundErrors } from '../consumer/background-errors.ts'
import { DecodeError } from '../consumer/consumer-record.ts'
import { TopicWatcher } from '../consumer/topic-watcher.ts'
import { Condition } from '../group/condition.ts'
import { blameOfFailure } from '../processing/failed-records.ts'
import { type RecordReader, recordReader } from '../processing/record-reader.ts'
import type { SharePartition } from './acknowledgements.ts'
import type { RecordLock } from './record-lock.ts'
import { ShareMembership } from './share-membership.ts'
import { type ShareConfig, type ShareOptions, shareConfig } from './share-options.ts'
import { ShareRecord } from './share-record.ts'
import { type SessionOwner, ShareSession } from './share-session.ts'

const METADATA_MAX_AGE_MS = 30_000
const EXPIRY_CHECK_INTERVAL_MS = 250
/** For the sessions, and again for leaving the group. */
const CLOSE_TIMEOUT_MS = 5_000
const DECODE_REMEDY = 'fix the serializer, or set onDecodeError to reject such records'

export class ShareFetcher<Key, Value> implements SessionOwner {
  readonly cluster: Cluster
  readonly config: ShareConfig
  readonly errors: BackgroundErrors
  /** Notified when records arrive, a fetch ends or an error is pending. Closed by `close`. */
  readonly changed: Condition
  readonly #wanted: () => number
  readonly #read: RecordReader<Key, Value>
  readonly #topics: TopicWatcher
  readonly #membership: ShareMembership
  readonly #sessions = new Map<number, ShareSession>()
  readonly #running: Promise<void>[] = []
  #ready: RecordLock[] = []
  #isStarted = false

  /**
   * `wanted` returns how many records should be ready. Every broker is offered the whole shortfall, because a share
   * that is reserved for an idle broker would be missing at a busy one.
   */
  constructor(cluster: Cluster, options: ShareOptions<Key, Value>, wanted: () => number) {
    const config = shareConfig(options)
    const errors = new BackgroundErrors(cluster.world, config, () => this.changed.notify())
    this.cluster = cluster
    this.config = config
    this.errors = errors
    this.changed = new Condition(cluster.world.clock)
    this.#wanted = wanted
    this.#read = recordReader(options, DECODE_REMEDY)
    this.#topics = new TopicWatcher(
      {
        cluster,
        config: { ...config, metadataMaxAgeMs: METADATA_MAX_AGE_MS },
        errors,
        assignment: { states: [] },
      },
      () => this.#route(),
    )
    this.#membership = new ShareMembership(cluster, {
      groupId: config.groupId,
      rack: config.rack ?? null,
      topics: this.#topics.names,
      onAssignment: () => this.#route(),
      onContact: (error) =>
        error === null ? errors.onSuccess(this.#membership) : errors.onFailure(this.#membership, error),
    })
  }

  get memberId(): string {
    return this.#membership.memberId
  }

  /** True if no record is ready or on its way. */
  get isDrained(): boolean {
    return this.#ready.length === 0 && ![...this.#sessions.values()].some(({ isFetching }) => isFetching)
  }

  /** Call this whenever `wanted` has grown. The first call joins the group. */
  request(): void {
    if (!this.#isStarted) this.#start().catch((error: unknown) => this.errors.reportFatal(error))
    for (const session of this.#sessions.values()) session.notify()
  }

  /** Removes up to `count` ready records, and starts their `maxProcessingMs`. */
  take(count: number): RecordLock[] {
    const taken: RecordLock[] = []
    while (taken.length < count && this.#ready.length > 0)
      for (const lock of this.#ready.splice(0, count - taken.length)) if (lock.isHeld) taken.push(lock)
    this.restartProcessing(taken)
    return taken
  }

  restartProcessing(locks: readonly RecordLock[]): void {
    const releaseAtMs = this.cluster.world.clock.monotonicMs() + this.config.maxProcessingMs
    for (const lock of locks) lock.releaseAtMs = releaseAtMs
  }

  /** Makes records ready again. Unlike a release, that uses up none of their deliveries. */
  putBack(locks: readonly RecordLock[]): void {
    this.#ready = locks.concat(this.#ready)
  }

  /** Returns null if `onDecodeError` has rejected the record. */
  async deserialize(lock: RecordLock): Promise<ShareRecord<Key, Value> | null> {
    try {
      return new ShareRecord(lock, await this.#read(lock.record))
    } catch (error) {
      if (!(error instanceof DecodeError) || this.config.onDecodeError === undefined) throw error
      if (blameOfFailure(error) !== 'record') throw error
      await this.config.onDecodeError(error)
      void lock.acknowledge('reject')
      return null
    }
  }

  demand(): number {
    return Math.max(0, this.#wanted() - this.#ready.length)
  }

  onFetched(locks: readonly RecordLock[]): void {
    if (locks.length > 0) this.#ready = this.#ready.concat(locks)
    this.changed.notify()
  }

  onResult(partition: SharePartition, error: unknown): void {
    if (error === null) {
      this.errors.onSuccess(partition)
      return
    }
    this.cluster.forget(partition.topic)
    this.#topics.requestRefresh()
    this.errors.onFailure(partition, error)
  }

  /** The sessions end first, because a broker drops the session of a member that has left. */
  async close(signal?: AbortSignal): Promise<void> {
    this.changed.close()
    this.#topics.close()
    this.#ready = []
    for (const session of this.#sessions.values()) session.close()
    // The locks of a session that stays open expire.
    await bestEffort(
      new Condition(this.cluster.world.clock).race(Promise.all(this.#running), CLOSE_TIMEOUT_MS, signal),
    )
    for (const session of this.#sessions.values()) session.destroy()
    await this.#membership.leave(signal?.aborted ? EXPIRY_CHECK_INTERVAL_MS : CLOSE_TIMEOUT_MS)
  }

  async #start(): Promise<void> {
    this.#isStarted = true
    const { groupId: name, offsetReset } = this.config
    if (offsetReset !== undefined) {
      const set = { 'share.auto.offset.reset': offsetReset }
      await this.changed.race(alterConfigs(this.cluster, [{ type: 'group', name, set }], {}))
    }
    await Promise.all([this.#topics.run(), this.#membership.run(), this.#expireLocks()])
  }

  async #expireLocks(): Promise<void> {
    while (!this.changed.isClosed) {
      await this.changed.sleep(EXPIRY_CHECK_INTERVAL_MS)
      const nowMs = this.cluster.world.clock.monotonicMs()
      for (const session of this.#sessions.values()) session.expireLocks(nowMs)
    }
  }

  /** Gives each assigned partition to the session with its leader. */
  #route(): void {
    if (this.changed.isClosed) return
    const routed = this.#membership.assignment.flatMap(({ topicId, partition }) => {
      const topic = this.#topics.nameOf(topicId)
      const partitions = topic === undefined ? [] : (this.#topics.get(topic)?.partitions ?? [])
      const leaderId = partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId ?? -1
      if (topic !== undefined && leaderId >= 0) return [{ topicId, topic, partition, leaderId }]
      this.#topics.requestRefresh()
      return []
    })
    const byLeader = Map.groupBy(routed, ({ leaderId }) => leaderId)
    for (const nodeId of byLeader.keys()) {
      if (this.#sessions.has(nodeId)) continue
      const session = new ShareSession(this, nodeId)
      this.#sessions.set(nodeId, session)
      this.#running.push(session.run().catch((error: unknown) => this.errors.reportFatal(error)))
    }
    for (const [nodeId, session] of this.#sessions) session.assign(byLeader.get(nodeId) ?? [])
  }
}
