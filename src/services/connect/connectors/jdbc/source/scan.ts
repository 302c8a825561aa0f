/** What the four modes have in common: a scan reads the new rows of one table or query, one batch at a time. */
import type { Clock } from '../../../../../runtime/clock.ts'
import { type SourceOffset, schemas } from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import type { Result, ResultColumn, Session, TableId } from '../database/dialect.ts'
import type { OpenTransactions } from './open-transactions.ts'

export type Row = Result['rows'][number]

export interface Batch extends Result {
  /** Where to resume after each row. A row has none if a restart there would skip the next one. */
  readonly offsets: readonly (SourceOffset | undefined)[]
  /** There are no more rows for now, and the connection is free for another table. */
  readonly isLast: boolean
}

export interface Scan {
  /** `isFirst` is set after a last batch and after a failure. A scan advances only when it returns. */
  next(session: Session, isFirst: boolean): Promise<Batch>
}

/** A scan in the order of an id or a time. As an integer, that is a row's rank. */
export interface OrderedScan extends Scan {
  /** The columns of the rank, and those that tell the rows of one rank apart. */
  readonly keyColumns: { readonly rank: readonly string[]; readonly others: readonly string[] }
  /** Whether a key stands for the same row whenever it appears. A time alone does not. */
  readonly hasIdentity: boolean
  readonly rankSql: string
  /** The scan continues after it. Null before the first row. `progress` orders offsets, and unlike a rank depends on no time zone. */
  readonly position: { readonly offset: SourceOffset; readonly progress: bigint } | null
  /** Call it before each first batch, and before `position` is used. It leaves the connection free. */
  prepare(session: Session): Promise<void>
  /** The rank is null for an invalid date. */
  rankReader(columns: readonly ResultColumn[]): (row: Row) => bigint | null
  formatRank(rank: bigint): string
  /** Adds the rank to `values`, and returns its placeholder. */
  bindRank(rank: bigint, values: string[]): string
  /** Selects the rows that the scan has passed, and adds its parameters to `values`. */
  conditionUpToPosition(values: string[]): string
}

export interface ScanTarget {
  readonly database: Database
  readonly clock: Clock
  /** For messages. */
  readonly label: string
  /** What follows FROM. */
  readonly from: string
  readonly batchRows: number
  readonly isExactlyOnce: boolean
  /** Null for a query. */
  readonly table: TableId | null
  readonly transactions: OpenTransactions
  /** Shows a message in the task's status until its next start, or until a call with the same subject and null. */
  warn(subject: string, message: string | null): void
}

export function columnIndex(
  { database, label }: ScanTarget,
  columns: readonly ResultColumn[],
  name: string,
): number {
  const index = columns.findIndex((column) => database.columnKey(column.name) === database.columnKey(name))
  if (index < 0) throw new Error(`There is no column ${name} in ${label}`)
  return index
}

export function idOf(target: ScanTarget, value: unknown): bigint {
  if (/^-?\d+$/.test(String(value))) return BigInt(String(value))
  throw new Error(`The incrementing column of ${target.label} must hold integers`)
}

/** MySQL's BIGINT UNSIGNED goes beyond int64. */
export function idPlaceholder({ database }: ScanTarget, position: number, id: bigint): string {
  return database.dialect.placeholder(
    position,
    id === BigInt.asIntN(64, id) ? schemas.int64() : schemas.decimal(0),
  )
}

/** `condition` follows the id's column. Null if no row meets it. */
export async function fetchHighestId(
  target: ScanTarget,
  session: Session,
  column: string,
  { condition, values }: { readonly condition: string; readonly values: string[] },
): Promise<bigint | null> {
  const id = target.database.dialect.quote(column)
  const { rows } = await session.query(
    `SELECT MAX(${id}) FROM ${target.from} WHERE ${id} ${condition}`,
    values,
  )
  const highest = rows[0]?.[0] ?? null
  return highest === null ? null : idOf(target, highest)
}

export function bulkScan(sql: string, batchRows: number): Scan {
  return {
    async next(session, isFirst) {
      if (isFirst) await session.openCursor(sql, [])
      const result = await session.fetch(batchRows)
      return { ...result, offsets: [], isLast: result.rows.length < batchRows }
    },
  }
}
