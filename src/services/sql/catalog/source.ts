/** A stream or a table: columns on a topic. */
import type { Format, Side } from '../formats/format.ts'
import type { Layout } from '../formats/serializers.ts'
import type { SourceKind, WindowKind } from '../syntax/ast.ts'
import { arrayType, BIGINT, BYTES, type Field, INTEGER, STRING, structType } from '../types/sql-types.ts'

export interface SourceColumn extends Field {
  readonly role: Side | 'headers'
  /** For a column that holds one header, and not all. */
  readonly headerKey?: string | undefined
}

export interface KeyWindow {
  readonly kind: WindowKind
  /** Null for sessions. */
  readonly sizeMs: number | null
}

export interface Source {
  readonly name: string
  readonly kind: SourceKind
  readonly topic: string
  /** Keys come first. */
  readonly columns: readonly SourceColumn[]
  readonly keyFormat: Format
  readonly valueFormat: Format
  readonly window: KeyWindow | null
  /** The column that holds event time. */
  readonly timestamp: { readonly column: string; readonly pattern: string | null } | null
  /** Created with CREATE SOURCE. */
  readonly isReadOnly: boolean
  /** Created with AS SELECT. */
  readonly isDerived: boolean
  readonly statement: string
}

export const HEADERS_TYPE = arrayType(
  structType([
    { name: 'KEY', type: STRING },
    { name: 'VALUE', type: BYTES },
  ]),
)
export const PSEUDO_COLUMNS: readonly Field[] = [
  { name: 'ROWTIME', type: BIGINT },
  { name: 'ROWPARTITION', type: INTEGER },
  { name: 'ROWOFFSET', type: BIGINT },
]
export const WINDOW_COLUMNS: readonly Field[] = [
  { name: 'WINDOWSTART', type: BIGINT },
  { name: 'WINDOWEND', type: BIGINT },
]

export function isSystemColumn(name: string): boolean {
  return [...PSEUDO_COLUMNS, ...WINDOW_COLUMNS].some((field) => field.name === name)
}

export function columnsOf({ columns }: Pick<Source, 'columns'>, role: SourceColumn['role']): SourceColumn[] {
  return columns.filter((column) => column.role === role)
}

export function layoutOf(source: Source, side: Side): Layout {
  return {
    format: source[`${side}Format`],
    fields: columnsOf(source, side),
    subject: `${source.topic}-${side}`,
  }
}

export function describeKind({ kind, name }: Pick<Source, 'kind' | 'name'>): string {
  return `${kind.toLowerCase()} ${name}`
}
