/** Follows a capture by its change events, so that it works for every connector that writes Debezium's. */
import { isEnvelope } from '../api/debezium.ts'
import type { ConnectRecord, Struct } from '../api/index.ts'
import type { Figures } from '../storage/status-state.ts'

/** An incremental snapshot marks no end, and runs beside the stream. */
const UNTRACKED_MARKERS: readonly unknown[] = ['false', 'incremental', null, undefined]

export function trackCapture(figures: Figures, records: readonly ConnectRecord[]): void {
  for (const { topic, value, valueSchema } of records) {
    const { op, source, ts_ms: readMs } = (value ?? {}) as Struct
    if (typeof op !== 'string' || !isEnvelope(valueSchema)) continue
    const { snapshot: marker, ts_ms: changedMs } = (source ?? {}) as Struct
    if (op !== 'r' && typeof readMs === 'bigint' && typeof changedMs === 'bigint') {
      figures.delay_ms = Math.max(0, Number(readMs - changedMs))
      figures.last_change_ms = Number(readMs)
    }
    if (op !== 'r' || UNTRACKED_MARKERS.includes(marker)) continue

    if (figures.snapshot?.complete !== false)
      figures.snapshot = { rows: 0, tables: 1, topic, complete: false }
    const { snapshot } = figures
    if (snapshot.topic !== topic) snapshot.tables++
    snapshot.rows++
    snapshot.topic = topic
    snapshot.complete = marker === 'last'
  }
}
