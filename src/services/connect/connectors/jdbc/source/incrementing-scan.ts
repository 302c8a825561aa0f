/** Incrementing mode: reads pages in the order of an id. */
import type { SourceOffset } from '../../../api/index.ts'
import type { Result, Session } from '../database/dialect.ts'
import { IdHorizon } from './id-horizon.ts'
import { type Batch, columnIndex, idOf, idPlaceholder, type Scan, type ScanTarget } from './scan.ts'

const ROWS_PER_ID_MAX = 100_000

export class IncrementingScan implements Scan {
  readonly #target: ScanTarget
  readonly #column: string
  readonly #horizon: IdHorizon
  #lastId: bigint | null
  #hasWarned = false

  constructor(target: ScanTarget, column: string, gapTimeoutMs: number, offset: SourceOffset | null) {
    this.#target = target
    this.#column = column
    this.#horizon = new IdHorizon(gapTimeoutMs)
    this.#lastId = offset?.incrementing == null ? null : BigInt(offset.incrementing)
  }

  async next(session: Session): Promise<Batch> {
    const { clock } = this.#target
    this.#horizon.advance(clock.monotonicMs())
    const { columns, rows, ids, hasMore } = await this.#readPage(session)
    if (rows.length === 0) await this.#checkForReset(session)

    const gap = ids.findIndex((id, index) => !this.#horizon.allows(ids[index - 1] ?? this.#lastId, id))
    if (gap >= 0)
      this.#horizon.observe(
        (await this.#fetchHighestId(session)) ?? (ids.at(-1) as bigint),
        clock.monotonicMs(),
      )

    const taken = gap < 0 ? ids : ids.slice(0, gap)
    this.#lastId = taken.at(-1) ?? this.#lastId
    const offsets = taken.map((id, index) => (id === taken[index + 1] ? undefined : { incrementing: id }))
    return { columns, rows: rows.slice(0, taken.length), offsets, isLast: gap >= 0 || !hasMore }
  }

  async #fetchHighestId(session: Session): Promise<bigint | null> {
    const { database, from } = this.#target
    const { rows } = await session.query(
      `SELECT MAX(${database.dialect.quote(this.#column)}) FROM ${from}`,
      [],
    )
    const highest = rows[0]?.[0] ?? null
    return highest === null ? null : idOf(this.#target, highest)
  }

  /**
   * After a TRUNCATE, ids start again below the offset. The deletion of the newest rows looks the same, so starting over could
   * repeat a whole table. The warning stays when the ids pass the offset, because the rows below it are still missing.
   */
  async #checkForReset(session: Session): Promise<void> {
    const { label, isQuery } = this.#target
    // The filter of a query may well hide the rows that were read.
    if (this.#lastId === null || this.#hasWarned || isQuery) return
    const highest = await this.#fetchHighestId(session)
    if (highest === null || highest >= this.#lastId) return

    this.#hasWarned = true
    this.#target.warn(
      `The highest ${this.#column} of ${label} was ${highest}, below the offset ${this.#lastId}. If the table was truncated or recreated, its rows up to ${this.#lastId} are not copied: stop the connector, remove this table's offset, and resume it`,
    )
  }

  /** A join can repeat an id. A page never ends among the rows of one id, because the next page starts above it. */
  async #readPage(session: Session): Promise<Result & { readonly ids: bigint[]; readonly hasMore: boolean }> {
    const { database, from, label, batchRows } = this.#target
    const id = database.dialect.quote(this.#column)
    const condition =
      this.#lastId === null ? 'IS NOT NULL' : `> ${idPlaceholder(this.#target, 1, this.#lastId)}`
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
