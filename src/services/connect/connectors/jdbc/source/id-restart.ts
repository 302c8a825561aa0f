/**
 * Detects that a table's ids have started again below the offset, as after a TRUNCATE. A highest id below the offset does not prove
 * that, because the deletion of the newest rows looks the same. Nor does a comparison of keys show it: the new rows have old ids.
 */
import type { SourceOffset } from '../../../api/index.ts'
import type { IdCounter, Session, TableId } from '../database/dialect.ts'
import { fetchHighestId, idPlaceholder, type ScanTarget } from './scan.ts'

type Files = NonNullable<IdCounter['files']>

export class IdRestartCheck {
  readonly #target: ScanTarget
  readonly #table: TableId
  readonly #column: string
  /** The files that held the row at the offset, and those of the latest check. */
  #filesAtOffset: Files | null
  #files: Files | null = null
  /** The highest id up to the offset, as last seen. */
  #highest: bigint | null | undefined

  constructor(target: ScanTarget, table: TableId, column: string, offset: SourceOffset | null) {
    this.#target = target
    this.#table = table
    this.#column = column
    this.#filesAtOffset =
      offset?.table_file == null || offset.sequence_file == null
        ? null
        : { table_file: BigInt(offset.table_file), sequence_file: BigInt(offset.sequence_file) }
  }

  /** The fields that an offset needs for later checks. */
  get filesAtOffset(): Files | null {
    return this.#filesAtOffset
  }

  onRead(lastId: bigint): void {
    this.#highest = lastId
    this.#filesAtOffset = this.#files
  }

  /** Call it before each pass. Throws if the table has rows up to `lastId` that were not read. */
  async run(session: Session, lastId: bigint | null): Promise<void> {
    const { database, label, warn } = this.#target
    const highest = lastId === null ? null : await this.#fetchHighest(session, lastId)
    const { next, files } = await database.dialect.describeCounter(session, this.#table, this.#column)
    this.#files = files
    if (lastId === null) return

    const evidence = highest === null ? null : this.#evidenceOf(highest, lastId, next)
    if (evidence !== null)
      throw new Error(
        `its ids have started again, because ${evidence}. Its new rows up to the offset ${lastId} would not be copied. ` +
          'Stop the connector, and remove this table\'s offset to copy all rows, or set it to {"incrementing":ID} to go on after that id',
      )

    this.#highest = highest
    const isUnexplained = highest !== null && highest < lastId && next === null
    warn(
      'the offset',
      isUnexplained
        ? `The highest ${this.#column} of ${label} is ${highest}, below the offset ${lastId}, and the source cannot see the next one. That is harmless if rows were deleted. If the ids have started again, the table halts at its next row`
        : null,
    )
  }

  #evidenceOf(highest: bigint, lastId: bigint, next: bigint | null): string | null {
    if (this.#highest !== undefined && (this.#highest === null || highest > this.#highest))
      return `a row with ${this.#column} ${highest} has appeared`
    // A counter below the table's rows has not supplied them.
    if (next !== null && highest < next && next <= lastId) return `the next ${this.#column} is ${next}`

    // This shows a restart even if the ids have passed the offset again. VACUUM FULL or ALTER SEQUENCE replaces only one of the files.
    const before = this.#filesAtOffset
    const now = this.#files
    if (before && now && before.table_file !== now.table_file && before.sequence_file !== now.sequence_file)
      return 'the table and its sequence were both truncated, rewritten or created again'
    return null
  }

  #fetchHighest(session: Session, lastId: bigint): Promise<bigint | null> {
    const condition = `<= ${idPlaceholder(this.#target, 1, lastId)}`
    return fetchHighestId(this.#target, session, this.#column, { condition, values: [String(lastId)] })
  }
}
