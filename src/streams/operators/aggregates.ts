/** Aggregates without windows: of streams, and of regrouped tables. An aggregate's timestamp is the greatest of its inputs'. */
import type { Serializer } from '../../client/index.ts'
import { defaultKeyCodec, defaultValueSerializer } from '../encoding/codec.ts'
import { whenReady } from '../encoding/windowed.ts'
import { type Change, change, derive, type StreamRecord } from '../record.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { NodeContext, Operator } from '../topology/graph.ts'
import { Materialization, type TableOptions } from './materialized.ts'
import { type StreamPlan, type TablePlan, withNode } from './plan.ts'
import { storedTable } from './tables.ts'
import {
  commonKeyFormat,
  copartition,
  hasNullGroup,
  merge,
  partitioned,
  type RepartitionOptions,
  repartition,
} from './topics.ts'

export type Aggregator = (key: unknown, value: unknown, aggregate: unknown) => unknown

export interface Grouping extends RepartitionOptions {
  /** The user's function has chosen the keys, and null is one of them, as in SQL. A record that merely lacks a key is dropped. */
  readonly hasNullGroup?: boolean | undefined
}

/** One stream of an aggregate. A cogroup has several. */
export interface AggregateInput {
  readonly stream: StreamPlan
  readonly grouping: Grouping
  readonly add: Aggregator
}

export interface Aggregation {
  /** `count`, `reduce` or `aggregate`, for names. */
  readonly operator: string
  readonly inputs: readonly [AggregateInput, ...AggregateInput[]]
  readonly initial: () => unknown
  /** Combines two sessions. */
  readonly merge?: Aggregator | undefined
  readonly options: TableOptions
}

type PartitionedPlan = StreamPlan & { readonly partitionedBy: Serializer<unknown> }

/** Brings the records of each key into one task. */
export function groupedInputs({ inputs }: Aggregation): [PartitionedPlan, ...PartitionedPlan[]] {
  const key = inputs.find(({ grouping }) => grouping.key)?.grouping.key
  const keyFormat = key === undefined ? commonKeyFormat(inputs.map(({ stream }) => stream)) : { key }
  const grouped = inputs.map(({ stream, grouping }) => {
    const keyed =
      stream.partitionedBy !== null || grouping.hasNullGroup
        ? stream
        : withNode(stream, 'drop-null-keys', (context) => ({
            process: (record) => (record.key === null ? context.drop('null-key') : context.forward(record)),
          }))
    const options = { hasNullGroup: hasNullGroup(stream), ...grouping, ...keyFormat }
    return grouping.partitions === undefined ? partitioned(keyed, options) : repartition([keyed], options)
  }) as [PartitionedPlan, ...PartitionedPlan[]]
  copartition(grouped)
  return grouped
}

/** Adds one node per input, all on one store. `index` tells them apart. */
export function addAggregators(
  aggregation: Aggregation,
  grouped: readonly [PartitionedPlan, ...PartitionedPlan[]],
  store: StoreDefinition,
  create: (context: NodeContext, add: Aggregator, index: number) => Operator,
): PartitionedPlan {
  const [first, ...others] = aggregation.inputs.map(({ add }, index) => {
    const input = grouped[index] as PartitionedPlan
    const createKeyed = (context: NodeContext): Operator => {
      const operator = create(context, add, index)
      if (input.hasNullGroup) return operator
      return {
        ...operator,
        process: (record) => (record.key === null ? context.drop('null-key') : operator.process(record)),
      }
    }
    return withNode(input, aggregation.operator, createKeyed, [store])
  }) as [PartitionedPlan, ...PartitionedPlan[]]
  return others.length === 0
    ? first
    : {
        ...merge([first, ...others], 'cogroup'),
        partitionedBy: first.partitionedBy,
        hasNullGroup: grouped.some(hasNullGroup),
      }
}

function noteAggregate(
  { graph, node }: StreamPlan,
  store: Materialization,
  { inTimeOrder }: TableOptions,
): void {
  node.role = 'aggregate'
  graph.aggregates.push({ node, name: store.definition.name, inTimeOrder })
}

export function aggregateStream(aggregation: Aggregation): TablePlan {
  const grouped = groupedInputs(aggregation)
  const store = new Materialization(grouped[0], aggregation.operator, aggregation.options)
  let sendsOldValues = false
  const plan = addAggregators(aggregation, grouped, store.definition, (context, add) => {
    const table = store.table(context)
    return {
      process(record) {
        const { key, value, timestampMs } = record
        if (value === null) return context.drop('null-value')
        const row = table.get(key)
        // Read again, because the aggregator may modify its argument.
        const previous = sendsOldValues ? table.get(key)?.value : null
        const next = add(key, value, row === null ? aggregation.initial() : row.value)
        table.update(record, next, previous, Math.max(timestampMs, row?.timestampMs ?? 0))
      },
    }
  })
  noteAggregate(plan, store, aggregation.options)
  return storedTable(plan, store, () => {
    sendsOldValues = true
  })
}

/** A change on its way to its group. */
interface GroupChange extends Change {
  /** Unlike the timestamps, it never falls within one task, so a row's changes keep their order. It is 0 up to release 0.6.0. */
  readonly orderMs: number
}

