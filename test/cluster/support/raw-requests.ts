/** Common requests on a raw connection, for tests that inspect batches and responses. */
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch, type NewRecord } from '../../../src/protocol/records/builder.ts'
import { type ReadBatch, readRecordSet } from '../../../src/protocol/records/record-set.ts'
import type { RawConnection } from './raw-connection.ts'

const TIMEOUT_MS = 5_000
const BATCH_BYTES_MAX = 64 * 1024 * 1024

export type Batch = Extract<ReadBatch, { readonly magic: 2 }>

/** Creates a topic and returns its id. Throws on an error. */
export async function createTopic(
  connection: RawConnection,
  name: string,
  numPartitions = 1,
  configs: Readonly<Record<string, string>> = {},
): Promise<string> {
  const response = await connection.request(createTopics, 7, {
    topics: [
      {
        name,
        numPartitions,
        replicationFactor: 1,
        assignments: [],
        configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
      },
    ],
    timeoutMs: TIMEOUT_MS,
  })
  const [topic] = response.topics
  if (topic === undefined || topic.errorCode !== 0)
    throw new Error(`${name}: error ${topic?.errorCode} ${topic?.errorMessage}`)
  return topic.topicId
}

export function batchOf(
  values: readonly string[],
  options: Parameters<typeof buildBatch>[1] = {},
  timestampMs = 1_700_000_000_000,
): Buffer {
  const records: NewRecord[] = values.map((value) => ({ key: null, value: Buffer.from(value), timestampMs }))
  return buildBatch(records, options)
}

/** Produces to one partition and returns that partition's response. */
export async function produceTo(
  connection: RawConnection,
  topic: string,
  records: Buffer | null,
  options: { readonly partition?: number; readonly acks?: number; readonly version?: number } = {},
) {
  const response = await connection.request(produce, options.version ?? 8, {
    acks: options.acks ?? -1,
    timeoutMs: TIMEOUT_MS,
    topicData: [{ name: topic, partitionData: [{ index: options.partition ?? 0, records }] }],
  })
  const partition = response.responses[0]?.partitionResponses[0]
  if (partition === undefined) throw new Error('The Produce response has no partition')
  return partition
}

export interface FetchOptions {
  readonly partition?: number
  readonly offset?: bigint
  readonly version?: number
  readonly minBytes?: number
  readonly maxWaitMs?: number
  readonly maxBytes?: number
  readonly partitionMaxBytes?: number
  readonly isolationLevel?: number
}

/** A sessionless Fetch request for one partition. */
export function fetchBody(topic: string, options: FetchOptions = {}) {
  return {
    maxWaitMs: options.maxWaitMs ?? 0,
    minBytes: options.minBytes ?? 1,
    maxBytes: options.maxBytes ?? 50_000_000,
    isolationLevel: options.isolationLevel ?? 0,
    topics: [
      {
        topic,
        partitions: [
          {
            partition: options.partition ?? 0,
            fetchOffset: options.offset ?? 0n,
            partitionMaxBytes: options.partitionMaxBytes ?? 50_000_000,
          },
        ],
      },
    ],
  }
}

/** Fetches one partition and returns that partition's response. */
export async function fetchFrom(connection: RawConnection, topic: string, options: FetchOptions = {}) {
  const response = await connection.request(fetch, options.version ?? 11, fetchBody(topic, options))
  const partition = response.responses[0]?.partitions[0]
  if (partition === undefined) throw new Error('The Fetch response has no partition')
  return partition
}

/** Decodes a record set. Throws unless every batch is complete, valid and has magic 2. */
export function batchesIn(records: Buffer | null): Batch[] {
  const set = readRecordSet(records ?? Buffer.alloc(0), BATCH_BYTES_MAX)
  if (!set.ok) throw new Error(set.error.message)
  if (set.value.trailingBytes !== 0) throw new Error(`${set.value.trailingBytes} bytes of a partial batch`)
  return set.value.batches.map((batch) => {
    if (batch.magic !== 2) throw new Error(`Unexpected magic ${batch.magic}`)
    if (batch.records === null) throw new Error('Invalid batch checksum')
    return batch
  })
}

/** Fetches all batches of a partition as they are stored. With kafkajs's version 11, the broker would decompress them. */
export async function batchesOf(connection: RawConnection, topic: string, partition = 0): Promise<Batch[]> {
  const response = await fetchFrom(connection, topic, { partition, version: 10 })
  return batchesIn(response.records)
}

export function valuesOf(batches: readonly Batch[]): string[] {
  return batches.flatMap((batch) => (batch.records ?? []).map((record) => record.value?.toString() ?? 'null'))
}
