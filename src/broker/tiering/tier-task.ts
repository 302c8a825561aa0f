/**
 * What a leader does for its partition's tiered storage, one step at a time: it creates or removes the state, applies the
 * retention of both tiers, and uploads closed segments.
 *
 * A step plans from the committed state alone, so any leader can continue after a failure at any point.
 */

import { assert } from '../../common/assert.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import { withoutLostRange } from '../../coordination/tiering/segment-needs.ts'
import {
  directoryOf,
  emptyTier,
  type OffsetRange,
  type TierState,
  withManifest,
  withStart,
} from '../../coordination/tiering/tier-state.ts'
import { type RemoteSegment, tierKeys } from '../../protocol/stored/tier.ts'
import { randomUuid } from '../../runtime/random.ts'
import { spliceSegments } from '../../storage/tiering/manifest-rebuild.ts'
import { mayExpire, planTotalRetention } from '../../storage/tiering/total-retention.ts'
import { raiseConflict } from '../object-store/bucket-commits.ts'
import { RetryableBackupError } from '../object-store/errors.ts'
import type { Partition } from '../partitions/partition.ts'
import { Adoption } from './adoption.ts'
import type { TierEnvironment } from './environment.ts'
import { SegmentUpload } from './segment-upload.ts'

type Step = () => Promise<void>

/** A topic's own configs cannot have both, but a default of the cluster can change beneath it. */
function refuseCompacted(): Promise<void> {
  return Promise.reject(
    new Error('A tiered topic is compacted because of log.cleanup.policy. Set cleanup.policy=delete for it'),
  )
}

export class TierTask {
  readonly #env: TierEnvironment
  readonly #partition: Partition
  readonly #leaderEpoch: number
  #retentionDueMs = 0

  constructor(env: TierEnvironment, partition: Partition) {
    this.#env = env
    this.#partition = partition
    this.#leaderEpoch = partition.leaderEpoch
  }

  /** A task lasts for one leader epoch. */
  get isOver(): boolean {
    return !this.#partition.isElected || this.#partition.leaderEpoch !== this.#leaderEpoch
  }

