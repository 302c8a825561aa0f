/** Runs the editor's SQL, and keeps its latest results. Leaving the page ends a query. */
import { useEffect, useRef, useState } from 'react'
import type { ResultHeader, Section } from '../../../../sql/browser-entry.ts'
import { LiveRows } from '../../../../sql/browser-entry.ts'
import type { SqlRunEvent, SqlRunInput } from '../../../api/sql.ts'
import { queryClient, send, urlOf } from '../../lib/api.ts'
import { linesOf } from '../../lib/lines.ts'

const ROWS_MAX = 500
const RESULTS_MAX = 20
const REDRAW_MS = 200

export interface QueryRows {
  readonly header: ResultHeader
  readonly live: LiveRows
  /** By kind. */
  readonly warnings: Map<string, string>
}

export interface Run {
  readonly results: ({ readonly id: number } & (QueryRows | { readonly sections: readonly Section[] }))[]
  /** Null while it runs. */
  outcome: string | null
  error: string | null
}

function apply(run: Run, event: Exclude<SqlRunEvent, { confirm: unknown }>): void {
  const last = run.results.at(-1)
  const id = (last?.id ?? 0) + 1
  if ('error' in event) throw new Error(event.error)
  if ('executed' in event)
    run.outcome = `Executed ${event.executed} statement${event.executed === 1 ? '' : 's'}`
  else if ('sections' in event) run.results.push({ id, ...event })
  else if ('header' in event)
    run.results.push({ id, ...event, live: new LiveRows(event.header, ROWS_MAX), warnings: new Map() })
  else if (last && 'live' in last) {
    if ('warning' in event) last.warnings.set(event.warning.kind, event.warning.message)
    else for (const row of event.rows) last.live.add(row)
  }
  if (run.results.length > RESULTS_MAX) run.results.shift()
}

export function useRun(onConfirm: (statements: readonly string[], input: SqlRunInput) => void) {
  const [shown, setShown] = useState<Run | null>(null)
  const current = useRef<AbortController>(null)
  const pending = useRef<string>(null)
  useEffect(() => () => current.current?.abort(), [])
  async function start(input: SqlRunInput): Promise<void> {
    // Aborting the request would not undo an INSERT.
    const content = JSON.stringify(input)
    if (pending.current === content) return
    pending.current = content

    current.current?.abort()
    const stop = new AbortController()
    current.current = stop
    const run: Run = { results: [], outcome: null, error: null }
    let timer: ReturnType<typeof setTimeout> | undefined
    const draw = (): void => {
      clearTimeout(timer)
      timer = undefined
      if (current.current === stop) setShown({ ...run })
    }
    draw()
    try {
      const { body } = await send(urlOf('sql/run'), input, stop.signal)
      for await (const line of linesOf(body as ReadableStream<BufferSource>)) {
        const event: SqlRunEvent = JSON.parse(line)
        if ('confirm' in event) {
          run.outcome = 'Nothing was executed'
          onConfirm(event.confirm, input)
        } else apply(run, event)
        timer ??= setTimeout(draw, REDRAW_MS)
      }
      if (run.outcome === null) throw new Error('The connection to the console has ended.')
    } catch (error) {
      run.outcome = stop.signal.aborted ? 'Stopped' : 'Failed'
      if (!stop.signal.aborted) run.error = (error as Error).message
    }
    if (current.current === stop) pending.current = null
    draw()
    void queryClient.invalidateQueries({ queryKey: ['sql'] })
  }
  return { run: shown, start, stop: () => current.current?.abort() }
}
