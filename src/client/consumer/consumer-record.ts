/** What a consumer delivers, and the errors that name a position in a partition. */
import { messageOf } from '../../common/errors.ts'
import { blameOf } from '../../common/failures.ts'
import { ClientError, type ClientErrorCode } from '../client-error.ts'
import type { RecordHeaders, TopicPartition } from '../types.ts'

export interface ConsumerRecord<Key = Buffer, Value = Buffer> extends TopicPartition {
  readonly offset: number
  /** The epoch of the leader that appended the record, or -1. */
  readonly leaderEpoch: number
  readonly timestampMs: number
  readonly key: Key | null
  /** Null for a tombstone. A Buffer is a view of the whole fetch response, so copy it to keep it for long. */
  readonly value: Value | null
  readonly headers: RecordHeaders
}

/** The last header with this name, as UTF-8. Null if its value is null, and undefined if there is none. */
export function headerText(
  record: { readonly headers: RecordHeaders },
  name: string,
): string | null | undefined {
  const value = record.headers.findLast(({ key }) => key === name)?.value
  return value === null ? null : value?.toString()
}

/** Consecutive records of one partition. */
export interface ConsumerBatch<Key = Buffer, Value = Buffer> extends TopicPartition {
  /** Pass it with an offset that you commit later. Undefined if the broker has no topic ids. */
  readonly topicId?: string | undefined
  /** Never empty. */
  readonly records: readonly ConsumerRecord<Key, Value>[]
  /** The offset to commit after this batch. It skips trailing transaction markers and aborted records. */
  readonly nextOffset: number
  /** The leader epoch to commit with `nextOffset`. */
  readonly leaderEpoch: number
  readonly highWatermark: number
  readonly lastStableOffset: number
}

/** An assigned partition. A field is null until the consumer knows it. */
export interface PartitionProgress extends TopicPartition {
  /** The offset of the next record to deliver. */
  readonly position: number | null
  readonly highWatermark: number | null
  readonly lastStableOffset: number | null
  /** The distance to the high watermark, or to the last stable offset with `read_committed`. */
  readonly lag: number | null
  readonly paused: boolean
}

/** The consumer's position had become invalid, and `offsetReset` has replaced it. */
export interface PositionReset extends TopicPartition {
  /**
   * - `deleted`: the log starts after the position, so records were deleted before they were read.
   * - `truncated`: the log has lost records that were read already, and their offsets will be used again.
   * - `recreated`: the topic was deleted and created again, and whatever was not read is gone.
   */
  readonly cause: 'deleted' | 'truncated' | 'recreated'
  /** The former position. */
  readonly offset: number
  /** Where the consumer continues. */
  readonly nextOffset: number
}

/** For a log or a status. */
export function describeReset({ topic, partition, cause, offset, nextOffset }: PositionReset): string {
  const loss = {
    deleted: `offsets ${offset} to ${nextOffset - 1} were deleted or passed over before they were read`,
    truncated: `the log has lost records before offset ${offset}, which were read already`,
    recreated: `the topic was deleted and created again, so any records from offset ${offset} on were not read`,
  }
  return `${topic}-${partition}: ${loss[cause]}. Continued at offset ${nextOffset}`
}

/** The consumer cannot continue in a partition. `poll` keeps throwing this until you `seek` or `pause`. */
export class PartitionError extends ClientError {
  readonly topic: string
  readonly partition: number
  /** -1 if the partition has no position. */
  readonly offset: number

  constructor(code: ClientErrorCode, { topic, partition }: TopicPartition, offset: number, problem: string) {
    super(code, `${topic}-${partition}${offset < 0 ? '' : ` at offset ${offset}`}: ${problem}`, false)
    this.name = 'PartitionError'
    this.topic = topic
    this.partition = partition
    this.offset = offset
  }
}

/** Advice to skip is right only if the record is at fault. */
function remedyFor(cause: unknown, remedy: string): string {
  return blameOf(cause, 'record') === 'record' ? remedy : `the record is not at fault: ${messageOf(cause)}`
}

/** A serializer rejected a record. Its error is the `cause`. */
export class DecodeError extends PartitionError {
  readonly field: 'key' | 'value'
  /** The undecoded record. Not enumerable, so that logging the error does not log its content. */
  declare readonly record: ConsumerRecord

  constructor(
    record: ConsumerRecord,
    field: 'key' | 'value',
    cause: unknown,
    remedy = 'seek past it, or set onDecodeError',
  ) {
    super(
      'INVALID_RECORD',
      record,
      record.offset,
      `cannot decode the record's ${field}; ${remedyFor(cause, remedy)}`,
    )
    this.name = 'DecodeError'
    this.field = field
    Object.defineProperties(this, { record: { value: record }, cause: { value: cause, configurable: true } })
  }
}
