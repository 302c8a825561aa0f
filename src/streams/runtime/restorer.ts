/**
 * Copies changelogs into backends, for standby tasks and for active tasks that are about to start. It has its own consumer and
 * loop, so running tasks go on.
 *
 * Progress is the consumer's position and not the last record, because markers, aborted records and compaction leave gaps.
 */

import { type ConsumerBatch, PartitionError } from '../../client/index.ts'
import { type Cluster, Condition, Consumer, isRetriableError, partitionName } from '../../client/internal.ts'
import { fromBuffer } from '../encoding/bytes.ts'
import { RESET_ADVICE, StateError } from '../errors.ts'
import type { Write } from '../state/backend.ts'
import { fetchOffsets } from '../topics/catalog.ts'
import { TOMBSTONE_RETENTION_MS } from '../topics/internal-topics.ts'
import type { StreamsEvent } from './events.ts'
import type { StorePartition } from './local-state.ts'

interface Followed {
  readonly store: StorePartition
  /** The changelog is known to reach this far, even if a deposed leader reports less. Null without a commit that says so. */
  readonly endOffsetMin: number | null
  /** Why it cannot start, and when to look again. */
  obstacle: { readonly reason: string; readonly retryAtMs: number } | null
  /** The high watermark after `follow` was called. Null until it is looked up. */
  endOffset: number | null
  position: number
  lag: number | null
  /** When progress was last reported. Null once the restore has finished. */
  reportedMs: number | null
}

const POLL_MS = { restoring: 5, following: 100 } as const
const REPORT_INTERVAL_MS = 1_000
const OBSTACLE_RETRY_MS = 1_000

export class Restorer {
  readonly #cluster: Cluster
  readonly #consumer: Consumer
  readonly #onEvent: (event: StreamsEvent) => void
  readonly #discardState: readonly string[]
  readonly #changed: Condition
  readonly #followed = new Map<string, Followed>()
  #interrupt = new AbortController()

  /** The stores in `discardState` are rebuilt from whatever their changelogs still have. */
  constructor(
    cluster: Cluster,
    onEvent: (event: StreamsEvent) => void,
    discardState: readonly string[] = [],
  ) {
    this.#discardState = discardState
    this.#cluster = cluster
    this.#onEvent = onEvent
    this.#changed = new Condition(cluster.world.clock)
    const options = { offsetReset: 'none', maxPollRecords: 2_000, fetchMaxWaitMs: POLL_MS.following } as const
    this.#consumer = new Consumer(cluster, { ...options, retryTimeoutMs: Number.POSITIVE_INFINITY })
  }

  /** Starts a restore to the changelog's current end, and keeps following it afterwards. */
  follow(store: StorePartition, endOffsetMin: number | null = null): void {
    const followed = {
      store,
      endOffsetMin,
      obstacle: null,
      endOffset: null,
      position: 0,
      lag: null,
      reportedMs: Number.NEGATIVE_INFINITY,
    }
    this.#followed.set(partitionName(store), followed)
    this.#changed.notify()
    this.#interrupt.abort()
  }

