/** Decides what happens to a record that cannot be decoded or processed. */

import type { ConsumerRecord, ProducerRecord } from '../../client/index.ts'
import { failedRecord } from '../../client/internal.ts'
import { blameOfHandler } from '../../common/failures.ts'
import { type FailedStage, RecordError, StateError, TopologyError } from '../errors.ts'

/** `deadLetter` names a topic that receives the input record's bytes, with the headers that `client.process` writes. */
export type FailureAction = 'fail' | 'skip' | { readonly deadLetter: string }
export type FailurePolicy = FailureAction | ((error: RecordError) => FailureAction)

export interface DeadLetter {
  readonly topic: string
  readonly record: ProducerRecord
}

/** Skipping the record would not help, and would skip every other one too. */
function isSystemic(error: unknown): boolean {
  if (blameOfHandler(error) !== 'record') return true
  return error instanceof TopologyError || (error as { retriable?: unknown } | null)?.retriable === true
}

/** Returns null to skip the record. Throws if the application must stop. */
export function handleFailure(
  options: { readonly onError?: FailurePolicy | undefined; readonly applicationId: string },
  stage: FailedStage,
  raw: ConsumerRecord,
  cause: unknown,
): DeadLetter | null {
  if (cause instanceof StateError) throw cause
  const { onError = 'fail', applicationId } = options
  const error = new RecordError(stage, raw, cause)
  if (isSystemic(cause)) throw error

  const action = typeof onError === 'function' ? onError(error) : onError
  if (action === 'skip') return null
  if (typeof action !== 'object') throw error
  return { topic: action.deadLetter, record: failedRecord(raw, applicationId, 1, cause) }
}
