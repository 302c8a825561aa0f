/** The typed DSL. Its classes return each other, so they share a file. Each method only forwards to an operator. */
import type { Topic } from '../../client/index.ts'
import { type AggregateInput, aggregateTable, type Grouping, regroup } from '../operators/aggregates.ts'
import { joinOnForeignKey } from '../operators/foreign-key-join.ts'
import type { Materialized, TableOptions } from '../operators/materialized.ts'
import type { StreamPlan, TablePlan } from '../operators/plan.ts'
import { deduplicate, type ProcessorFactory, process } from '../operators/processors.ts'
import { type AsyncOptions, flatMapValuesAsync, rekeyed } from '../operators/stateless.ts'
import { type JoinWindow, joinStreams, type StreamJoinOptions } from '../operators/stream-joins.ts'
import { type Suppression, suppress } from '../operators/suppress.ts'
import {
  type JoinKind,
  joinStreamWithGlobal,
  joinStreamWithTable,
  joinTables,
} from '../operators/table-joins.ts'
import { filterTable, mapTableValues, toStream, toTable } from '../operators/tables.ts'
import { merge, partitioned, type RepartitionOptions, repartition } from '../operators/topics.ts'
import type { KeyValueStore } from '../state/key-value-store.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { Windows } from '../windows.ts'
import {
  type AggregateOptions,
  aggregate,
  counting,
  type KeyIn,
  type Merging,
  reducing,
  untyped,
} from './aggregations.ts'
import { steps, type TopicChooser, writeTo } from './stream-steps.ts'

type N<T> = NonNullable<T>
/** The key that a `groupBy` makes of its function's result. */
type Group<K> = K extends undefined ? null : K
type Callback = (...values: never[]) => unknown
type Windowing = JoinWindow & StreamJoinOptions
/** A stream whose keys are those of `Key`, with or without null. */
type Joinable<Key, Value> = KStream<N<Key>, Value> | KStream<N<Key> | null, Value>
type StoreList = {
  readonly stores?: readonly StoreDefinition[]
  /** @internal The processor forwards each record at once, with its own timestamp. */
  readonly keepsTime?: boolean
}

/** A table that every instance holds in full, so that a stream can look up any key. */
export interface GlobalKTable<Key, Value> {
  readonly store: StoreDefinition<KeyValueStore<Key, Value>>
}

/** A sequence of independent records. */
export class KStream<in out Key, Value> {
  /** @internal */
  readonly plan: StreamPlan

  /** @internal */
  constructor(plan: StreamPlan) {
    this.plan = plan
  }

  /** Keeps the records that match. A type guard narrows the type of the values. */
  filter<Kept extends Value>(predicate: (key: Key, value: Value) => value is Kept): KStream<Key, Kept>
  filter(predicate: (key: Key, value: Value) => boolean): KStream<Key, Value>
  filter(predicate: Callback): KStream<Key, Value> {
    return new KStream(steps.filter(this.plan, untyped('filter', predicate)))
  }

  /** Drops the records that match. */
  filterNot(predicate: (key: Key, value: Value) => boolean): KStream<Key, Value> {
    const matches = untyped('filterNot', predicate)
    return this.filter((key, value) => !matches(key, value))
  }

  /** Drops the records whose key or value is null. */
  nonNull(): KStream<N<Key>, N<Value>> {
    return new KStream(steps.filter(this.plan, (key, value) => key !== null && value !== null))
  }

  /** Returns `[key, value]` for each record. A later stateful operator repartitions, which `mapValues` avoids. */
  map<K, V>(mapper: (key: Key, value: Value) => readonly [K, V]): KStream<K, V> {
    return new KStream(steps.map(this.plan, untyped('map', mapper)))
  }

  /** Like `map`, with any number of results for each record. */
  flatMap<K, V>(mapper: (key: Key, value: Value) => Iterable<readonly [K, V]>): KStream<K, V> {
    return new KStream(steps.flatMap(this.plan, untyped('flatMap', mapper)))
  }

