/** Where one partition of a store keeps its committed entries: a copy of a prefix of its changelog. */
import type { Bytes } from '../encoding/bytes.ts'
import { type KeyRange, SortedMap } from './sorted-map.ts'

export type Entry = readonly [key: Bytes, value: Bytes]
/** A null value deletes the key. */
export type Write = readonly [key: Bytes, value: Bytes | null]

/** How far the entries reflect the changelog. */
export interface Checkpoint {
  /** A changelog that was deleted and created again has another id, and its offsets mean nothing here. */
  readonly topicId: string
  readonly offset: number
  /** When the checkpoint was written. */
  readonly wallMs: number
}

/** Its methods throw `StateError`. */
export interface Backend {
  /** Null while it is empty. */
  readonly checkpoint: Checkpoint | null
  /** Whether reads are slow enough to be cached. */
  readonly isOnDisk: boolean
  /** An operation has failed since it was last cleared. */
  readonly hasFailed: boolean
  get(key: Bytes): Bytes | undefined
  scan(range: KeyRange, limit: number): readonly Entry[]
  /** After a crash, the checkpoint is never ahead of the entries. Entries that are ahead of it are replayed. */
  write(writes: Iterable<Write>, checkpoint: Checkpoint): void
  clear(): void
  close(): void
}

export class MemoryBackend implements Backend {
  readonly isOnDisk = false
  readonly hasFailed = false
  checkpoint: Checkpoint | null = null
  #entries = new SortedMap<Bytes>()

  get(key: Bytes): Bytes | undefined {
    return this.#entries.get(key)
  }

  scan(range: KeyRange, limit: number): readonly Entry[] {
    return this.#entries.scan(range, limit)
  }

  write(writes: Iterable<Write>, checkpoint: Checkpoint): void {
    for (const [key, value] of writes) {
      if (value === null) this.#entries.delete(key)
      else this.#entries.set(key, value)
    }
    this.checkpoint = checkpoint
  }

  clear(): void {
    this.#entries = new SortedMap()
    this.checkpoint = null
  }

  close(): void {
    this.clear()
  }
}
