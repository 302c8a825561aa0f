/**
 * Maps the offsets of a source partition to those of its copy.
 *
 * The two differ wherever either log has a transaction marker, an aborted record or a compaction gap. The map records each run of
 * records that is contiguous in both. It is an append-only B-tree: full pages go to a topic, and only the rightmost page of each
 * level stays in memory. Those pages are part of the task's offset, so the map commits in the transaction of its records. A page
 * that an aborted transaction leaves behind is harmless, because nothing points to it.
 */

/** In a leaf, `count` records from `source` on were written from `target` on. Above, `target` is the address of a page. */
type Entry = [source: number, target: number, count: number]

export interface PageStore {
  /** Returns the address of each page, once it is durable. */
  write(pages: readonly string[]): Promise<number[]>
  /** Null if retention has deleted the page. */
  read(address: number): Promise<string | null>
}

/** Every transaction stores the open pages again, so they are short. */
const OPEN_ENTRIES_MAX = 16
const PAGE_ENTRIES_MAX = 256

/** Each offset is written as the difference from the entry before it. */
function encode(entries: readonly Entry[]): string {
  return entries
    .map(([source, target, count], index) => {
      const [sourceBefore, targetBefore] = entries[index - 1] ?? [0, 0]
      return `${source - sourceBefore},${target - targetBefore},${count}`
    })
    .join(' ')
}

function decode(page: string): Entry[] {
  let source = 0
  let target = 0
  return (page.match(/\S+/g) ?? []).map((text) => {
    const [sourceStep, targetStep, count] = text.split(',').map(Number) as Entry
    source += sourceStep
    target += targetStep
    return [source, target, count]
  })
}

async function* runsBelow(
  entries: readonly Entry[],
  level: number,
  store: PageStore,
): AsyncGenerator<Entry | null> {
  if (level === 0) return yield* entries
  for (const [source, address] of entries) {
    const page = decode((await store.read(address)) ?? '')
    if (page[0]?.[0] === source) yield* runsBelow(page, level - 1, store)
    else yield null
  }
}

export class OffsetMap {
  /** The open page of each level, leaves first. A higher level covers older records. */
  readonly #levels: Entry[][]

  /** Takes the result of `toString`. */
  constructor(text: string) {
    this.#levels = text.split(';').map(decode)
  }

  /** For a copy whose first record will have `targetOffset`. */
  static startingAt(targetOffset: number): OffsetMap {
    return new OffsetMap(encode([[-1, targetOffset, 0]]))
  }

  /** Records must be added in the order of their offsets. */
  add(source: number, target: number): void {
    const runs = this.#levels[0] as Entry[]
    const last = runs[runs.length - 1]
    if (last !== undefined && source === last[0] + last[2] && target === last[1] + last[2]) last[2]++
    else runs.push([source, target, 1])
  }

  /**
   * Moves the full pages to the store. The newest run stays: the pages of busy partitions would push that of a quiet one out
   * of the topic's retention, and with it the translation for every group that has caught up.
   */
  async spill(store: PageStore): Promise<void> {
    for (const [level, entries] of this.#levels.entries()) {
      if (entries.length < OPEN_ENTRIES_MAX) return
      const pages: Entry[][] = []
      const spilled = entries.splice(0, level === 0 ? entries.length - 1 : entries.length)
      while (spilled.length > 0) pages.push(spilled.splice(0, PAGE_ENTRIES_MAX))
      const addresses = await store.write(pages.map(encode))
      const parent = this.#levels[level + 1] ?? []
      this.#levels[level + 1] = parent
      for (const [index, [first]] of pages.entries())
        parent.push([(first as Entry)[0], addresses[index] as number, 0])
    }
  }

  /**
   * The offset after the copy of the last record before `offset`, which the mirror must have reached. Null if the page that has
   * the answer is gone.
   */
  async translate(offset: number, store: PageStore): Promise<number | null> {
    const lastBefore = (entries: readonly Entry[] = []) => entries.findLast(([source]) => source < offset)
    let level = this.#levels.findIndex((entries) => lastBefore(entries) !== undefined)
    let entry = lastBefore(this.#levels[level])
    for (; level > 0 && entry !== undefined; level--) {
      const page = decode((await store.read(entry[1])) ?? '')
      entry = page[0]?.[0] === entry[0] ? lastBefore(page) : undefined
    }
    return entry === undefined ? null : entry[1] + Math.min(offset - entry[0], entry[2])
  }

  /** The runs, oldest first. Null stands for those of a page that is gone. */
  async *runs(store: PageStore): AsyncGenerator<Entry | null> {
    for (let level = this.#levels.length - 1; level >= 0; level--)
      yield* runsBelow(this.#levels[level] as Entry[], level, store)
  }

  toString(): string {
    return this.#levels.map(encode).join(';')
  }
}
