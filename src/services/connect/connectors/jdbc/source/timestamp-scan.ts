/**
 * The timestamp modes: reads the rows between the offset and the database's time through a cursor. Pages would sort a table
 * without a suitable index once each, and could not split the rows of one timestamp.
 */

import { type TimeZone, UTC } from '../../../../common/java/time-zone.ts'
import { type SourceOffset, Timestamp } from '../../../api/index.ts'
import type { ResultColumn, Session } from '../database/dialect.ts'
import { DatetimeParser, firstDayAfter, formatDatetime, ZERO_DATE } from '../database/temporal.ts'
import { CommitHorizon } from './commit-horizon.ts'
import {
  type Batch,
  columnIndex,
  idOf,
  idPlaceholder,
  type OrderedScan,
  type Row,
  type ScanTarget,
} from './scan.ts'

export interface TimestampOptions {
  readonly timeColumns: readonly string[]
  /** Orders the rows of one timestamp. */
  readonly idColumn: string | null
  /** Tells the rows of one timestamp apart if there is no id. */
  readonly primaryKey: readonly string[]
  readonly delayMs: number
  /** -1 for the database's time. */
  readonly initialMs: number | null
}

/** As in Confluent's source, `timestamp_nanos` is the whole fraction of the second, and so overlaps `timestamp`. */
type Position = {
  readonly timestamp: number
  readonly timestamp_nanos: number
  /** Without it, the position is after all rows of its time. */
  readonly incrementing?: bigint
}

const NANOS_PER_MS = 1_000_000n
/** A row may be this far ahead of the database's time without a warning. Any two time zones differ by more. */
const AHEAD_TOLERANCE_MS = 60_000n
/** Without an index, the search for such rows reads the whole table. */
const AHEAD_CHECK_INTERVAL_MS = 60_000
/** Stands for MySQL's zero date, which sorts before every other. */
const ZERO_DATE_MS = Date.parse('-000001-01-01T00:00:00Z')
const ZERO_DATETIME = new RegExp(`^${ZERO_DATE}[ 0:.]*$`)
const FIRST_VALID_DATETIME = '0001-01-01 00:00:00'
/** As the id of a position, it is before all rows of its time. */
const BEFORE_ALL_IDS = -(2n ** 63n) - 1n

function positionAt(time: Timestamp): Position {
  return { timestamp: time.toDate().getTime(), timestamp_nanos: time.nanos }
}

function positionOf(offset: SourceOffset | null): Position | null {
  if (offset?.timestamp == null) return null
  return {
    ...positionAt(new Timestamp(BigInt(offset.timestamp) * NANOS_PER_MS)),
    ...(offset.timestamp_nanos != null && { timestamp_nanos: Number(offset.timestamp_nanos) }),
    ...(offset.incrementing != null && { incrementing: BigInt(offset.incrementing) }),
  }
}

function timeOf({ timestamp, timestamp_nanos: nanos }: Position): Timestamp {
  return new Timestamp(BigInt(Math.floor(timestamp / 1000)) * 1_000_000_000n + BigInt(nanos))
}

/** Whether a restart at `position` finds the row at `next`. */
function precedes(position: Position, next: Position): boolean {
  if (position.timestamp !== next.timestamp || position.timestamp_nanos !== next.timestamp_nanos) return true
  if (position.incrementing === BEFORE_ALL_IDS) return next.incrementing !== BEFORE_ALL_IDS
  return position.incrementing !== undefined && position.incrementing < (next.incrementing ?? BEFORE_ALL_IDS)
}

/** Nanoseconds of the time as it is written. A zone would not keep the order of the hours in which its offset changes. */
function rankOf(parser: DatetimeParser, text: string): bigint | null {
  const parts = parser.parts(text)
  return parts && BigInt(parts.secondMs) * NANOS_PER_MS + BigInt(parts.nanos)
}

export class TimestampScan implements OrderedScan {
  readonly keyColumns: OrderedScan['keyColumns']
  readonly hasIdentity: boolean
  readonly rankSql: string
  readonly #target: ScanTarget
  readonly #options: TimestampOptions
  readonly #commits: CommitHorizon
  #position: Position | null
  /** The pass reads the rows before it. Null while a transaction of unknown age is open. */
  #bound: Timestamp | null = null
  #zone: TimeZone = UTC
  /** The columns have no zone of their own, so `db.timezone` applies. */
  #isLocal = false
  #aheadCheckDueMs = Number.NEGATIVE_INFINITY
  /** The first row of the next batch. It shows whether the rows of a position are complete. */
  #lookahead: Row[] = []