  /** Nothing is written to the backend after this call. */
  unfollow(store: StorePartition): void {
    if (this.#followed.delete(partitionName(store))) this.#assign()
  }

  isFollowing(store: StorePartition): boolean {
    return this.#followed.has(partitionName(store))
  }

  isRestored(store: StorePartition): boolean {
    return this.#followed.get(partitionName(store))?.reportedMs === null
  }

  /** In offsets. Null if it is unknown. */
  lagOf(store: StorePartition): number | null {
    return this.#followed.get(partitionName(store))?.lag ?? null
  }

  /** What the restore waits for. Null if the store is not restoring. */
  waitOf(store: StorePartition): string | null {
    const followed = this.#followed.get(partitionName(store))
    if (followed === undefined || followed.reportedMs === null) return null
    const { obstacle, endOffset } = followed
    const changelog = `changelog ${partitionName(store)}`
    if (obstacle === null)
      return `it waits for ${changelog}${endOffset === null ? '' : ` to reach offset ${endOffset}`}, to restore its store`
    return `${changelog} ${obstacle.reason}, so it cannot rebuild the store. Local state is untouched, and may be the last copy: run the task where that is. Or continue without the lost data with discardState: ["${store.definition.name}"], or ${RESET_ADVICE}`
  }

  discard({ definition, partition, backend }: StorePartition, reason: string): void {
    this.#onEvent({ type: 'state-discarded', store: definition.name, partition, reason })
    backend.clear()
  }

  /** Resolves after `close`. */
  async run(): Promise<void> {
    while (!this.#changed.isClosed) {
      if (this.#followed.size === 0) await this.#changed.wait()
      else await this.#step().catch((error: unknown) => this.#onError(error))
    }
  }

  async close(): Promise<void> {
    this.#followed.clear()
    this.#changed.close()
    await this.#consumer.close()
  }

  async #step(): Promise<void> {
    this.#interrupt = new AbortController()
    const { signal } = this.#interrupt
    await this.#startNew()

    const isRestoring = [...this.#followed.values()].some(({ reportedMs }) => reportedMs !== null)
    const batches = await this.#consumer
      .poll({ timeoutMs: isRestoring ? POLL_MS.restoring : POLL_MS.following, signal })
      .catch((error: unknown) => {
        if (error !== signal.reason) throw error
        return []
      })

    for (const batch of batches) this.#apply(batch)
    for (const { position, lag, ...partition } of this.#consumer.progress()) {
      const followed = this.#started(partitionName(partition))
      if (followed === undefined) continue
      followed.position = position ?? 0
      followed.lag = lag ?? Math.max(0, followed.endOffset - followed.position)
      this.#report(followed)
    }
  }

  #started(name: string): (Followed & { endOffset: number }) | undefined {
    const followed = this.#followed.get(name)
    return followed?.endOffset === null
      ? undefined
      : (followed as (Followed & { endOffset: number }) | undefined)
  }

  /** A partition without a leader is tried again in the next step. */
  async #startNew(): Promise<void> {
    const nowMs = this.#cluster.world.clock.monotonicMs()
    const pending = [...this.#followed.values()].filter(
      ({ endOffset, obstacle }) => endOffset === null && (obstacle === null || obstacle.retryAtMs <= nowMs),
    )
    if (pending.length === 0) return
    const stores = pending.map(({ store }) => store)
    const [starts, ends] = await Promise.all([
      fetchOffsets(this.#cluster, stores, 'earliest'),
      fetchOffsets(this.#cluster, stores, 'latest'),
    ])

    for (const followed of pending) {
      const { store } = followed
      const startOffset = starts.get(partitionName(store))
      const endOffset = ends.get(partitionName(store))
      if (startOffset === undefined || endOffset === undefined) continue
      if (this.#followed.get(partitionName(store)) !== followed) continue

      const problem = this.#problemOf(store, startOffset, endOffset)
      const reason = this.#gapOf(followed, problem, startOffset, endOffset)
      followed.obstacle = reason === null ? null : { reason, retryAtMs: nowMs + OBSTACLE_RETRY_MS }
      if (reason !== null) continue

      followed.endOffset = Math.max(endOffset, followed.endOffsetMin ?? 0)
      if (problem !== null) this.discard(store, problem)
      this.#assign()
      this.#consumer.seek({ ...store, offset: store.backend.checkpoint?.offset ?? 'earliest' })
    }

    if (Math.min(starts.size, ends.size) < pending.length) await this.#changed.sleep(POLL_MS.following)
  }

  /** What the changelog has lost, if the store would have to be rebuilt from it. */
  #gapOf(
    { store, endOffsetMin }: Followed,
    problem: string | null,
    startOffset: number,
    endOffset: number,
  ): string | null {
    const { checkpoint } = store.backend
    if (checkpoint !== null && problem === null) return null
    const isAhead = checkpoint?.topicId === store.topicId && checkpoint.offset > endOffset
    // The committed offsets need only as much of the changelog as their commit has recorded.
    if (isAhead && (endOffsetMin ?? Number.POSITIVE_INFINITY) > endOffset)
      return `ends at offset ${endOffset}, and had ${checkpoint.offset} (delete the topic before you use discardState)`
    const mayLose = this.#discardState.includes(store.definition.name)
    return startOffset > 0 && !mayLose ? `has lost its records before offset ${startOffset}` : null
  }

  /** Why the local state cannot be continued. */
  #problemOf(
    { backend: { checkpoint }, topicId }: StorePartition,
    startOffset: number,
    endOffset: number,
  ): string | null {
    if (checkpoint === null) return null
    if (checkpoint.topicId !== topicId) return 'its changelog was deleted and created again'
    if (checkpoint.offset > endOffset) return 'it is ahead of its changelog'
    if (checkpoint.offset < startOffset) return 'its changelog no longer has its offset'
    // One offset may be the marker of its own last transaction.
    const isBehind = checkpoint.offset + 1 < endOffset
    const isOld = this.#cluster.world.clock.wallMs() - checkpoint.wallMs > TOMBSTONE_RETENTION_MS
    return isBehind && isOld ? 'it is so old that compaction may have removed deletions since' : null
  }

  #assign(): void {
    if (this.#changed.isClosed) return
    const started = [...this.#followed.values()].filter(({ endOffset }) => endOffset !== null)
    this.#consumer.assign(started.map(({ store: { topic, partition } }) => ({ topic, partition })))
  }

  #apply(batch: ConsumerBatch): void {
    const store = this.#started(partitionName(batch))?.store
    if (store === undefined) return
    const writes = batch.records.flatMap(({ key, value }): Write[] =>
      key === null ? [] : [[fromBuffer(key), value && fromBuffer(value)]],
    )
    store.backend.write(writes, {
      topicId: store.topicId,
      offset: batch.nextOffset,
      wallMs: this.#cluster.world.clock.wallMs(),
    })
  }

  #report(followed: Followed & { endOffset: number }): void {
    const { store, position: offset, endOffset, reportedMs } = followed
    const nowMs = this.#cluster.world.clock.monotonicMs()
    const isDone = offset >= endOffset
    if (reportedMs === null || (!isDone && nowMs - reportedMs < REPORT_INTERVAL_MS)) return
    followed.reportedMs = isDone ? null : nowMs
    if (endOffset > 0)
      this.#onEvent({
        type: 'restore',
        store: store.definition.name,
        partition: store.partition,
        offset,
        endOffset,
      })
  }

  async #onError(error: unknown): Promise<void> {
    if (this.#changed.isClosed) return
    if (isRetriableError(error)) return await this.#changed.sleep(POLL_MS.following)
    if (!(error instanceof PartitionError) || error.code !== 'OFFSET_OUT_OF_RANGE') throw error

    const followed = this.#followed.get(partitionName(error))
    if (followed === undefined) return
    const { store, endOffsetMin } = followed
    if (store.backend.checkpoint === null)
      throw new StateError(`Cannot restore ${store.definition.name}: ${error.message}`)
    // Starting again compares the local state with what the changelog has now.
    this.unfollow(store)
    this.follow(store, endOffsetMin)
    await this.#changed.sleep(POLL_MS.following)
  }
}
