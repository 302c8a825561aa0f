/** Decides what happens to a record that cannot be decoded or processed, or whose result a topic refuses. */
import type { ConsumerRecord, ProducerRecord } from '../../client/index.ts'
import { failedRecord } from '../../client/internal.ts'
import { type Blame, blameOf, blameOfHandler, withBlame } from '../../common/failures.ts'
import {
  type FailedStage,
  RecordError,
  RefusedWriteError,
  StateError,
  UncheckedWriteError,
} from '../errors.ts'

/**
 * `fail` stops the instance, and `halt` only the record's task. `deadLetter` names a topic that receives the input record's bytes,
 * with the headers that `client.process` writes.
 */
export type FailureAction = 'fail' | 'halt' | 'skip' | { readonly deadLetter: string }
export type FailurePolicy = FailureAction | ((error: RecordError) => FailureAction)

export interface DeadLetter {
  readonly topic: string
  readonly record: ProducerRecord
}

export interface FailureOptions {
  readonly applicationId: string
  readonly onError?: FailurePolicy | undefined
  /** Returns the error with which a record fails before any operator sees it, or null. */
  readonly reject?: ((raw: ConsumerRecord) => Error | null) | undefined
  /** Throws `RefusedWriteError`. */
  checkWrite?(topic: string, record: ProducerRecord): void
}

/** For what an operator or a user's function has thrown. */
export function blameOfStep(error: unknown): Blame {
  return (error as { retriable?: unknown } | null)?.retriable === true ? 'transient' : blameOfHandler(error)
}

/** Returns null to skip the record. Throws if its task must stop. */
export function handleFailure(
  options: FailureOptions,
  stage: FailedStage,
  raw: ConsumerRecord,
  cause: unknown,
): DeadLetter | null {
  if (cause instanceof StateError || cause instanceof UncheckedWriteError) throw cause
  let error = new RecordError(stage, raw, cause)
  const blame = stage === 'decode' ? blameOf(cause, 'record') : blameOfStep(cause)
  if (blame !== 'record') throw withBlame(error, blame)

  // A dead letter that is refused is another failure of the record. The policy decides again, until it names the same topic.
  const { onError = 'fail', applicationId } = options
  for (const refusing = new Set<string>(); ;) {
    const action = typeof onError === 'function' ? onError(error) : onError
    if (action === 'skip') return null
    if (typeof action !== 'object')
      throw Object.assign(error, { action: action === 'halt' ? action : 'fail' })
    if (refusing.has(action.deadLetter)) throw error

    const deadLetter = { topic: action.deadLetter, record: failedRecord(raw, applicationId, 1, cause) }
    try {
      options.checkWrite?.(deadLetter.topic, deadLetter.record)
      return deadLetter
    } catch (refusal) {
      if (!(refusal instanceof RefusedWriteError)) throw refusal
      refusing.add(deadLetter.topic)
      error = new RecordError(stage, raw, refusal)
    }
  }
}
