/** The store behind a table. */
import { TopologyError } from '../errors.ts'
import { change, derive, type StreamRecord } from '../record.ts'
import { type AsOf, HistoryStore } from '../state/history-store.ts'
import type { KeyValueStore } from '../state/key-value-store.ts'
import { defineStore, type StoreDefinition, type StoreOptions, stores } from '../state/store-definition.ts'
import type { VersionedStore } from '../state/versioned-store.ts'
import type { NodeContext } from '../topology/graph.ts'
import type { Plan, RowReader, TableReader } from './plan.ts'

export interface Materialized<Key = unknown, Value = unknown> extends StoreOptions<Key, Value> {
  /** Names the store, for queries and to keep it across changes of the topology. */
  readonly name?: string | undefined
}

export interface TableOptions<Key = unknown, Value = unknown> extends Materialized<Key, Value> {
  /** A row is forgotten this much stream time after its last update. Nothing is emitted for that. */
  readonly ttlMs?: number | undefined
  /** Keeps each row's versions for this long, so that a stream joins the row of its own time. */
  readonly historyMs?: number | undefined
  /**
   * For an aggregate: after a repartitioning, it takes its records in the order of event time, so that each update has the value of its
   * timestamp. Default: if a stream of this topology joins it.
   */
  readonly inTimeOrder?: boolean | undefined
  /** @internal For a table that one stream joins: a record finds the row of its own time, even if the table is read first. */
  readonly asOf?: AsOf | undefined
}

export interface TableStore {
  readonly get: RowReader
  /** Stores a row and forwards the change. `previous` is null if nothing downstream needs it. */
  update(record: StreamRecord, next: unknown, previous: unknown, timestampMs?: number): void
}

function definitionOf(name: string, options: TableOptions): StoreDefinition {
  const { historyMs, asOf } = options
  if (historyMs !== undefined) return stores.versioned(name, { ...options, historyMs })
  if (asOf === undefined) return stores.keyValue(name, options)
  // The layout is that of a plain table, because a release that does not know the history can ignore it.
  return defineStore(name, 'key-value', options, (...parts) => new HistoryStore(...parts, asOf), 'history')
}

export class Materialization implements TableReader {
  readonly definition: StoreDefinition
  readonly isVersioned: boolean

  constructor(plan: Plan, operator: string, options: TableOptions) {
    const { historyMs, ttlMs } = options
    if (historyMs !== undefined && ttlMs !== undefined)
      throw new TopologyError('A table cannot have both historyMs and ttlMs')
    const name = storeName(plan, operator, options)
    this.isVersioned = historyMs !== undefined
    this.definition = definitionOf(name, options)
    routeQueries(plan, name)
  }

  get stores(): readonly StoreDefinition[] {
    return [this.definition]
  }

  open(context: NodeContext): RowReader {
    return this.table(context).get
  }

  table(context: NodeContext): TableStore {
    if (this.isVersioned)
      return versionedTable(context.store(this.definition) as VersionedStore<unknown, unknown>, context)
    const store = context.store(this.definition) as KeyValueStore<unknown, unknown>
    return {
      get: (key, asOfMs) =>
        asOfMs !== undefined && store instanceof HistoryStore
          ? store.getAsOf(key, asOfMs)
          : store.getTimestamped(key),
      update(record, next, previous, timestampMs = record.timestampMs) {
        store.put(record.key, next, timestampMs)
        context.forward(derive(record, record.key, change(next, previous), timestampMs))
      },
    }
  }
}

function versionedTable(store: VersionedStore<unknown, unknown>, context: NodeContext): TableStore {
  return {
    get: (key, asOfMs) => store.get(key, asOfMs),
    update(record, next, previous, timestampMs = record.timestampMs) {
      const outcome = store.put(record.key, next, timestampMs)
      if (outcome === 'expired') context.drop('late')
      else
        context.forward(
          derive(record, record.key, change(next, previous, outcome === 'superseded'), timestampMs),
        )
    },
  }
}

export function storeName({ graph, label }: Plan, operator: string, { name }: Materialized): string {
  return name ?? graph.uniqueName(`${label}-${operator}-store`)
}

export function routeQueries({ graph, topics: [topic], partitionedBy }: Plan, store: string): void {
  if (topic !== undefined && partitionedBy !== null) graph.routings.set(store, { topic, key: partitionedBy })
}

/** Whether the user asked for a store where none is needed. */
export function wantsStore({ name, ttlMs, historyMs }: TableOptions): boolean {
  return name !== undefined || ttlMs !== undefined || historyMs !== undefined
}
