/** The resources and callbacks that all logs of one log directory share. */

import type { Clock } from '../../runtime/clock.ts'
import type { Disk, DiskError } from '../../runtime/disk.ts'
import type { Log } from '../../runtime/log.ts'
import type { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { DirectorySyncer } from '../directories/directory-syncer.ts'
import type { Journal } from '../journal/journal.ts'
import type { ProducerBudget } from '../producers/producer-budget.ts'
import type { BufferPool } from '../segment/buffer-pool.ts'
import type { OpenFiles } from '../segment/open-files.ts'
import type { PayloadStreams } from '../segment/payload-streams.ts'
import type { Semaphore } from '../semaphore.ts'
import type { LogVolume } from '../volumes/log-volume.ts'
import type { WriteLatency } from './append/write-latency.ts'
import type { CachedReads } from './read/cached-reads.ts'
import type { RecentAppends } from './read/recent-appends.ts'

export interface LogEnvironment {
  readonly clock: Clock
  readonly disk: Disk
  readonly logger: Log
  readonly files: OpenFiles
  readonly buffers: BufferPool
  readonly recentAppends: RecentAppends
  readonly cachedReads: CachedReads
  readonly payloads: PayloadStreams
  readonly producerBudget: ProducerBudget
  readonly syncs: Semaphore
  readonly epochWrites: Semaphore
  readonly indexRebuilds: Semaphore
  readonly journal: Journal
  readonly writeLatency: WriteLatency
  readonly volume: LogVolume
  /** Rate-limited, because a full disk rolls back every append. */
  readonly rollbackWarnings: RateLimitedWarning
  /** Syncs the log directory, which makes new partition directories durable. */
  readonly directorySyncer: DirectorySyncer
  /** The `log.dirs` entry. */
  readonly directoryPath: string
  /** Takes the whole log directory offline after a fatal disk error. */
  directoryFailed(error: DiskError): void
  /**
   * Call before truncating below the recovery point, or recovery would trust unsynced bytes written after the
   * truncation. `done` runs when no checkpoint on disk exceeds `recoveryPoint`, or the directory has failed.
   */
  lowerRecoveryPoint(topic: string, partition: number, recoveryPoint: number, done: () => void): void
  /**
   * Like `lowerRecoveryPoint`, for the cleaner checkpoint only. Recovery accepts offset gaps below that
   * checkpoint.
   */
  lowerCleanedOffset(topic: string, partition: number, offset: number, done: () => void): void
  /**
   * Checkpoints the log start offsets, after a truncation lowered one or a future log adopted one. Otherwise
   * a restart would treat new records as deleted, or restore deleted ones. `done` runs when the file is
   * durable, or the directory has failed.
   */
  saveLogStarts(done: () => void): void
  /** Reports a truncation, so that the records appended from `offset` on count as dirty. */
  onTruncated(topic: string, partition: number, offset: number): void
  /** A log has a new corrupt range, or has become unusable. */
  corruptionFound(topic: string, partition: number): void
  /** Schedules a rewrite of the checkpoint files. */
  checkpointsChanged(): void
}
