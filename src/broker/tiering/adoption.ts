/**
 * Finds in the bucket the uploads that continue a partition, after `sluice recover` or on disks that were rolled back.
 *
 * The newest upload need not have been committed. It still has only records that were below a last stable offset.
 */

import { assert } from '../../common/assert.ts'
import { deletedGenerations, generationName } from '../../coordination/object-store/bucket-state.ts'
import { isPinned } from '../../coordination/tiering/sweep-plan.ts'
import { emptyTier, type TierState, withManifest, withStart } from '../../coordination/tiering/tier-state.ts'
import { leaderEpoch } from '../../protocol/records/batch.ts'
import { parseTierKeys, type RemoteSegment, type TierObject, tierKeys } from '../../protocol/stored/tier.ts'
import { randomUuid } from '../../runtime/random.ts'
import { ageStartMs, type RetainedSegment } from '../../storage/cleanup/retention-plan.ts'
import { nullIfLost } from '../../storage/object-store/blocks.ts'
import { readIntactCopy } from '../../storage/scrub/intact-copy.ts'
import {
  agreesWith,
  describeSegment,
  fetchSegments,
  placeholderFor,
} from '../../storage/tiering/manifest-rebuild.ts'
import { readBatchesFrom } from '../../storage/tiering/segment-comparison.ts'
import type { Partition } from '../partitions/partition.ts'
import type { TierEnvironment } from './environment.ts'
import { saveLocalCopies } from './local-copies.ts'

/** A state to continue with, and the segments of its manifest. */
interface Candidate {
  readonly state: TierState
  readonly segments: readonly RemoteSegment[]
}

/** Grouped by a number, highest first. */
function descending(
  objects: readonly TierObject[],
  field: 'generation' | 'revision',
): Iterable<TierObject[]> {
  const sorted = objects.toSorted((a, b) => b[field] - a[field])
  return Map.groupBy(sorted, (object) => object[field]).values()
}

/** The manifest records where retention had arrived. */
function candidateOf(
  base: TierState,
  revision: number,
  key: string,
  segments: readonly RemoteSegment[],
): Candidate {
  const { baseOffset } = segments[0] as RemoteSegment
  return { state: withStart(withManifest(base, revision, key, segments), baseOffset), segments }
}

export class Adoption {
  readonly #env: TierEnvironment
  readonly #partition: Partition
  readonly #prefersLog: boolean
  /** The state if nothing is adopted. */
  readonly unchanged: TierState

  constructor(env: TierEnvironment, partition: Partition, state: TierState) {
    this.#env = env
    this.#partition = partition
    this.#prefersLog = state.prefersLog === true
    this.unchanged = { ...state, isUnsure: false, prefersLog: undefined }
  }

