/**
 * Copies the rows that appear behind a scan's position. A database cannot announce them all: ids come from caches, blocks and
 * people, and times from other clocks and zones. So the keys of the latest rows are read again, and compared with what was copied.
 */
import type { SourceOffset } from '../../../api/index.ts'
import type { Result, Session } from '../database/dialect.ts'
import {
  CHECKED_ROWS,
  HashCounts,
  hashOf,
  parseSummary,
  ReadRows,
  type RowKey,
  type Summary,
} from './read-rows.ts'
import { type Batch, columnIndex, type OrderedScan, type Row, type Scan, type ScanTarget } from './scan.ts'

/** The pause after a comparison grows with its rows, to a minute for a full range, and with the time that it took. */
const PAUSE_PER_ROW_MS = 60_000 / CHECKED_ROWS
const PAUSE_PER_MS = 20
/** Most tables never have such a row, so a comparison that finds none is followed by a longer pause. */
const QUIET_PAUSE_FACTOR = 10
const PAUSE_MS_MAX = 600_000
/** One comparison finds at least this many unread rows. The next one follows as soon as they are copied. */
const UNREAD_ROWS_MAX = 20_000
const RESTORED_ROWS_MAX = 10 * CHECKED_ROWS
const RANKS_PER_QUERY_MAX = 1000
const FETCH_ROWS = 5000

interface Range {
  readonly above: bigint | null
  readonly upTo?: bigint | undefined
  readonly ranks?: readonly bigint[]
  /** What follows the rank in ORDER BY. */
  readonly suffix?: string
}

/** The rows that were read in a range, which ends at `upTo` or at the position. */
interface Checked {
  readonly read: ReadRows
  readonly upTo?: bigint
}

const REMEDY =
  'Stop the connector, and set this table\'s offset before those rows to copy them again, or remove "read" from the offset to go on without the new ones'

export class CheckedScan implements Scan {
  readonly #target: ScanTarget
  readonly #scan: OrderedScan
  readonly #signature: string
  readonly #summary: Summary | null
  /** Null until the first pass has restored it. */
  #read: ReadRows | null = null
  /** The range as it was before a pass pushed rows out of it. Those get a last comparison after the pass, which occupies the connection. */
  #leaving: Required<Checked> | null = null
  /** What the last comparison found, in ascending order. */
  #unread: RowKey[] = []
  #dueAtMs = Number.NEGATIVE_INFINITY
  #rowsSinceComparison = 0
  #hasScanStarted = false

  constructor(target: ScanTarget, scan: OrderedScan, offset: SourceOffset | null) {
    this.#target = target
    this.#scan = scan
    this.#signature = hashOf(JSON.stringify(scan.keyColumns)).toString(36)
    this.#summary = parseSummary(offset?.read, this.#signature)
  }