  /** Replaces the key. A later stateful operator repartitions. */
  selectKey<K>(selector: (key: Key, value: Value) => K): KStream<K, Value> {
    return new KStream(steps.selectKey(this.plan, untyped('selectKey', selector)))
  }

  /** Keeps the key, and so the partitioning. Unlike in `map`, the value is the first argument. */
  mapValues<V>(mapper: (value: Value, key: Key) => V): KStream<Key, V> {
    return new KStream(steps.mapValues(this.plan, untyped('mapValues', mapper)))
  }

  /** Like `mapValues`, with any number of results for each record. */
  flatMapValues<V>(mapper: (value: Value, key: Key) => Iterable<V>): KStream<Key, V> {
    return new KStream(steps.flatMapValues(this.plan, untyped('flatMapValues', mapper)))
  }

  /** Results keep the order of the input. After a failure, `mapper` may be called again for a record. */
  mapValuesAsync<V>(
    mapper: (value: Value, key: Key) => Promise<V>,
    options: AsyncOptions = {},
  ): KStream<Key, V> {
    return this.flatMapValuesAsync<V>(async (value, key) => [await mapper(value, key)], options)
  }

  /** Like `mapValuesAsync`, with any number of results for each record. */
  flatMapValuesAsync<V>(
    mapper: (value: Value, key: Key) => Promise<Iterable<V>>,
    options: AsyncOptions = {},
  ): KStream<Key, V> {
    return new KStream(
      flatMapValuesAsync(this.plan, 'async', ({ key, value }) => mapper(value as Value, key as Key), options),
    )
  }

  /** Calls `action` and passes the record on. After a failure, it may be called again for a record. */
  peek(action: (key: Key, value: Value) => void): KStream<Key, Value> {
    return new KStream(steps.peek(this.plan, untyped('peek', action)))
  }

  /** Like `peek`, at the end of a stream. It does not await a promise: use `mapValuesAsync` for I/O. */
  forEach(action: (key: Key, value: Value) => void): void {
    this.peek(action)
  }

  /** Sends each record to the first branch whose predicate matches, or else to `other`. */
  split<Name extends string>(
    branches: Readonly<Record<Name, (key: Key, value: Value) => boolean>>,
  ): Record<Name | 'other', KStream<Key, Value>> {
    const plans = steps.split(
      this.plan,
      Object.values<Callback>(branches).map((predicate) => untyped('split', predicate)),
    )
    const entries = [...Object.keys(branches), 'other'].map((name, index) => [
      name,
      new KStream(plans[index] as StreamPlan),
    ])
    return Object.fromEntries(entries)
  }

  /** Interleaves two streams. Only the records of the same input keep their order. */
  merge<V>(other: KStream<Key, V>): KStream<Key, Value | V> {
    return new KStream(merge([this.plan, other.plan]))
  }

  /** Stateful operators do this by themselves when the key has changed. */
  repartition(options: RepartitionOptions<N<Key>, N<Value>> = {}): KStream<Key, Value> {
    return new KStream(repartition([this.plan], options as RepartitionOptions))
  }

  /** Passes the first record with each key and id, for `withinMs` of stream time. A null key or id always passes. */
  deduplicate(
    options: Parameters<typeof deduplicate>[2] & { readonly id: (key: Key, value: Value) => unknown },
  ): KStream<Key, Value> {
    return new KStream(deduplicate(this.plan, untyped('deduplicate', options.id), options))
  }

  /** The Processor API. A stream whose key has changed is repartitioned first if there are stores. */
  process<K, V>(factory: ProcessorFactory<Key, Value, K, V>, options: StoreList = {}): KStream<K, V> {
    return new KStream(rekeyed(this.processValues(factory as never, options).plan))
  }

