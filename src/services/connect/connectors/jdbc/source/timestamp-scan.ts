/**
 * The timestamp modes: reads the rows between the offset and the database's time through a cursor. Pages would sort a table
 * without a suitable index once each, and could not split the rows of one timestamp.
 */

import { type TimeZone, UTC } from '../../../../../common/time-zone.ts'
import { type SourceOffset, schemas, Timestamp } from '../../../api/index.ts'
import type { ResultColumn, Session, SqlValue } from '../database/dialect.ts'
import { formatDatetime, parseDatetime } from '../database/temporal.ts'
import { type Batch, columnIndex, idOf, type Scan, type ScanTarget } from './scan.ts'

export interface TimestampOptions {
  readonly timeColumns: readonly string[]
  /** Orders the rows of one timestamp. */
  readonly idColumn: string | null
  readonly delayMs: number
  /** -1 for the database's time. */
  readonly initialMs: number | null
}

interface Position {
  readonly time: Timestamp
  readonly id: bigint | null
}

type Row = readonly SqlValue[]

const NANOS_PER_MS = 1_000_000n

/** As in Confluent's source, `timestamp_nanos` is the whole fraction of the second, and so overlaps `timestamp`. */
function positionOf(offset: SourceOffset | null): Position | null {
  if (offset?.timestamp == null) return null
  const time = new Timestamp(BigInt(offset.timestamp) * NANOS_PER_MS)
  return {
    time: new Timestamp(time.seconds * 1_000_000_000n + BigInt(offset.timestamp_nanos ?? time.nanos)),
    id: offset.incrementing == null ? null : BigInt(offset.incrementing),
  }
}

function offsetOf({ time, id }: Position): SourceOffset {
  return {
    timestamp: time.toDate().getTime(),
    timestamp_nanos: time.nanos,
    ...(id !== null && { incrementing: id }),
  }
}

export class TimestampScan implements Scan {
  readonly #target: ScanTarget
  readonly #options: TimestampOptions
  #position: Position | null
  #zone: TimeZone = UTC
  /** The first row of the next batch. It shows whether the rows of a position are complete. */
  #lookahead: Row[] = []

  constructor(target: ScanTarget, options: TimestampOptions, offset: SourceOffset | null) {
    this.#target = target
    this.#options = options
    this.#position = positionOf(offset)
  }

  async next(session: Session, isFirst: boolean): Promise<Batch> {
    if (isFirst) await this.#openCursor(session)
    const wanted = this.#target.batchRows + 1 - this.#lookahead.length
    const fetched = await session.fetch(wanted)
    const rows = [...this.#lookahead, ...fetched.rows]
    const isLast = fetched.rows.length < wanted
    this.#lookahead = isLast ? [] : rows.splice(-1)
    const completed = this.#lastCompleted(fetched.columns, rows)
    this.#position = completed ?? this.#position
    return { columns: fetched.columns, rows, offset: completed && offsetOf(completed), isLast }
  }

  /** The last position that no later row shares. A restart after any other would skip rows. */
  #lastCompleted(columns: readonly ResultColumn[], rows: readonly Row[]): Position | undefined {
    const { timeColumns, idColumn } = this.#options
    const timeIndexes = timeColumns.map((name) => columnIndex(this.#target, columns, name))
    const idIndex = idColumn === null ? null : columnIndex(this.#target, columns, idColumn)
    const read = (row: Row): Position => ({
      time: parseDatetime(
        String(timeIndexes.map((index) => row[index]).find((time) => time !== null)),
        this.#zone,
      ),
      id: idIndex === null ? null : idOf(this.#target, row[idIndex]),
    })
    const next = this.#lookahead[0] && read(this.#lookahead[0])
    const last = rows.findLast((row) => {
      const { time, id } = read(row)
      return time.epochNanos !== next?.time.epochNanos || id !== next.id
    })
    return last && read(last)
  }

  async #openCursor(session: Session): Promise<void> {
    const { dialect } = this.#target.database
    const { timeColumns, idColumn } = this.#options
    const quoted = timeColumns.map(dialect.quote).join(', ')
    const time = timeColumns.length > 1 ? `COALESCE(${quoted})` : quoted
    const id = idColumn === null ? null : dialect.quote(idColumn)

    const values: string[] = []
    const bind = (value: Timestamp | bigint): string =>
      typeof value === 'bigint'
        ? dialect.placeholder(values.push(String(value)), schemas.int64())
        : dialect.placeholder(values.push(formatDatetime(value, this.#zone)))
    const conditions = [`${time} < ${bind(await this.#upperBound(session))}`]
    const from = this.#position
    if (from !== null && id !== null && from.id !== null)
      conditions.push(
        `${time} >= ${bind(from.time)}`,
        `(${time} > ${bind(from.time)} OR ${id} > ${bind(from.id)})`,
      )
    else if (from !== null) conditions.push(`${time} > ${bind(from.time)}`)

    this.#lookahead = []
    await session.openCursor(
      `SELECT * FROM ${this.#target.from} WHERE ${conditions.join(' AND ')} ORDER BY ${time}${id ? `, ${id}` : ''}`,
      values,
    )
  }

  /** Also learns the zone of the columns, and the initial position. */
  async #upperBound(session: Session): Promise<Timestamp> {
    const { database, from, label } = this.#target
    const { timeColumns, delayMs, initialMs } = this.#options
    const { columns } = await session.query(`SELECT * FROM ${from} LIMIT 0`, [])
    let digits = 6
    for (const name of timeColumns) {
      const type = columns[columnIndex(this.#target, columns, name)]?.type
      if (type?.kind !== 'datetime' && type?.kind !== 'instant')
        throw new Error(`Column ${name} of ${label} must be a timestamp`)
      digits = Math.min(digits, type.fractionDigits)
      this.#zone = type.kind === 'instant' ? UTC : database.zone
    }

    const now = parseDatetime(String((await session.query(database.dialect.nowQuery)).rows[0]?.[0]), UTC)
    if (initialMs !== null)
      this.#position ??= {
        time: initialMs < 0 ? now : new Timestamp(BigInt(initialMs) * NANOS_PER_MS),
        id: null,
      }
    // A column of whole seconds gives more rows the current second until that is over.
    const bound = now.epochNanos - BigInt(delayMs) * NANOS_PER_MS
    return new Timestamp(bound - (bound % 10n ** BigInt(9 - digits)))
  }
}
