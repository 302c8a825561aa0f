/** The aggregate step. A key's aggregate is one state per call. */
import { messageOf } from '../../../common/errors.ts'
import { type KGroupedStream, KGroupedTable, KStream, type KTable } from '../../../streams/dsl/fluent.ts'
import { regroup } from '../../../streams/operators/aggregates.ts'
import type { TableOptions } from '../../../streams/operators/materialized.ts'
import { transform } from '../../../streams/operators/stateless.ts'
import { type Windows, windows } from '../../../streams/windows.ts'
import { compileAggregate } from '../expressions/calls.ts'
import { compile } from '../expressions/compiler.ts'
import type { AggregateFunction } from '../functions/definition.ts'
import type { StepOf } from '../planner/plan.ts'
import type { Call } from '../syntax/ast.ts'
import { printExpression } from '../syntax/expressions.ts'
import type { Row } from '../types/sql-types.ts'
import { printValue } from '../types/text.ts'
import { failValue } from './failures.ts'
import { boundsOfKey, groupOfRow, type Key, keyOfRow, rowOfKey } from './keys.ts'
import { type Environment, guarded, projection, scopeOf } from './rows.ts'

export type States = unknown[]
/** The arguments of each call. They are all that is repartitioned. */
type Inputs = Row[]

/** The state of a call that has missed a value. Its result is null from then on, because any other would be wrong. */
const FAILED = '\0failed'

/** Such records may be in every partition, and each task would have its own NULL group. */
const KEYLESS =
  'The record has no key, and a GROUP BY of the key does not bring the NULL group together. Group by an expression, such as COALESCE(key, NULL), or leave such records out with WHERE.'

/** An aggregator receives the key without its window. */
function describeGroup(key: Key, { keyTypes }: StepOf<'aggregate'>): string {
  const values = rowOfKey(key, { keyTypes, window: null })
  return keyTypes.map((type, index) => printValue(values[index] ?? null, type)).join(', ')
}

export function aggregateFunctions(step: StepOf<'aggregate'>, environment: Environment) {
  const scope = scopeOf(step.input, environment)
  const compiled = step.calls.map((call, index) => {
    const definition = environment.functions.require(call.name) as AggregateFunction
    const type = step.columns[step.keyTypes.length + index]?.type
    const { inputs, accumulator } = compileAggregate(
      call,
      definition,
      environment.config,
      scope,
      compile,
      type,
    )
    return {
      accumulator,
      inputs: inputs.map(({ evaluate }) => guarded(evaluate, call, step.input, environment)),
    }
  })

  const describe = (index: number, key: Key): string =>
    `${printExpression(step.calls[index] as Call)} for the key ${describeGroup(key, step)}`
  /** A change of a table cannot be left out, because the next one takes its value back. */
  const fail = (index: number, key: Key, error: unknown, isHeld = false): null => {
    const message = `Failed to evaluate ${describe(index, key)}: ${messageOf(error)}`
    return failValue(environment, message, step.input.isTable || isHeld ? [] : undefined, 'aggregate')
  }
  const applying =
    (method: 'add' | 'remove') =>
    (key: Key, inputs: Inputs, states: States): States =>
      compiled.map(({ accumulator }, index) => {
        try {
          if (states[index] === FAILED) return FAILED
          return accumulator[method]?.(states[index], ...(inputs[index] as never[]))
        } catch (error) {
          return fail(index, key, error) ?? FAILED
        }
      })
  const resultsOf = (states: States, key: Row): Row =>
    compiled.map(({ accumulator }, index) => {
      try {
        if (states[index] !== FAILED) return accumulator.result(states[index])
        environment.report(`${describe(index, keyOfRow(key))} is null since it has failed`)
        return null
      } catch (error) {
        return fail(index, keyOfRow(key), error, step.emitsFinal)
      }
    })

  return {
    inputsOf(row: Row): Inputs {
      scope.startRow()
      return compiled.map(({ inputs }) => inputs.map((evaluate) => evaluate(row)))
    },
    initial: (): States => compiled.map(({ accumulator }) => accumulator.initial()),
    add: applying('add'),
    remove: applying('remove'),
    merge: (key: Key, a: States, b: States): States =>
      compiled.map(({ accumulator }, index) => {
        try {
          return a[index] === FAILED || b[index] === FAILED ? FAILED : accumulator.merge(a[index], b[index])
        } catch (error) {
          return fail(index, key, error) ?? FAILED
        }
      }),
    /** Turns what the step's store holds into the step's row. */
    rowOf(states: States, key: Key): Row {
      const group = rowOfKey(key, step)
      return [...group, ...resultsOf(states, group), ...(step.window === null ? [] : boundsOfKey(key))]
    },
  }
}

