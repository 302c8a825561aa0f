/** Joins that look a row up: a stream with a table or a global table, and two tables on their key. */
import { TopologyError } from '../errors.ts'
import { type Change, change, derive, type Timestamped } from '../record.ts'
import type { KeyValueStore } from '../state/key-value-store.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { NodeContext, Operator } from '../topology/graph.ts'
import { type TableOptions, wantsStore } from './materialized.ts'
import { type RowReader, type StreamPlan, type TablePlan, type TableReader, withNode } from './plan.ts'
import { materialize } from './tables.ts'
import { copartition, merge, partitioned, requireSamePartitioning } from './topics.ts'

export type JoinKind = 'inner' | 'left' | 'outer'
export type Joiner = (left: unknown, right: unknown, key: unknown) => unknown

const keepsHistory = ({ stores }: TableReader): boolean =>
  stores.some(({ watermark }) => watermark === 'history')

function joinByLookup(
  stream: StreamPlan,
  reader: TableReader,
  kind: JoinKind,
  keyOf: (key: unknown, value: unknown) => unknown,
  joiner: Joiner,
): StreamPlan {
  const create = (context: NodeContext): Operator => {
    const read = reader.open(context)
    return {
      process(record) {
        const { key, value, timestampMs } = record
        const lookupKey = value === null ? null : (keyOf(key, value) ?? null)
        if (value === null || (lookupKey === null && kind === 'inner')) {
          context.drop(value === null ? 'null-value' : 'null-key')
          return
        }
        const row = lookupKey === null ? null : read(lookupKey, timestampMs)
        if (row !== null || kind === 'left')
          context.forward(derive(record, key, joiner(value, row?.value ?? null, key)))
      },
    }
  }
  const joined = withNode(stream, 'join', create, reader.stores)
  joined.node.usesNullKeys = kind !== 'inner'
  return joined
}

/** The stream joins the table's newest row, or with a table that keeps versions the row of its own time. */
export function joinStreamWithTable(
  stream: StreamPlan,
  table: TablePlan,
  kind: JoinKind,
  joiner: Joiner,
): StreamPlan {
  if (table.windows !== null) throw new TopologyError('A stream cannot join a windowed table')
  const aligned = partitioned(stream, { key: table.partitionedBy, keyTopic: table.topics[0] })
  copartition([aligned, table])
  const reader = table.reader()
  if (keepsHistory(reader)) for (const topic of table.topics) table.graph.lookups.add(topic)
  table.graph.joinedTables.add(table.node)
  const joined = joinByLookup(aligned, reader, kind, (key) => key, joiner)
  joined.node.role = 'lookup'
  return joined
}

export function joinStreamWithGlobal(
  stream: StreamPlan,
  store: StoreDefinition<KeyValueStore<unknown, unknown>>,
  kind: JoinKind,
  keyOf: (key: unknown, value: unknown) => unknown,
  joiner: Joiner,
): StreamPlan {
  const open = (context: NodeContext): RowReader => {
    const rows = context.store(store)
    return (key) => rows.getTimestamped(key)
  }
  // A global store is on every instance, so it does not tie nodes to one task.
  return joinByLookup(stream, { stores: [], open }, kind, keyOf, joiner)
}

/** Both values may be null. Returns null if the join has no row for them. */
function rowJoiner(kind: JoinKind, joiner: Joiner): Joiner {
  return (left, right, key) => {
    const exists =
      kind === 'outer'
        ? left !== null || right !== null
        : left !== null && (kind === 'left' || right !== null)
    return exists ? (joiner(left, right, key) ?? null) : null
  }
}

/** As in Kafka Streams, the join of two versioned tables has only the current rows. */
function joinedReader(left: TableReader, right: TableReader, join: Joiner): TableReader {
  const hasHistory = keepsHistory(left) && keepsHistory(right)
  return {
    stores: [...left.stores, ...right.stores],
    open(context) {
      const readLeft = left.open(context)
      const readRight = right.open(context)
      return (key, timestampMs): Timestamped<unknown> | null => {
        const asOfMs = hasHistory ? timestampMs : undefined
        const a = readLeft(key, asOfMs)
        const b = readRight(key, asOfMs)
        const value = join(a?.value ?? null, b?.value ?? null, key)
        return value === null
          ? null
          : { value, timestampMs: Math.max(a?.timestampMs ?? 0, b?.timestampMs ?? 0) }
      }
    },
  }
}

/** A result's timestamp is the greater of the two current rows'. */
export function joinTables(
  left: TablePlan,
  right: TablePlan,
  kind: JoinKind,
  joiner: Joiner,
  options: TableOptions,
): TablePlan {
  requireSamePartitioning(left, right)
  copartition([left, right])
  // Old values tell a deletion from a tombstone for a row that never existed.
  if (kind !== 'inner') left.requestOldValues(true)
  if (kind === 'outer') right.requestOldValues(true)

  const join = rowJoiner(kind, joiner)
  const leftReader = left.reader()
  const rightReader = right.reader()
  let sendsOldValues = false
  const side = (own: TablePlan, other: TableReader, needsOther: boolean, combine: Joiner): StreamPlan => {
    const create = (context: NodeContext): Operator => {
      const read = other.open(context)
      return {
        process(record) {
          const { key, timestampMs } = record
          const { next, previous, isStale } = record.value as Change
          if (isStale) return
          const row = read(key)
          if (row === null && (needsOther || (next === null && previous === null))) return
          const value = row?.value ?? null
          const result = change(
            combine(next, value, key),
            sendsOldValues ? combine(previous, value, key) : null,
          )
          context.forward(derive(record, key, result, Math.max(timestampMs, row?.timestampMs ?? 0)))
        },
      }
    }
    return withNode(own, 'join', create, other.stores)
  }

  const sides = [
    side(left, rightReader, kind === 'inner', join),
    side(right, leftReader, kind !== 'outer', (own, other, key) => join(other, own, key)),
  ] as const
  const joined: TablePlan = {
    ...merge(sides),
    partitionedBy: left.partitionedBy,
    windows: left.windows,
    isVersioned: false,
    requestOldValues: () => (sendsOldValues = left.requestOldValues(true) && right.requestOldValues(true)),
    reader: () => joinedReader(leftReader, rightReader, join),
  }
  return wantsStore(options) ? materialize(joined, options) : joined
}
