/** The aggregates that keep values. */

import { propertyOf } from '../catalog/config.ts'
import { EvaluationError, SqlError } from '../errors.ts'
import { COLLECTED_ITEMS_DEFAULT } from '../limits.ts'
import { arrayType, type SqlType, type SqlValue, type Struct, structType } from '../types/sql-types.ts'
import { compareValues, distinct, equalValues, identityOf, includes } from '../types/values.ts'
import {
  type Accumulator,
  type AggregateFunction,
  type AggregateSite,
  aggregate,
  type FunctionWorld,
} from './definition.ts'

type List = SqlValue[]

const COLLECTED_ITEMS_MAX = 100_000

function checkedSize(what: string, size: unknown): number {
  if (Number.isInteger(size) && (size as number) >= 1 && (size as number) <= COLLECTED_ITEMS_MAX)
    return size as number
  throw new SqlError(`${what} must be from 1 to ${COLLECTED_ITEMS_MAX}`)
}

const ITEMS_MAX_PROPERTY = 'ksql.functions.max.items'

/** Returns a function that fails for a count beyond the limit. */
function countCheck({ config }: AggregateSite): (count: number) => void {
  const limit = checkedSize(ITEMS_MAX_PROPERTY, propertyOf(config, ITEMS_MAX_PROPERTY))
  return (count) => {
    if (count > limit)
      throw new EvaluationError(
        `There are more than ${limit} items. To allow more, SET '${ITEMS_MAX_PROPERTY}', and repeat the statement with OR REPLACE.`,
      )
  }
}

/** With the function's own limit, the user has asked for the first items only, as in ksqlDB. */
function limiting(site: AggregateSite, name: string): (items: List) => List {
  const key = `ksql.functions.${name}.limit`
  if (site.config.has(key)) {
    const limit = checkedSize(key, Number(site.config.get(key)))
    return (items) => items.slice(0, limit)
  }

  const check = countCheck(site)
  return (items) => {
    check(items.length)
    return items
  }
}

/** For a state that is a list, which `normalize` orders and shortens. */
function listing(
  normalize: (items: List) => List,
  itemsOf: (...values: never[]) => List = (value: SqlValue) => [value],
): Accumulator<List> {
  return {
    initial: () => [],
    add: (items, ...values) => normalize([...items, ...itemsOf(...values)]),
    merge: (a, b) => normalize([...a, ...b]),
    result: (items) => items,
  }
}

function collectList(limited: (items: List) => List): Accumulator<List> {
  return {
    ...listing(limited),
    remove(items, value: SqlValue) {
      const last = items.findLastIndex((item) => equalValues(item, value))
      return items.filter((_, index) => index !== last)
    },
  }
}

function collectSet(limited: (items: List) => List): Accumulator<List> {
  return {
    ...listing((items) => limited(distinct(items))),
    add: (items, value: SqlValue) => limited(includes(items, value) ? items : [...items, value]),
  }
}

function topK({ constants: [k], types }: AggregateSite, areDistinct: boolean): Accumulator<List> {
  const size = checkedSize('k', k)
  const hasOthers = types.length > 2
  const rankOf = (item: SqlValue): SqlValue => (hasOthers ? ((item as Struct).sort_col ?? null) : item)
  return listing(
    (items) =>
      (areDistinct ? distinct(items) : items)
        .sort((a, b) => compareValues(rankOf(b), rankOf(a)))
        .slice(0, size),
    (...values: List) => {
      if (values[0] === null) return []
      return hasOthers
        ? [Object.fromEntries(values.map((value, index) => [rankedFieldName(index), value]))]
        : values
    },
  )
}

const rankedFieldName = (index: number): string => (index === 0 ? 'sort_col' : `col${index - 1}`)

function rankedType(types: readonly SqlType[]): SqlType {
  const fields = types.slice(0, -1).map((type, index) => ({ name: rankedFieldName(index), type }))
  return arrayType(fields.length === 1 ? (types[0] as SqlType) : structType(fields))
}

/** Each value has its position in the key's input, so that merged sessions keep the order of arrival. */
type Numbered = [position: number, value: SqlValue][]

let nextPosition = 0

function byOffset(
  { clock }: FunctionWorld,
  end: 'earliest' | 'latest',
  size: number | null,
  ignoresNulls: boolean,
): Accumulator<Numbered> {
  // Values after a restart must be later than the stored ones.
  nextPosition = Math.max(nextPosition, clock.wallMs() * 1_000)

  const count = size === null ? 1 : checkedSize('The number of values', size)
  const keep = (items: Numbered): Numbered =>
    end === 'earliest' ? items.slice(0, count) : items.slice(-count)
  return {
    initial: () => [],
    add: (items, value: SqlValue) =>
      value === null && ignoresNulls ? items : keep([...items, [nextPosition++, value]]),
    merge: (a, b) => keep([...a, ...b].sort(([first], [second]) => first - second)),
    result: (items) => (size === null ? (items[0]?.[1] ?? null) : items.map(([, value]) => value)),
  }
}