  /** Like `process`, for a processor that forwards only keys of its own partition. Its output needs no repartitioning. */
  processValues<V>(factory: ProcessorFactory<Key, Value, Key, V>, options: StoreList = {}): KStream<Key, V> {
    const { stores = [], keepsTime = false } = options
    return new KStream(
      process(this.plan, factory as ProcessorFactory<unknown, unknown, unknown, unknown>, stores, keepsTime),
    )
  }

  /** Writes to a topic, or to the topic that a function chooses for each record. */
  to(
    topic: Topic<N<Key>, N<Value>>,
    options?: { readonly partitioner?: (key: Key, value: Value, partitionCount: number) => number },
  ): void
  to(chooser: TopicChooser<Key, Value>): void
  to(
    target: object,
    {
      partitioner,
    }: { readonly partitioner?: (key: Key, value: Value, partitionCount: number) => number } = {},
  ): void {
    writeTo(this.plan, target as Topic<unknown, unknown>, partitioner)
  }

  /** Reads the records as updates. A null value deletes the row. */
  toTable(options: TableOptions<N<Key>, N<Value>> = {}): KTable<N<Key>, N<Value>> {
    const { key, value } = options as TableOptions
    return new KTable(toTable(partitioned(this.plan, { key, value }), options as TableOptions))
  }

  /** Groups for an aggregate, and drops the records without a key. It repartitions only if the key has changed. */
  groupByKey(options: RepartitionOptions<N<Key>, N<Value>> = {}): KGroupedStream<N<Key>, Value> {
    return new KGroupedStream(this.plan, options as RepartitionOptions, null)
  }

  /** Groups by a new key, through a repartition topic. Null is a group too. */
  groupBy<K>(
    selector: (key: Key, value: Value) => K,
    options: RepartitionOptions<N<K>, N<Value>> = {},
  ): KGroupedStream<Group<K>, Value> {
    const grouping = { ...options, hasNullGroup: true } as Grouping
    return new KGroupedStream(this.selectKey(selector).plan, grouping, null)
  }

  /** Joins each record with its key's row in a table, or with a stream's records of the same key within `window`. */
  join<V, R>(table: KTable<N<Key>, V>, joiner: (value: N<Value>, row: V, key: Key) => R): KStream<N<Key>, R>
  join<V, R>(
    stream: Joinable<Key, V>,
    joiner: (left: N<Value>, right: N<V>, key: Key) => R,
    window: Windowing,
  ): KStream<N<Key>, R>
  join(other: object, joiner: Callback, window?: Windowing): unknown {
    return this.#join('inner', other, joiner, window)
  }

  /** Like `join`, but a record without a match is joined with null. With a stream, that happens when its window closes. */
  leftJoin<V, R>(
    table: KTable<N<Key>, V>,
    joiner: (value: N<Value>, row: V | null, key: Key) => R,
  ): KStream<Key, R>
  leftJoin<V, R>(
    stream: Joinable<Key, V>,
    joiner: (left: N<Value>, right: V | null, key: Key) => R,
    window: Windowing,
  ): KStream<Key, R>
  leftJoin(other: object, joiner: Callback, window?: Windowing): unknown {
    return this.#join('left', other, joiner, window)
  }

  /** Like `leftJoin` with a stream, for the unmatched records of both sides. */
  outerJoin<V, R>(
    stream: Joinable<Key, V>,
    joiner: (left: Value | null, right: V | null, key: Key | null) => R,
    window: Windowing,
  ): KStream<Key | null, R> {
    return this.#join('outer', stream, joiner, window) as KStream<Key | null, R>
  }

  /** Joins each record with the row that `keyOf` names, without repartitioning. A record without a row is dropped. */
  joinGlobal<K, V, R>(
    table: GlobalKTable<K, V>,
    keyOf: (key: Key, value: N<Value>) => NoInfer<K> | null,
    joiner: (value: N<Value>, row: V, key: Key) => R,
  ): KStream<Key, R> {
    return this.#joinGlobal('inner', table, keyOf, joiner)
  }

