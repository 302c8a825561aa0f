/** Reads the partitions of a key-value store as one sequence in the order of its keys, with a cursor for each. */
import type { Bytes } from '../encoding/bytes.ts'
import { compareRows, type RawRow } from './raw-query.ts'

/** `from` is inclusive. */
export type ReadRows = (partition: number, from: Bytes | undefined, limit: number) => Promise<RawRow[]>

interface Cursor {
  readonly partition: number
  /** Read, and not passed on yet. */
  readonly rows: RawRow[]
  /** The least key that was not read, or null at the partition's end. */
  next: Bytes | undefined | null
}

const PAGE_ROWS = 1_000
const READ_ROWS_MIN = 100

export async function* mergedPages(
  partitions: readonly number[],
  from: Bytes | undefined,
  read: ReadRows,
): AsyncIterable<RawRow[]> {
  const limit = Math.max(READ_ROWS_MIN, Math.ceil(PAGE_ROWS / partitions.length))
  const cursors = partitions.map((partition): Cursor => ({ partition, rows: [], next: from }))
  const refill = async (cursor: Cursor): Promise<void> => {
    if (cursor.next === null || cursor.rows.length > limit / 2) return
    const rows = await read(cursor.partition, cursor.next, limit)
    cursor.rows.push(...rows)
    cursor.next = rows.length < limit ? null : `${rows.at(-1)?.key}\0`
  }

  for (;;) {
    await Promise.all(cursors.map(refill))
    // No partition has an unread row below this key.
    const [end] = cursors.flatMap(({ next }) => next ?? []).sort()
    const page = cursors.flatMap(({ rows }) =>
      rows.splice(0, rows.findLastIndex(({ key }) => end === undefined || key < end) + 1),
    )
    yield page.sort(compareRows)
    if (end === undefined) return
  }
}
