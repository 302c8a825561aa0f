/** Incrementing mode: reads pages in the order of an id. */
import type { SourceOffset } from '../../../api/index.ts'
import type { Result, ResultColumn, Session } from '../database/dialect.ts'
import { IdHorizon } from './id-horizon.ts'
import { IdRestartCheck } from './id-restart.ts'
import {
  type Batch,
  columnIndex,
  fetchHighestId,
  idOf,
  idPlaceholder,
  type OrderedScan,
  type Row,
  type ScanTarget,
} from './scan.ts'

const ROWS_PER_ID_MAX = 100_000

export class IncrementingScan implements OrderedScan {
  readonly keyColumns: OrderedScan['keyColumns']
  readonly hasIdentity = true
  readonly rankSql: string
  readonly #target: ScanTarget
  readonly #column: string
  readonly #horizon: IdHorizon
  /** Null for a query, whose filter may well hide the rows that were read, and show them again. */
  readonly #restartCheck: IdRestartCheck | null
  #lastId: bigint | null

  constructor(target: ScanTarget, column: string, gapTimeoutMs: number, offset: SourceOffset | null) {
    this.keyColumns = { rank: [column], others: [] }
    this.rankSql = target.database.dialect.quote(column)
    this.#target = target
    this.#column = column
    this.#horizon = new IdHorizon(target, gapTimeoutMs)
    this.#restartCheck = target.table && new IdRestartCheck(target, target.table, column, offset)
    this.#lastId = offset?.incrementing == null ? null : BigInt(offset.incrementing)
  }

  get position(): OrderedScan['position'] {
    const id = this.#lastId
    return id === null
      ? null
      : { progress: id, offset: { incrementing: id, ...this.#restartCheck?.filesAtOffset } }
  }

  async prepare(session: Session): Promise<void> {
    await this.#restartCheck?.run(session, this.#lastId)
    const highest = await fetchHighestId(this.#target, session, this.#column, this.#unread())
    if (highest !== null) this.#horizon.observe(highest)
    await this.#horizon.advance(session, this.#lastId)
  }

  async next(session: Session): Promise<Batch> {
    const { columns, rows, ids, hasMore } = await this.#readPage(session)
    const gap = ids.findIndex((id, index) => !this.#horizon.allows(ids[index - 1] ?? this.#lastId, id))

    const taken = gap < 0 ? ids : ids.slice(0, gap)
    const lastId = taken.at(-1)
    if (lastId !== undefined) this.#restartCheck?.onRead(lastId)
    const files = this.#restartCheck?.filesAtOffset
    this.#lastId = lastId ?? this.#lastId
    const offsets = taken.map((id, index) =>
      id === taken[index + 1] ? undefined : { incrementing: id, ...files },
    )
    return { columns, rows: rows.slice(0, taken.length), offsets, isLast: gap >= 0 || !hasMore }
  }

  rankReader(columns: readonly ResultColumn[]): (row: Row) => bigint {
    const index = columnIndex(this.#target, columns, this.#column)
    return (row) => idOf(this.#target, row[index])
  }

  formatRank(id: bigint): string {
    return String(id)
  }

  bindRank(id: bigint, values: string[]): string {
    return idPlaceholder(this.#target, values.push(String(id)), id)
  }

  conditionUpToPosition(values: string[]): string {
    return this.#lastId === null ? 'FALSE' : `${this.rankSql} <= ${this.bindRank(this.#lastId, values)}`
  }

  /** The condition follows the id's column. */
  #unread(): { readonly condition: string; readonly values: string[] } {
    if (this.#lastId === null) return { condition: 'IS NOT NULL', values: [] }
    return { condition: `> ${idPlaceholder(this.#target, 1, this.#lastId)}`, values: [String(this.#lastId)] }
  }

  /** A join can repeat an id. A page never ends among the rows of one id, because the next page starts above it. */
  async #readPage(session: Session): Promise<Result & { readonly ids: bigint[]; readonly hasMore: boolean }> {
    const { from, label, batchRows } = this.#target
    const id = this.rankSql
    const { condition, values } = this.#unread()
    for (let limit = batchRows; ; limit *= 2) {
      const sql = `SELECT * FROM ${from} WHERE ${id} ${condition} ORDER BY ${id} LIMIT ${limit + 1}`
      const { columns, rows } = await session.query(sql, values)
      const index = columnIndex(this.#target, columns, this.#column)
      const ids = rows.map((row) => idOf(this.#target, row[index]))
      const hasMore = rows.length > limit
      const complete = hasMore ? ids.filter((one) => one !== ids[limit]) : ids
      if (!hasMore || complete.length > 0) return { columns, rows, ids: complete, hasMore }
      if (limit >= ROWS_PER_ID_MAX)
        throw new Error(
          `Over ${ROWS_PER_ID_MAX} rows of ${label} have the same ${this.#column}; use a unique column`,
        )
    }
  }
}
