/** Checks that CREATE OR REPLACE keeps what exists readable: the records of a topic, and the state of a query. */

import type { Config } from '../catalog/config.ts'
import {
  columnsOf,
  describeKind,
  type Source,
  type SourceColumn,
  storedColumnsOf,
} from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { matchesByName } from '../formats/format.ts'
import type { Call } from '../syntax/ast.ts'
import { printExpression } from '../syntax/expressions.ts'
import { type Field, printField, printType, type SqlType, sameType } from '../types/sql-types.ts'
import { type Step, startOf, stepsOf } from './plan.ts'

/** Whether values of the old type are also values of the new one. A struct's fields are found by name, and a missing one is null. */
function extendsType(next: SqlType, old: SqlType): boolean {
  if (next.kind === 'ARRAY' && old.kind === 'ARRAY') return extendsType(next.item, old.item)
  if (next.kind === 'MAP' && old.kind === 'MAP')
    return sameType(next.key, old.key) && extendsType(next.value, old.value)
  if (next.kind !== 'STRUCT' || old.kind !== 'STRUCT') return sameType(next, old)
  return old.fields.every((field) => next.fields.some((other) => extendsField(other, field)))
}

function extendsField(next: Field | undefined, old: Field): boolean {
  return next?.name === old.name && extendsType(next.type, old.type)
}

const describeColumn = (column: SourceColumn): string =>
  `${printField(column)} ${column.role} ${column.headerKey}`

/** Returns `next` with what it inherits. */
export function replacementOf(old: Source, next: Source): Source {
  const refuse = (what: string): never => {
    throw new SqlError(`Cannot replace ${describeKind(old)}: ${what}. Drop it and create it again.`)
  }
  if (old.isReadOnly || next.isReadOnly) refuse('CREATE SOURCE does not support that')
  for (const property of ['kind', 'topic', 'keyFormat', 'valueFormat', 'window', 'timestamp'] as const)
    if (JSON.stringify(old[property]) !== JSON.stringify(next[property]))
      refuse(`its ${property.replace('F', ' f')} would change`)

  // A query numbers the fields of the Protobuf schema that it registers by position.
  const isByName = matchesByName(old.valueFormat) || (old.valueFormat.name === 'PROTOBUF' && !old.isDerived)
  for (const [index, column] of old.columns.entries()) {
    const mayChange = isByName && column.role !== 'key'
    const successor = mayChange ? next.columns.find(({ name }) => name === column.name) : next.columns[index]
    const type = mayChange && extendsField(successor, column) ? column.type : successor?.type
    if (successor && type && describeColumn({ ...successor, type }) === describeColumn(column)) continue
    refuse(
      isByName
        ? `columns can only be added, and structs can only get new fields, but ${printField(column)} would change`
        : 'columns can only be added, at the end',
    )
  }
  if (columnsOf(next, 'key').length > columnsOf(old, 'key').length) refuse('its key would change')

  const names = next.columns.map(({ name }) => name)
  const order = [...new Set([...storedColumnsOf(old).map(({ name }) => name), ...names])]
  const isInOrder = order.every((name, index) => name === names[index])
  return { ...next, usesRecordSchemas: old.usesRecordSchemas, storedOrder: isInOrder ? undefined : order }
}

/** What a step's stores and topics mean. */
interface State {
  /** It must stay the same. */
  readonly definition: string
  /** Of the rows that it holds. They are read by position, so only `mayGrow` allows more, at the end. */
  readonly columns: readonly Field[]
  readonly mayGrow?: boolean
}

/** The two distinct counts read each other's state. */
function withStateName(call: Call): Call {
  return call.name === 'APPROX_COUNT_DISTINCT' ? { ...call, name: 'COUNT_DISTINCT' } : call
}

function stateOf(step: Step): State | null {
  const { columns, isTable } = step
  const define = (...parts: unknown[]): string => JSON.stringify([...parts, step.keyTypes.map(printType)])
  switch (step.kind) {
    case 'source':
      return { definition: define(step.source.name), columns: isTable ? columns : [], mayGrow: true }
    case 'rekey':
      return { definition: define(step.keys.map(printExpression)), columns: [] }
    case 'repartition':
      return { definition: define(step.format), columns, mayGrow: isTable }
    case 'aggregate': {
      const expressions = [...step.groupBy, ...step.calls.map(withStateName)].map(printExpression)
      return { definition: define(step.windows, step.emitsFinal, step.keepsKey, expressions), columns }
    }
    case 'join':
      // A stream that joins a table stores nothing of its own.
      return { definition: define(step.type, step.within), columns: isTable || step.within ? columns : [] }
    case 'foreign-key-join':
      return { definition: define(step.type, printExpression(step.foreignKey)), columns }
    default:
      return null
  }
}

function continuesFrom(next: Step, old: Step | undefined): boolean {
  const before = old?.kind === next.kind ? stateOf(old) : null
  const after = stateOf(next) as State
  return (
    before?.definition === after.definition &&
    (after.mayGrow || after.columns.length === before.columns.length) &&
    before.columns.every((column, index) => extendsField(after.columns[index], column))
  )
}

const statefulSteps = (root: Step): Step[] => stepsOf(root).filter((step) => stateOf(step) !== null)

/** The first step that keeps `next` from continuing with the state of `old`. */
export function changedStep(old: Step, next: Step): Step | undefined {
  const before = statefulSteps(old)
  const after = statefulSteps(next)
  return after.find((step, index) => !continuesFrom(step, before[index])) ?? before[after.length]
}

/** A terminated query has left its results, but no position and no state. Only a table that is computed from all input again is right. */
export function checkRestart(old: Source, next: Step, config: Config): void {
  const readsAll = stepsOf(next).every(
    (step) => step.kind !== 'source' || startOf(step, config) === 'earliest',
  )
  if (old.kind === 'TABLE' && readsAll) return
  const consequence =
    old.kind === 'TABLE'
      ? "its rows would start again from nothing. To compute them from all input, first SET 'auto.offset.reset'='earliest'."
      : 'it would get rows twice, or miss some. Drop it with DELETE TOPIC and create it again, or add the rows of new records with INSERT INTO.'
  throw new SqlError(`Cannot replace ${describeKind(old)}: its query was terminated, so ${consequence}`)
}

export function checkUpgrade(old: Step, next: Step): void {
  const changed = changedStep(old, next)
  if (changed !== undefined)
    throw new SqlError(
      `The new query has another ${changed.kind} step, so it cannot continue from the old one's state. Only filters and the selected columns can change. Drop the old one first.`,
    )
}
