/**
 * The tasks that have failed alone, while the others go on.
 *
 * 1. The task drops its uncommitted work, which includes the effects of the record that failed.
 * 2. It repeats the records before that one, commits them, and stops.
 * 3. After a back-off it starts again. The halt ends when it has committed the record.
 */
import { type Backoff, backoffMs } from '../../common/backoff.ts'
import { messageOf, toError } from '../../common/errors.ts'
import { RecordError } from '../errors.ts'
import { blameOfStep } from '../tasks/failures.ts'
import type { RecordSource } from '../topology/graph.ts'
import type { ActiveTask, Stop, TaskError } from './active-task.ts'
import type { Problem } from './events.ts'
import type { StreamsConfig } from './options.ts'

interface Halt {
  readonly problem: Problem
  readonly position: RecordSource | null
  readonly retries: number
  /** Null while the task is trying again. */
  stop: Stop | null
  readonly retryAtMs: number
}

const BACKOFF: Record<Problem['kind'], Backoff> = {
  stalled: { initialMs: 500, maxMs: 5_000 },
  halted: { initialMs: 1_000, maxMs: 60_000 },
}

/** Null if the failure must stop the instance. */
function kindOf(error: unknown, { onTaskError }: StreamsConfig): Problem['kind'] | null {
  const action = error instanceof RecordError ? error.action : null
  if (action === null && blameOfStep(error) === 'transient') return 'stalled'
  return (action ?? onTaskError) === 'halt' ? 'halted' : null
}

export class Halts {
  readonly #config: StreamsConfig
  readonly #halts = new Map<string, Halt>()

  constructor(config: StreamsConfig) {
    this.#config = config
  }

  problemOf(taskId: string): Problem | undefined {
    return this.#halts.get(taskId)?.problem
  }

  stopOf(taskId: string): Stop | null {
    return this.#halts.get(taskId)?.stop ?? null
  }

  /** Returns false if the failure must stop the instance. Otherwise, the caller starts the task again. */
  add({ task, cause, position }: TaskError, nowMs: number): boolean {
    const kind = kindOf(cause, this.#config)
    if (kind === null) return false

    const previous = this.#halts.get(task.id)
    // A failure during step 2 is of an earlier record, and does not lengthen the back-off.
    const retries = previous === undefined ? 0 : previous.retries + Number(previous.stop === null)
    const message = `Task ${task.id} ${kind === 'halted' ? 'has halted' : 'is retrying'}: ${messageOf(cause)}`
    this.#halts.set(task.id, {
      problem: { kind, task: task.id, message, error: toError(cause), ...position },
      position,
      retries,
      stop: position === null || task.committedOffsetOf(position) === position.offset ? 'at-once' : position,
      retryAtMs: nowMs + backoffMs(BACKOFF[kind], retries),
    })
    return true
  }

  /** Ends the halt of a task that has got past it. Returns true if the caller is to start the task again. */
  review(task: ActiveTask, nowMs: number): boolean {
    const halt = this.#halts.get(task.id)
    if (halt === undefined) return false
    if (halt.stop !== null) {
      if (nowMs < halt.retryAtMs || task.hasUncommitted) return false
      halt.stop = null
      return true
    }

    const { position } = halt
    const hasRecovered =
      position === null
        ? task.hasCommitted || task.lag === 0
        : (task.committedOffsetOf(position) ?? -1) > position.offset
    if (hasRecovered) this.#halts.delete(task.id)
    return false
  }

  retain(taskIds: readonly string[]): void {
    for (const id of this.#halts.keys()) if (!taskIds.includes(id)) this.#halts.delete(id)
  }
}
