/** Parses types. */
import { NESTING_MAX, TYPE_SIZE_MAX } from '../limits.ts'
import {
  arrayType,
  decimalType,
  INTEGER,
  mapType,
  PRIMITIVES,
  type SqlType,
  STRING,
  structType,
} from '../types/sql-types.ts'
import type { Cursor } from './cursor.ts'

function parseParts(cursor: Cursor): SqlType {
  const inner = (): SqlType => cursor.nested(() => parseParts(cursor))
  const closed = (type: SqlType, closer: string): SqlType => {
    cursor.expect(closer)
    return type
  }
  if (cursor.accept('ARRAY <')) return closed(arrayType(inner()), '>')
  if (cursor.accept('MAP <')) {
    const key = closed(inner(), ',')
    return closed(mapType(key, inner()), '>')
  }
  if (cursor.accept('STRUCT <>')) return structType([])
  if (cursor.accept('STRUCT <'))
    return structType(cursor.listUntil('>', () => ({ name: cursor.name(), type: inner() })))
  if (cursor.accept('DECIMAL')) {
    cursor.expect('(')
    const precision = cursor.integer()
    return closed(decimalType(precision, cursor.accept(',') ? cursor.integer() : 0), ')')
  }
  if (cursor.acceptOne('VARCHAR ( STRING )', 'VARCHAR')) return STRING
  if (cursor.accept('INT')) return INTEGER
  const kind = cursor.acceptOne(...PRIMITIVES)
  if (kind !== null) return { kind }
  const custom = cursor.customTypes.get(cursor.peek().text) ?? cursor.fail('a type')
  cursor.next()
  return custom
}

/** Custom types that use each other could otherwise double in size with each statement. */
function checkSize(cursor: Cursor, type: SqlType): void {
  let size = 0
  const visit = (part: SqlType, depth: number): void => {
    if (++size > TYPE_SIZE_MAX || depth > NESTING_MAX)
      throw cursor.error(`the type has more than ${TYPE_SIZE_MAX} parts or ${NESTING_MAX} levels`)
    if (part.kind === 'ARRAY') visit(part.item, depth + 1)
    if (part.kind === 'MAP') for (const side of [part.key, part.value]) visit(side, depth + 1)
    if (part.kind === 'STRUCT') for (const field of part.fields) visit(field.type, depth + 1)
  }
  visit(type, 0)
}

export function parseType(cursor: Cursor): SqlType {
  const type = parseParts(cursor)
  checkSize(cursor, type)
  return type
}
