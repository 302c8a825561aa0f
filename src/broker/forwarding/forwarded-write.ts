/** One partition's records on their way to its leader, and the Produce request that carries them. */

import { errorCode } from '../../protocol/errors.ts'
import {
  type AppendAttempt,
  type AppendPosition,
  type ForwardedClient,
  readAppendAttempts,
  readAppendPosition,
  writeAppendAttempts,
  writeAppendPosition,
  writeForwardContext,
  writeForwardedClient,
} from '../../protocol/extensions/forwarding-tags.ts'
import { type ProduceResponse, produce } from '../../protocol/messages/produce.ts'
import { atMostVersion, type BrokerConnection } from '../peers/broker-channel.ts'
import type { LeaderHint } from './router.ts'

export interface WriteResult {
  readonly errorCode: number
  readonly message: string | null
  readonly baseOffset: number
  readonly logAppendTimeMs: number
  readonly logStartOffset: number
}

/** What the writes of one client request share. */
export interface WriteOrigin extends ForwardedClient {
  readonly acks: number
  readonly transactionalId: string | null
  /** The monotonic time at which the request expires. */
  readonly deadlineMs: number
  /** The client has closed its connection instead of waiting for the response. */
  readonly isAbandoned: boolean
  /** A metadata refresh would send the client to another gateway. */
  readonly hasOtherGateway: boolean
}

export interface ForwardedWrite {
  readonly origin: WriteOrigin
  /** Rises in the order in which the connection's writes arrived. */
  readonly order: number
  readonly topicName: string
  readonly topicId: string
  readonly index: number
  /** The write has its result, so the memory of its records may have been reused. */
  readonly isSettled: boolean
  readonly sizeBytes: number
  readonly reusesSequences: boolean
  /**
   * The client's own retry is the last resort. kafkajs's can repeat records. At a shared address, later writes of the connection would
   * reach the next leader first, and librdkafka would then repeat this one under a new epoch.
   */
  readonly mustNotFailEarly: boolean
  readonly isIdempotent: boolean
  /** The monotonic time at which the client's request arrived. */
  readonly arrivedMs: number
  /** The error of the last attempt. */
  errorCode: number
  /** A leader whose log has this position acknowledges the records there, and does not append them again. */
  position: AppendPosition | null
  /** The attempts that may have appended the records. A leader searches for them first. */
  attempts: readonly AppendAttempt[]
  /** When the first attempt failed, and when the sequence was first out of order. */
  failedSinceMs: number | null
  outOfOrderSinceMs: number | null
  /** The records as the client sent them, in memory that the caller owns. */
  copyRecords(): Buffer
  /** Appends on this broker. After another failure, the write enters the queue again. */
  retryLocally(): void
  /** Without a result, the error of the last attempt stands. */
  settle(result?: WriteResult): void
}

export interface LeaderResponse extends WriteResult {
  readonly position: AppendPosition | null
  /** Replaces the write's attempts, now that the outcome of the last one is known. */
  readonly attempts: readonly AppendAttempt[]
  readonly currentLeader: LeaderHint
}

/**
 * The receiver never forwards Produce v11, so no request can loop. This version has leader hints, and is the last that does not
 * add its partitions to the transaction.
 */
const forwardedProduce = atMostVersion(produce, 11)

/** Denies access to the forwarding broker. The client must not receive it as its own authorization failure. */
export const PEER_DENIAL = errorCode.CLUSTER_AUTHORIZATION_FAILED

export function canShareRequest(one: WriteOrigin, other: WriteOrigin): boolean {
  return (
    one.acks === other.acks &&
    one.transactionalId === other.transactionalId &&
    one.principal === other.principal
  )
}

/**
 * Sends the writes that are not settled in one request. A partition may repeat: the leader appends in request order.
 * A write's attempt is recorded only here, so a failure to connect does not count as a possible append.
 */
export async function sendWrites(
  connection: BrokerConnection,
  all: readonly ForwardedWrite[],
  nowMs: number,
  attemptFor: (write: ForwardedWrite) => AppendAttempt,
): Promise<ReadonlyMap<ForwardedWrite, LeaderResponse>> {
  const writes = all.filter(({ isSettled }) => !isSettled)
  const origin = writes[0]?.origin
  if (origin === undefined) return new Map()
  for (const write of writes) write.attempts = [...write.attempts, attemptFor(write)]

  const timeoutMs = Math.max(0, Math.floor(origin.deadlineMs - nowMs))
  const request = {
    transactionalId: origin.transactionalId,
    // The next write of the partition waits for the response, also under acks=0.
    acks: origin.acks === 0 ? 1 : origin.acks,
    timeoutMs,
    topicData: writes.map((write) => ({
      name: write.topicName,
      partitionData: [
        {
          index: write.index,
          records: write.copyRecords(),
          _unknownTaggedFields: [
            ...writeAppendPosition(write.position),
            ...writeAppendAttempts(write.attempts, write.isIdempotent),
          ],
        },
      ],
      _unknownTaggedFields: writeForwardContext({
        topicId: write.topicId,
        waitedMs: nowMs - write.arrivedMs,
        reusesSequences: write.reusesSequences,
        isUnacknowledged: origin.acks === 0,
      }),
    })),
    _unknownTaggedFields: writeForwardedClient('Produce', origin),
  }
  return await connection.request(forwardedProduce, request, (response) => match(writes, response), timeoutMs)
}

function match(
  writes: readonly ForwardedWrite[],
  { responses }: ProduceResponse,
): Map<ForwardedWrite, LeaderResponse> {
  const results = new Map<ForwardedWrite, LeaderResponse>()
  for (const [at, write] of writes.entries()) {
    const partition = responses[at]?.partitionResponses[0]
    if (responses[at]?.name !== write.topicName || partition?.index !== write.index)
      throw new Error('the Produce response does not match its request')
    results.set(write, {
      errorCode: partition.errorCode === PEER_DENIAL ? errorCode.NOT_LEADER_OR_FOLLOWER : partition.errorCode,
      message: partition.errorMessage,
      baseOffset: Number(partition.baseOffset),
      logAppendTimeMs: Number(partition.logAppendTimeMs),
      logStartOffset: Number(partition.logStartOffset),
      position: readAppendPosition(partition),
      attempts: readAppendAttempts(partition) ?? write.attempts.slice(0, -1),
      currentLeader: partition.currentLeader,
    })
  }
  return results
}