function windowsOf({
  kind,
  sizeMs,
  advanceMs,
  graceMs,
  retentionMs,
}: NonNullable<StepOf<'aggregate'>['windows']>): Windows {
  const lifetime = { graceMs, retentionMs: retentionMs ?? undefined }
  return kind === 'SESSION'
    ? windows.session({ gapMs: sizeMs, ...lifetime })
    : windows.hopping({ sizeMs, advanceMs, ...lifetime })
}

/** Returns null for a row that is dropped. */
function grouping(step: StepOf<'aggregate'>, environment: Environment): (row: Row) => Key {
  const select = projection(step.groupBy, step.input, environment)
  return (row) => {
    const key = select(row)
    if (step.hasNullGroups) return groupOfRow(key)
    return key.includes(null) ? null : keyOfRow(key)
  }
}

/** A user's function may modify its state, or an array in a state that it receives as an argument. */
function storageOf({ functions }: Environment): Pick<TableOptions, 'isImmutable'> {
  return { isImmutable: !functions.hasUserDefined }
}

export function aggregateTable(
  step: StepOf<'aggregate'>,
  table: KTable<Key, Row>,
  environment: Environment,
  options: Pick<TableOptions, 'asOf' | 'inTimeOrder'>,
): KTable<Key, Row> {
  const { name } = step
  const { inputsOf, initial, add, remove, rowOf } = aggregateFunctions(step, environment)
  const keyOf = grouping(step, environment)
  const changes = regroup(table.plan, (_key, row) => [keyOf(row as Row), inputsOf(row as Row)], { name })
  const aggregated = new KGroupedTable<Key, Inputs>(changes).aggregate(initial, add, remove, {
    name,
    ...options,
    ...storageOf(environment),
  })
  return aggregated.mapValues(rowOf) as KTable<Key, Row>
}

export function aggregateStream(
  step: StepOf<'aggregate'>,
  stream: KStream<Key, Row | null>,
  environment: Environment,
  options: Pick<TableOptions, 'asOf' | 'inTimeOrder'>,
): KTable<Key, Row> {
  const { name } = step
  const { inputsOf, initial, add, merge, rowOf } = aggregateFunctions(step, environment)
  const keyOf = grouping(step, environment)
  const rows = new KStream<Key, Row>(
    transform(stream.plan, 'filter', (record, emit, context) => {
      if (record.value === null) return context.drop('null-value')
      if (record.key === null && step.keepsKey && step.hasNullGroups)
        failValue(environment, KEYLESS, undefined, 'failed')
      emit(record)
    }),
  )
  const grouped = (step.keepsKey ? rows : rows.selectKey((_key, row) => keyOf(row)))
    .mapValues(inputsOf)
    .groupByKey({ name })
  const windowed = (step.windows === null
    ? grouped
    : grouped.windowedBy(windowsOf(step.windows))) as unknown as KGroupedStream<Key, Inputs>
  const aggregated = windowed.aggregate(initial, add, { name, merge, ...options, ...storageOf(environment) })
  return (
    step.emitsFinal ? aggregated.suppress({ until: 'window-closes', name: `${name}-final` }) : aggregated
  ).mapValues(rowOf)
}
