/** A map that can also be scanned in key order. It sorts its keys only from the first scan on, because many stores never scan. */
import { binarySearch } from '../../common/collections/binary-search.ts'
import type { Bytes } from '../encoding/bytes.ts'

/** From `from` up to but excluding `to`. */
export interface KeyRange {
  readonly from: Bytes
  readonly to: Bytes
  readonly reverse?: boolean | undefined
}

const CHUNK_SIZE = 256

export class SortedMap<Value> {
  readonly #values = new Map<Bytes, Value>()
  /** The sorted keys, in chunks that are never empty, so that an insertion moves few of them. */
  #chunks: Bytes[][] | null = null

  get size(): number {
    return this.#values.size
  }

  get(key: Bytes): Value | undefined {
    return this.#values.get(key)
  }

  /** In the order of insertion. */
  entries(): IterableIterator<[Bytes, Value]> {
    return this.#values.entries()
  }

  set(key: Bytes, value: Value): void {
    const sizeBefore = this.#values.size
    this.#values.set(key, value)
    const chunks = this.#chunks
    if (chunks === null || this.#values.size === sizeBefore) return
    const { chunkIndex, index } = locate(chunks, key)
    const chunk = chunks[chunkIndex]
    if (chunk === undefined) chunks.push([key])
    else chunk.splice(index, 0, key)
    if (chunk !== undefined && chunk.length > 2 * CHUNK_SIZE)
      chunks.splice(chunkIndex + 1, 0, chunk.splice(CHUNK_SIZE))
  }

  delete(key: Bytes): void {
    const chunks = this.#chunks
    if (!this.#values.delete(key) || chunks === null) return
    const { chunkIndex, index } = locate(chunks, key)
    chunks[chunkIndex]?.splice(index, 1)
    if (chunks[chunkIndex]?.length === 0) chunks.splice(chunkIndex, 1)
  }

  scan({ from, to, reverse }: KeyRange, limit: number): [Bytes, Value][] {
    this.#chunks ??= chunksOf([...this.#values.keys()].sort())
    const chunks = this.#chunks
    const step = reverse ? -1 : 1
    const entries: [Bytes, Value][] = []
    let { chunkIndex, index } = locate(chunks, reverse ? to : from)
    if (reverse) index--
    for (let chunk = chunks[chunkIndex]; chunk !== undefined;) {
      for (; index >= 0 && index < chunk.length; index += step) {
        const key = chunk[index] as Bytes
        if (entries.length === limit || key < from || key >= to) return entries
        entries.push([key, this.#values.get(key) as Value])
      }
      chunkIndex += step
      chunk = chunks[chunkIndex]
      index = reverse ? (chunk?.length ?? 0) - 1 : 0
    }
    return entries
  }
}

function chunksOf(keys: readonly Bytes[]): Bytes[][] {
  const length = Math.ceil(keys.length / CHUNK_SIZE)
  return Array.from({ length }, (_, index) => keys.slice(index * CHUNK_SIZE, (index + 1) * CHUNK_SIZE))
}

/** Where `key` is or would be inserted. */
function locate(chunks: readonly Bytes[][], key: Bytes): { chunkIndex: number; index: number } {
  const chunkIndex = binarySearch(chunks.length - 1, (at) => (chunks[at]?.at(-1) as Bytes) >= key)
  const chunk = chunks[chunkIndex] ?? []
  return { chunkIndex, index: binarySearch(chunk.length, (at) => (chunk[at] as Bytes) >= key) }
}
