/**
 * Fetches old batches from a partition's leader, which no workload does. Like kafkajs, it accepts whatever it receives,
 * and leaves the judgement to an invariant.
 */
import { ClientError } from '../../client/index.ts'
import { type Cluster, describePartitions } from '../../client/internal.ts'
import { fetch } from '../../protocol/messages/fetch.ts'
import { batchSizeBytes } from '../../protocol/records/batch.ts'
import { digestOf } from '../altered-batches.ts'
import type { ServedBatch } from '../corruption-history.ts'
import { validBatches } from '../observers/replica-tracker.ts'
import { parseTopicPartition } from './partition-copies.ts'

const BYTES_MAX = 4 * 1024

/** Returns no batches if the request fails. */
export async function patrolRead(
  cluster: Cluster,
  topicPartition: string,
  topicId: string,
  offset: number,
): Promise<ServedBatch[]> {
  const { topic, partition } = parseTopicPartition(topicPartition)
  try {
    const leaderId = (await describePartitions(cluster, topic))[partition]?.leaderId ?? -1
    if (leaderId < 0) return []
    const { responses } = await cluster.request(leaderId, fetch, {
      maxWaitMs: 0,
      minBytes: 0,
      topics: [
        {
          topic,
          topicId,
          partitions: [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes: BYTES_MAX }],
        },
      ],
      forgottenTopicsData: [],
    })
    const atMs = cluster.world.clock.monotonicMs()
    const records = responses[0]?.partitions[0]?.records ?? Buffer.alloc(0)
    return splitBatches(records, offset).map((batch) => ({ ...batch, atMs, topicPartition }))
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return []
  }
}

/** The broker sends only whole batches, so whatever follows the valid ones counts as one invalid batch. */
function splitBatches(records: Buffer, offset: number): Omit<ServedBatch, 'atMs' | 'topicPartition'>[] {
  let end = 0
  const valid = [...validBatches(records)].map(({ position, ...batch }) => {
    end = position + batchSizeBytes(records, position)
    return { ...batch, isValid: true, digest: digestOf(records.subarray(position, end)) }
  })
  if (end === records.length) return valid

  const baseOffset = (valid.at(-1)?.lastOffset ?? offset - 1) + 1
  const digest = digestOf(records.subarray(end))
  return [
    ...valid,
    { baseOffset, lastOffset: baseOffset, leaderEpoch: -1, checksum: 0, isValid: false, digest },
  ]
}
