/** The steps that need no state, as functions of a row. Topologies, push queries and pull queries all use them. */

import type { RecordHeaders } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import { UTC } from '../../common/java/time-zone.ts'
import { propertyOf } from '../catalog/config.ts'
import { columnsOf, type Source } from '../catalog/source.ts'
import { EvaluationError } from '../errors.ts'
import { BudgetError, RowBudget, VALUE_COST } from '../expressions/budget.ts'
import { compileCall } from '../expressions/calls.ts'
import type { Column, Evaluator, Scope } from '../expressions/compiled.ts'
import { compile } from '../expressions/compiler.ts'
import { mismatchOf } from '../formats/field-matching.ts'
import type { ScalarFunction } from '../functions/definition.ts'
import type { FunctionLibrary } from '../functions/library.ts'
import { parseTimePattern } from '../functions/time-patterns.ts'
import { type Step, type StepOf, stepsOf } from '../planner/plan.ts'
import type { Expression } from '../syntax/ast.ts'
import { columnsIn, NULL_LITERAL, printExpression, rewrite, sameExpression } from '../syntax/expressions.ts'
import { quoteName, type Row, type SqlValue } from '../types/sql-types.ts'
import { parseTimestamp } from '../types/text.ts'
import {
  asksForNulls,
  type FailureEnvironment,
  failValue,
  haltsOnError,
  hasStoredRows,
  TimestampError,
} from './failures.ts'
import { boundsOfKey, type Key, keyOfRow, rowOfKey } from './keys.ts'

export interface Environment extends FailureEnvironment {
  readonly functions: FunctionLibrary
}

export interface InputRecord {
  readonly key: Key
  /** The value columns. */
  readonly value: Row | null
  readonly timestampMs: number
  readonly headers: RecordHeaders
}

export interface Position {
  readonly partition: number
  readonly offset: number
}

/** Of a row that a table function adds, without its values. */
const ROW_COST = 4 * VALUE_COST

const explosionBudgets = new WeakMap<Step, RowBudget>()

function newBudget({ config }: Environment): RowBudget {
  return new RowBudget(Number(propertyOf(config, 'ksql.query.row.budget')))
}

/** The rows that table functions make of one row share a budget, up to the next step with state. Null if the step has no such rows. */
export function explosionBudgetOf(step: Step, environment: Environment): RowBudget | null {
  if ('name' in step) return null
  const earlier = explosionBudgetOf(step.input, environment)
  if (earlier !== null || step.kind !== 'flatten') return earlier
  if (!explosionBudgets.has(step)) explosionBudgets.set(step, newBudget(environment))
  return explosionBudgets.get(step) as RowBudget
}

export interface RowScope extends Scope {
  /** Must be called before the expressions are evaluated on a row. */
  startRow(): void
}

export function scopeOf(input: Step, environment: Environment, own = newBudget(environment)): RowScope {
  const { functions, config } = environment
  const shared = explosionBudgetOf(input, environment)
  return {
    columns: input.columns,
    functions,
    budget: shared ?? own,
    isRunning: true,
    report: haltsOnError(environment) ? undefined : environment.report,
    allowsNonFinite: asksForNulls(config),
    startRow: shared === null ? () => own.refill() : () => {},
  }
}

/** The expression as it was written: with the keys and calls that the planner has replaced by columns of an aggregate. */
function textOf(expression: Expression, input: Step): string {
  const aggregates = stepsOf(input).filter((step) => step.kind === 'aggregate')
  const written = new Map(
    aggregates.flatMap(({ groupBy, calls, columns }) =>
      [...groupBy, ...calls].map((part, index) => [columns[index]?.name, part] as const),
    ),
  )
  return printExpression(
    rewrite(expression, (part) => (part.kind === 'column' ? written.get(part.name) : undefined)),
  )
}

/** A failure halts the task, or gives null. `input` is the step whose rows it evaluates, and `column` is where the value goes. */
export function guarded(
  evaluate: Evaluator,
  expression: Expression,
  input: Step,
  environment: Environment,
  column?: string,
): Evaluator {
  if (expression.kind === 'column') return evaluate
  let subject: string | undefined
  return (row) => {
    try {
      return evaluate(row)
    } catch (error) {
      subject ??= textOf(expression, input) + (column === undefined ? '' : ` for column ${column}`)
      return failValue(
        environment,
        `Failed to evaluate ${subject}: ${messageOf(error)}`,
        hasStoredRows(input) ? row : undefined,
        error instanceof BudgetError ? 'budget' : 'failed',
      )
    }
  }
}

