/** The errors of `sluice/streams`. */

import type { ClientError, TopicPartition } from '../client/index.ts'
import { messageOf } from '../common/errors.ts'
import type { Blame } from '../common/failures.ts'

/** It must say what a reset loses. */
export const RESET_ADVICE =
  'start over with `sluice streams reset`, which rebuilds the state only from the input that is still there, and repeats its output'

/** The topology is invalid, or does not fit the cluster or the application's stored state. */
export class TopologyError extends Error {
  override readonly name = 'TopologyError'

  get blame(): Blame {
    return 'setup'
  }
}

/** Local state cannot be read or written. It is not the record's fault, so the record is never skipped. */
export class StateError extends Error {
  override readonly name = 'StateError'

  get blame(): Blame {
    return 'setup'
  }
}

/** A query's partition has no running task right now. Try again. */
export class StoreUnavailableError extends Error {
  override readonly name = 'StoreUnavailableError'
}

/** A topic does not accept an output, a store's entry or a dead letter. It is the `cause` of its input's `RecordError`. */
export class RefusedWriteError extends Error {
  override readonly name = 'RefusedWriteError'
  readonly topic: string
  readonly code: ClientError['code']

  constructor(topic: string, code: ClientError['code'], reason: string) {
    super(`topic ${topic} refuses a record: ${reason}`)
    this.topic = topic
    this.code = code
  }
}

/** A store has taken a row unchecked that its changelog refuses. The uncommitted work is repeated with checks, to find the record. */
export class UncheckedWriteError extends Error {
  override readonly name = 'UncheckedWriteError'
}

/** A record's event time is past `maxFutureMs`. It is the `cause` of its `RecordError`. */
export class FutureTimestampError extends RangeError {
  override readonly name = 'FutureTimestampError'

  constructor(maxFutureMs: number) {
    super(`its event time is more than ${maxFutureMs} ms ahead of the clock`)
  }
}

export type FailedStage = 'decode' | 'process'

/** A record could not be decoded or processed. `cause` is the original error. */
export class RecordError extends Error {
  override readonly name = 'RecordError'
  readonly stage: FailedStage
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** @internal The record's own, or -1. */
  readonly timestampMs: number
  /** @internal What `onError` has decided. Null if that was not its decision. */
  action: 'fail' | 'halt' | null = null

  constructor(
    stage: FailedStage,
    source: TopicPartition & { readonly offset: number; readonly timestampMs?: number },
    cause: unknown,
  ) {
    const { topic, partition, offset } = source
    super(`Failed to ${stage} the record at offset ${offset} of ${topic}-${partition}: ${messageOf(cause)}`, {
      cause,
    })
    this.stage = stage
    this.topic = topic
    this.partition = partition
    this.offset = offset
    this.timestampMs = source.timestampMs ?? -1
  }
}

/** Returns `value` if it is a whole number of at least `min`. */
export function checkedInteger(name: string, value: unknown, min = 0): number {
  if (Number.isSafeInteger(value) && (value as number) >= min) return value as number
  throw new TopologyError(`${name} must be an integer of at least ${min}, not ${String(value)}`)
}