  /** Returns the state to continue with. What it does not adopt stays in the bucket, and the sweep reports it. */
  async run(): Promise<TierState> {
    const { owner, store, services } = this.#env
    const { unchanged } = this
    const prefix = tierKeys.partition(await owner.check(), this.#partition.topicId, this.#partition.index)
    const deleted = deletedGenerations(services.quorum.image)
    // A later generation began with the deletion of this one's records.
    const isLater = ({ generation }: TierObject): boolean =>
      generation > unchanged.generation && !(this.#prefersLog && unchanged.manifestKey !== null)
    const objects = parseTierKeys(await store.objects.list(prefix)).filter(
      (object) =>
        object.generation === unchanged.generation ||
        (isLater(object) && !deleted.has(generationName(object))),
    )

    for (const listed of descending(objects, 'generation')) {
      const { generation } = listed[0] as TierObject
      const base = generation === unchanged.generation ? unchanged : { ...emptyTier(0), generation }
      const found = await this.#findManifest(base, listed)
      const adopted = (await this.#extend(found?.state ?? base, listed)) ?? found
      if (adopted === null) continue
      assert(adopted.state.endOffset >= base.endOffset, 'an adoption keeps every committed upload')
      return await saveLocalCopies(this.#env, this.#partition, adopted, listed)
    }
    return unchanged
  }

  /** Any attempt at the newest revision may be the committed one, and the longest has all of its offsets. */
  async #findManifest(base: TierState, listed: readonly TierObject[]): Promise<Candidate | null> {
    const present = new Set(listed.map(({ key }) => key))
    // A copy may have deleted records whose objects are still there. Its segments are then adopted without its manifest.
    const keepsStart =
      this.#prefersLog &&
      listed.some((one) => one.baseOffset <= base.startOffset && isPinned(one, base) && !one.isManifest)
    const manifests = listed.filter(({ isManifest, revision }) => isManifest && revision > base.revision)
    for (const attempts of descending(manifests, 'revision')) {
      const candidates: Candidate[] = []
      for (const { key, revision } of attempts) {
        const segments = await this.#env.store.readManifest(key).catch(nullIfLost)
        const candidate = segments && candidateOf(base, revision, key, segments)
        if (keepsStart && candidate !== null && candidate.state.startOffset > base.startOffset) continue
        if (candidate !== null && (await this.#continues(base, candidate))) candidates.push(candidate)
      }

      // A sweep may have deleted the segments of a failed attempt.
      const missingCount = ({ segments }: Candidate): number =>
        segments.filter((segment) => !present.has(tierKeys.segment(segment))).length
      candidates.sort((a, b) => missingCount(a) - missingCount(b) || b.state.endOffset - a.state.endOffset)
      if (candidates[0] !== undefined) return candidates[0]
    }
    return null
  }

  /** Adds the segments whose manifest is lost, or was never written. Null if there are none, or the bucket is full. */
  async #extend(base: TierState, listed: readonly TierObject[]): Promise<Candidate | null> {
    const { store, services } = this.#env
    const nowMs = services.world.calendar.wallMs()
    const added = await this.#findLaterSegments(base, listed, nowMs)
    const last = added.pop()
    const lastBatch = last && (await this.#readBatch([last], last.endOffset - 1))
    const before = lastBatch && (await fetchSegments(store, base, nowMs).catch(nullIfLost))
    if (!last || !lastBatch || !before) return null

    const segments = [...before, ...added, { ...last, leaderEpoch: leaderEpoch(lastBatch, 0) }]
    const revision = listed.reduce((max, object) => Math.max(max, object.revision), 0)
    const key = tierKeys.manifest(last.directory, revision, randomUuid(services.world.random))
    const candidate = candidateOf(base, revision, key, segments)
    if (!(await this.#continues(base, candidate))) return null
    return await store.writeManifest(key, segments).then(
      () => candidate,
      () => null,
    )
  }

  async #findLaterSegments(
    base: TierState,
    listed: readonly TierObject[],
    nowMs: number,
  ): Promise<RemoteSegment[]> {
    const { logStartOffset, logEndOffset } = this.#partition.log
    const later = listed
      .filter(({ revision, endOffset }) => revision > base.revision && endOffset > base.endOffset)
      .sort((a, b) => a.baseOffset - b.baseOffset || b.endOffset - a.endOffset)
    // Tiering may have begun at any offset, but nothing records that the log's records were deleted.
    const firstOffset = later[0]?.baseOffset ?? 0
    let nextOffset =
      base.endOffset || (logEndOffset === 0 ? firstOffset : Math.min(firstOffset, logStartOffset))

    const segments: RemoteSegment[] = []
    for (const object of later) {
      // A lost segment must not cost the later ones, unless the log has records of its own for the gap.
      const followsGap = object.baseOffset > nextOffset && nextOffset >= logEndOffset
      if (object.baseOffset !== nextOffset && !followsGap) continue
      const segment = await describeSegment(this.#env.store, object, nowMs).catch(nullIfLost)
      if (segment === null) continue
      if (followsGap) segments.push(placeholderFor(nextOffset, object.baseOffset, segment))
      segments.push(segment)
      nextOffset = segment.endOffset
    }
    return segments
  }

  async #continues(base: TierState, { state, segments }: Candidate): Promise<boolean> {
    const shared = segments.filter(({ baseOffset }) => baseOffset < base.endOffset)
    const sharedEndOffset = shared.at(-1)?.endOffset ?? base.endOffset
    const straddles = sharedEndOffset > base.endOffset
    // A state without a leader epoch may have skipped a gap, and then ends above its last segment.
    const lacksUploads = sharedEndOffset < base.endOffset && base.leaderEpoch >= 0
    if (straddles || lacksUploads || !agreesWith(base, shared)) return false
    if (!this.#prefersLog) return true

    // Logs that have the same batch at an offset are equal up to there.
    const { log } = this.#partition
    const toOffset = Math.min(log.logEndOffset, state.endOffset)
    if (state.startOffset > Math.max(base.startOffset, log.logStartOffset) && !this.#hasExpiredBelow(state))
      return false
    if (toOffset <= Math.max(log.logStartOffset, base.endOffset, state.startOffset)) return true
    const own = await readIntactCopy(log, { fromOffset: toOffset - 1, toOffset }, 1)
    return own !== null && (await this.#readBatch(segments, toOffset - 1))?.equals(own.records) === true
  }

  /** Whether this cluster's own retention explains the start offset. A copy's DeleteRecords must not reach the log. */
  #hasExpiredBelow({ startOffset, sizeBytes }: TierState): boolean {
    const { log } = this.#partition
    const { nowMs, config, segments } = log.retentionInput(this.#env.services.world.calendar.wallMs(), true)
    // A copy of a running node's disk lacks the arrival of its last records, so that of the first one stands for all.
    const arrivedMs = log.arrivals.timeOf(log.logStartOffset) ?? nowMs
    const isOld = ({ maxTimestampMs }: RetainedSegment): boolean =>
      nowMs - ageStartMs({ maxTimestampMs, arrivedMs }, config) > config.retentionMs
    const passed = segments.filter((segment) => segment.baseOffset < startOffset && segment.sizeBytes > 0)
    // The lost history had an active segment as well.
    const isTooLarge =
      config.retentionBytes >= 0 && sizeBytes + log.config.segmentBytes >= config.retentionBytes
    return isTooLarge || (config.retentionMs >= 0 && passed.every(isOld))
  }

  async #readBatch(segments: readonly RemoteSegment[], offset: number): Promise<Buffer | undefined> {
    return (await readBatchesFrom(this.#env.store, segments, offset).next().catch(nullIfLost))?.value
  }
}
