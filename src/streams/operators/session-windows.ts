/** Aggregates a record into a session. The sessions that it connects are merged, and a tombstone for each precedes the result. */
import type { StreamRecord } from '../record.ts'
import type { SessionStore } from '../state/session-store.ts'
import type { SessionWindows } from '../windows.ts'
import type { Aggregator } from './aggregates.ts'
import { forwardWindow, type WindowedInput } from './window-updates.ts'

export function addToSession(
  input: WindowedInput<SessionStore<unknown, unknown>>,
  record: StreamRecord,
  windows: SessionWindows,
  merge: Aggregator,
): void {
  const { context, store } = input
  const { key, value, timestampMs } = record
  const merged = [
    ...store.fetch(key, { fromMs: timestampMs - windows.gapMs, toMs: timestampMs + windows.gapMs }),
  ]
  const startMs = merged.reduce((earliest, session) => Math.min(earliest, session.key.startMs), timestampMs)
  const endMs = Math.max(timestampMs, merged.at(-1)?.key.endMs ?? 0)
  if (input.isClosed(endMs + windows.gapMs)) {
    context.drop('late')
    return
  }

  // Read again, because the user's functions may modify their arguments.
  const previous = merged.map((session) => (input.sendsOldValues ? store.get(session.key)?.value : null))
  const next = input.add(
    key,
    value,
    merged.reduce((aggregate, session) => merge(key, aggregate, session.value), input.initial()),
  )

  // First, because it may fail, and the sessions must then stay as they are.
  store.put({ key, startMs, endMs }, next)

  const isSinglePoint = startMs === endMs
  for (const [index, session] of isSinglePoint ? [] : merged.entries()) {
    if (session.key.startMs !== startMs || session.key.endMs !== endMs) store.put(session.key, null)
    forwardWindow(
      context,
      record,
      session.key,
      { value: null, timestampMs: session.timestampMs },
      previous[index],
    )
  }

  forwardWindow(
    context,
    record,
    { key, startMs, endMs },
    { value: next, timestampMs: endMs },
    isSinglePoint ? previous[0] : null,
  )
}
