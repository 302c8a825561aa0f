/** Turns `count`, `reduce` and `aggregate` into the one aggregation that the operators implement. */
import {
  type AggregateInput,
  type Aggregation,
  type Aggregator,
  aggregateStream,
} from '../operators/aggregates.ts'
import type { Materialized, TableOptions } from '../operators/materialized.ts'
import type { TablePlan } from '../operators/plan.ts'
import { synchronous } from '../operators/stateless.ts'
import { aggregateWindows } from '../operators/windowed-aggregates.ts'
import type { Windowed } from '../record.ts'
import type { Windows } from '../windows.ts'

/** The key of an aggregate's result. */
export type KeyIn<Key, W extends Windows | null> = W extends null ? Key : Windowed<Key>

export type AggregateOptions<Key, Aggregate, W extends Windows | null> = W extends null
  ? TableOptions<Key, Aggregate>
  : Materialized<Key, Aggregate>

export interface Merging<Key, Aggregate> {
  /** Combines the aggregates of two sessions. Session windows need it. */
  readonly merge?: ((key: Key, a: Aggregate, b: Aggregate) => Aggregate) | undefined
}

export type Reducer = (aggregate: unknown, value: unknown) => unknown

/** Erases the types of a user's function, and refuses an asynchronous one. */
export function untyped(
  operator: string,
  callback: (...values: never[]) => unknown,
): (...values: unknown[]) => unknown {
  if (typeof callback !== 'function') throw new TypeError(`${operator} needs a function`)
  return (a, b, c) => synchronous(operator, (callback as (...values: unknown[]) => unknown)(a, b, c))
}

export const counting = {
  initial: (): number => 0,
  add: ((_key, _value, count) => (count as number) + 1) as Aggregator,
  subtract: ((_key, _value, count) => (count as number) - 1) as Aggregator,
  merge: ((_key, a, b) => (a as number) + (b as number)) as Aggregator,
}

/** The first value is the aggregate. A null value, which only windows pass on, leaves it as it is. */
export function reducing(reducer: Reducer): { initial: () => null; add: Aggregator; merge: Aggregator } {
  const combine: Reducer = (aggregate, value) =>
    aggregate === null || value === null ? (aggregate ?? value) : reducer(aggregate, value)
  return {
    initial: () => null,
    add: (_key, value, aggregate) => combine(aggregate, value),
    merge: (_key, a, b) => combine(a, b),
  }
}

export function aggregate(
  operator: string,
  inputs: readonly [AggregateInput, ...AggregateInput[]],
  windows: Windows | null,
  { initial, merge }: Pick<Aggregation, 'initial' | 'merge'>,
  options: object = {},
): TablePlan {
  const aggregation = { operator, inputs, initial, merge, options }
  return windows === null ? aggregateStream(aggregation) : aggregateWindows(aggregation, windows)
}
