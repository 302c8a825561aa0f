/** Runs the editor's SQL, and keeps its latest results. A run belongs to the window, so that a script goes on while another page is shown. */
import { useEffect } from 'react'
import { LiveRows, type ResultHeader, type Section } from '../../../../sql/browser-entry.ts'
import { REPEATED_SCRIPT, STALE_CSRF_TOKEN } from '../../../api/constants.ts'
import type { SqlRunEvent, SqlRunInput, SqlStatement } from '../../../api/sql.ts'
import { ApiError, newSubmissionId, queryClient, send, sessionStore, urlOf } from '../../lib/api.ts'
import { countOf } from '../../lib/format.ts'
import { linesOf } from '../../lib/lines.ts'
import { createStore } from '../../lib/store.ts'
import { showToast } from '../../ui/toasts.tsx'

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
  readonly user: string | null
  readonly input: SqlRunInput
  /** Empty until they are sent. */
  statements: readonly SqlStatement[]
  readonly stop: AbortController
  readonly results: ({ readonly id: number } & (QueryRows | { readonly sections: readonly Section[] }))[]
  /** The statements that the console has confirmed. */
  completedCount: number
  isInPushQuery: boolean
  /** Null while it runs. */
  outcome: string | null
  error: string | null
  /** Whether a change may have been executed without a confirmation. */
  isUnknown: boolean
}

/** The questions for the user. Nothing has run when one is asked. */
interface Questions {
  onDestructive(statements: readonly string[]): void
  /** An earlier run with an unknown outcome has executed these, or may have. */
  onRepeats(statements: readonly string[]): void
}

const shown = createStore<Run | null>(null)
let current: Run | null = null
let isEditorShown = false
/** The changes that running again could repeat. They stay until the user has agreed to that. */
let doubtful: { readonly user: string | null; readonly text: string }[] = []

const currentUser = (): string | null => sessionStore.get()?.user ?? null
const isChange = (statement: SqlStatement): boolean => statement.isChange
const pendingChanges = (run: Run): SqlStatement[] => run.statements.slice(run.completedCount).filter(isChange)
const isChanging = (run: Run | null): boolean => run?.outcome === null && pendingChanges(run).length > 0

/** A push query never ends by itself, so it ends when its rows are not shown and no statement waits for it. */
function endUnwatchedQuery(run: Run | null): void {
  if (!isEditorShown && run?.isInPushQuery && run.completedCount + 1 >= run.statements.length)
    run.stop.abort()
}

function markUnknown(run: Run, reason: string, unconfirmed: readonly SqlStatement[]): void {
  const [first] = unconfirmed
  const subject =
    unconfirmed.length === 1
      ? `the statement in line ${first?.line} was`
      : `the statements from line ${first?.line} on were`
  run.outcome = 'Unknown'
  run.isUnknown = true
  run.error = `${reason.replace(/\.$/, '')}. It is not known whether ${subject} executed. Check that before you run it again.`
  const executed = run.statements.slice(0, run.completedCount).filter(isChange)
  doubtful.push(...[...executed, ...unconfirmed].map(({ text }) => ({ user: run.user, text })))
}

function markFailed(run: Run, reason: string): void {
  run.outcome =
    run.completedCount === 0 ? 'Failed' : `Failed after ${countOf(run.completedCount, 'statement')}`
  run.error = reason
}

function apply(run: Run, event: Exclude<SqlRunEvent, { confirm: unknown }>): void {
  const last = run.results.at(-1)
  const id = (last?.id ?? 0) + 1
  if ('error' in event) {
    if (event.isUnknown) markUnknown(run, event.error, pendingChanges(run).slice(0, 1))
    else markFailed(run, event.error)
  } else if ('executed' in event) run.outcome = `Executed ${countOf(event.executed, 'statement')}`
  else if ('completed' in event) {
    run.completedCount = event.completed
    run.isInPushQuery = false
  } else if ('sections' in event) run.results.push({ id, ...event })
  else if ('header' in event) {
    run.results.push({ id, ...event, live: new LiveRows(event.header, ROWS_MAX), warnings: new Map() })
    run.isInPushQuery = event.header.isPush
  } else if (last && 'live' in last) {
    if ('warning' in event) last.warnings.set(event.warning.kind, event.warning.message)
    else for (const row of event.rows) last.live.add(row)
  }
  if (run.results.length > RESULTS_MAX) run.results.shift()
}

