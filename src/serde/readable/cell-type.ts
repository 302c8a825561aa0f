/** What a schema expects of text that has no type of its own, such as a cell of a CSV file. */

export interface CellType {
  /** `formatted` is a string that cannot be empty: a time, a symbol or base64. `json` is any other readable form. */
  readonly kind: 'string' | 'formatted' | 'boolean' | 'integer' | 'decimal' | 'float' | 'json'
  readonly isNullable: boolean
}

/** The type of a whole value, and of its fields if it has any. */
export interface RowType extends CellType {
  readonly fields: ReadonlyMap<string, CellType> | null
}

/** The kind of a union. Any text is a valid string, so that branch wins. */
export function commonKind(kinds: readonly CellType['kind'][]): CellType['kind'] {
  if (kinds.includes('string')) return 'string'
  const [first = 'json'] = kinds
  return kinds.every((kind) => kind === first) ? first : 'json'
}
