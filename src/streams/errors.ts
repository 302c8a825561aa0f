/** The errors of `sluice/streams`. */

import type { TopicPartition } from '../client/index.ts'
import { messageOf } from '../common/errors.ts'

/** The topology is invalid, or does not fit the cluster or the application's stored state. */
export class TopologyError extends Error {
  override readonly name = 'TopologyError'
}

/** Local state cannot be read or written. It is not the record's fault, so the record is never skipped. */
export class StateError extends Error {
  override readonly name = 'StateError'
}

/** A query's partition has no running task right now. Try again. */
export class StoreUnavailableError extends Error {
  override readonly name = 'StoreUnavailableError'
}

export type FailedStage = 'decode' | 'process'

/** A record could not be decoded or processed. `cause` is the original error. */
export class RecordError extends Error {
  override readonly name = 'RecordError'
  readonly stage: FailedStage
  readonly topic: string
  readonly partition: number
  readonly offset: number

  constructor(stage: FailedStage, source: TopicPartition & { readonly offset: number }, cause: unknown) {
    const { topic, partition, offset } = source
    super(`Failed to ${stage} the record at offset ${offset} of ${topic}-${partition}: ${messageOf(cause)}`, {
      cause,
    })
    this.stage = stage
    this.topic = topic
    this.partition = partition
    this.offset = offset
  }
}

/** Returns `value` if it is a whole number of at least `min`. */
export function checkedInteger(name: string, value: unknown, min = 0): number {
  if (Number.isSafeInteger(value) && (value as number) >= min) return value as number
  throw new TopologyError(`${name} must be an integer of at least ${min}, not ${String(value)}`)
}
