/** ReadReplica (1010), from a broker that repairs its log or an object. */

import { errorCode } from '../../protocol/errors.ts'
import {
  type ReadReplicaRequest,
  type ReadReplicaResponse,
  readReplica,
} from '../../protocol/extensions/read-replica.ts'
import { limits } from '../../runtime/limits.ts'
import { readIntactCopy } from '../../storage/scrub/intact-copy.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import { needsCluster } from './common/access.ts'
import { replyAsync, serve } from './common/handler.ts'

const NO_RECORDS = Buffer.alloc(0)

export function readReplicaError(_request: unknown, code: number): ReadReplicaResponse {
  const offsets = {
    logStartOffset: -1n,
    logEndOffset: -1n,
    purgedOffset: -1n,
    fromOffset: -1n,
    toOffset: -1n,
  }
  return { errorCode: code, ...offsets, leaderEpoch: -1, records: NO_RECORDS, aborts: [] }
}

async function read(
  partitions: PartitionRegistry,
  request: ReadReplicaRequest,
): Promise<ReadReplicaResponse> {
  const wanted = { fromOffset: Number(request.fromOffset), toOffset: Number(request.toOffset) }
  if (!Number.isSafeInteger(wanted.toOffset)) return readReplicaError(request, errorCode.INVALID_REQUEST)
  const partition = partitions.byTopicId(request.topicId, request.partitionIndex)
  if (typeof partition === 'number') return readReplicaError(request, partition)

  const { log } = partition
  const copy = await readIntactCopy(log, wanted, limits.readChunkBytes)
  if (copy === null || log.isOffline) return readReplicaError(request, errorCode.KAFKA_STORAGE_ERROR)
  return {
    errorCode: 0,
    logStartOffset: BigInt(log.logStartOffset),
    logEndOffset: BigInt(log.writtenOffset),
    purgedOffset: BigInt(copy.purgedOffset),
    fromOffset: BigInt(copy.fromOffset),
    toOffset: BigInt(copy.toOffset),
    leaderEpoch: copy.leaderEpoch,
    records: request.includeRecords ? copy.records : NO_RECORDS,
    aborts: (request.includeAborts ? log.abortedRanges(wanted.fromOffset, wanted.toOffset) : null) ?? [],
  }
}

export const readReplicaHandler = serve(
  readReplica,
  needsCluster('CLUSTER_ACTION', readReplicaError),
  (request, call) => replyAsync(call, read(call.broker.partitions, request)),
)
