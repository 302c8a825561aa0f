/** One broker's part of a cut (`coordination/backup/cut.ts`), from the hold until the last upload. */
import { nameMatcher } from '../../common/config/name-patterns.ts'
import { partitionKey } from '../../common/partitions.ts'
import { type PhaseConfigs, phaseOf } from '../../coordination/backup/cut.ts'
import { encodeTierState } from '../../coordination/tiering/tier-state.ts'
import type { PartitionReport, StepRequest } from '../../protocol/extensions/backup.ts'
import type { Timer } from '../../runtime/clock.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { RetryableBackupError } from '../object-store/errors.ts'
import { readyLeader, type StoreServices } from '../object-store/services.ts'
import type { Partition } from '../partitions/partition.ts'

const QUIET_WAIT_MS_MAX = 500
const QUIET_POLL_MS = 2
/** Commits continue after this time, even if the backup leader has failed. */
const HOLD_MS_MAX = 2_000
/** Cleanup continues when the backup leader has been silent for this long. */
const SILENCE_MS_MAX = 300_000

export interface CutPartition {
  readonly log: PartitionLog
  readonly leaderEpoch: number
  /** The state of tiered storage, as JSON. It ends at `startOffset`. */
  readonly tier: string | null
  readonly startOffset: number
  readonly endOffset: number
}

/** A backup does not store again what is in tiered storage. */
export function backupStartOf({ log, records }: Partition): number {
  return Math.max(log.logStartOffset, records.state?.endOffset ?? 0)
}

export class LocalCut {
  readonly id: string
  readonly #services: StoreServices
  readonly #onReleased: (heldMs: number) => void
  /** Read once, so that each partition is in exactly one phase. */
  readonly #phaseConfigs: PhaseConfigs
  readonly #partitions = new Map<string, CutPartition>()
  /** What the led partitions began with at the hold. */
  readonly #starts = new Map<Partition, Omit<CutPartition, 'endOffset'>>()
  readonly #resumptions: (() => void)[] = []
  /** Null once commits are released. */
  #heldSinceMs: number | null
  #commitCount = -1
  #timer: Timer
  #isFinished = false

  /** Holds commits at once. */
  constructor(id: string, services: StoreServices, onReleased: (heldMs: number) => void) {
    const { clock } = services.world
    this.id = id
    this.#services = services
    this.#onReleased = onReleased
    this.#phaseConfigs = {
      holdsPositions: nameMatcher(services.settings.list('backup.position.topics')),
      schemasTopic: services.settings.text('schema.registry.topic'),
    }
    this.#heldSinceMs = clock.monotonicMs()
    this.#timer = clock.schedule(HOLD_MS_MAX, () => this.finish())
    services.transactions.commitHold.hold()

    for (const partition of services.partitions.all()) {
      if (!partition.isLeader) continue
      const { log, leaderEpoch, records } = partition
      const tier = encodeTierState(records.state)
      // Compaction could remove a record below the cut in favour of one above it, and the point would have neither.
      this.#resumptions.push(log.pauseCleanup())
      this.#starts.set(partition, { log, leaderEpoch, tier, startOffset: backupStartOf(partition) })
    }
  }

  /** Waits for delayed offset commits, and for the markers of the commits in flight, except for those of the offline partitions. */
  async awaitQuiet(offline: StepRequest['offline']): Promise<void> {
    const { clock } = this.#services.world
    const { commitHold } = this.#services.transactions
    const { topics } = this.#services.quorum.image
    const byName = new Map(offline.map(({ topicId, partitions }) => [topics.get(topicId)?.name, partitions]))
    const isOffline = (topic: string, partition: number): boolean =>
      byName.get(topic)?.includes(partition) === true

    const deadlineMs = clock.monotonicMs() + QUIET_WAIT_MS_MAX
    await this.#services.groups.storeWaiting(QUIET_WAIT_MS_MAX)
    while (!commitHold.hasWrittenCommitMarkers(isOffline)) {
      if (clock.monotonicMs() >= deadlineMs) {
        this.finish()
        throw new RetryableBackupError(
          'A transaction coordinator is loading, or cannot write the markers of a commit',
        )
      }
      await pause(clock, QUIET_POLL_MS)
    }
    this.#commitCount = commitHold.commitCount
  }

  /** Reports the high watermarks of the led partitions of that phase. */
  take(phase: number): PartitionReport[] {
    const { quorum, settings, config } = this.#services
    const reports: PartitionReport[] = []
    for (const { id: topicId, name, partitions } of quorum.image.topics.values()) {
      if (phaseOf(name, settings.logConfig(name).compacts, this.#phaseConfigs) !== phase) continue
      for (const [partition, { leader }] of partitions) {
        const led = leader === config.nodeId ? readyLeader(this.#services, topicId, partition) : null
        const start = led === null ? undefined : this.#starts.get(led)
        if (start === undefined || start.leaderEpoch !== led?.leaderEpoch) continue

        const endOffset = led.log.highWatermark
        this.#partitions.set(partitionKey({ topicId, partition }), { ...start, endOffset })
        reports.push({ ...emptyReport(topicId, partition, start.leaderEpoch, endOffset), tier: start.tier })
      }
    }
    return reports
  }

  /** The end of a partition in this cut. */
  at(topicId: string, partition: number): CutPartition | undefined {
    return this.#partitions.get(partitionKey({ topicId, partition }))
  }

  get isFinished(): boolean {
    return this.#isFinished
  }

  /** Call with each request of the backup leader after the release. */
  renew(): void {
    this.#timer.cancel()
    this.#timer = this.#services.world.clock.schedule(SILENCE_MS_MAX, () => this.finish())
  }

  finish(): void {
    this.#isFinished = true
    this.#timer.cancel()
    this.#resumeCommits()
    this.#starts.clear()
    this.#partitions.clear()
    for (const resume of this.#resumptions.splice(0)) resume()
  }

  /** Throws if a commit got past the hold. */
  release(): void {
    const isIntact = this.#services.transactions.commitHold.commitCount === this.#commitCount
    this.#resumeCommits()
    this.renew()
    if (!isIntact) throw new RetryableBackupError('A transaction committed while the logs were being cut')
  }

  #resumeCommits(): void {
    if (this.#heldSinceMs === null) return
    this.#services.transactions.commitHold.release()
    this.#onReleased(this.#services.world.clock.monotonicMs() - this.#heldSinceMs)
    this.#heldSinceMs = null
  }
}

/** The report of a partition that holds nothing, at `offset`. */
export function emptyReport(
  topicId: string,
  partition: number,
  leaderEpoch: number,
  offset: number,
): PartitionReport {
  return {
    topicId,
    partition,
    leaderEpoch,
    startOffset: offset,
    endOffset: offset,
    fromOffset: offset,
    extents: [],
    isDone: true,
    isUnreadable: false,
    purgeStamp: '',
    tier: null,
  }
}
