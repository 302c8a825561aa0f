/** Runs a scan or a live tail while a component is shown. Aborting the request ends it on the server. */
import { useCallback, useEffect, useRef, useState } from 'react'
import type {
  RecordPosition,
  RecordPreview,
  ScanEvent,
  ScanInput,
  ScanProgress,
} from '../../../api/records.ts'
import { send, urlOf } from '../../lib/api.ts'
import { linesOf } from '../../lib/lines.ts'
import { createStore } from '../../lib/store.ts'

interface ScanState {
  readonly status: 'running' | 'done' | 'stopped'
  readonly records: readonly RecordPreview[]
  readonly progress: ScanProgress | null
  readonly cursor: readonly RecordPosition[] | null
  /** What a live view leaves out: the records that newer ones have pushed out, and those skipped before it last resumed. */
  readonly olderCount: number
  readonly earlierSkippedCount: number
  readonly error: Error | null
}

export interface Scan extends ScanState {
  restart(): void
  stop(): void
  /** Appends the next page, or resumes a live view. */
  loadMore(): void
}

const LIVE_RECORDS_MAX = 500
const RECORDS_MAX = 10_000
const STARTED: ScanState = {
  status: 'running',
  records: [],
  progress: null,
  cursor: null,
  olderCount: 0,
  earlierSkippedCount: 0,
  error: null,
}

/** Counts the writes from this browser, after which a page of records is out of date. */
const writeCount = createStore(0)
export const onRecordsWritten = (): void => writeCount.set(writeCount.get() + 1)

async function* eventsOf(input: ScanInput, signal: AbortSignal): AsyncGenerator<ScanEvent> {
  const { body } = await send(urlOf('records/scan'), input, signal)
  try {
    for await (const line of linesOf(body as ReadableStream<BufferSource>)) {
      const event: ScanEvent = JSON.parse(line)
      yield event
      if (event.type === 'end') return
    }
  } catch {
    // The browser's message says only that the network failed.
  }
  throw new Error('The connection to the console was lost.')
}

function apply(state: ScanState, event: ScanEvent, earlier: readonly RecordPreview[]): ScanState {
  if (event.type === 'error') return { ...state, status: 'stopped', error: new Error(event.message) }
  if (event.type === 'end') return { ...state, status: 'done', cursor: event.cursor }
  const { progress, cursor = null } = event
  if (event.type === 'page')
    return { ...state, records: [...earlier, ...event.records].slice(-RECORDS_MAX), progress }

  const all = [...event.records, ...state.records]
  const olderCount = state.olderCount + Math.max(0, all.length - LIVE_RECORDS_MAX)
  return { ...state, records: all.slice(0, LIVE_RECORDS_MAX), progress, cursor, olderCount }
}

/** A live view keeps its cursor, in case it fails before its first event. */
function continuationOf(state: ScanState, isLive: boolean): ScanState {
  const { records, cursor, olderCount, progress } = state
  const earlierSkippedCount = state.earlierSkippedCount + (progress?.skippedCount ?? 0)
  return { ...STARTED, records, ...(isLive && { cursor, olderCount, earlierSkippedCount }) }
}

export function useScan(input: ScanInput): Scan {
  const [state, setState] = useState(STARTED)
  const running = useRef<AbortController>(null)
  const writes = writeCount.useValue()
  // The effect must depend on the input's content, not on its identity.
  const key = JSON.stringify([input, input.from === 'live' ? 0 : writes])

  const run = useCallback(
    async (first = STARTED, cursor?: readonly RecordPosition[]) => {
      running.current?.abort()
      const { signal } = (running.current = new AbortController())
      setState(first)
      try {
        for await (const event of eventsOf({ ...JSON.parse(key)[0], cursor }, signal)) {
          if (signal.aborted) return
          setState((current) => apply(current, event, first.records))
          if (event.type === 'error') return
        }
      } catch (error) {
        if (!signal.aborted) setState((current) => ({ ...current, status: 'stopped', error: error as Error }))
      }
    },
    [key],
  )

  useEffect(() => {
    void run()
    return () => running.current?.abort()
  }, [run])

  return {
    ...state,
    restart: () => void run(),
    loadMore: () => void run(continuationOf(state, input.from === 'live'), state.cursor ?? undefined),
    stop() {
      running.current?.abort()
      setState((current) => ({ ...current, status: 'stopped' }))
    },
  }
}
