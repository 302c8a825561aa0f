/**
 * Tables from streams, and the operators that change one row at a time.
 *
 * As in Kafka Streams, a table has a store only if the user names one or a later operator needs its rows or its old values.
 */
import type { Serializer } from '../../client/index.ts'
import { TopologyError } from '../errors.ts'
import { type Change, change, derive } from '../record.ts'
import { Materialization, type TableOptions, wantsStore } from './materialized.ts'
import { type StreamPlan, type TablePlan, type TableReader, withNode } from './plan.ts'
import { transform } from './stateless.ts'
import { copartition, hasNullGroup } from './topics.ts'

type RowFunction = (key: unknown, value: unknown) => unknown

export function toTable(
  stream: StreamPlan & { readonly partitionedBy: Serializer<unknown> },
  options: TableOptions,
): TablePlan {
  const store = new Materialization(stream, 'table', options)
  const keepsNullKey = hasNullGroup(stream)
  let hasStore = wantsStore(options)
  let sendsOldValues = false
  const plan = withNode(stream, 'table', (context) => {
    const table = hasStore ? store.table(context) : null
    return {
      process(record) {
        if (record.key === null && !keepsNullKey) context.drop('null-key')
        else if (table === null) context.forward(derive(record, record.key, change(record.value, null)))
        else table.update(record, record.value, sendsOldValues ? table.get(record.key)?.value : null)
      },
    }
  })
  plan.node.role = 'table'
  copartition([stream])
  plan.graph.finishers.push(() => {
    if (hasStore) plan.graph.connect(plan.node, store.definition)
  })
  return {
    ...plan,
    windows: null,
    isVersioned: store.isVersioned,
    requestOldValues(force) {
      hasStore ||= force
      sendsOldValues = hasStore
      return hasStore
    },
    reader() {
      hasStore = true
      return store
    },
  }
}

/** The table of an operator that always has a store. `onOldValues` runs if a later operator needs them. */
export function storedTable(
  plan: StreamPlan & { readonly partitionedBy: Serializer<unknown> },
  store: TableReader & { readonly isVersioned?: boolean },
  onOldValues: () => void = () => {},
): TablePlan {
  return {
    ...plan,
    windows: null,
    isVersioned: store.isVersioned ?? false,
    requestOldValues() {
      onOldValues()
      return true
    },
    reader: () => store,
  }
}

/** Copies the changes of `table` into a store of its own. `isRedundant` suppresses a change. */
export function materialize(
  table: TablePlan,
  options: TableOptions,
  isRedundant: (next: unknown, previous: unknown, sendsOldValues: boolean) => boolean = () => false,
): TablePlan {
  if (table.windows !== null)
    throw new TopologyError('Only the aggregate of a windowed table has a store; name that one')
  const store = new Materialization(table, 'table', options)
  let sendsOldValues = false
  const plan = withNode(
    table,
    'materialize',
    (context) => {
      const rows = store.table(context)
      return {
        process(record) {
          const { next } = record.value as Change
          const previous = rows.get(record.key)?.value ?? null
          if (!isRedundant(next, previous, sendsOldValues)) rows.update(record, next, previous)
        },
      }
    },
    store.stores,
  )
  return storedTable(plan, store, () => {
    sendsOldValues = true
  })
}

/** A view of `table` in which `apply` has replaced each value. It may return null for a row that is absent. */
function derivedTable(
  table: TablePlan,
  operator: string,
  apply: RowFunction,
  dropsTombstones: boolean,
): TablePlan {
  const applied: RowFunction = (key, value) => (value === null ? null : (apply(key, value) ?? null))
  let sendsOldValues = dropsTombstones && table.requestOldValues(false)
  const plan = withNode(table, operator, ({ forward }) => ({
    process(record) {
      const { key } = record
      const input = record.value as Change
      const output = change(
        applied(key, input.next),
        sendsOldValues ? applied(key, input.previous) : null,
        input.isStale,
      )
      // A versioned table downstream needs every tombstone, because each is a version.
      const isRedundant =
        dropsTombstones &&
        sendsOldValues &&
        !table.isVersioned &&
        output.next === null &&
        output.previous === null
      if (!isRedundant) forward(derive(record, key, output))
    },
  }))
  return {
    ...plan,
    requestOldValues: (force) => (sendsOldValues ||= table.requestOldValues(force)),
    reader() {
      const upstream = table.reader()
      return {
        stores: upstream.stores,
        open(context) {
          const read = upstream.open(context)
          return (key, asOfMs) => {
            const row = read(key, asOfMs)
            const value = row && applied(key, row.value)
            return row === null || value === null ? null : { value, timestampMs: row.timestampMs }
          }
        },
      }
    },
  }
}

/** A tombstone for a row that never passed is dropped only if old values are at hand. */
export function filterTable(table: TablePlan, predicate: RowFunction, options: TableOptions): TablePlan {
  const apply: RowFunction = (key, value) => (predicate(key, value) ? value : null)
  if (!wantsStore(options)) return derivedTable(table, 'filter', apply, true)
  const hasOldValues = table.requestOldValues(false)
  return materialize(
    derivedTable(table, 'filter', apply, false),
    options,
    (next, previous, sendsOldValues) =>
      (hasOldValues || sendsOldValues) && !table.isVersioned && next === null && previous === null,
  )
}

export function mapTableValues(table: TablePlan, mapper: RowFunction, options: TableOptions): TablePlan {
  const mapped = derivedTable(table, 'map-values', mapper, false)
  return wantsStore(options) ? materialize(mapped, options) : mapped
}

export function toStream(table: TablePlan): StreamPlan {
  const { graph, node, label, topics, hasNullGroup } = table
  // The rows of a windowed table are spread by the key inside the window.
  const stream = {
    graph,
    node,
    label,
    topics,
    hasNullGroup,
    partitionedBy: table.windows === null ? table.partitionedBy : null,
  }
  return transform(stream, 'to-stream', (record, emit) =>
    emit(derive(record, record.key, (record.value as Change).next)),
  )
}