  /** Like `joinGlobal`, but a record without a row is joined with null. */
  leftJoinGlobal<K, V, R>(
    table: GlobalKTable<K, V>,
    keyOf: (key: Key, value: N<Value>) => NoInfer<K> | null,
    joiner: (value: N<Value>, row: V | null, key: Key) => R,
  ): KStream<Key, R> {
    return this.#joinGlobal('left', table, keyOf, joiner)
  }

  #join(kind: JoinKind, other: object, joiner: Callback, window: Windowing | undefined): unknown {
    const join = untyped('join', joiner)
    if (other instanceof KTable && kind !== 'outer')
      return new KStream(joinStreamWithTable(this.plan, other.plan, kind, join))
    if (!(other instanceof KStream) || window === undefined)
      throw new TypeError('join needs a table, or a stream and a window')
    return new KStream(joinStreams([this.plan, other.plan], kind, join, window))
  }

  #joinGlobal<R>(
    kind: JoinKind,
    table: { store: StoreDefinition },
    keyOf: Callback,
    joiner: Callback,
  ): KStream<Key, R> {
    const store = table.store as StoreDefinition<KeyValueStore<unknown, unknown>>
    return new KStream(
      joinStreamWithGlobal(this.plan, store, kind, untyped('join', keyOf), untyped('join', joiner)),
    )
  }
}

/** A stream by key, and after `windowedBy` by key and window. Without windows, null values are ignored. */
export class KGroupedStream<in out Key, Value, W extends Windows | null = null> {
  readonly #stream: StreamPlan
  readonly #grouping: Grouping
  readonly #windows: W

  /** @internal */
  constructor(stream: StreamPlan, grouping: Grouping, windows: W) {
    this.#stream = stream
    this.#grouping = grouping
    this.#windows = windows
  }

