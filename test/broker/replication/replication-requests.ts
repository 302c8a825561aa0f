/** Producer, consumer and follower requests for the replication tests. */
import type { BrokerConnection } from '../../../src/client/network/connection.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { testBatch } from '../../storage/support/batches.ts'

/** Sequences of an idempotent producer. */
interface Sequenced {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
}

export function batch(count = 1, value = 'v', producer?: Sequenced, key: string | null = null): Buffer {
  return testBatch({
    ...producer,
    records: Array.from({ length: count }, (_, i) => ({ key, value: `${value}${i}` })),
  })
}

/** Produces one batch and returns its partition's response. */
export async function produceTo(
  connection: BrokerConnection,
  topicId: string,
  options: {
    acks?: number
    count?: number
    index?: number
    timeoutMs?: number
    key?: string
    value?: string
    producer?: Sequenced
  } = {},
) {
  const { acks = -1, count = 1, index = 0, timeoutMs = 30_000, value = 'v', producer } = options
  const answer = await connection.request(produce, {
    transactionalId: null,
    acks,
    timeoutMs,
    topicData: [{ topicId, partitionData: [{ index, records: batch(count, value, producer, options.key) }] }],
  })
  const part = answer.responses[0]?.partitionResponses[0]
  if (part === undefined) throw new Error('an answer without the partition')
  return part
}

/**
 * Fetches one partition as a consumer or a replica. Returns the whole response, with the partition's in
 * `part`.
 */
export async function fetchFrom(
  connection: BrokerConnection,
  topicId: string,
  options: {
    offset?: number
    index?: number
    replica?: { id: number; epoch: bigint }
    leaderEpoch?: number
    lastFetchedEpoch?: number
    rackId?: string
    maxWaitMs?: number
    isolationLevel?: number
    /** Id 0 and epoch 0 start a session. Later epochs list no partition unless `names` is set. */
    session?: { id: number; epoch: number; names?: boolean }
  } = {},
) {
  const { offset = 0, index = 0, replica, leaderEpoch = -1, lastFetchedEpoch = -1 } = options
  const answer = await connection.request(fetch, {
    ...(replica === undefined
      ? {}
      : { replicaState: { replicaId: replica.id, replicaEpoch: replica.epoch } }),
    maxWaitMs: options.maxWaitMs ?? 0,
    minBytes: 1,
    maxBytes: 1_000_000,
    isolationLevel: options.isolationLevel ?? 0,
    sessionId: options.session?.id ?? 0,
    sessionEpoch: options.session?.epoch ?? -1,
    topics:
      (options.session?.epoch ?? 0) > 0 && options.session?.names !== true
        ? []
        : [
            {
              topicId,
              partitions: [
                {
                  partition: index,
                  currentLeaderEpoch: leaderEpoch,
                  fetchOffset: BigInt(offset),
                  lastFetchedEpoch,
                  partitionMaxBytes: 1_000_000,
                },
              ],
            },
          ],
    forgottenTopicsData: [],
    rackId: options.rackId ?? '',
  })
  return { answer, part: answer.responses[0]?.partitions[0] }
}