const ORDER_SIZE = 8

/** Writes the length of each side, or -1 for null, then their bytes, and then the order. */
function changeSerializer(inner: Serializer<unknown>): Serializer<unknown> {
  const both = <T>(a: T | Promise<T>, b: T | Promise<T>): T[] | Promise<T[]> =>
    a instanceof Promise || b instanceof Promise ? Promise.all([a, b]) : [a, b]
  return {
    serialize(value, context) {
      const encode = (side: unknown) => (side === null ? null : inner.serialize(side, context))
      return whenReady(both(encode((value as Change).next), encode((value as Change).previous)), (sides) => {
        const lengths = Buffer.allocUnsafe(8)
        for (const [index, side] of sides.entries()) lengths.writeInt32BE(side?.length ?? -1, 4 * index)
        const order = Buffer.allocUnsafe(ORDER_SIZE)
        order.writeDoubleBE((value as GroupChange).orderMs)
        return Buffer.concat([lengths, ...sides.filter((side) => side !== null), order])
      })
    },
    deserialize(bytes, context) {
      const decode = (start: number, length: number) =>
        length < 0 ? null : inner.deserialize(bytes.subarray(start, start + length), context)
      const nextLength = bytes.readInt32BE(0)
      const previousLength = bytes.readInt32BE(4)
      const sides = both(decode(8, nextLength), decode(8 + Math.max(0, nextLength), previousLength))
      const end = 8 + Math.max(0, nextLength) + Math.max(0, previousLength)
      const orderMs = bytes.length >= end + ORDER_SIZE ? bytes.readDoubleBE(end) : 0
      return whenReady(sides, ([next, previous]): GroupChange => ({ ...change(next, previous), orderMs }))
    },
  }
}

/** Turns each update into a subtraction from the old group and an addition to the new one, in one record if the group stays. */
export function regroup(
  table: TablePlan,
  selector: (key: unknown, value: unknown) => readonly [unknown, unknown],
  options: Grouping,
): PartitionedPlan {
  table.requestOldValues(true)
  // State that has dropped the null group's rows goes on dropping them, or they would be subtracted without having been added.
  const changes = withNode(
    table,
    'group-by',
    (context): Operator =>
      regrouper(
        context,
        selector,
        options.hasNullGroup === true && regrouped.topics.every(context.hasNullGroup),
      ),
  )
  const regrouped: PartitionedPlan = repartition([changes], {
    ...options,
    value: changeSerializer(options.value ?? defaultValueSerializer),
    orderOf: ({ value }) => (value as GroupChange).orderMs,
  })
  return regrouped
}

function regrouper(
  context: NodeContext,
  selector: (key: unknown, value: unknown) => readonly [unknown, unknown],
  hasNullGroup: boolean,
): Operator {
  const lacksGroup = (group: unknown): boolean => !hasNullGroup && (group ?? null) === null
  let orderMs = Math.max(0, context.streamTimeMs)
  const emit = (record: StreamRecord, group: unknown, next: unknown, previous: unknown): void =>
    context.forward(derive(record, group, { next, previous, orderMs } satisfies GroupChange))

  const process = (record: StreamRecord): void => {
    orderMs = Math.max(orderMs, Math.min(record.timestampMs, context.streamTimeMs))
    const { next, previous, isStale } = record.value as Change
    if (isStale) return
    const pairs = [next, previous].map((value) => (value === null ? null : selector(record.key, value)))
    const [added, removed] = pairs.map((pair) =>
      lacksGroup(pair?.[0]) || (pair?.[1] ?? null) === null ? null : [pair?.[0] ?? null, pair?.[1]],
    )
    if (next !== null && !added) context.drop(lacksGroup(pairs[0]?.[0]) ? 'null-key' : 'null-value')

    if (added && removed && defaultKeyCodec.encode(added[0]) === defaultKeyCodec.encode(removed[0]))
      emit(record, added[0], added[1], removed[1])
    else {
      if (removed) emit(record, removed[0], null, removed[1])
      if (added) emit(record, added[0], added[1], null)
    }
  }
  return { process }
}

export function aggregateTable(
  changes: PartitionedPlan,
  operator: string,
  functions: { readonly initial: () => unknown; readonly add: Aggregator; readonly subtract: Aggregator },
  options: TableOptions,
): TablePlan {
  const store = new Materialization(changes, operator, options)
  let sendsOldValues = false
  const create = (context: NodeContext): Operator => {
    const table = store.table(context)
    return {
      process(record) {
        const { key, timestampMs } = record
        const { next: added, previous: removed } = record.value as Change
        const row = table.get(key)
        const previous = sendsOldValues ? table.get(key)?.value : null
        let aggregate: unknown = row?.value ?? null
        if (removed !== null && aggregate !== null) aggregate = functions.subtract(key, removed, aggregate)
        if (added !== null) aggregate = functions.add(key, added, aggregate ?? functions.initial())
        table.update(record, aggregate, previous, Math.max(timestampMs, row?.timestampMs ?? 0))
      },
    }
  }
  const plan = withNode(changes, operator, create, store.stores)
  noteAggregate(plan, store, options)
  return storedTable(plan, store, () => {
    sendsOldValues = true
  })
}
