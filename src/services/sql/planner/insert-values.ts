/** Turns the columns and values of an insert into a record. */
import { Decimal } from '../../../serde/values.ts'
import { columnsOf, describeKind, type Source } from '../catalog/source.ts'
import { isUserError, SqlError } from '../errors.ts'
import { RowBudget } from '../expressions/budget.ts'
import { constantFor } from '../expressions/coercion.ts'
import { compile } from '../expressions/compiler.ts'
import type { FunctionLibrary } from '../functions/library.ts'
import type { Expression, InsertValues } from '../syntax/ast.ts'
import { rescale } from '../types/decimals.ts'
import {
  BIGINT,
  type Field,
  isNumeric,
  quoteName,
  type Row,
  type SqlType,
  type SqlValue,
} from '../types/sql-types.ts'
import type { StepOf } from './plan.ts'

export interface InsertedRow {
  readonly key: Row
  readonly value: Row
  readonly timestampMs: number | undefined
}

export function checkWritable(source: Source): void {
  if (source.isReadOnly)
    throw new SqlError(
      `Cannot insert into ${describeKind(source)}, because it was created with CREATE SOURCE`,
    )
  if (source.window !== null)
    throw new SqlError(`Cannot insert into ${describeKind(source)}, because it is windowed`)
}

export function insertableColumn(source: Source, name: string): Field {
  const found =
    name === 'ROWTIME'
      ? { name, type: BIGINT }
      : source.columns.find((column) => column.name === name && column.role !== 'headers')
  if (found === undefined)
    throw new SqlError(`${quoteName(name)} is not a key or value column of ${describeKind(source)}`)
  return found
}

export function insertedRow(source: Source, values: ReadonlyMap<string, SqlValue>): InsertedRow {
  const rowOf = (side: 'key' | 'value'): Row =>
    columnsOf(source, side).map(({ name }) => values.get(name) ?? null)
  const key = rowOf('key')
  if (source.kind === 'TABLE' && key.includes(null))
    throw new SqlError(`A row of ${describeKind(source)} needs its primary key`)
  const timestamp = values.get('ROWTIME') ?? null
  if (timestamp !== null && !(Number(timestamp) >= 0 && Number.isSafeInteger(Number(timestamp))))
    throw new SqlError(`ROWTIME ${timestamp} is out of range`)
  return { key, value: rowOf('value'), timestampMs: timestamp === null ? undefined : Number(timestamp) }
}

/** By column name. `columnOf` throws for a column that cannot be given. */
export function evaluateValues(
  { columns, values }: InsertValues,
  source: Source,
  functions: FunctionLibrary,
  columnOf = insertableColumn,
): Map<string, SqlValue> {
  const names = columns?.length
    ? columns
    : source.columns.filter(({ role }) => role !== 'headers').map(({ name }) => name)
  if (names.length !== values.length)
    throw new SqlError(
      `There are ${values.length} values for the ${names.length} columns ${names.map(quoteName).join(', ')}`,
    )
  if (new Set(names).size < names.length) throw new SqlError('A column is given twice')
  return new Map(
    values.map((expression, index) => {
      const { name, type } = columnOf(source, names[index] as string)
      try {
        return [
          name,
          constantFor(
            expression,
            type,
            { columns: [], functions, budget: new RowBudget() },
            compile,
          ).evaluate([]),
        ]
      } catch (error) {
        throw isUserError(error) ? new SqlError(`Column ${quoteName(name)}: ${error.message}`) : error
      }
    }),
  )
}

function isLiteralFor(expression: Expression, type: SqlType): boolean {
  if (
    type.kind !== 'DECIMAL' ||
    expression.kind !== 'literal' ||
    !isNumeric({ kind: expression.type } as SqlType)
  )
    return false
  const value = Decimal.from(expression.text)
  const scaled = rescale(value, type.scale)
  return scaled.compare(value) === 0 && scaled.precision <= type.precision
}

/** For INSERT INTO with a query: a number takes the type of the DECIMAL column that it goes to, if it fits. */
export function withDecimalLiterals(step: StepOf<'project'>, targets: readonly Field[]): StepOf<'project'> {
  const types = step.values.map((value, index) => {
    const type = targets[index]?.type
    return type !== undefined && isLiteralFor(value, type) ? type : null
  })
  return {
    ...step,
    columns: step.columns.map((column, index) => ({ ...column, type: types[index] ?? column.type })),
    values: step.values.map((value, index) =>
      types[index] ? { kind: 'cast', type: types[index], operands: [value] } : value,
    ),
  }
}
