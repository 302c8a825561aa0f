/**
 * Watches the bucket for other writers while this broker is the backup leader. Every deletion of a sweep passes through it.
 *
 * A copy that starts right after its snapshot finds nothing foreign yet. So a term deletes only after the original has had
 * several intervals to store its next mark. It need not have stored one itself, because a full bucket must still be emptied.
 */

import { messageOf } from '../../common/errors.ts'
import { backupLeaderOf, backupStateOf } from '../../coordination/backup/backup-state.ts'
import type { ClusterHistory } from '../../coordination/cluster-history.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import {
  classifyMarks,
  initialWriters,
  type Mark,
  newestMarkKey,
  type Writers,
  withNextMark,
} from '../../coordination/object-store/writer-marks.ts'
import { tierOwnerOf } from '../../coordination/tiering/tier-state.ts'
import { randomUuid } from '../../runtime/random.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { BlockStore } from '../../storage/object-store/blocks.ts'
import { commitBucket, publishEntries, raiseConflict } from './bucket-commits.ts'
import { isSameProblem } from './errors.ts'
import type { StoreServices } from './services.ts'
import { listMarks, SILENT_INTERVALS, writeMark } from './stored-marks.ts'

const POLL_MS = 250
/** A store that refuses deletions gets no more marks than this. */
const STORED_MARKS_MAX = 16
/** A check counts for its interval and this much longer, which allows for a slow store. */
const CHECK_VALID_MS = 60_000
const FAILURE_LENGTH_MAX = 500
const DELETES_AT_ONCE = 8

/** Deletes in order, a few at a time. Returns false if `mayContinue` ended it early. */
export async function deleteWhile(
  keys: readonly string[],
  remove: (key: string) => Promise<void>,
  mayContinue: () => boolean,
): Promise<boolean> {
  for (let index = 0; index < keys.length; index += DELETES_AT_ONCE) {
    if (!mayContinue()) return false
    await Promise.all(keys.slice(index, index + DELETES_AT_ONCE).map(remove))
  }
  return true
}

export class WriterGuard {
  readonly #services: StoreServices
  readonly #store: BlockStore
  readonly #history: ClusterHistory
  readonly #termId: string
  readonly #closed = new AbortController()
  /** As of the last check. Null before the first. */
  #foreign: readonly Mark[] | null = null
  /** Since then every check has succeeded, and has found no new foreign mark. */
  #quietSinceMs = Number.POSITIVE_INFINITY
  #checkedMs = Number.NEGATIVE_INFINITY
  #failedMarkCount = 0

  constructor(services: StoreServices, store: BlockStore, history: ClusterHistory) {
    this.#services = services
    this.#store = store
    this.#history = history
    this.#termId = randomUuid(services.world.random)
  }

  get intervalMs(): number {
    const { settings } = this.#services
    const names = ['remote.log.manager.task.interval.ms', 'backup.interval.ms'] as const
    return Math.max(POLL_MS, Math.min(...names.map((name) => settings.number(name))))
  }

  /** Whether any other writer has been silent for long enough to count as stopped. */
  get isAlone(): boolean {
    const { intervalMs } = this
    const ageMs = this.#services.world.clock.monotonicMs() - this.#checkedMs
    const hasWatched = this.#checkedMs - this.#quietSinceMs >= SILENT_INTERVALS * intervalMs
    return this.#isActive && hasWatched && ageMs <= intervalMs + CHECK_VALID_MS
  }

