/** Incrementing mode: reads pages in the order of an id. */
import { type SourceOffset, schemas } from '../../../api/index.ts'
import type { Result, Session } from '../database/dialect.ts'
import { IdHorizon } from './id-horizon.ts'
import { type Batch, columnIndex, idOf, type Scan, type ScanTarget } from './scan.ts'

const ROWS_PER_ID_MAX = 100_000

export class IncrementingScan implements Scan {
  readonly #target: ScanTarget
  readonly #column: string
  readonly #horizon: IdHorizon
  #lastId: bigint | null

  constructor(target: ScanTarget, column: string, gapTimeoutMs: number, offset: SourceOffset | null) {
    this.#target = target
    this.#column = column
    this.#horizon = new IdHorizon(gapTimeoutMs)
    this.#lastId = offset?.incrementing == null ? null : BigInt(offset.incrementing)
  }

  async next(session: Session): Promise<Batch> {
    const { database, from, clock } = this.#target
    this.#horizon.advance(clock.monotonicMs())
    const { columns, rows, ids, hasMore } = await this.#readPage(session)
    const gap = ids.findIndex((id, index) => !this.#horizon.allows(ids[index - 1] ?? this.#lastId, id))
    if (gap >= 0) {
      const highest = await session.query(
        `SELECT MAX(${database.dialect.quote(this.#column)}) FROM ${from}`,
        [],
      )
      this.#horizon.observe(idOf(this.#target, highest.rows[0]?.[0] ?? ids.at(-1)), clock.monotonicMs())
    }

    const count = gap < 0 ? ids.length : gap
    this.#lastId = ids[count - 1] ?? this.#lastId
    const offset = count === 0 ? undefined : { incrementing: this.#lastId }
    return { columns, rows: rows.slice(0, count), offset, isLast: gap >= 0 || !hasMore }
  }

  /** A join can repeat an id. A page never ends among the rows of one id, because the next page starts above it. */
  async #readPage(session: Session): Promise<Result & { readonly ids: bigint[]; readonly hasMore: boolean }> {
    const { database, from, label, batchRows } = this.#target
    const id = database.dialect.quote(this.#column)
    const condition =
      this.#lastId === null ? 'IS NOT NULL' : `> ${database.dialect.placeholder(1, schemas.int64())}`
    const values = this.#lastId === null ? [] : [String(this.#lastId)]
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
