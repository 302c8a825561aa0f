/** Builds a windowed aggregate: its store, and one node per input. */
import { TopologyError } from '../errors.ts'
import type { StreamRecord, Windowed } from '../record.ts'
import type { SessionStore } from '../state/session-store.ts'
import { type StoreDefinition, stores } from '../state/store-definition.ts'
import type { WindowStore } from '../state/window-store.ts'
import type { NodeContext } from '../topology/graph.ts'
import type { Windows } from '../windows.ts'
import { type Aggregation, addAggregators, groupedInputs } from './aggregates.ts'
import { routeQueries, storeName } from './materialized.ts'
import type { RowReader, TablePlan } from './plan.ts'
import { addToSession } from './session-windows.ts'
import { storedTable } from './tables.ts'
import { addToSlidingWindows, addToTimeWindows } from './time-windows.ts'
import type { WindowedInput } from './window-updates.ts'

interface WindowedStorage<Store> {
  readonly definition: StoreDefinition<Store>
  add(input: WindowedInput<Store>, record: StreamRecord): void
  reader(store: Store): RowReader
}

function storageOf(
  name: string,
  { options, merge }: Aggregation,
  windows: Windows,
): WindowedStorage<unknown> {
  const { retentionMs } = windows
  if (windows.kind === 'session') {
    if (merge === undefined) throw new TopologyError('An aggregate over sessions needs a merge function')
    const sessions: WindowedStorage<SessionStore<unknown, unknown>> = {
      definition: stores.session(name, { ...options, retentionMs }),
      add: (input, record) => addToSession(input, record, windows, merge),
      reader: (store) => (session) => store.get(session as Windowed<unknown>),
    }
    return sessions
  }

  // A sliding window includes its end, and so lives a millisecond longer.
  const layout = { sizeMs: windows.sizeMs, retentionMs: retentionMs + (windows.kind === 'sliding' ? 1 : 0) }
  const definition = stores.window(name, { ...options, ...layout })
  const kind = windows.kind === 'sliding' ? 'sliding' : `every ${windows.advanceMs} ms`
  const timed: WindowedStorage<WindowStore<unknown, unknown>> = {
    definition: { ...definition, layout: `${definition.layout}, ${kind}` },
    add: (input, record) =>
      windows.kind === 'sliding'
        ? addToSlidingWindows(input, record, windows)
        : addToTimeWindows(input, record, windows),
    reader: (store) => (window) =>
      store.get((window as Windowed<unknown>).key, (window as Windowed<unknown>).startMs),
  }
  return timed
}

/**
 * A longer grace period reopens no window. The last run had none, and has deleted the window of 10:00 with its count of 500. If this run
 * accepted a record for that window, it would report a count of 1.
 */
function closingOf(
  context: NodeContext,
  definition: StoreDefinition,
  name: string,
  { graceMs, hasStatedGrace }: Windows,
): WindowedInput<unknown>['isClosed'] {
  const streamTime = context.eventTime(definition, name)
  const lastGrace = context.mark(definition, `${name}-grace`)
  const closedBefore = context.mark(definition, `${name}-closed`)
  // Releases up to 0.6.0 store no grace period, and their default is 0.
  const lastGraceMs = lastGrace.value >= 0 ? lastGrace.value : hasStatedGrace ? graceMs : 0
  if (lastGraceMs < graceMs) closedBefore.value = Math.max(closedBefore.value, streamTime.value - lastGraceMs)
  lastGrace.value = graceMs

  // Time that was ahead of the clock may have been taken back.
  return (lastMs) =>
    lastMs < streamTime.value - graceMs || lastMs < Math.min(closedBefore.value, streamTime.value)
}

export function aggregateWindows(aggregation: Aggregation, windows: Windows): TablePlan {
  const { operator, initial, options } = aggregation
  if (options.ttlMs !== undefined || options.historyMs !== undefined)
    throw new TopologyError(
      "A windowed aggregate takes neither ttlMs nor historyMs; set the windows' retentionMs",
    )
  const grouped = groupedInputs(aggregation)
  const storage = storageOf(storeName(grouped[0], operator, options), aggregation, windows)
  const { definition } = storage
  routeQueries(grouped[0], definition.name)

  let sendsOldValues = false
  const plan = addAggregators(aggregation, grouped, definition, (context, add, index) => {
    const streamTime = context.eventTime(definition, `input-${index}`)
    const isClosed = closingOf(context, definition, `input-${index}`, windows)
    const input = { context, store: context.store(definition), isClosed, initial, add, sendsOldValues }
    return {
      advanceTime: (timeMs) => streamTime.observe(timeMs),
      process(record) {
        // As in Kafka Streams, only sliding windows ignore null values.
        if (record.value === null && windows.kind === 'sliding') return context.drop('null-value')
        streamTime.observe(record.timestampMs)
        storage.add(input, record)
      },
    }
  })

  const reader = {
    stores: [definition],
    open: (context: NodeContext) => storage.reader(context.store(definition)),
  }
  const table = storedTable(plan, reader, () => {
    sendsOldValues = true
  })
  return { ...table, windows }
}