  /** Keeps one aggregate per key and window. The result's keys are `Windowed`. */
  windowedBy<Chosen extends Windows>(windows: Chosen): KGroupedStream<Key, Value, Chosen> {
    return new KGroupedStream(this.#stream, this.#grouping, windows)
  }

  /** Counts the records of each key, or of each key and window. */
  count(options?: AggregateOptions<Key, number, W>): KTable<KeyIn<Key, W>, number> {
    return new KTable(aggregate('count', [this.input(counting.add)], this.#windows, counting, options))
  }

  /** A key's first value is its first aggregate. Returning null deletes the row. */
  reduce(
    reducer: (aggregate: N<Value>, value: N<Value>) => N<Value> | null,
    options?: AggregateOptions<Key, N<Value>, W>,
  ): KTable<KeyIn<Key, W>, N<Value>> {
    const functions = reducing(untyped('reduce', reducer))
    return new KTable(aggregate('reduce', [this.input(functions.add)], this.#windows, functions, options))
  }

  /** `add` may modify and return its aggregate. Returning null deletes the row. */
  aggregate<A>(
    initial: () => A,
    add: (key: Key, value: W extends null ? N<Value> : Value, aggregate: A) => NoInfer<A> | null,
    options?: AggregateOptions<Key, N<A>, W> & Merging<Key, A>,
  ): KTable<KeyIn<Key, W>, N<A>> {
    return new CogroupedStream<Key, A, W>([this.input(add)], this.#windows).aggregate(initial, options)
  }

  /** Starts an aggregate of several streams, each with its own function. */
  cogroup<A>(add: (key: Key, value: Value, aggregate: A) => A | null): CogroupedStream<Key, A, W> {
    return new CogroupedStream([this.input(add)], this.#windows)
  }

  /** @internal */
  input(add: Callback): AggregateInput {
    return { stream: this.#stream, grouping: this.#grouping, add: untyped('aggregate', add) }
  }
}

export class CogroupedStream<in out Key, A, W extends Windows | null = null> {
  readonly #inputs: readonly [AggregateInput, ...AggregateInput[]]
  readonly #windows: W

  /** @internal */
  constructor(inputs: readonly [AggregateInput, ...AggregateInput[]], windows: W) {
    this.#inputs = inputs
    this.#windows = windows
  }

  /** Adds another stream, with its own function for the shared aggregate. */
  cogroup<V>(
    other: KGroupedStream<Key, V>,
    add: (key: Key, value: V, aggregate: A) => A | null,
  ): CogroupedStream<Key, A, W> {
    return new CogroupedStream([...this.#inputs, other.input(add)], this.#windows)
  }

  /** Keeps one aggregate per key and window. */
  windowedBy<Chosen extends Windows>(windows: Chosen): CogroupedStream<Key, A, Chosen> {
    return new CogroupedStream(this.#inputs, windows)
  }

  /** Aggregates all the streams into one table. Session windows need `options.merge`. */
  aggregate(
    initial: () => A,
    options?: AggregateOptions<Key, N<A>, W> & Merging<Key, A>,
  ): KTable<KeyIn<Key, W>, N<A>> {
    const functions = {
      initial: untyped('aggregate', initial),
      merge: options?.merge && untyped('merge', options.merge),
    }
    return new KTable(aggregate('aggregate', this.#inputs, this.#windows, functions, options))
  }
}

/** The latest value of each key. It emits every update: use `suppress` for fewer. */
export class KTable<in out Key, Value> {
  /** @internal */
  readonly plan: TablePlan

  /** @internal */
  constructor(plan: TablePlan) {
    this.plan = plan
  }

  /** A row that stops matching is deleted. */
  filter(
    predicate: (key: Key, value: Value) => boolean,
    options: TableOptions<Key, Value> = {},
  ): KTable<Key, Value> {
    return new KTable(filterTable(this.plan, untyped('filter', predicate), options as TableOptions))
  }

  /** A row that starts to match is deleted. */
  filterNot(
    predicate: (key: Key, value: Value) => boolean,
    options?: TableOptions<Key, Value>,
  ): KTable<Key, Value> {
    const matches = untyped('filterNot', predicate)
    return this.filter((key, value) => !matches(key, value), options)
  }

  /** Without a store, `mapper` runs again whenever a join reads the row. */
  mapValues<V>(
    mapper: (value: Value, key: Key) => V,
    options: TableOptions<Key, N<V>> = {},
  ): KTable<Key, N<V>> {
    const map = untyped('mapValues', mapper)
    return new KTable(mapTableValues(this.plan, (key, value) => map(value, key), options as TableOptions))
  }

  /** Holds updates back, and emits only each key's latest one when `suppression` allows it. */
  suppress(suppression: Suppression & Pick<Materialized, 'name' | 'storage'>): KTable<Key, Value> {
    return new KTable(suppress(this.plan, suppression, suppression))
  }

  /** The updates. A deletion has a null value. */
  toStream(): KStream<Key, Value | null> {
    return new KStream(toStream(this.plan))
  }

  /** Regroups the rows by the `[key, value]` that `selector` returns, through a repartition topic. A null key is a group too. */
  groupBy<K, V>(
    selector: (key: Key, value: Value) => readonly [K, V],
    options: RepartitionOptions<N<K>, N<V>> = {},
  ): KGroupedTable<Group<K>, N<V>> {
    const select = untyped('groupBy', selector) as (
      key: unknown,
      value: unknown,
    ) => readonly [unknown, unknown]
    return new KGroupedTable(regroup(this.plan, select, { ...options, hasNullGroup: true } as Grouping))
  }

  /** Has a row for each key that is in both tables. A change on either side updates it. */
  join<V, R>(
    other: KTable<Key, V>,
    joiner: (left: Value, right: V, key: Key) => R,
    options?: TableOptions<Key, N<R>>,
  ): KTable<Key, N<R>> {
    return this.#join('inner', other.plan, joiner, options)
  }

  /** Has a row for each key of this table. A missing row of `other` is null. */
  leftJoin<V, R>(
    other: KTable<Key, V>,
    joiner: (left: Value, right: V | null, key: Key) => R,
    options?: TableOptions<Key, N<R>>,
  ): KTable<Key, N<R>> {
    return this.#join('left', other.plan, joiner, options)
  }

  /** Has a row for each key of either table. The missing side is null. */
  outerJoin<V, R>(
    other: KTable<Key, V>,
    joiner: (left: Value | null, right: V | null, key: Key) => R,
    options?: TableOptions<Key, N<R>>,
  ): KTable<Key, N<R>> {
    return this.#join('outer', other.plan, joiner, options)
  }

  /** Joins each row with the row of `other` that `foreignKey` names. The result keeps this table's keys, and follows both sides. */
  joinOnForeignKey<K, V, R>(
    other: KTable<K, V>,
    foreignKey: (value: Value, key: Key) => NoInfer<K> | null,
    joiner: (left: Value, right: V, key: Key) => R,
    options?: TableOptions<Key, N<R>>,
  ): KTable<Key, N<R>> {
    return this.#joinOnForeignKey('inner', other.plan, [foreignKey, joiner], options)
  }

  /** Like `joinOnForeignKey`, but a row without a match is joined with null. */
  leftJoinOnForeignKey<K, V, R>(
    other: KTable<K, V>,
    foreignKey: (value: Value, key: Key) => NoInfer<K> | null,
    joiner: (left: Value, right: V | null, key: Key) => R,
    options?: TableOptions<Key, N<R>>,
  ): KTable<Key, N<R>> {
    return this.#joinOnForeignKey('left', other.plan, [foreignKey, joiner], options)
  }

  #join<R>(kind: JoinKind, other: TablePlan, joiner: Callback, options: object = {}): KTable<Key, R> {
    return new KTable(joinTables(this.plan, other, kind, untyped('join', joiner), options))
  }

  #joinOnForeignKey<R>(
    kind: JoinKind,
    other: TablePlan,
    [foreignKey, joiner]: [Callback, Callback],
    options: object = {},
  ): KTable<Key, R> {
    return new KTable(
      joinOnForeignKey(
        [this.plan, other],
        kind,
        untyped('join', foreignKey),
        untyped('join', joiner),
        options,
      ),
    )
  }
}

/** A table by another key. An update subtracts the row's old value from its group, and adds the new one. */
export class KGroupedTable<in out Key, Value> {
  readonly #changes: ReturnType<typeof regroup>

  /** @internal */
  constructor(changes: ReturnType<typeof regroup>) {
    this.#changes = changes
  }

  /** An empty group counts 0. */
  count(options: TableOptions<Key, number> = {}): KTable<Key, number> {
    return new KTable(aggregateTable(this.#changes, 'count', counting, options as TableOptions))
  }

  /** `subtract` removes a row's old value from its group, and `add` adds the new one. */
  reduce(
    add: (aggregate: Value, value: Value) => Value | null,
    subtract: typeof add,
    options: TableOptions<Key, Value> = {},
  ): KTable<Key, Value> {
    const functions = {
      ...reducing(untyped('reduce', add)),
      subtract: reducing(untyped('reduce', subtract)).add,
    }
    return new KTable(aggregateTable(this.#changes, 'reduce', functions, options as TableOptions))
  }

  /** Like `reduce`, for an aggregate of another type that starts as `initial()`. */
  aggregate<A>(
    initial: () => A,
    add: (key: Key, value: Value, aggregate: A) => NoInfer<A> | null,
    subtract: typeof add,
    options: TableOptions<Key, N<A>> = {},
  ): KTable<Key, N<A>> {
    const functions = { initial, add: untyped('aggregate', add), subtract: untyped('aggregate', subtract) }
    return new KTable(aggregateTable(this.#changes, 'aggregate', functions, options as TableOptions))
  }
}
