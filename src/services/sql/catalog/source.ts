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
  /** The sides whose columns were inferred from Protobuf, which may have finer times. Absent up to release 0.7.0. */
  readonly exactSides?: readonly Side[]
  /**
   * Its records are read in the units of their schemas, and JSON in Connect's envelope is opened. Absent up to release 0.5.0, whose
   * queries have state with the keys and times as they were read then.
   */
  readonly usesRecordSchemas?: boolean | undefined
  /** The names of the columns in the order of stored rows, if OR REPLACE has added one before others. */
  readonly storedOrder?: readonly string[] | undefined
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

/** A column that was added later comes later, so that the rows which queries have stored keep their positions. */
export function storedColumnsOf({ columns, storedOrder = [] }: Source): SourceColumn[] {
  const positionOf = ({ name }: SourceColumn): number =>
    storedOrder.includes(name) ? storedOrder.indexOf(name) : storedOrder.length
  return columns.toSorted((a, b) => positionOf(a) - positionOf(b))
}

/** Whether the columns are meant for the envelope itself: they name its parts, or take any JSON. */
function holdsEnvelope({ isUnwrapped }: Format, fields: readonly Field[], side: Side): boolean {
  const type = isUnwrapped ? (fields[0]?.type ?? STRING) : structType(fields)
  if (type.kind !== 'STRUCT') return side === 'value' && (type.kind === 'STRING' || type.kind === 'MAP')
  return type.fields.every(({ name }) => /^(schema|payload)$/i.test(name))
}

export function layoutOf(source: Source, side: Side): Layout {
  const { usesRecordSchemas = false, timestamp } = source
  const fields = columnsOf(source, side)
  const format = source[`${side}Format`]
  const time = fields.find(({ name, type }) => name === timestamp?.column && type.kind === 'BIGINT')
  return {
    format,
    fields,
    side,
    isExact: source.exactSides?.includes(side),
    usesJsonSchemas: usesRecordSchemas && !holdsEnvelope(format, fields, side),
    timeColumn: usesRecordSchemas && side === 'value' ? time?.name : undefined,
    subject: `${source.topic}-${side}`,
  }
}

export function describeKind({ kind, name }: Pick<Source, 'kind' | 'name'>): string {
  return `${kind.toLowerCase()} ${name}`
}