  /** Null if there is nothing to do. */
  nextStep(): Step | null {
    if (this.isOver) return null
    const { log, records, topic, isLeader } = this.#partition
    const { state } = records
    const { tiering, compacts } = log.config
    if (tiering === null || isInternalTopic(topic)) return state === null ? null : () => this.#remove()
    if (this.#env.owner.id === null) return () => this.#env.owner.claim()
    if (state?.isUnsure) return () => this.#adopt(state)
    if (!isLeader || log.isOffline) return null
    if (state === null) return compacts ? refuseCompacted : () => this.#create()

    if (log.logStartOffset > state.endOffset) return () => this.#skipGap()
    if (this.#env.services.world.calendar.monotonicMs() >= this.#retentionDueMs)
      return () => this.#applyRetention(state)
    const lost = state.lostRanges?.find(
      ([, toOffset]) => toOffset > log.logStartOffset && toOffset <= log.lastStableOffset,
    )
    if (lost !== undefined) return () => this.#uploadAgain(state, lost)
    const boundOffset = log.segmentAt(log.lastStableOffset).baseOffset
    if (tiering.copies && boundOffset > state.endOffset)
      return compacts ? refuseCompacted : () => this.#upload(state, boundOffset)
    const isInherited = state.manifestKey?.startsWith(tierKeys.owner(this.#env.owner.id)) === false
    return isInherited ? () => this.#copyManifest(state) : null
  }

  /** Needs only the controller, and may run beside a step. */
  commitStart(offset: number): Promise<void> {
    return this.#commit((state) => state && withStart(state, offset))
  }

  #commit(update: (state: TierState | null) => TierState | null): Promise<void> {
    return this.#env.committer.commit(this.#partition, this.#leaderEpoch, update)
  }

  async #create(): Promise<void> {
    await this.#commit((state) => state ?? emptyTier(this.#partition.log.logStartOffset))
  }

  /** Only `remote.log.delete.on.disable` lets a topic get here. */
  async #remove(): Promise<void> {
    await this.#commit((state) => (this.#partition.log.config.tiering === null ? null : state))
  }

  async #adopt(state: TierState): Promise<void> {
    const { topic, index: partition, isLeader, log } = this.#partition
    const adoption = new Adoption(this.#env, this.#partition, state)
    // A replica that already leads may have given the uploaded offsets to other records.
    const adopted = isLeader ? adoption.unchanged : await adoption.run()
    const key = adopted.manifestKey === state.manifestKey ? null : adopted.manifestKey
    // First, so that an operator has checked the retention before it applies to the adopted records.
    if (key !== null && Math.max(log.config.retentionMs, log.config.retentionBytes) >= 0)
      await raiseConflict(this.#env.services, { kind: 'unknown-history', key })
    await this.#commit((current) => (current?.isUnsure ? adopted : current))

    if (key !== null)
      this.#env.services.world.log.warn(
        `Adopted uploads of ${topic}-${partition} that the metadata lacked. Tiered storage has its offsets [${adopted.startOffset}, ${adopted.endOffset})`,
        { topic, partition },
      )
  }

  /** The segments before the gap stay, because they may be the last copy of their records. */
  async #skipGap(): Promise<void> {
    const { topic, index: partition, log } = this.#partition
    await this.#commit((state) => {
      const { logStartOffset } = log
      if (state === null || logStartOffset <= state.endOffset) return state
      if (state.manifestKey === null) return withStart(state, logStartOffset)

      const gap = `[${state.endOffset}, ${logStartOffset})`
      this.#env.services.world.log.error(
        `The offsets ${gap} of ${topic}-${partition} are neither in its log nor in tiered storage, and consumers skip them`,
        { topic, partition },
      )
      return { ...state, endOffset: logStartOffset, leaderEpoch: -1 }
    })
  }

  async #applyRetention(state: TierState): Promise<void> {
    const { services, reader } = this.#env
    const { calendar } = services.world
    const { log } = this.#partition
    // If this fails, uploads get their turn first.
    this.#retentionDueMs =
      calendar.monotonicMs() + services.settings.number('remote.log.manager.task.interval.ms')
    // The lost history may have had a longer retention. Without uploads, only this retention frees the disk.
    if (bucketEntry(services.quorum.image, 'conflict') !== null && log.config.tiering?.copies) return
    if (!mayExpire(state, log.retentionInput(calendar.wallMs()))) return

    const segments = await reader.fetchManifest(state.manifestKey)
    const startOffset = planTotalRetention(state, segments, log.retentionInput(calendar.wallMs(), true))
    const kept = segments.filter(({ endOffset }) => endOffset > startOffset)
    const isEmptied = kept.length === 0 && segments.length > 0
    await this.commitStart(isEmptied ? Math.max(startOffset, state.endOffset) : startOffset)
    if (!isEmptied && kept.length < segments.length)
      await this.#commitManifest(state, await this.#env.owner.check(), kept)
  }

  async #upload(state: TierState, boundOffset: number): Promise<void> {
    const ownerId = await this.#env.owner.check()
    const before = await this.#env.reader.fetchManifest(state.manifestKey)
    const added = await this.#uploadRange(state, ownerId, state.endOffset, boundOffset)
    await this.#commitManifest(state, ownerId, [...before, ...added])
  }

  /** The log still has offsets that an operator gave up, because their objects could not be repaired in place. */
  async #uploadAgain(state: TierState, [lostOffset, boundOffset]: OffsetRange): Promise<void> {
    const ownerId = await this.#env.owner.check()
    const before = await this.#env.reader.fetchManifest(state.manifestKey)
    const fromOffset = Math.max(lostOffset, this.#partition.log.logStartOffset)
    const added = await this.#uploadRange(state, ownerId, fromOffset, boundOffset)
    const toOffset = (added.at(-1) as RemoteSegment).endOffset

    await this.#commitManifest(state, ownerId, spliceSegments(before, added), (current) => ({
      lostRanges: withoutLostRange(current, [fromOffset, toOffset]),
      spliceCount: (current.spliceCount ?? 0) + 1,
    }))
  }

  async #uploadRange(
    state: TierState,
    ownerId: string,
    fromOffset: number,
    boundOffset: number,
  ): Promise<RemoteSegment[]> {
    const added = await new SegmentUpload(this.#env, this.#partition, {
      directory: this.#directoryOf(ownerId, state),
      revision: state.revision + 1,
      leaderEpoch: this.#leaderEpoch,
      fromOffset,
      boundOffset,
    }).run()
    assert(added[0]?.baseOffset === fromOffset, 'an upload begins where the committed segments lack records')
    return added
  }

  /** A restored cluster begins with a manifest of its source, which deletes it after its next upload. */
  async #copyManifest(state: TierState): Promise<void> {
    const ownerId = await this.#env.owner.check()
    await this.#commitManifest(state, ownerId, await this.#env.reader.fetchManifest(state.manifestKey))
  }

  async #commitManifest(
    base: TierState,
    ownerId: string,
    segments: readonly RemoteSegment[],
    changesOf?: (current: TierState) => Partial<TierState>,
  ): Promise<void> {
    const { services, store, reader, owner } = this.#env
    assert(
      segments.every(({ baseOffset }, index) => baseOffset >= (segments[index - 1]?.endOffset ?? 0)),
      'the segments of a manifest are in order, and do not overlap',
    )
    const revision = base.revision + 1
    const key = tierKeys.manifest(
      this.#directoryOf(ownerId, base),
      revision,
      randomUuid(services.world.random),
    )
    await store.writeManifest(key, segments)
    await owner.check()

    reader.onManifestWritten(key, segments)
    await this.#commit((state) => {
      // The objects were written for the next revision of this very state, and a sweep may delete them after any other.
      const isSame = state?.generation === base.generation && state.revision === base.revision
      if (!isSame || owner.id !== ownerId)
        throw new RetryableBackupError('The state changed during the upload')
      return { ...withManifest(state, revision, key, segments), ...changesOf?.(state) }
    })
  }

  #directoryOf(ownerId: string, state: TierState): string {
    return directoryOf(ownerId, { topicId: this.#partition.topicId, partition: this.#partition.index, state })
  }
}
