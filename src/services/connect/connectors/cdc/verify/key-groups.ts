/**
 * Folds any number of entries by key, in bounded memory. They go to a temporary file in buckets by the hash of their key, and a
 * bucket with too many keys is divided again.
 */

import { type Extent, Spool } from '../../common/spool.ts'
import { hashOf } from './row-image.ts'

/** It must survive JSON. */
type Keyed = readonly [key: string, ...rest: unknown[]]

const BUCKETS = 64
const LIMITS = { bufferLength: 32 * 1024, keyCount: 20_000 }

interface Bucket {
  buffered: string
  readonly extents: Extent[]
}

export class KeyGroups<Entry extends Keyed> {
  readonly #spool = new Spool()
  readonly #buckets = Array.from({ length: BUCKETS }, (): Bucket => ({ buffered: '', extents: [] }))
  readonly #limits: typeof LIMITS
  readonly #depth: number

  constructor(limits = LIMITS, depth = 0) {
    this.#limits = limits
    this.#depth = depth
  }

  async add(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) {
      const bucket = this.#buckets[hashOf(entry[0], this.#depth) & (BUCKETS - 1)] as Bucket
      bucket.buffered += `,${JSON.stringify(entry)}`
      if (bucket.buffered.length < this.#limits.bufferLength) continue
      bucket.extents.push(await this.#spool.append(Buffer.from(bucket.buffered)))
      bucket.buffered = ''
    }
  }

  /** Each key is in one of the results. `step` receives its entries in the order of `add`. */
  async *fold<State>(
    step: (state: State | undefined, entry: Entry) => State,
  ): AsyncGenerator<Map<string, State>> {
    for (const bucket of this.#buckets) {
      const states = await this.#foldBucket(bucket, step)
      if (states !== null) {
        yield states
        continue
      }

      const parts = new KeyGroups<Entry>(this.#limits, this.#depth + 1)
      try {
        for await (const entries of this.#read(bucket)) await parts.add(entries)
        yield* parts.fold(step)
      } finally {
        await parts.close()
      }
    }
  }

  close(): Promise<void> {
    return this.#spool.close()
  }

  /** Null if it has too many keys. */
  async #foldBucket<State>(
    bucket: Bucket,
    step: (state: State | undefined, entry: Entry) => State,
  ): Promise<Map<string, State> | null> {
    const states = new Map<string, State>()
    for await (const entries of this.#read(bucket)) {
      for (const entry of entries) states.set(entry[0], step(states.get(entry[0]), entry))
      if (states.size > this.#limits.keyCount) return null
    }
    return states
  }

  async *#read({ extents, buffered }: Bucket): AsyncGenerator<Entry[]> {
    const parse = (text: string): Entry[] => JSON.parse(`[${text.slice(1)}]`)
    for (const extent of extents) yield parse((await this.#spool.read(extent)).toString())
    yield parse(buffered)
  }
}