  constructor(target: ScanTarget, options: TimestampOptions, offset: SourceOffset | null) {
    const { timeColumns, idColumn, primaryKey } = options
    const quoted = timeColumns.map(target.database.dialect.quote).join(', ')
    this.rankSql = timeColumns.length > 1 ? `COALESCE(${quoted})` : quoted
    this.keyColumns = { rank: timeColumns, others: idColumn === null ? primaryKey : [idColumn] }
    this.hasIdentity = this.keyColumns.others.length > 0
    this.#target = target
    this.#options = options
    this.#commits = new CommitHorizon(target)
    this.#position = positionOf(offset)
  }

  get position(): OrderedScan['position'] {
    const offset = this.#position
    return offset && { offset, progress: timeOf(offset).epochNanos }
  }

  async prepare(session: Session): Promise<void> {
    const { now, bound } = await this.#upperBound(session)
    await this.#warnOfRowsAhead(session, this.rankSql, now)
    this.#bound = bound
  }

  rankReader(columns: readonly ResultColumn[]): (row: Row) => bigint | null {
    const textOf = this.#timeReader(columns)
    const parser = new DatetimeParser(UTC)
    return (row) => rankOf(parser, textOf(row))
  }

  formatRank(rank: bigint): string {
    return formatDatetime(new Timestamp(rank), UTC)
  }

  bindRank(rank: bigint, values: string[]): string {
    return this.#target.database.dialect.placeholder(values.push(this.formatRank(rank)))
  }

  conditionUpToPosition(values: string[]): string {
    const position = this.#position
    if (position === null || position.timestamp === ZERO_DATE_MS) return 'FALSE'
    const bind = (text: string): string => this.#target.database.dialect.placeholder(values.push(text))
    // The second condition follows from the third, but lets the database use an index.
    const range = `${this.rankSql} >= ${bind(FIRST_VALID_DATETIME)} AND ${this.rankSql} <= ${bind(formatDatetime(timeOf(position), this.#zone))}`
    return `${range} AND NOT (${this.#conditionAfter(position, values)})`
  }

