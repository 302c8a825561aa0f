/** Producers and consumers that send prebuilt batches and check what comes back. */

import type { CompressionCodec } from '../../../src/protocol/compression/compression.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { baseOffset, batchSizeBytes, isCrcValid, recordCount } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { check, decode, frameOf, type Link } from './link.ts'
import { endOffsets, type Leader, type Topic, withLink } from './topic.ts'

/** Batches of just under 64 KiB. */
export const LARGE_RECORDS = { recordBytes: 1_024, batchRecords: 63 }
export const SMALL_RECORDS = { recordBytes: 100, batchRecords: 590 }
const MIB = 1024 ** 2
/** The highest that a shared address offers. */
const SHARED_PRODUCE_VERSION = 7

export interface ProduceLoad {
  readonly acks: 1 | -1
  /** To each leader. */
  readonly connections: number
  readonly inFlight: number
  readonly codec: CompressionCodec
  readonly batches: number
  /** No request is sent later than this, even if batches remain. */
  readonly forMs?: number
  /** For as many partitions. It must divide `batches`, and is 1 by default. */
  readonly batchesPerRequest?: number
  readonly recordBytes: number
  readonly batchRecords: number
}

/** JSON lines with random ids and amounts, which compress like application logs. */
function batchOf({ codec, recordBytes, batchRecords }: ProduceLoad): Buffer {
  let seed = 1
  const next = (bound: number): number => {
    seed = (seed * 48_271) % 2_147_483_647
    return seed % bound
  }
  const line = (): string =>
    JSON.stringify({
      id: next(2 ** 30).toString(16),
      user: `user-${next(10_000)}`,
      status: ['created', 'paid', 'shipped', 'returned'][next(4)],
      amount: next(100_000) / 100,
    })
  const records = Array.from({ length: batchRecords }, () => ({
    key: null,
    value: Buffer.from(Array.from({ length: 20 }, line).join('\n')).subarray(0, recordBytes),
    timestampMs: Date.now(),
  }))
  return buildBatch(records, { compression: codec })
}

/** Sends to each leader's partitions in turn. Resolves with the acknowledged records. */
export async function produceAll({ name, leaders }: Topic, load: ProduceLoad): Promise<number> {
  const records = batchOf(load)
  const { batchesPerRequest = 1, forMs = Number.POSITIVE_INFINITY } = load
  const untilMs = performance.now() + forMs
  let sent = 0
  const toLeader = ({ endpoint, partitions }: Leader): Promise<unknown>[] => {
    const version = endpoint.isShared ? SHARED_PRODUCE_VERSION : 9
    const groups = Map.groupBy(partitions, (_, rank) => Math.floor(rank / batchesPerRequest))
    const frames = [...groups.values()].map((indexes) =>
      frameOf(produce, version, {
        transactionalId: null,
        acks: load.acks,
        timeoutMs: 30_000,
        topicData: [{ name, partitionData: indexes.map((index) => ({ index, records })) }],
      }),
    )
    let turn = 0
    const sendAll = async (link: Link): Promise<void> => {
      while (sent < load.batches && performance.now() < untilMs) {
        sent += batchesPerRequest
        const { responses } = decode(produce, version, await link.send(frames[turn++ % frames.length]))
        for (const { errorCode } of responses[0].partitionResponses) check(errorCode, 'Produce')
      }
    }
    return Array.from({ length: load.connections }, () =>
      withLink(endpoint, (link) => Promise.all(Array.from({ length: load.inFlight }, () => sendAll(link)))),
    )
  }
  await Promise.all(leaders.flatMap(toLeader))
  return sent * load.batchRecords
}

/** Returns the offset after the last whole batch. Kafka may end a response with part of one. */
function checkBatches(records: Buffer, fromOffset: number): number {
  let offset = fromOffset
  for (let at = 0; at + 12 <= records.length; at += batchSizeBytes(records, at)) {
    if (at + batchSizeBytes(records, at) > records.length) break
    if (baseOffset(records, at) !== offset) throw new Error(`The batch at offset ${offset} is missing`)
    if (!isCrcValid(records, at)) throw new Error(`The batch at offset ${offset} is corrupt`)
    offset += recordCount(records, at)
  }
  return offset
}

/** Reads `count` records from the start, with the fetch sizes of Java's consumer, and checks offsets and checksums. */
export async function consume(name: string, { endpoint, partitions }: Leader, count: number): Promise<void> {
  const offsets = new Map(partitions.map((partition) => [partition, 0]))
  await withLink(endpoint, async (link) => {
    for (let read = 0; read < count;) {
      const wanted = Array.from(offsets, ([partition, offset]) => ({
        partition,
        fetchOffset: BigInt(offset),
        partitionMaxBytes: MIB,
      }))
      const topics = [{ topic: name, partitions: wanted }]
      const response = await link.request(fetch, 12, {
        maxWaitMs: 500,
        minBytes: 1,
        maxBytes: 50 * MIB,
        topics,
      })
      for (const { partitionIndex, errorCode, records } of response.responses[0].partitions) {
        check(errorCode, 'Fetch')
        const from = offsets.get(partitionIndex)
        const to = records === null ? from : checkBatches(records, from)
        offsets.set(partitionIndex, to)
        read += to - from
      }
    }
  })
}

/** Reads the whole topic back. Throws unless it holds exactly the acknowledged records. */
export async function verify({ name, leaders }: Topic, acknowledged: number): Promise<void> {
  const counts = await Promise.all(leaders.map((leader) => endOffsets(name, leader)))
  const stored = counts.reduce((sum, count) => sum + count, 0)
  if (stored !== acknowledged)
    throw new Error(`${acknowledged} records were acknowledged, but ${stored} are stored`)
  await Promise.all(leaders.map((leader, index) => consume(name, leader, counts[index])))
}

/**
 * Writes to every partition of a new topic, and resolves with the number of records. Kafka's followers can take a second to start
 * fetching, which a burst must not include.
 */
export async function prime({ name, leaders }: Topic): Promise<number> {
  const load = { connections: 1, inFlight: 1, recordBytes: 1, batchRecords: 1 }
  const counts = await Promise.all(
    leaders.map((leader) => {
      const batches = leader.partitions.length
      return produceAll(
        { name, leaders: [leader] },
        { acks: -1, codec: 'none', ...load, batches, batchesPerRequest: batches },
      )
    }),
  )
  return counts.reduce((sum, count) => sum + count, 0)
}
