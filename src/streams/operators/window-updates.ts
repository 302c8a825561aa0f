/** What the three kinds of windowed aggregates share. */
import { change, derive, type StreamRecord, type Timestamped, type Windowed } from '../record.ts'
import type { NodeContext } from '../topology/graph.ts'
import type { Aggregator } from './aggregates.ts'

/** One input of a windowed aggregate in one task. */
export interface WindowedInput<Store> {
  readonly context: NodeContext
  readonly store: Store
  /** Whether the grace period of a window that takes records up to `lastMs` has ended. */
  isClosed(lastMs: number): boolean
  readonly initial: () => unknown
  readonly add: Aggregator
  /** Whether a later operator needs each change's previous value. */
  readonly sendsOldValues: boolean
}

export function forwardWindow(
  context: NodeContext,
  record: StreamRecord,
  window: Windowed<unknown>,
  row: Timestamped<unknown>,
  previous: unknown,
): void {
  context.forward(derive(record, window, change(row.value, previous), row.timestampMs))
}
