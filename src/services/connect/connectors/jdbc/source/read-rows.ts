/**
 * Remembers which rows a scan has read in a bounded range behind its position, and summarizes that for the offset.
 *
 * Invariant: every row that was read with a rank above `floor` has an entry.
 */

/** How many rows behind the position are compared with the table. */
export const CHECKED_ROWS = 50_000
/** Entries are dropped in steps of this many, because each step copies the rest. */
const TRIM_STEP = 5000
/** An offset identifies this many of the highest rows, and only counts the others. */
const STORED_ROWS = 200
const HASH_BYTES = 6

export interface RowKey {
  /** The id or time by which the scan orders the row. */
  readonly rank: bigint
  /** Of the rank and the other columns that identify the row. Rows without such columns may share it. */
  readonly hash: number
}

interface Entry extends RowKey {
  /** The last comparison did not find it. The entry stays, because a view may show the row again. */
  isGone: boolean
}

/** What an offset says about the rows that were read. */
export interface Summary {
  readonly floor: bigint | null
  /** The rows above `floor` and up to this rank are counted, and those above it have hashes. Null if all have. */
  readonly split: bigint | null
  readonly top: bigint
  readonly count: number
  readonly hashes: readonly number[]
}

/** 48 bits, from two rounds of FNV-1a with different multipliers. Offsets store the result, so it must never change. */
export function hashOf(text: string): number {
  let low = 0x811c9dc5
  let high = 0x9e3779b9
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index)
    low = Math.imul(low ^ code, 0x01000193)
    high = Math.imul(high ^ code, 0x5bd1e995)
    high ^= high >>> 15
  }
  return (high >>> 16) * 2 ** 32 + (low >>> 0)
}

/** A multiset of hashes. */
export class HashCounts {
  readonly #counts = new Map<number, number>()

  constructor(hashes: Iterable<number>) {
    for (const hash of hashes) this.#counts.set(hash, (this.#counts.get(hash) ?? 0) + 1)
  }

  /** Removes one occurrence. Returns false if none is left. */
  take(hash: number): boolean {
    const count = this.#counts.get(hash) ?? 0
    if (count > 0) this.#counts.set(hash, count - 1)
    return count > 0
  }
}

const SUMMARY = /^(\w+):(-?\d*):(-?\d*):(-?\d+):(\d+):([\w-]*)$/

/** Null if the text is malformed, or was written for other columns than those of `signature`. */
export function parseSummary(text: unknown, signature: string): Summary | null {
  const [, written, floor, split, top = '', count, encoded = ''] = SUMMARY.exec(String(text)) ?? []
  if (written !== signature) return null
  const bytes = Buffer.from(encoded, 'base64url')
  return {
    floor: floor ? BigInt(floor) : null,
    split: split ? BigInt(split) : null,
    top: BigInt(top),
    count: Number(count),
    hashes: Array.from({ length: Math.floor(bytes.length / HASH_BYTES) }, (_, index) =>
      bytes.readUIntBE(index * HASH_BYTES, HASH_BYTES),
    ),
  }
}

const byRank = (a: RowKey, b: RowKey): number => (a.rank < b.rank ? -1 : a.rank > b.rank ? 1 : 0)

export class ReadRows {
  /** In the order of their ranks. */
  #entries: Entry[] = []
  #goneCount = 0
  #floor: bigint | null

  constructor(floor: bigint | null) {
    this.#floor = floor
  }

  /** Null while no entry has been dropped. */
  get floor(): bigint | null {
    return this.#floor
  }

  get size(): number {
    return this.#entries.length
  }

  add(keys: readonly RowKey[]): void {
    let isSorted = true
    for (const { rank, hash } of keys) {
      if (this.#floor !== null && rank <= this.#floor) continue
      isSorted &&= rank >= (this.#entries.at(-1)?.rank ?? rank)
      this.#entries.push({ rank, hash, isGone: false })
    }
    if (!isSorted) this.#entries.sort(byRank)
  }

  /** Drops the lowest entries beyond the bound. The floor does not pass `highestFloor`, above which unread rows wait. */
  trim(highestFloor?: bigint): void {
    if (this.size < CHECKED_ROWS + TRIM_STEP) return
    const { rank } = this.#entries[this.size - CHECKED_ROWS - 1] as Entry
    const floor = highestFloor !== undefined && highestFloor < rank ? highestFloor : rank
    this.#floor = floor
    this.#entries = this.#entries.filter((entry) => entry.rank > floor)
    this.#countGone()
  }

  /** Returns those of `found` that were not read. */
  unreadAmong(found: readonly RowKey[]): RowKey[] {
    const read = new HashCounts(this.#entries.map(({ hash }) => hash))
    return found.filter(({ hash }) => !read.take(hash))
  }

  /** `found` is all that the table has in the range. A deleted row that stayed in the summary's count would hide a new one. */
  markGone(found: readonly RowKey[]): void {
    const present = new HashCounts(found.map(({ hash }) => hash))
    for (const entry of this.#entries) entry.isGone = !present.take(entry.hash)
    this.#countGone()
  }

  /** The text that `parseSummary` reads. `position` is the rank of the scan's position. */
  summarize(signature: string, position: bigint): string {
    const split = this.#entries[this.size - STORED_ROWS - 1]?.rank ?? null
    const stored = this.#entries.slice(-STORED_ROWS).filter(({ rank }) => split === null || rank > split)
    const count = this.size - this.#goneCount - stored.filter(({ isGone }) => !isGone).length
    const bytes = Buffer.alloc(stored.length * HASH_BYTES)
    for (const [index, { hash }] of stored.entries()) bytes.writeUIntBE(hash, index * HASH_BYTES, HASH_BYTES)
    return [signature, this.#floor, split, position, count, bytes.toString('base64url')].join(':')
  }

  #countGone(): void {
    this.#goneCount = this.#entries.reduce((count, { isGone }) => count + Number(isGone), 0)
  }
}