  async next(session: Session, isFirst: boolean): Promise<Batch> {
    if (isFirst) {
      this.#hasScanStarted = false
      await this.#scan.prepare(session)
    }
    this.#read ??= await this.#restore(session)
    const read = this.#read

    // The scan's rows push others out of the range, so the comparison comes first.
    if (!this.#hasScanStarted) {
      if (this.#unread.length === 0) await this.#compareLeaving(session, read)
      if (this.#unread.length === 0 && this.#isComparisonDue(isFirst)) await this.#compare(session, read)
      if (this.#unread.length > 0) return await this.#copyUnread(session, read)
    }

    const batch = await this.#scan.next(session, !this.#hasScanStarted)
    this.#hasScanStarted = true
    if (batch.rows.length === 0) return batch
    read.add(this.#keysOf(batch))
    if (read.isFull) this.#trim(read)
    this.#rowsSinceComparison += batch.rows.length
    // One summary serves the whole batch: a restart at an earlier row reads the later ones again, whatever it says of them.
    const summary = this.#summarize(read)
    return { ...batch, offsets: batch.offsets.map((offset) => offset && { ...offset, ...summary }) }
  }

  #trim(read: ReadRows): void {
    if (this.#leaving === null) {
      // More rows of the highest rank may follow.
      this.#leaving = { read: new ReadRows(read.floor), upTo: (read.keys.at(-1) as RowKey).rank - 1n }
      this.#leaving.read.add(read.keys)
    }
    read.trim()
  }

  async #compareLeaving(session: Session, { floor }: ReadRows): Promise<void> {
    if (this.#leaving === null) return
    const { read, upTo } = this.#leaving
    await this.#findUnread(session, { read, upTo: floor !== null && floor < upTo ? floor : upTo })
    if (this.#unread.length === 0) this.#leaving = null
  }

  async #findUnread(
    session: Session,
    { read, upTo }: Checked,
  ): Promise<{ found: RowKey[]; isComplete: boolean }> {
    const limit = read.size + UNREAD_ROWS_MAX
    const found = await this.#fetchKeys(session, { above: read.floor, upTo, suffix: `LIMIT ${limit}` })
    this.#unread = read.unreadAmong(found)
    return { found, isComplete: found.length < limit }
  }

  #isComparisonDue(isFirst: boolean): boolean {
    if (this.#scan.position === null) return false
    if (this.#rowsSinceComparison >= CHECKED_ROWS / 2) return true
    return isFirst && this.#target.clock.monotonicMs() >= this.#dueAtMs
  }

  async #compare(session: Session, read: ReadRows): Promise<void> {
    const { clock } = this.#target
    const startMs = clock.monotonicMs()
    const { found, isComplete } = await this.#findUnread(session, { read })
    if (isComplete) read.markGone(found, this.#scan.hasIdentity)

    const nowMs = clock.monotonicMs()
    const pauseMs = Math.max(found.length * PAUSE_PER_ROW_MS, (nowMs - startMs) * PAUSE_PER_MS)
    const factor = this.#unread.length > 0 ? 1 : QUIET_PAUSE_FACTOR
    this.#dueAtMs = nowMs + Math.min(pauseMs * factor, PAUSE_MS_MAX)
    this.#rowsSinceComparison = isComplete ? 0 : Number.POSITIVE_INFINITY
  }

  async #copyUnread(session: Session, read: ReadRows): Promise<Batch> {
    const rankCount = Math.min(this.#target.batchRows, RANKS_PER_QUERY_MAX)
    const ranks = new Set<bigint>()
    const hashes = new Set<number>()
    let takenCount = 0
    for (const { rank, hash } of this.#unread) {
      if (ranks.size === rankCount && !ranks.has(rank)) break
      ranks.add(rank)
      hashes.add(hash)
      takenCount++
    }

    // Rows that share a key, as a join's do, cannot be told apart. All are copied if one is new.
    const result = { columns: [] as Result['columns'], rows: [] as Row[] }
    for await (const page of this.#select(session, '*', { above: null, ranks: [...ranks] })) {
      const keyOf = this.#keyReader(page)
      result.columns = page.columns
      result.rows.push(...page.rows.filter((row) => hashes.has(keyOf(row)?.hash ?? -1)))
    }
    const { rows } = result
    const checked = this.#leaving?.read ?? read
    const unread = checked.unreadAmong(this.#keysOf(result))
    if (this.#target.isExactlyOnce && unread.length < rows.length) throw this.#sharedKey([...ranks])

    const lastRank = (this.#unread[takenCount - 1] as RowKey).rank
    this.#unread = this.#unread.slice(takenCount)
    checked.add(unread)
    // The comparison may have ended among the rows of the last rank.
    checked.trim(lastRank - 1n)
    const offset = { ...this.#scan.position?.offset, ...this.#summarize(read) }
    const offsets = rows.map((_, index) => (index === rows.length - 1 ? offset : undefined))
    return { columns: result.columns, rows, offsets, isLast: false }
  }

  #summarize(read: ReadRows): SourceOffset {
    const { position } = this.#scan
    return position === null ? {} : { read: read.summarize(this.#signature, position.progress) }
  }

  /** Finds the rows of the stored summary in the table again. */
  async #restore(session: Session): Promise<ReadRows> {
    const { position } = this.#scan
    const summary = this.#summary
    if (position === null) return new ReadRows(null)
    // A position beyond the summary was set by a user, who wants the rows before it skipped.
    if (summary === null || position.progress > summary.progress) return await this.#assumeRead(session)

    const { floor, split, tally } = summary
    const read = new ReadRows(floor)
    if (split !== null) {
      const found = await this.#fetchKeys(session, {
        above: floor,
        upTo: split,
        suffix: `LIMIT ${RESTORED_ROWS_MAX}`,
      })
      const matched = tally.match(found)
      // Doubtful rows count as unread, and so do all if some of them were not fetched.
      const isComplete = found.length < RESTORED_ROWS_MAX
      if (isComplete) read.add(matched.read)
      if (this.#target.isExactlyOnce && (!isComplete || matched.doubtful.length > 0))
        throw this.#unidentifiedRows(floor, split)
    }

    const hashes = new HashCounts(summary.hashes)
    for await (const page of this.#select(session, this.#keyList(), { above: split ?? floor }))
      read.add(this.#keysOf(page).filter(({ hash }) => hashes.take(hash)))
    return read
  }

  async #assumeRead(session: Session): Promise<ReadRows> {
    const keys = await this.#fetchKeys(session, { above: null, suffix: `DESC LIMIT ${CHECKED_ROWS + 1}` })
    const read = new ReadRows(keys[CHECKED_ROWS]?.rank ?? null)
    read.add(keys.reverse())
    return read
  }

  #unidentifiedRows(floor: bigint | null, split: bigint): Error {
    const scan = this.#scan
    const range = `${floor === null ? '' : `above ${scan.formatRank(floor)} and `}up to ${scan.formatRank(split)}`
    return new Error(
      `rows with ${scan.rankSql} ${range} have appeared behind the offset since the last check, and copying them would repeat others. ${REMEDY}`,
    )
  }

  #sharedKey(ranks: readonly bigint[]): Error {
    const scan = this.#scan
    return new Error(
      `a new row shares its ${scan.rankSql}, ${scan.formatRank(ranks[0] as bigint)} or later, with rows that were copied, and copying it would repeat those. ` +
        `Track a unique column. ${REMEDY}`,
    )
  }

  async #fetchKeys(session: Session, range: Range): Promise<RowKey[]> {
    const keys: RowKey[] = []
    for await (const page of this.#select(session, this.#keyList(), range)) keys.push(...this.#keysOf(page))
    return keys
  }

  /** Selects among the rows up to the position. Read it to its end, which frees the connection. */
  async *#select(session: Session, list: string, range: Range): AsyncGenerator<Result> {
    const scan = this.#scan
    const { above, upTo, ranks, suffix = '' } = range
    const values: string[] = []
    const bind = (rank: bigint): string => scan.bindRank(rank, values)
    const conditions = [scan.conditionUpToPosition(values)]
    if (above !== null) conditions.push(`${scan.rankSql} > ${bind(above)}`)
    if (upTo !== undefined) conditions.push(`${scan.rankSql} <= ${bind(upTo)}`)
    if (ranks !== undefined) conditions.push(`${scan.rankSql} IN (${ranks.map(bind).join(', ')})`)

    await session.openCursor(
      `SELECT ${list} FROM ${this.#target.from} WHERE ${conditions.join(' AND ')} ORDER BY ${scan.rankSql} ${suffix}`,
      values,
    )
    for (let isLast = false; !isLast;) {
      const page = await session.fetch(FETCH_ROWS)
      isLast = page.rows.length < FETCH_ROWS
      yield page
    }
  }

  #keyList(): string {
    const { rank, others } = this.#scan.keyColumns
    return [...rank, ...others].map(this.#target.database.dialect.quote).join(', ')
  }

  #keysOf(result: Result): RowKey[] {
    return result.rows.map(this.#keyReader(result)).filter((key) => key !== null)
  }

  #keyReader({ columns }: Result): (row: Row) => RowKey | null {
    const rankOf = this.#scan.rankReader(columns)
    const indexes = this.#scan.keyColumns.others.map((name) => columnIndex(this.#target, columns, name))
    return (row) => {
      const rank = rankOf(row)
      if (rank === null) return null
      let text = String(rank)
      for (const index of indexes) {
        const value = row[index]
        text += `\0${Buffer.isBuffer(value) ? value.toString('hex') : value}`
      }
      return { rank, hash: hashOf(text) }
    }
  }
}
