/** What must hold for every stream and table, however it was created. */

import { excerpt } from '../../../common/errors.ts'
import { isUserError, SqlError } from '../errors.ts'
import { checkLayout } from '../formats/serializers.ts'
import { checkTimePattern, parseTimePattern } from '../functions/time-patterns.ts'
import { Cursor } from '../syntax/cursor.ts'
import { type Field, printField, printType, quoteName, typesIn } from '../types/sql-types.ts'
import { columnsOf, isSystemColumn, layoutOf, type Source, type SourceColumn } from './source.ts'
import type { WithClause } from './with-clause.ts'

export function checkKeyTypes(keys: readonly Field[]): void {
  const withMap = keys.find(({ type }) => [...typesIn(type)].some(({ kind }) => kind === 'MAP'))
  if (withMap !== undefined)
    throw new SqlError(
      `The key ${printField(withMap)} contains a MAP, so equal keys could have different bytes`,
    )
}

export function checkDistinctNames(columns: readonly Pick<Field, 'name'>[]): void {
  const names = new Set<string>()
  for (const { name } of columns)
    if (names.size === names.add(name).size)
      throw new SqlError(`Two columns have the name ${quoteName(name)}. Give one an alias.`)
}

export function checkSource(source: Source): Source {
  const { name, topic, columns } = source
  if (!/^[\w.-]{1,200}$/.test(name))
    throw new SqlError(
      `The name ${excerpt(name)} must have 1 to 200 letters, digits, dots, dashes and underscores`,
    )
  if (!/^[\w.-]{1,249}$/.test(topic)) throw new SqlError(`${excerpt(topic)} is not a valid topic name`)
  // A server's own topics hold its secret.
  if (topic.startsWith('_sluice-sql-')) throw new SqlError(`Topic ${topic} is reserved for the SQL servers`)

  checkDistinctNames(columns)
  // PARTITION BY can make a key of a pseudo-column, which then hides that of the result.
  const mayHide = (column: SourceColumn): boolean =>
    source.isDerived && column.role === 'key' && column.name.startsWith('ROW')
  const reserved = columns.find((column) => isSystemColumn(column.name) && !mayHide(column))
  if (reserved !== undefined)
    throw new SqlError(`${reserved.name} is a reserved column name. Use another name or alias.`)
  const untyped = columns.find(({ type }) => [...typesIn(type)].some(({ kind }) => kind === 'NULL'))
  if (untyped !== undefined)
    throw new SqlError(`The type of column ${quoteName(untyped.name)} is unknown. Cast the NULL to a type.`)

  if (source.kind === 'TABLE' && columnsOf(source, 'key').length === 0)
    throw new SqlError('A table needs a PRIMARY KEY')
  checkKeyTypes(columnsOf(source, 'key'))
  checkLayout(layoutOf(source, 'key'))
  checkLayout(layoutOf(source, 'value'))
  return source
}

export function timestampOf(clause: WithClause, columns: readonly Field[]): Source['timestamp'] {
  const written = clause.text('TIMESTAMP')
  const pattern = clause.text('TIMESTAMP_FORMAT') ?? null
  if (written === undefined) return null

  const name = new Cursor(written).peek().text
  const column = columns.find((candidate) => candidate.name === name)
  if (column === undefined) throw new SqlError(`The TIMESTAMP column ${quoteName(name)} does not exist`)
  const { kind } = column.type
  if (!['BIGINT', 'TIMESTAMP', 'STRING'].includes(kind))
    throw new SqlError(
      `The TIMESTAMP column must be a BIGINT, TIMESTAMP or STRING, not ${printType(column.type)}`,
    )
  if (kind !== 'STRING' && pattern !== null)
    throw new SqlError('TIMESTAMP_FORMAT applies only if the TIMESTAMP column is a STRING')

  try {
    if (pattern !== null) checkTimePattern(parseTimePattern(pattern), 'parse')
  } catch (error) {
    throw isUserError(error) ? new SqlError(`TIMESTAMP_FORMAT: ${error.message}`) : error
  }
  return { column: name, pattern }
}
