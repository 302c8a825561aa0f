/**
 * Remembers which rows a scan has read in a bounded range behind its position, and summarizes that for the offset.
 *
 * Invariant: every row that was read with a rank above `floor` has an entry.
 */

/** How many rows behind the position are compared with the table. */
export const CHECKED_ROWS = 50_000
/** Entries are dropped in steps of this many, because each step copies the rest. */
const TRIM_STEP = 5000
/** An offset has the hashes of this many of the highest rows, and a tally of the others. */
const STORED_ROWS = 150
const HASH_BYTES = 6
const TALLY_CLASSES = 64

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
  /** The rows above `floor` and up to this rank are in `tally`, and those above it have hashes. Null if all have. */
  readonly split: bigint | null
  /** Of the position that the summary was written for. */
  readonly progress: bigint
  readonly tally: Tally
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

/** The number of rows and the XOR of their hashes, for each class of hashes. That identifies one new row per class. */
export class Tally {
  readonly #bytes: Buffer

  constructor(text = '') {
    this.#bytes = Buffer.alloc(TALLY_CLASSES * 8)
    this.#bytes.write(text, 'base64url')
  }

  static #placeOf(hash: number): number {
    return (Math.floor(hash / 2 ** 32) % TALLY_CLASSES) * 8
  }

  add(hash: number, count: 1 | -1): void {
    const place = Tally.#placeOf(hash)
    this.#bytes.writeInt32BE(this.#bytes.readInt32BE(place) + count, place)
    this.#bytes.writeInt32BE(this.#bytes.readInt32BE(place + 4) ^ hash, place + 4)
  }

  /** Sorts the rows that the table has now. Those in neither list are new. Of the `doubtful` ones, some are. */
  match(found: readonly RowKey[]): { read: RowKey[]; doubtful: RowKey[] } {
    const rest = new Tally(this.toString())
    for (const { hash } of found) rest.add(hash, -1)
    const result = { read: [] as RowKey[], doubtful: [] as RowKey[] }
    for (const [place, keys] of Map.groupBy(found, ({ hash }) => Tally.#placeOf(hash))) {
      const surplus = -rest.#bytes.readInt32BE(place)
      const difference = rest.#bytes.readInt32BE(place + 4)
      const added = surplus === 1 ? keys.findIndex(({ hash }) => (hash | 0) === difference) : -1
      const list = surplus > 0 && added < 0 ? result.doubtful : result.read
      if (surplus < keys.length)
        for (const [index, key] of keys.entries()) if (index !== added) list.push(key)
    }
    return result
  }

  toString(): string {
    return this.#bytes.toString('base64url')
  }
}

const SUMMARY = /^(\w+):(-?\d*):(-?\d*):(-?\d+):([\w-]*):([\w-]*)$/

/** Null if the text is malformed, or was written for other columns than those of `signature`. */
export function parseSummary(text: unknown, signature: string): Summary | null {
  const [, written, floor, split, progress = '', tally, encoded = ''] = SUMMARY.exec(String(text)) ?? []
  if (written !== signature) return null
  const bytes = Buffer.from(encoded, 'base64url')
  return {
    floor: floor ? BigInt(floor) : null,
    split: split ? BigInt(split) : null,
    progress: BigInt(progress),
    tally: new Tally(tally),
    hashes: Array.from({ length: Math.floor(bytes.length / HASH_BYTES) }, (_, index) =>
      bytes.readUIntBE(index * HASH_BYTES, HASH_BYTES),
    ),
  }
}

const byRank = (a: RowKey, b: RowKey): number => (a.rank < b.rank ? -1 : a.rank > b.rank ? 1 : 0)

export class ReadRows {
  /** In the order of their ranks. */
  #entries: Entry[] = []
  /** Of the entries that are not gone. */
  #tally = new Tally()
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

  get isFull(): boolean {
    return this.size >= CHECKED_ROWS + TRIM_STEP
  }

  get keys(): readonly RowKey[] {
    return this.#entries
  }

  add(keys: readonly RowKey[]): void {
    let isSorted = true
    for (const { rank, hash } of keys) {
      if (this.#floor !== null && rank <= this.#floor) continue
      isSorted &&= rank >= (this.#entries.at(-1)?.rank ?? rank)
      this.#entries.push({ rank, hash, isGone: false })
      this.#tally.add(hash, 1)
    }
    if (!isSorted) this.#entries.sort(byRank)
  }

  /** Drops the lowest entries beyond the bound. The floor does not pass `highestFloor`, above which unread rows wait. */
  trim(highestFloor?: bigint): void {
    if (!this.isFull) return
    const { rank } = this.#entries[this.size - CHECKED_ROWS - 1] as Entry
    const floor = highestFloor !== undefined && highestFloor < rank ? highestFloor : rank
    this.#floor = floor
    this.#entries = this.#entries.filter((entry) => entry.rank > floor)
    this.#recount()
  }

  /** Returns those of `found` that were not read. */
  unreadAmong(found: readonly RowKey[]): RowKey[] {
    const read = new HashCounts(this.#entries.map(({ hash }) => hash))
    return found.filter(({ hash }) => !read.take(hash))
  }

  /**
   * `found` is all that the table has in the range. A deleted row that stayed in the tally would hide a new one.
   * If keys have no identity, so would its entry.
   */
  markGone(found: readonly RowKey[], hasIdentity: boolean): void {
    const present = new HashCounts(found.map(({ hash }) => hash))
    for (const entry of this.#entries) entry.isGone = !present.take(entry.hash)
    if (!hasIdentity) this.#entries = this.#entries.filter(({ isGone }) => !isGone)
    this.#recount()
  }

  /** The text that `parseSummary` reads. */
  summarize(signature: string, progress: bigint): string {
    const split = this.#entries[this.size - STORED_ROWS - 1]?.rank ?? null
    const stored = this.#entries.slice(-STORED_ROWS).filter(({ rank }) => split === null || rank > split)
    const tally = new Tally(this.#tally.toString())
    for (const { hash, isGone } of stored) if (!isGone) tally.add(hash, -1)
    const bytes = Buffer.alloc(stored.length * HASH_BYTES)
    for (const [index, { hash }] of stored.entries()) bytes.writeUIntBE(hash, index * HASH_BYTES, HASH_BYTES)
    return [signature, this.#floor, split, progress, tally, bytes.toString('base64url')].join(':')
  }

  #recount(): void {
    this.#tally = new Tally()
    for (const { hash, isGone } of this.#entries) if (!isGone) this.#tally.add(hash, 1)
  }
}
