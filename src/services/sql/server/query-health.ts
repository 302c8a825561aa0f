/** Why a persistent query does not advance, on this server or another, and what it has warned of. It also logs both. */
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import type { Problem, StreamsEvent, Warning, WarningKind } from '../../../streams/runtime/events.ts'
import type { Skip } from '../execution/failures.ts'

/** As JSON. */
export type QueryProblem = Omit<Problem, 'error'> & { readonly skip?: Skip | undefined }

type QueryWarningKind = WarningKind | 'output-expired' | 'row-budget' | 'misread'

const ENTRIES_KEPT = 10

function keep<Entry>(entries: Entry[], entry: Entry): void {
  if (entries.push(entry) > ENTRIES_KEPT) entries.shift()
}

export class QueryHealth {
  readonly errors: { readonly timestamp: number; readonly errorMessage: string; readonly type: 'UNKNOWN' }[] =
    []
  readonly warnings: {
    readonly timestamp: number
    readonly kind: QueryWarningKind
    readonly message: string
  }[] = []
  readonly warningCounts = new Map<QueryWarningKind, number>()
  /** The input offsets that were deleted before they were read. */
  lostCount = 0
  /** By the URL of each other server that has tasks of the query. */
  elsewhere: ReadonlyMap<string, readonly QueryProblem[]> = new Map()
  readonly #queryId: string
  readonly #clock: Clock
  readonly #log: Log

  constructor(queryId: string, clock: Clock, log: Log) {
    this.#queryId = queryId
    this.#clock = clock
    this.#log = log
  }

  addError(errorMessage: string): void {
    keep(this.errors, { timestamp: this.#clock.wallMs(), errorMessage, type: 'UNKNOWN' })
  }

  onEvent(event: StreamsEvent): void {
    const subject = `Query ${this.#queryId}`
    if (event.type === 'warning') this.warn(event)
    else if (event.type === 'problem') {
      this.addError(event.message)
      this.#log.error(`${subject}: ${event.message}`)
    } else if (event.type === 'recovered')
      this.#log.info(`${subject}${event.task === null ? '' : `: task ${event.task}`} advances again`)
    else if (event.type === 'state-discarded')
      this.#log.warn(
        `${subject} rebuilds partition ${event.partition} of store ${event.store}: ${event.reason}`,
      )
  }

  warn({
    kind,
    message,
    offset = 0,
    nextOffset = 0,
  }: Pick<Warning, 'message' | 'offset' | 'nextOffset'> & { readonly kind: QueryWarningKind }): void {
    // A query that restarts meets the same conditions again.
    if (kind !== 'topic-changed' && this.warnings.some((known) => known.message === message)) return
    // EXPLAIN has the committed counts instead.
    if (kind !== 'records-dropped') keep(this.warnings, { timestamp: this.#clock.wallMs(), kind, message })
    this.warningCounts.set(kind, (this.warningCounts.get(kind) ?? 0) + 1)
    if (kind === 'input-lost') this.lostCount += nextOffset - offset
    this.#log.warn(`Query ${this.#queryId}: ${message}`)
  }
}