  get mayDelete(): boolean {
    return this.isAlone && bucketEntry(this.#services.quorum.image, 'conflict') === null
  }

  get #isActive(): boolean {
    const { quorum, config, settings } = this.#services
    const { image } = quorum
    if (this.#closed.signal.aborted || backupLeaderOf(image) !== config.nodeId) return false
    const hasBackup = settings.boolean('backup.enable') && backupStateOf(image).backupId !== null
    return hasBackup || tierOwnerOf(image) !== null || bucketEntry(image, 'conflict') !== null
  }

  async run(): Promise<void> {
    const { world, quorum } = this.#services
    const { signal } = this.#closed
    let attemptMs = Number.NEGATIVE_INFINITY
    let markedOwnerId: string | null = null
    for (; !signal.aborted; await pause(world.clock, POLL_MS, signal)) {
      // The survivor of a recovery may learn of a new prefix only from a mark.
      const ownerId = tierOwnerOf(quorum.image)
      const isDue = world.clock.monotonicMs() >= attemptMs + this.intervalMs || ownerId !== markedOwnerId
      if (!this.#isActive) this.#quietSinceMs = Number.POSITIVE_INFINITY
      else if (isDue) {
        attemptMs = world.clock.monotonicMs()
        markedOwnerId = ownerId
        // Backups and tiered storage report a store that fails.
        await this.#advance().catch((error: unknown) =>
          world.log.debug('Cannot renew the writer mark', { reason: messageOf(error) }),
        )
      }
    }
  }

  close(): void {
    this.#closed.abort()
  }

  /** For an operator who has given up the other history. If its writer runs after all, the next check finds it again. */
  async resolve(): Promise<void> {
    for (const { key } of this.#foreign ?? []) await this.#store.objects.delete(key)
    await commitBucket(this.#services, { entries: { conflict: null, unknown: null } })
  }

  async #advance(): Promise<void> {
    const { writers, own } = await this.#check().catch((error: unknown) => {
      // The other writer may have been cut off from the store as well.
      this.#quietSinceMs = Number.POSITIVE_INFINITY
      throw error
    })

    const failure = await this.#storeMark(writers, own).then(() => null, messageOf)
    this.#failedMarkCount = failure === null ? 0 : this.#failedMarkCount + 1
    const isNews = !isSameProblem(failure, bucketEntry(this.#services.quorum.image, 'markFailure'))
    if (isNews && (failure === null || this.#failedMarkCount >= SILENT_INTERVALS))
      await publishEntries(this.#services, { markFailure: failure?.slice(0, FAILURE_LENGTH_MAX) ?? null })

    // The previous mark stays, in case the newest is lost.
    for (const { key } of own.slice(1)) await this.#store.objects.delete(key)
  }

  async #storeMark(writers: Writers, stored: readonly Mark[]): Promise<void> {
    const { quorum, world } = this.#services
    if (stored.length >= STORED_MARKS_MAX) throw new Error('The store does not delete the old ones')
    await writeMark(this.#store, newestMarkKey(writers), {
      terms: writers.terms,
      timeMs: world.clock.wallMs(),
      intervalMs: this.intervalMs,
      ownerId: tierOwnerOf(quorum.image),
      backupId: backupStateOf(quorum.image).backupId,
    })
  }

  async #check(): Promise<{ readonly writers: Writers; readonly own: readonly Mark[] }> {
    const { quorum, world } = this.#services
    const startMs = world.clock.monotonicMs()
    const hadConflict = bucketEntry(quorum.image, 'conflict') !== null
    const marks = await listMarks(this.#store)

    // The commit proves that `known` had every mark of this cluster that the listing can show.
    const before = bucketEntry(quorum.image, 'writers')
    const known = before ?? initialWriters(this.#history, marks)
    const { own, foreign } = classifyMarks(known, marks)
    const writers = withNextMark(known, this.#termId, own)
    // The cluster serves clients, so a survey that a recovery still calls for would come too late.
    await commitBucket(this.#services, {
      expected: { writers: before },
      entries: { writers, isRecovered: null },
    })

    const fresh = foreign.find(({ key }) => !this.#foreign?.some((mark) => mark.key === key))
    if (fresh !== undefined) this.#quietSinceMs = Number.POSITIVE_INFINITY
    // An operator may have resolved the conflict since the listing.
    const evidence = fresh ?? (hadConflict ? undefined : foreign[0])
    if (evidence !== undefined) {
      const isLive = fresh !== undefined && this.#foreign !== null
      await raiseConflict(this.#services, {
        kind: isLive ? 'other-writer' : 'unknown-history',
        key: evidence.key,
      })
    }

    this.#foreign = foreign
    this.#quietSinceMs = Math.min(this.#quietSinceMs, world.clock.monotonicMs())
    this.#checkedMs = startMs
    return { writers, own }
  }
}
