/** The first entries of a queue, read ahead from its store, so that taking one needs no scan. */
import { binarySearch } from '../../common/collections/binary-search.ts'
import { type Bytes, successor } from '../encoding/bytes.ts'
import type { Entry } from './backend.ts'
import { entrySizeOf } from './entry-size.ts'

/** One less than the first three pages of `BufferedStore.range`, because the next key is read too. */
const ENTRIES_MAX = 335

export class QueueHead {
  /** The head has every entry of the queue below this key. */
  end: Bytes = ''
  readonly #bytesMax: number
  #entries: Entry[] = []
  #sizeBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0
  }

  /** The first entry that is not below `key`. */
  ceiling(key: Bytes): Entry | undefined {
    return this.#entries[this.#indexOf(key)]
  }

  /** Must receive every write to the queue. Null deletes the entry. */
  put(key: Bytes, value: Bytes | null): void {
    if (key >= this.end) return
    const entries = this.#entries
    const index = this.#indexOf(key)
    const replaced = entries[index]?.[0] === key ? entries[index] : undefined
    if (replaced) this.#sizeBytes -= entrySizeOf(...replaced)
    if (value === null) {
      if (replaced) entries.splice(index, 1)
      return
    }
    entries.splice(index, replaced ? 1 : 0, [key, value])
    this.#sizeBytes += entrySizeOf(key, value)
    this.#trim()
  }

  /** Adds as many entries as fit. `queue` yields all entries from `end` up to `queueEnd`, in order. */
  fill(queue: Iterable<Entry>, queueEnd: Bytes): void {
    for (const entry of queue) {
      this.#entries.push(entry)
      this.end = successor(entry[0])
      this.#sizeBytes += entrySizeOf(...entry)
      if (this.#trim()) return
    }
    this.end = queueEnd
  }

  /** Returns whether it has dropped entries. */
  #trim(): boolean {
    const entries = this.#entries
    const { length } = entries
    while (entries.length > ENTRIES_MAX || this.#sizeBytes > this.#bytesMax) {
      const [key, value] = entries.pop() as Entry
      this.#sizeBytes -= entrySizeOf(key, value)
      this.end = key
    }
    return entries.length < length
  }

  #indexOf(key: Bytes): number {
    const entries = this.#entries
    return binarySearch(entries.length, (index) => (entries[index] as Entry)[0] >= key)
  }
}