export function evaluatorOf(expression: Expression, input: Step, environment: Environment): Evaluator {
  const scope = scopeOf(input, environment)
  const evaluate = guarded(compile(expression, scope).evaluate, expression, input, environment)
  return (row) => {
    scope.startRow()
    return evaluate(row)
  }
}

export function projection(
  values: readonly Expression[],
  input: Step,
  environment: Environment,
  columns: readonly Column[] = [],
): (row: Row) => Row {
  const scope = scopeOf(input, environment)
  const evaluators = values.map((value, index) =>
    guarded(compile(value, scope).evaluate, value, input, environment, columns[index]?.name),
  )
  return (row) => {
    scope.startRow()
    return evaluators.map((evaluate) => evaluate(row))
  }
}

type ColumnReader = (record: InputRecord, key: Row, position: Position | null) => SqlValue

const SYSTEM_READERS: ReadonlyMap<string, ColumnReader> = new Map<string, ColumnReader>([
  ['ROWTIME', ({ timestampMs }) => BigInt(timestampMs)],
  ['ROWPARTITION', (_record, _key, position) => position?.partition ?? null],
  ['ROWOFFSET', (_record, _key, position) => position && BigInt(position.offset)],
  ['WINDOWSTART', ({ key }) => boundsOfKey(key)[0] ?? null],
  ['WINDOWEND', ({ key }) => boundsOfKey(key)[1] ?? null],
])

function columnReader(source: Source, name: string): ColumnReader {
  const column = source.columns.find((candidate) => candidate.name === name)
  if (column === undefined) return SYSTEM_READERS.get(name) as ColumnReader
  const index = columnsOf(source, column.role).indexOf(column)
  if (column.role === 'key') return (_record, key) => key[index] ?? null
  if (column.role === 'value') return ({ value }) => value?.[index] ?? null
  if (column.headerKey === undefined)
    return ({ headers }) => headers.map(({ key, value }) => ({ KEY: key, VALUE: value }))
  return ({ headers }) => headers.findLast(({ key }) => key === column.headerKey)?.value ?? null
}

/** Builds the row of the given columns from a record of the source. */
export function rowReader(
  source: Source,
  columns: readonly Pick<Column, 'name'>[],
): (record: InputRecord, position: Position | null) => Row {
  const readers = columns.map(({ name }) => columnReader(source, name))
  const layout = { keyTypes: columnsOf(source, 'key').map(({ type }) => type), window: source.window }
  return (record, position) => {
    const key = rowOfKey(record.key, layout)
    return readers.map((read) => read(record, key, position))
  }
}

const YEAR_10000_MS = Date.UTC(10_000, 0)

function misreadingOf({ timestamp }: Source, { value, timestampMs }: InputRecord): string | undefined {
  if (timestamp !== null && timestampMs >= YEAR_10000_MS)
    return `its event time ${timestampMs} is after the year 9999. If the topic's schema has ${quoteName(timestamp.column)} in a finer unit than milliseconds, declare that column as a TIMESTAMP`
  return value === null ? undefined : mismatchOf(value)
}

/** `rowReader` for the input of a query. It reports a record whose declaration is probably wrong. */
export function inputReader(
  { source, columns }: StepOf<'source'>,
  { report }: Environment,
): (record: InputRecord, position: Position | null) => Row {
  const read = rowReader(source, columns)
  return (record, position) => {
    const reason = misreadingOf(source, record)
    if (reason !== undefined)
      report(
        `The record at ${source.topic}-${position?.partition} offset ${position?.offset}: ${reason}.`,
        'misread',
      )
    return read(record, position)
  }
}

/** Null if the source uses the record's own timestamp. A tombstone keeps that. */
export function timestampReader(source: Source): ((record: InputRecord) => number) | null {
  if (source.timestamp === null) return null
  const { column: name, pattern } = source.timestamp
  const read = rowReader(source, [{ name }])
  const parser = pattern === null ? null : parseTimePattern(pattern)
  const parse = (text: string): number => (parser === null ? parseTimestamp(text) : parser.parse(text, UTC))
  // A serializer that knows the column's unit has appended the time in milliseconds.
  const convertedIndex = columnsOf(source, 'value').length
  return (record) => {
    const value = record.value?.[convertedIndex] ?? read(record, null)[0] ?? null
    if (value === null && record.value === null) return record.timestampMs
    try {
      const ms = typeof value === 'string' ? parse(value) : Number(value ?? -1)
      if (ms < 0 || !Number.isSafeInteger(ms)) throw new EvaluationError(`it is ${value}`)
      return ms
    } catch (error) {
      throw new TimestampError(`Column ${name} is not a valid timestamp: ${messageOf(error)}`)
    }
  }
}

