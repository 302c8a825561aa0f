/** Looks up a single offset. */

import { partitionName } from '../../common/partitions.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { replicaIdFor } from '../delayed-records.ts'

/** Special timestamps of ListOffsets. */
export const LATEST = -1n
export const EARLIEST = -2n

/**
 * Finds an offset by timestamp, or a special offset. Returns -1 if no record is that recent. With
 * `readCommitted`, LATEST is the last stable offset.
 */
export async function lookUpOffset(
  cluster: Cluster,
  topic: string,
  partition: number,
  timestamp: bigint,
  readCommitted = false,
  includeDelayed = false,
): Promise<number> {
  return cluster.retrying(() =>
    cluster.atLeader(topic, partition, async (leader) => {
      const response = await cluster.request(leader, listOffsets, {
        replicaId: includeDelayed ? replicaIdFor(await cluster.connection(leader), true) : -1,
        isolationLevel: readCommitted ? 1 : 0,
        topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }],
      })
      const found = response.topics[0]?.partitions[0]
      if (found === undefined)
        throw new ClientError('BAD_ANSWER', 'the ListOffsets response contains no partition', false)
      if (found.errorCode !== 0) throw brokerError(found.errorCode, partitionName({ topic, partition }))
      return Number(found.offset)
    }),
  )
}