  async next(session: Session, isFirst: boolean): Promise<Batch> {
    if (isFirst) await this.#openCursor(session)
    const wanted = this.#target.batchRows + 1 - this.#lookahead.length
    const fetched = await session.fetch(wanted)
    const rows = [...this.#lookahead, ...fetched.rows]
    const positions = rows.map(this.#locator(fetched.columns))
    const isLast = fetched.rows.length < wanted
    this.#lookahead = isLast ? [] : rows.splice(-1)

    const offsets = rows.map((_, index) => {
      const position = positions[index] as Position
      const next = positions[index + 1]
      return next === undefined || precedes(position, next) ? position : undefined
    })
    this.#position = offsets.findLast((offset) => offset !== undefined) ?? this.#position
    return { columns: fetched.columns, rows, offsets, isLast }
  }

  #timeReader(columns: readonly ResultColumn[]): (row: Row) => string {
    const indexes = this.#options.timeColumns.map((name) => columnIndex(this.#target, columns, name))
    return (row) => String(row[indexes.find((index) => row[index] !== null) ?? 0])
  }

  /** A row whose time cannot be read needs a position too, or every pass would return it again. */
  #locator(columns: readonly ResultColumn[]): (row: Row) => Position {
    const { idColumn } = this.#options
    const textOf = this.#timeReader(columns)
    const idIndex = idColumn === null ? null : columnIndex(this.#target, columns, idColumn)
    const parser = new DatetimeParser(this.#zone)
    return (row) => {
      const text = textOf(row)
      const parts =
        parser.parts(text) ?? (ZERO_DATETIME.test(text) ? { secondMs: ZERO_DATE_MS, nanos: 0 } : null)
      if (parts === null)
        return { ...positionAt(parser.parse(firstDayAfter(text))), incrementing: BEFORE_ALL_IDS }

      const timestamp = parts.secondMs + Math.floor(parts.nanos / 1e6)
      const id = idIndex === null ? null : row[idIndex]
      if (id === null) return { timestamp, timestamp_nanos: parts.nanos }
      return { timestamp, timestamp_nanos: parts.nanos, incrementing: idOf(this.#target, id) }
    }
  }

  async #openCursor(session: Session): Promise<void> {
    const { dialect } = this.#target.database
    const { idColumn } = this.#options
    const time = this.rankSql
    const id = idColumn === null ? null : dialect.quote(idColumn)

    const bound = this.#bound
    const values = bound === null ? [] : [formatDatetime(bound, this.#zone)]
    const conditions = [bound === null ? 'FALSE' : `${time} < ${dialect.placeholder(1)}`]
    if (this.#position !== null) conditions.push(this.#conditionAfter(this.#position, values))

    this.#lookahead = []
    await session.openCursor(
      `SELECT * FROM ${this.#target.from} WHERE ${conditions.join(' AND ')} ORDER BY ${time}${id ? `, ${id}` : ''}`,
      values,
    )
  }

  /** Such rows wait until the database's time reaches them, which takes hours if they were written in another zone. */
  async #warnOfRowsAhead(session: Session, time: string, now: Timestamp): Promise<void> {
    const { database, clock, from, label } = this.#target
    const { timeColumns } = this.#options
    if (clock.monotonicMs() < this.#aheadCheckDueMs) return

    const limit = new Timestamp(now.epochNanos + AHEAD_TOLERANCE_MS * NANOS_PER_MS)
    const { rows } = await session.query(
      `SELECT MAX(${time}) FROM ${from} WHERE ${time} > ${database.dialect.placeholder(1)}`,
      [formatDatetime(limit, this.#zone)],
    )
    this.#aheadCheckDueMs = clock.monotonicMs() + AHEAD_CHECK_INTERVAL_MS

    const latest = rows[0]?.[0] ?? null
    const advice = this.#isLocal
      ? 'If the column has local times, set db.timezone to their zone'
      : 'Check the clock of the program that writes them'
    this.#target.warn(
      'the offset',
      latest === null
        ? null
        : `Rows of ${label} are withheld until their ${timeColumns.join(' or ')} has passed. The latest has ${latest}, which is ahead of the database's time. ${advice}`,
    )
  }

  /** Adds its parameters to `values`. */
  #conditionAfter(from: Position, values: string[]): string {
    const { dialect } = this.#target.database
    const { idColumn } = this.#options
    const time = this.rankSql
    const id = idColumn === null ? null : dialect.quote(idColumn)
    // Depending on sql_mode, MySQL refuses the zero date as text.
    const bindTime = (): string =>
      from.timestamp === ZERO_DATE_MS
        ? '0'
        : dialect.placeholder(values.push(formatDatetime(timeOf(from), this.#zone)))
    const lastId = from.incrementing
    if (lastId === BEFORE_ALL_IDS) return `${time} >= ${bindTime()}`
    if (id === null || lastId === undefined) return `${time} > ${bindTime()}`

    const bindId = (): string => idPlaceholder(this.#target, values.push(String(lastId)), lastId)
    return `${time} >= ${bindTime()} AND (${time} > ${bindTime()} OR ${id} > ${bindId()})`
  }

  /** Also learns the zone of the columns, and the initial position. */
  async #upperBound(
    session: Session,
  ): Promise<{ readonly now: Timestamp; readonly bound: Timestamp | null }> {
    const { database, from, label, transactions, table } = this.#target
    const { timeColumns, delayMs, initialMs } = this.#options
    const { columns } = await session.query(`SELECT * FROM ${from} LIMIT 0`, [])
    let digits = 6
    for (const name of timeColumns) {
      const type = columns[columnIndex(this.#target, columns, name)]?.type
      if (type?.kind !== 'datetime' && type?.kind !== 'instant')
        throw new Error(`Column ${name} of ${label} must be a timestamp`)
      digits = Math.min(digits, type.fractionDigits)
      this.#isLocal = type.kind === 'datetime'
      this.#zone = this.#isLocal ? database.zone : UTC
    }

    const survey = await transactions.survey(session, table)
    const { now } = survey
    if (initialMs !== null)
      this.#position ??= positionAt(initialMs < 0 ? now : new Timestamp(BigInt(initialMs) * NANOS_PER_MS))

    // A writer may read its own clock shortly before its transaction starts.
    const delayed = (time: Timestamp): bigint => time.epochNanos - BigInt(delayMs) * NANOS_PER_MS
    const bound = this.#commits.advance(delayed(now), survey, ({ start }) => start && delayed(start))
    // A column of whole seconds gives more rows the current second until that is over.
    return { now, bound: bound === null ? null : new Timestamp(bound - (bound % 10n ** BigInt(9 - digits))) }
  }
}
