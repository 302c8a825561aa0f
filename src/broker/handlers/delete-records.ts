/**
 * DeleteRecords (21), versions 0–2: advances the log start offset. An offset of -1 means the high watermark.
 *
 * An offset above the high watermark is OFFSET_OUT_OF_RANGE. A compact-only topic gets POLICY_VIOLATION,
 * because only the cleaner removes its records. The response carries the new low watermark and waits until
 * every live replica has durably deleted the records (KIP-107).
 *
 * As in Kafka, the request's timeout limits only the wait for the followers. The leader's own deletion may outlast it, so
 * a timeout of 0 succeeds on a partition without followers.
 */

import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type DeleteRecordsRequest,
  type DeleteRecordsResponseInput,
  deleteRecords,
} from '../../protocol/messages/delete-records.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { Partition } from '../partitions/partition.ts'
import { needsEachTopic } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, type Call, serve } from './common/handler.ts'
import { atLeaders } from './routing/leader-requests.ts'

interface PartitionResult {
  readonly partitionIndex: number
  lowWatermark: bigint
  errorCode: number
}

const HIGH_WATERMARK = -1n
const NO_OFFSET = -1n
/** How often to check the log start offsets that followers report in their fetches. */
const POLL_MS = 20
/** The least time that the leader gets for its own deletion. Without a limit, a stalled disk would block the connection. */
const LEADER_TIMEOUT_MS_MIN = 10_000

/** Deletes on the leader. Returns the offset that the low watermark must reach, or an error code. */
function deleteBefore(partition: Partition, requested: bigint): { offset: number } | { errorCode: number } {
  const { log } = partition
  if (isInternalTopic(partition.topic)) return { errorCode: errorCode.INVALID_TOPIC_EXCEPTION }
  if (log.config.compacts && !log.config.deletes) return { errorCode: errorCode.POLICY_VIOLATION }
  const offset = requested === HIGH_WATERMARK ? BigInt(log.highWatermark) : requested
  if (
    offset < 0n ||
    offset > BigInt(log.highWatermark) ||
    !partition.records.deleteRecordsBefore(Number(offset))
  )
    return { errorCode: errorCode.OFFSET_OUT_OF_RANGE }
  return { offset: Number(offset) }
}

/** A request that waits for every replica to delete, or for its timeout. */
class DelayedDeleteRecords {
  readonly #call: Call<DeleteRecordsResponseInput>
  readonly #topics: { readonly name: string; readonly partitions: PartitionResult[] }[] = []
  readonly #pending = new Map<PartitionResult, { readonly partition: Partition; readonly offset: number }>()
  readonly #followersDeadlineMs: number
  readonly #leaderDeadlineMs: number
  #timer: Timer | null = null

  constructor(call: Call<DeleteRecordsResponseInput>, timeoutMs: number) {
    this.#call = call
    const nowMs = call.broker.world.clock.monotonicMs()
    this.#followersDeadlineMs = nowMs + timeoutMs
    this.#leaderDeadlineMs = nowMs + Math.max(timeoutMs, LEADER_TIMEOUT_MS_MIN)
  }

  addTopic(
    name: string,
    partitions: readonly { readonly partitionIndex: number; readonly offset: bigint }[],
  ): void {
    this.#topics.push({
      name,
      partitions: partitions.map(({ partitionIndex, offset }) => this.#delete(name, partitionIndex, offset)),
    })
  }

  #delete(topic: string, partitionIndex: number, offset: bigint): PartitionResult {
    const result: PartitionResult = { partitionIndex, lowWatermark: NO_OFFSET, errorCode: 0 }
    const partition = this.#call.broker.partitions.byName(topic, partitionIndex)
    const code = typeof partition === 'number' ? partition : partition.leaderError(-1)
    if (typeof partition === 'number' || code !== 0) {
      result.errorCode = code
      return result
    }
    const deleted = deleteBefore(partition, offset)
    if ('errorCode' in deleted) result.errorCode = deleted.errorCode
    else this.#pending.set(result, { partition, offset: deleted.offset })
    return result
  }

  /** Responds if no partition is pending, and otherwise schedules the next check. */
  poll(): void {
    // A broker that is shutting down counts: it serves as the leader until it learns of its successor.
    const brokers = [...(this.#call.broker.partitions.image?.brokers.values() ?? [])]
    const brokerEpochs = new Map(brokers.filter(({ fenced }) => !fenced).map(({ id, epoch }) => [id, epoch]))
    const { clock } = this.#call.broker.world
    const nowMs = clock.monotonicMs()
    for (const [result, { partition, offset }] of this.#pending) {
      const lowWatermark = partition.lowWatermark(brokerEpochs)
      const code = partition.leaderError(-1)
      const isLeaderDone = partition.records.durableLogStartOffset >= offset
      const isExpired = nowMs >= (isLeaderDone ? this.#followersDeadlineMs : this.#leaderDeadlineMs)
      if (code !== 0) result.errorCode = code
      else if (lowWatermark >= offset) result.lowWatermark = BigInt(lowWatermark)
      else if (isExpired) result.errorCode = errorCode.REQUEST_TIMED_OUT
      else continue
      this.#pending.delete(result)
    }
    if (this.#pending.size === 0 || this.#call.connection.closed) {
      this.#timer?.cancel()
      this.#call.reply({ throttleTimeMs: 0, topics: this.#topics })
      return
    }
    this.#timer = clock.schedule(POLL_MS, () => this.poll())
  }
}

const access: AccessTo<typeof deleteRecords> = needsEachTopic(
  'DELETE',
  'topics',
  errorResponses.DeleteRecords,
)

function respond(request: DeleteRecordsRequest, call: Call<DeleteRecordsResponseInput>): void {
  const deletion = new DelayedDeleteRecords(call, request.timeoutMs)
  for (const { name, partitions } of request.topics) deletion.addTopic(name, partitions)
  deletion.poll()
}

export const deleteRecordsHandler = serve(deleteRecords, access, atLeaders(deleteRecords, respond))