/** Null if the budget does not cover the rows, which is reported once. */
function withinBudget<Rows>(budget: RowBudget, environment: Environment, build: () => Rows): Rows | null {
  if (budget.isExhausted && !haltsOnError(environment)) return null
  try {
    return build()
  } catch (error) {
    if (!(error instanceof BudgetError)) throw error
    if (haltsOnError(environment)) throw error
    environment.report(`Dropped the remaining rows of a table function: ${error.message}`, 'budget')
    return null
  }
}

/** Several calls are zipped: the result has as many rows as the longest, and the others end in nulls. */
export function flattening(step: StepOf<'flatten'>, environment: Environment): (row: Row) => Row[] {
  const budget = explosionBudgetOf(step, environment) as RowBudget
  const scope = scopeOf(step.input, environment, budget)
  const evaluators = step.calls.map((call) => {
    const definition = environment.functions.require(call.name) as ScalarFunction
    return guarded(compileCall(call, definition, scope, compile).evaluate, call, step.input, environment)
  })

  const rowsOf = (row: Row): Row[] => {
    const lists = evaluators.map((evaluate) => (evaluate(row) ?? []) as SqlValue[])
    const length = Math.max(...lists.map((list) => list.length))
    budget.spend(length * (ROW_COST + step.columns.length * VALUE_COST))
    return Array.from({ length }, (_, index) => [...row, ...lists.map((list) => list[index] ?? null)])
  }
  return (row) => {
    scope.startRow()
    return withinBudget(budget, environment, () => rowsOf(row)) ?? []
  }
}

export function rekeying(
  { keys, oldKeys, input }: StepOf<'rekey'>,
  environment: Environment,
): (key: Key, row: Row | null) => Key {
  const select = projection(keys, input, environment)
  const positionOf = (reference: Expression): number =>
    oldKeys.findIndex((old) => old !== null && sameExpression(old, reference))
  const fromKey = projection(
    keys.map((key) => (columnsIn(key).some((reference) => positionOf(reference) < 0) ? NULL_LITERAL : key)),
    input,
    environment,
  )
  const positions = input.columns.map(({ source, name }) => positionOf({ kind: 'column', source, name }))
  return (key, row) => {
    if (row !== null) return keyOfRow(select(row))
    const old = rowOfKey(key, input)
    return keyOfRow(fromKey(positions.map((position) => old[position] ?? null)))
  }
}

/** Each of the rows may repeat a large column, so the results are charged too. */
function explodedProjection(
  select: (row: Row) => Row,
  budget: RowBudget,
  environment: Environment,
): (row: Row) => Row | null {
  return (row) => withinBudget(budget, environment, () => budget.spendOn(select(row)) as Row)
}

/** What a filter or a projection makes of a row: null if it is filtered out, or is an exploded row beyond the budget. */
export function rowFunction(
  step: StepOf<'filter' | 'project'>,
  environment: Environment,
): (row: Row) => Row | null {
  if (step.kind === 'project') {
    const select = projection(step.values, step.input, environment, step.columns)
    const budget = explosionBudgetOf(step, environment)
    return budget === null ? select : explodedProjection(select, budget, environment)
  }

  const test = evaluatorOf(step.predicate, step.input, environment)
  return (row) => (test(row) === true ? row : null)
}

/** The last step that reads a topic or has a store. Only steps without state follow it. */
export function baseOf(step: Step): Step & { readonly name: string } {
  return 'name' in step ? step : baseOf(step.input)
}

/** The rows that the steps after `baseOf(step)` make of one of its rows. */
export function rowsAfterBase(step: Step, environment: Environment): (row: Row) => Row[] {
  if ('name' in step) return (row) => [row]
  const before = rowsAfterBase(step.input, environment)
  if (step.kind === 'rekey') return before
  if (step.kind === 'flatten') {
    const flatten = flattening(step, environment)
    return (row) => before(row).flatMap(flatten)
  }
  const apply = rowFunction(step, environment)
  return (row) =>
    before(row)
      .map(apply)
      .filter((result) => result !== null)
}