function offsetAggregate(end: 'earliest' | 'latest'): AggregateFunction {
  return aggregate(
    `${end.toUpperCase()}_BY_OFFSET`,
    `The ${end} value, or the ${end} n, in the order of arrival. Nulls are ignored by default.`,
    {
      signature: '(value T, ignore_nulls CONSTANT BOOLEAN?) T',
      create: ({ world, constants: [ignoresNulls] }) => byOffset(world, end, null, ignoresNulls !== false),
    },
    {
      signature: '(value T, n CONSTANT INT, ignore_nulls CONSTANT BOOLEAN?) ARRAY<T>',
      create: ({ world, constants: [size, ignoresNulls] }) =>
        byOffset(world, end, size as number, ignoresNulls !== false),
    },
  )
}

type Counts = Map<string, [value: SqlValue, count: number]>

/** `admits` receives the number of values with a new one. */
function counting(
  admits: (count: number) => boolean,
  result: (counts: [SqlValue, number][]) => SqlValue,
): Accumulator<Counts> {
  const adjust = (counts: Counts, value: SqlValue, by: number): Counts => {
    const identity = identityOf(value)
    const count = (counts.get(identity)?.[1] ?? 0) + by
    if (count <= 0) counts.delete(identity)
    else if (counts.has(identity) || admits(counts.size + 1)) counts.set(identity, [value, count])
    return counts
  }
  return {
    initial: () => new Map(),
    add: (counts, value: SqlValue) => adjust(new Map(counts), value, 1),
    remove: (counts, value: SqlValue) => adjust(new Map(counts), value, -1),
    merge: (a, b) => [...b.values()].reduce((counts, entry) => adjust(counts, ...entry), new Map(a)),
    result: (counts) => result([...counts.values()]),
  }
}

/** The values beyond the limit do not matter while none is taken back, because two already make the result null. */
function soleValue(): Accumulator<Counts> {
  const counter = counting(
    (count) => count <= COLLECTED_ITEMS_DEFAULT,
    (counts) => (counts.length === 1 ? (counts[0]?.[0] ?? null) : null),
  )
  return {
    ...counter,
    remove(counts, ...values) {
      if (counts.size < COLLECTED_ITEMS_DEFAULT) return counter.remove?.(counts, ...values) ?? counts
      throw new EvaluationError(
        `A row cannot leave a group of ${COLLECTED_ITEMS_DEFAULT} distinct values or more.`,
      )
    },
  }
}

/** A map's key cannot be null, so nulls count as that text. */
function histogramOf(counts: [SqlValue, number][]): SqlValue {
  const histogram = new Map<SqlValue, bigint>()
  for (const [value, count] of counts)
    histogram.set(value ?? 'null', (histogram.get(value ?? 'null') ?? 0n) + BigInt(count))
  return histogram
}

export const COLLECTING_AGGREGATES: readonly AggregateFunction[] = [
  aggregate('ATTR', 'The value if all rows have the same one, and otherwise null.', {
    signature: '(value T) T',
    create: soleValue,
  }),
  aggregate('COLLECT_LIST', 'The values. It fails above 1,000, or ksql.functions.max.items.', {
    signature: '(value T) ARRAY<T>',
    create: (site) => collectList(limiting(site, 'collect_list')),
  }),
  aggregate('COLLECT_SET', 'The distinct values, with the same limit as COLLECT_LIST.', {
    signature: '(value T) ARRAY<T>',
    create: (site) => collectSet(limiting(site, 'collect_set')),
  }),
  offsetAggregate('earliest'),
  offsetAggregate('latest'),
  aggregate('HISTOGRAM', 'How often each value occurs, with the same limit as COLLECT_SET.', {
    signature: '(value STRING) MAP<STRING, BIGINT>',
    create(site) {
      const check = countCheck(site)
      const admits = (count: number): boolean => {
        check(count)
        return true
      }
      return counting(admits, histogramOf)
    },
  }),
  aggregate(
    'TOPK',
    'The k greatest values. With other columns, structs with the fields sort_col, col0 and so on.',
    {
      signature: '(value C, others A..., k CONSTANT INT) ARRAY<C>',
      resultOf: rankedType,
      create: (site) => topK(site, false),
    },
  ),
  aggregate('TOPKDISTINCT', 'The k greatest distinct values.', {
    signature: '(value C, k CONSTANT INT) ARRAY<C>',
    create: (site) => topK(site, true),
  }),
]
