/**
 * The share coordinator's APIs, which only brokers call: InitializeShareGroupState (83), ReadShareGroupState (84),
 * WriteShareGroupState (85), DeleteShareGroupState (86) and ReadShareGroupStateSummary (87).
 *
 * A response has the partitions in request order, and is sent when all their results have committed.
 */

import {
  errorResult,
  type ShareStateCommand,
  type ShareStateResult,
} from '../../../coordination/share/coordinator/decide.ts'
import { type SharePartitionId, UNSET } from '../../../coordination/share/coordinator/state.ts'
import { fromWireBatch, toOffset, toWireBatch } from '../../../coordination/share/state-batches.ts'
import { deleteShareGroupState } from '../../../protocol/messages/delete-share-group-state.ts'
import { initializeShareGroupState } from '../../../protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../../protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../protocol/messages/read-share-group-state-summary.ts'
import { writeShareGroupState } from '../../../protocol/messages/write-share-group-state.ts'
import { PRIVATE_TAGS } from '../../../protocol/private-tags.ts'
import { readTaggedInt64 } from '../../../protocol/tagged-int64.ts'
import { needsCluster } from '../common/access.ts'
import { type Call, type Handler, replyAsync, serve } from '../common/handler.ts'

interface StateRequest<Item = { readonly partition: number }> {
  readonly groupId: string
  readonly topics: readonly { readonly topicId: string; readonly partitions: readonly Item[] }[]
}

type StateResponse = ReturnType<typeof stateErrorResponse>

/** Has the fields of all five responses. Each schema takes its own. */
function partitionResult(partition: number, result: ShareStateResult) {
  return {
    ...result,
    partition,
    startOffset: result.errorCode === 0 ? BigInt(result.startOffset) : 0n,
    stateBatches: result.stateBatches.map(toWireBatch),
  }
}

export function stateErrorResponse({ topics }: StateRequest, code: number) {
  return {
    results: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => partitionResult(partition, errorResult(code))),
    })),
  }
}

function submitEach<Item extends { readonly partition: number }>(
  { groupId, topics }: StateRequest<Item>,
  call: Call<StateResponse>,
  commandOf: (id: SharePartitionId, item: Item) => ShareStateCommand,
): void {
  // Kafka has no error code for a request that names nothing: it returns no results.
  const isEmpty = groupId === '' || topics.some(({ partitions }) => partitions.length === 0)
  const submit = async (topicId: string, item: Item) => {
    const { partition } = item
    return partitionResult(
      partition,
      await call.broker.shares.submit(commandOf({ groupId, topicId, partition }, item)),
    )
  }
  const pending = (isEmpty ? [] : topics).map(async ({ topicId, partitions }) => ({
    topicId,
    partitions: await Promise.all(partitions.map((item) => submit(topicId, item))),
  }))
  replyAsync(
    call,
    Promise.all(pending).then((results) => ({ results })),
  )
}

export const shareGroupStateHandlers: readonly Handler[] = [
  serve(initializeShareGroupState, needsCluster('CLUSTER_ACTION', stateErrorResponse), (request, call) =>
    submitEach(request, call, (id, { stateEpoch, startOffset }) => ({
      type: 'initialize',
      id,
      stateEpoch,
      startOffset: toOffset(startOffset),
    })),
  ),
  serve(readShareGroupState, needsCluster('CLUSTER_ACTION', stateErrorResponse), (request, call) =>
    submitEach(request, call, (id, { leaderEpoch }) => ({ type: 'read', id, leaderEpoch })),
  ),
  serve(writeShareGroupState, needsCluster('CLUSTER_ACTION', stateErrorResponse), (request, call) =>
    submitEach(request, call, (id, item) => ({
      ...item,
      type: 'write',
      id,
      startOffset: toOffset(item.startOffset),
      stateBatches: item.stateBatches.map(fromWireBatch),
    })),
  ),
  serve(deleteShareGroupState, needsCluster('CLUSTER_ACTION', stateErrorResponse), (request, call) =>
    submitEach(request, call, (id, { _unknownTaggedFields: fields }) => ({
      type: 'delete',
      id,
      stateEpoch: Number(
        readTaggedInt64(PRIVATE_TAGS.deleteShareGroupStatePartition.stateEpoch, fields) ?? UNSET,
      ),
    })),
  ),
  serve(readShareGroupStateSummary, needsCluster('CLUSTER_ACTION', stateErrorResponse), (request, call) =>
    submitEach(request, call, (id) => ({ type: 'read-summary', id })),
  ),
]