/** The console responds with an error status only before the first statement. It may be ahead of the lines that have arrived. */
function onInterrupted(run: Run, error: Error): void {
  const isStopped = run.stop.signal.aborted
  const hasRestarted = error instanceof ApiError && error.errorCode === STALE_CSRF_TOKEN
  // Such a response may be to the browser's own repetition of a request that was executed.
  const mayBeRepeat = hasRestarted || (error instanceof ApiError && error.errorCode === REPEATED_SCRIPT)
  const isRefused = error instanceof ApiError && error.status !== 0 && !mayBeRepeat
  const reason =
    error instanceof ApiError && !hasRestarted ? error.message : 'The connection to the console has ended.'
  if (!isRefused && isChanging(run)) markUnknown(run, isStopped ? 'Stopped' : reason, pendingChanges(run))
  else if (isStopped) run.outcome = 'Stopped'
  else markFailed(run, reason)
}

async function runStatements(run: Run, questions: Questions, onProgress: () => void): Promise<void> {
  const { input, stop } = run
  // The run must know its changes even if no line of its response arrives.
  const statements: SqlStatement[] = await (
    await send(urlOf('sql/plan'), { sql: input.sql }, stop.signal)
  ).json()
  const repeats = statements.flatMap(({ text }) =>
    doubtful.some((one) => one.user === run.user && one.text === text) ? text : [],
  )
  if (repeats.length > 0) {
    run.outcome = 'Nothing was executed'
    return questions.onRepeats(repeats)
  }

  stop.signal.throwIfAborted()
  run.statements = statements
  // Only this session can recognize the id, so the request must not be repeated in the next one.
  const once = statements.some(isChange)
    ? { submissionId: newSubmissionId(), csrfToken: sessionStore.get()?.csrfToken }
    : {}
  const { body } = await send(urlOf('sql/run'), input, stop.signal, once)
  for await (const line of linesOf(body as ReadableStream<BufferSource>)) {
    const event: SqlRunEvent = JSON.parse(line)
    if ('confirm' in event) {
      run.outcome = 'Nothing was executed'
      questions.onDestructive(event.confirm)
    } else apply(run, event)
    endUnwatchedQuery(run)
    onProgress()
  }
  if (run.outcome === null) throw new Error('The response is incomplete')
}

async function execute(run: Run, questions: Questions): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined
  const draw = (): void => {
    clearTimeout(timer)
    timer = undefined
    if (current === run) shown.set({ ...run })
  }
  draw()

  try {
    await runStatements(run, questions, () => {
      timer ??= setTimeout(draw, REDRAW_MS)
    })
  } catch (error) {
    if (run.outcome === null) onInterrupted(run, error as Error)
  }

  draw()
  void queryClient.invalidateQueries({ queryKey: ['sql'] })
  if (!isEditorShown && !run.stop.signal.aborted && run.user === currentUser())
    showToast(`SQL: ${run.error ?? run.outcome}`, run.error === null ? 'good' : 'bad')
}

/** Replaces a run that only reads. Aborting one with changes would leave its script half done. */
export function startRun(input: SqlRunInput, questions: Questions): void {
  if (current?.outcome === null && current.input.sql === input.sql && current.input.from === input.from)
    return
  if (isChanging(current)) {
    showToast('A script is still running. Wait for it, or stop it.', 'bad')
    return
  }

  current?.stop.abort()
  current = {
    user: currentUser(),
    input,
    statements: [],
    stop: new AbortController(),
    results: [],
    completedCount: 0,
    isInPushQuery: false,
    outcome: null,
    error: null,
    isUnknown: false,
  }
  void execute(current, questions)
}

export function stopRun(): void {
  current?.stop.abort()
}

export function acceptRepeats(texts: readonly string[]): void {
  doubtful = doubtful.filter(({ text }) => !texts.includes(text))
}

/** For the editor. Another user's run is not shown. */
export function useRun(): Run | null {
  useEffect(() => {
    isEditorShown = true
    return () => {
      isEditorShown = false
      endUnwatchedQuery(current)
    }
  }, [])
  const run = shown.useValue()
  return run?.user === currentUser() ? run : null
}

// Closing or reloading the window ends the script after its current statement.
addEventListener('beforeunload', (event) => {
  if (isChanging(current)) event.preventDefault()
})
