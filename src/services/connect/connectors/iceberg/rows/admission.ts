/** Decides which new fields get a column, so that the table stays readable and its schema bounded. */
import { excerpt } from '../../../../../common/errors.ts'
import { DataError } from '../../../api/index.ts'
import { descendantsOf, type StructType } from '../format/metadata.ts'

export const UNASSIGNED_ID = -1
export const FIELDS_MAX = 2_000
/** With an overflow column, for JSON without a schema: one object that is used as a map must leave room for other columns. */
export const INFERRED_FIELDS_MAX = { inTable: 1_000, inColumn: 200 }
const DEPTH_MAX = 32
/** A column, and the fields of its object or of its list's objects. */
const SHALLOW_DEPTH_MAX = 2

export interface Growth {
  readonly isDeclared: boolean
  /** The record has the current types of a captured table, which replace those of the columns. */
  readonly changesTypes?: boolean
  /** Set if the table has an overflow column: the sink's own columns. A field that can have no column is then left out. */
  readonly ownColumns?: readonly string[] | undefined
  /** Receives a limit that has kept a field from getting a column, such as `200 fields in one column`. */
  readonly onLimit?: (limit: string) => void
}

const isShallow = (path: readonly string[]): boolean =>
  path.filter((name) => name !== 'element').length <= SHALLOW_DEPTH_MAX

export class Admission {
  readonly #growth: Growth
  /** In lower case and joined with dots, because most engines compare them so. */
  readonly #names: Set<string>
  readonly #partitionNames: readonly string[]
  /** By top-level column. */
  readonly #counts = new Map<string, { all: number; shallow: number }>()

  constructor(root: StructType, growth: Growth, partitionNames: readonly string[]) {
    const settled = root.fields.flatMap((column) =>
      descendantsOf({ type: 'struct', fields: [column] }).flatMap(({ id, name }) =>
        id !== UNASSIGNED_ID || growth.ownColumns?.includes(column.name) ? { column: column.name, name } : [],
      ),
    )
    this.#growth = growth
    this.#partitionNames = partitionNames
    this.#names = new Set(settled.map(({ name }) => name.toLowerCase()))
    for (const { column, name } of settled)
      this.#count([column, ...name.slice(column.length).split('.').slice(1)])
  }

  /** For a new field. Without an overflow column, it throws instead of returning false. */
  admits(path: readonly string[]): boolean {
    const [column = ''] = path
    if (this.#growth.ownColumns?.includes(column)) return true
    const objection = this.#objectionTo(path)
    if (objection !== null && this.#growth.ownColumns === undefined) throw new DataError(objection)
    if (objection !== null) return false
    this.#names.add(path.join('.').toLowerCase())
    this.#count(path)
    return true
  }

  #count(path: readonly string[]): void {
    const [column = ''] = path
    const { all = 0, shallow = 0 } = this.#counts.get(column) ?? {}
    this.#counts.set(column, { all: all + 1, shallow: shallow + Number(isShallow(path)) })
  }

  #objectionTo(path: readonly string[]): string | null {
    const name = path.join('.')
    // Iceberg's Java library cannot load a table in which a column has the name of a partition field with another source.
    const isTaken = this.#names.has(name.toLowerCase()) || this.#partitionNames.includes(name)
    if (path.at(-1) === '' || !name.isWellFormed() || isTaken)
      return `The name ${excerpt(name)} is invalid, or readers would confuse it with another column`
    if (path.length > DEPTH_MAX) return `The record is nested more than ${DEPTH_MAX} levels deep`

    const limit = this.#limitFor(path)
    if (limit === null) return null
    this.#growth.onLimit?.(limit)
    return `The table would have more than ${limit}`
  }

  /** Deep fields reach their limits first, so that those of early records leave room for the shallow fields of later ones. */
  #limitFor(path: readonly string[]): string | null {
    const { isDeclared, ownColumns } = this.#growth
    if (this.#names.size >= FIELDS_MAX) return `${FIELDS_MAX} fields`
    if (ownColumns === undefined || isDeclared) return null

    const { inTable, inColumn } = INFERRED_FIELDS_MAX
    const { all = 0, shallow = 0 } = this.#counts.get(path[0] as string) ?? {}
    if ((isShallow(path) ? shallow : all) >= inColumn) return `${inColumn} fields in one column`
    return !isShallow(path) && this.#names.size >= inTable ? `${inTable} fields for deeply nested ones` : null
  }
}
