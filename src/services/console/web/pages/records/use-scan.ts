/** Runs a scan or a live tail while a component is shown. Aborting the request ends it on the server. */
import { useEffect, useEffectEvent, useRef, useState } from 'react'
import type { Cursor, RecordPreview, ScanEvent, ScanInput, ScanProgress } from '../../../api/records.ts'
import { consoleLimits } from '../../../limits.ts'
import { send, urlOf } from '../../lib/api.ts'
import { linesOf } from '../../lib/lines.ts'
import { createStore } from '../../lib/store.ts'

interface ScanState {
  readonly status: 'running' | 'done' | 'stopped'
  readonly records: readonly RecordPreview[]
  /** A list loads pages until it has this many records. */
  readonly wantedCount: number
  /** Its counts of skipped and deleted records include those of the earlier requests. */
  readonly progress: ScanProgress | null
  /** Where the list begins, and where it continues. */
  readonly origin: Cursor | null
  readonly cursor: Cursor | null
  /** The records that newer ones have pushed out of a live view. */
  readonly olderCount: number
  /** The list began in an earlier topic of this name. */
  readonly isRecreated: boolean
  readonly error: Error | null
  /** What the earlier requests have contributed. */
  readonly earlier: {
    readonly recordCount: number
    readonly skippedCount: number
    readonly deletedCount: number
  }
}

export interface Scan extends ScanState {
  restart(): void
  stop(): void
  /** Appends the next page, or resumes a live view. */
  loadMore(): void
}

export const RECORDS_MAX = 10_000
const PAGE_RECORDS = 100
const LIVE_RECORDS_MAX = 500
const STARTED: ScanState = {
  status: 'running',
  records: [],
  wantedCount: PAGE_RECORDS,
  progress: null,
  origin: null,
  cursor: null,
  olderCount: 0,
  isRecreated: false,
  error: null,
  earlier: { recordCount: 0, skippedCount: 0, deletedCount: 0 },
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
      if (event.type === 'end' || event.type === 'error') return
    }
  } catch {
    // The browser's message says only that the network failed.
  }
  throw new Error('The connection to the console was lost.')
}

/** `origin` is that of one request. The list keeps that of its first, except for the partitions that were offline then. */
function withOrigin(state: ScanState, origin: Cursor | undefined): ScanState {
  if (origin === undefined) return state
  if (state.origin === null) return { ...state, origin }
  // The offsets of the rows would now name other records.
  if (state.origin.topicId !== origin.topicId) return { ...STARTED, origin, isRecreated: true }

  const later = new Map(origin.positions.map((one) => [one.partition, one]))
  const positions = state.origin.positions.map(
    (one) => (one.offset === null && later.get(one.partition)) || one,
  )
  return { ...state, origin: { ...origin, positions } }
}

function apply(previous: ScanState, event: ScanEvent): ScanState {
  if (event.type === 'error') return { ...previous, status: 'stopped', error: new Error(event.message) }
  if (event.type === 'end') return { ...previous, status: 'done', cursor: event.cursor }

  const state = withOrigin(previous, event.origin)
  const { recordCount, skippedCount, deletedCount } = state.earlier
  const progress = {
    ...event.progress,
    skippedCount: skippedCount + event.progress.skippedCount,
    deletedCount: deletedCount + event.progress.deletedCount,
  }
  if (event.type === 'page')
    return { ...state, records: [...state.records.slice(0, recordCount), ...event.records], progress }

  const all = [...event.records, ...state.records]
  const olderCount = state.olderCount + Math.max(0, all.length - LIVE_RECORDS_MAX)
  return {
    ...state,
    records: all.slice(0, LIVE_RECORDS_MAX),
    progress,
    cursor: event.cursor ?? null,
    olderCount,
  }
}

/** Continues after the rows. */
function continued(state: ScanState): ScanState {
  const { skippedCount = 0, deletedCount = 0 } = state.progress ?? {}
  const earlier = { recordCount: state.records.length, skippedCount, deletedCount }
  return { ...state, status: 'running', error: null, earlier }
}

/** Reads the rows again. */
function rewound({ origin, wantedCount, isRecreated }: ScanState): ScanState {
  return { ...STARTED, origin, cursor: origin, wantedCount, isRecreated }
}

async function* statesOf(input: ScanInput, first: ScanState, signal: AbortSignal): AsyncGenerator<ScanState> {
  for (let state = first; ; state = continued(state)) {
    yield state
    const missingCount = state.wantedCount - state.records.length
    const limit = input.from === 'live' ? undefined : Math.min(missingCount, consoleLimits.pageRecordsMax)
    for await (const event of eventsOf({ ...input, limit, cursor: state.cursor ?? undefined }, signal)) {
      state = apply(state, event)
      yield state
    }
    if (state.status !== 'done' || state.cursor === null || state.records.length >= state.wantedCount) return
  }
}

/** The list keeps its place while this stays the same. A live view begins when it is opened, whatever it then selects. */
function placeOf(input: ScanInput, topicId: string, writes: number): string {
  const { keyDecoder: _keys, valueDecoder: _values, withFields: _fields, ...selection } = input
  return JSON.stringify(input.from === 'live' ? [input.topic] : [selection, topicId, writes])
}

export function useScan(input: ScanInput, topicId: string): Scan {
  const [state, setState] = useState(STARTED)
  const running = useRef<AbortController>(null)
  const place = placeOf(input, topicId, writeCount.useValue())
  const shownPlace = useRef(place)

  const run = async (first: ScanState): Promise<void> => {
    running.current?.abort()
    const { signal } = (running.current = new AbortController())
    try {
      for await (const next of statesOf(input, first, signal)) {
        if (signal.aborted) return
        setState(next)
      }
    } catch (error) {
      if (!signal.aborted) setState((current) => ({ ...current, status: 'stopped', error: error as Error }))
    }
  }

  const onInputChanged = useEffectEvent(() => {
    void run(shownPlace.current === place ? rewound(state) : STARTED)
    shownPlace.current = place
  })
  // biome-ignore lint/correctness/useExhaustiveDependencies: it depends on the input's content, not on its identity
  useEffect(() => {
    onInputChanged()
    return () => running.current?.abort()
  }, [place, JSON.stringify(input)])

  const wantedCount = Math.min(RECORDS_MAX, state.records.length + PAGE_RECORDS)
  return {
    ...state,
    restart: () => void run(input.from === 'live' ? rewound(state) : STARTED),
    loadMore: () => void run({ ...continued(state), wantedCount }),
    stop() {
      running.current?.abort()
      setState((current) => ({ ...current, status: 'stopped' }))
    },
  }
}
