/** What the journal needs of its log directory. */
import type { Clock } from '../../runtime/clock.ts'
import type { Disk, DiskError } from '../../runtime/disk.ts'
import type { Log } from '../../runtime/log.ts'
import type { Random } from '../../runtime/random.ts'
import type { WriteLatency } from '../log/append/write-latency.ts'
import type { BufferPool } from '../segment/buffer-pool.ts'
import type { OpenFiles } from '../segment/open-files.ts'
import type { LogVolume } from '../volumes/log-volume.ts'

export interface JournalEnvironment {
  readonly clock: Clock
  readonly disk: Disk
  readonly logger: Log
  readonly random: Random
  readonly files: OpenFiles
  readonly buffers: BufferPool
  readonly writeLatency: WriteLatency
  readonly volume: LogVolume
  readonly directoryPath: string
  /** `log.journal.bytes`, or 0 while the cluster must not use journals. */
  journalBytes(): number
  /** Durably sets or clears `MetaProperties.hasJournal`. */
  markJournal(hasJournal: boolean, done: (error: DiskError | null) => void): void
  /** Clears it at startup and shutdown. Throws `DiskError`. */
  unmarkJournalSync(): void
  directoryFailed(error: DiskError): void
}
