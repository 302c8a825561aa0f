/** The part of a machine's disk that belongs to one instance. */
import type { Backend } from './backend.ts'

export interface StorePartitionId {
  readonly store: string
  readonly partition: number
}

export interface StateDirectory {
  /** Stays the same across restarts, so that a restarted instance fences its predecessor at once. */
  readonly instanceId: string
  /** What is on disk, open or not. */
  list(): StorePartitionId[]
  /** Starts empty if the files are corrupt, or in another format. */
  open(id: StorePartitionId): Backend
  /** It must not be open. */
  remove(id: StorePartitionId): void
  close(): void
}

/** Of the local files and of the changelogs. */
export const STATE_FORMAT_VERSION = 1
