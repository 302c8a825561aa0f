/** Builds the response to a Produce request from the results of its writes. */
import { errorCode } from '../../../protocol/errors.ts'
import { writeAppendAttempts, writeAppendPosition } from '../../../protocol/extensions/forwarding-tags.ts'
import { type ProduceResponseInput, produce } from '../../../protocol/messages/produce.ts'
import { codeForVersion } from '../../requests/legacy-error-codes.ts'
import { CurrentLeaders } from '../common/current-leaders.ts'
import type { Call } from '../common/handler.ts'
import { ForwardableWrite } from './forwardable-write.ts'
import type { PartitionWrite, TopicData } from './partition-write.ts'

type PartitionResponse = NonNullable<ProduceResponseInput['responses'][number]['partitionResponses']>[number]

export const NO_OFFSET = -1n
/** From this version a response can carry leader hints (KIP-951). */
const FIRST_VERSION_WITH_LEADERS = 10

export function produceResponse(
  call: Call<never>,
  writes: readonly PartitionWrite[],
  isForwarded: boolean,
): ProduceResponseInput {
  const { apiVersion } = call
  const hasLeaderHints =
    apiVersion >= FIRST_VERSION_WITH_LEADERS && writes.some((write) => write.errorCode !== 0)
  const leaders = hasLeaderHints ? new CurrentLeaders(call) : null

  const responses: { name: string; topicId: string; partitionResponses: PartitionResponse[] }[] = []
  let topic: TopicData | null = null
  for (const write of writes) {
    if (write.topic !== topic) {
      topic = write.topic
      responses.push({ name: topic.name, topicId: topic.topicId, partitionResponses: [] })
    }
    let response = partitionResponse(write, apiVersion, leaders)
    if (isForwarded && write instanceof ForwardableWrite) {
      const tags = [
        ...writeAppendPosition(write.position),
        ...writeAppendAttempts(write.attempts, write.isIdempotent),
      ]
      response = { ...response, _unknownTaggedFields: tags }
    }
    responses.at(-1)?.partitionResponses.push(response)
  }
  return { responses, throttleTimeMs: 0, nodeEndpoints: leaders?.endpoints }
}

function partitionResponse(
  write: PartitionWrite,
  apiVersion: number,
  leaders: CurrentLeaders | null,
): PartitionResponse {
  const failed = write.errorCode !== 0
  const isLedElsewhere = write.errorCode === errorCode.NOT_LEADER_OR_FOLLOWER
  return {
    index: write.index,
    errorCode: codeForVersion(produce.key, apiVersion, write.errorCode),
    baseOffset: failed ? NO_OFFSET : BigInt(write.baseOffset),
    logAppendTimeMs: failed ? NO_OFFSET : BigInt(write.logAppendTimeMs),
    logStartOffset: failed ? NO_OFFSET : BigInt(write.logStartOffset),
    recordErrors: write.recordErrors.map((error) => ({
      batchIndex: error.batchIndex,
      batchIndexErrorMessage: error.message,
    })),
    errorMessage: write.message,
    currentLeader: isLedElsewhere ? leaders?.leaderOf(write.topic, write.index) : undefined,
  }
}
