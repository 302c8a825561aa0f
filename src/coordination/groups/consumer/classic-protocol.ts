/** Reads and writes the subscriptions and assignments that classic members embed in JoinGroup and SyncGroup. */
import { compile, encodeToBuffer } from '../../../protocol/codec/compile.ts'
import {
  type ConsumerProtocolSubscription,
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from '../../../protocol/consumer-protocol.ts'
import type { TopicLookup } from '../decision.ts'
import { fromList, noPartitions, type PartitionSet, toList } from './partitions.ts'

const VERSION_BYTES = 2

function withVersion(version: number, body: Buffer): Buffer {
  const header = Buffer.alloc(VERSION_BYTES)
  header.writeInt16BE(version)
  return Buffer.concat([header, body])
}

/** Null if malformed. Some clients declare a version whose fields they omit, so lower versions are tried too. */
export function decodeSubscription(bytes: Buffer): ConsumerProtocolSubscription | null {
  if (bytes.length < VERSION_BYTES) return null
  for (
    let version = Math.min(bytes.readInt16BE(0), consumerProtocolSubscription.versions.max);
    version >= 0;
    version--
  ) {
    const decoded = compile(consumerProtocolSubscription, version).decode(bytes, VERSION_BYTES)
    if (decoded.ok) return decoded.value
  }
  return null
}

export function encodeSubscription(topics: readonly string[]): Buffer {
  return withVersion(0, encodeToBuffer(consumerProtocolSubscription, 0, { topics }))
}

/** Omits the topics that no longer exist. */
export function byTopicId(
  partitions: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
  topics: TopicLookup,
): PartitionSet {
  return fromList(
    partitions.flatMap(({ topic, partitions }) => {
      const topicId = topics.idOf(topic)
      return topicId === undefined ? [] : { topicId, partitions }
    }),
  )
}

/** Null if malformed, or if a custom assignor has attached data, which a server-side assignor cannot reproduce. */
export function decodeAssignment(bytes: Buffer, topics: TopicLookup): PartitionSet | null {
  if (bytes.length === 0) return noPartitions
  if (bytes.length < VERSION_BYTES) return null
  const decoded = compile(consumerProtocolAssignment, 0).decode(bytes, VERSION_BYTES)
  if (!decoded.ok || (decoded.value.userData?.length ?? 0) > 0) return null
  return byTopicId(decoded.value.assignedPartitions, topics)
}

/** By topic name. Empty if the assignment is malformed. */
export function assignedPartitions(bytes: Buffer): ReadonlyMap<string, ReadonlySet<number>> {
  if (bytes.length < VERSION_BYTES) return new Map()
  const decoded = compile(consumerProtocolAssignment, 0).decode(bytes, VERSION_BYTES)
  const topics = decoded.ok ? decoded.value.assignedPartitions : []
  return new Map(topics.map(({ topic, partitions }) => [topic, new Set(partitions)]))
}

/** Keeps the version and the assignor's data. Returns `bytes` itself if nothing is left out. */
export function withoutPartitions(
  bytes: Buffer,
  isOmitted: (id: { readonly topic: string; readonly partition: number }) => boolean,
): Buffer {
  if (bytes.length < VERSION_BYTES) return bytes
  const decoded = compile(consumerProtocolAssignment, 0).decode(bytes, VERSION_BYTES)
  if (!decoded.ok) return bytes
  const all = decoded.value.assignedPartitions
  if (!all.some(({ topic, partitions }) => partitions.some((partition) => isOmitted({ topic, partition }))))
    return bytes

  const assignedPartitions = all
    .map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.filter((partition) => !isOmitted({ topic, partition })),
    }))
    .filter(({ partitions }) => partitions.length > 0)
  const body = encodeToBuffer(consumerProtocolAssignment, 0, { ...decoded.value, assignedPartitions })
  return withVersion(bytes.readInt16BE(0), body)
}

/** All versions have the same fields, and every client reads version 0. */
export function encodeAssignment(assigned: PartitionSet, topics: TopicLookup): Buffer {
  const assignedPartitions = toList(assigned).flatMap(({ topicId, partitions }) => {
    const topic = topics.nameOf(topicId)
    return topic === undefined ? [] : { topic, partitions }
  })
  return withVersion(0, encodeToBuffer(consumerProtocolAssignment, 0, { assignedPartitions }))
}
