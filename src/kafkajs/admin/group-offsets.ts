/** The admin's methods for a group's committed offsets. Unlike kafkajs, they write without joining the group. */
import { alterGroupOffsets, byTopic, committedOffsets, partitionName } from '../../client/internal.ts'
import { rule } from '../../common/options.ts'
import { KafkaJSNonRetriableError } from '../errors.ts'
import type { PartitionOffset, TopicOffsets } from '../types.ts'
import { type AdminCall, collectRefusals } from './admin-call.ts'
import { check } from './arguments.ts'
import { fetchPartitions } from './metadata.ts'
import { EARLIEST, LATEST, lookUpOffsets, type Position, parsePositions } from './topic-offsets.ts'

export type FetchOffsetsPartition = PartitionOffset & { metadata: string | null }
export type CommittedTopic = { topic: string; partitions: FetchOffsetsPartition[] }

export interface FetchOffsetsOptions {
  groupId: string
  /** Default: all that have offsets. */
  topics?: string[]
  /** Replaces -1 and -2 by the partition's end and start, and commits those. */
  resolveOffsets?: boolean
}

export interface SetOffsetsOptions extends TopicOffsets {
  groupId: string
}

export interface ResetOffsetsOptions {
  groupId: string
  topic: string
  /** Stores -2 instead of -1. */
  earliest?: boolean
}

/** The errors with which a coordinator refuses a commit from outside a group that has members. */
const GROUP_IS_ACTIVE = ['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'REBALANCE_IN_PROGRESS']

async function commit(call: AdminCall, groupId: string, positions: readonly Position[]): Promise<void> {
  const [refusal] = await collectRefusals(alterGroupOffsets(call.cluster, groupId, positions, call.options))
  if (refusal === undefined) return
  if (!GROUP_IS_ACTIVE.includes(refusal.error.type)) throw refusal.error
  throw new KafkaJSNonRetriableError(
    `cannot set the offsets of group ${groupId}: it has members; stop its consumers first`,
  )
}

/** Commits only the offsets that it replaces, so that the others keep their metadata. */
async function resolve<Stored extends Position>(
  call: AdminCall,
  groupId: string,
  stored: Stored[],
): Promise<Stored[]> {
  const having = (marker: number): Stored[] => stored.filter(({ offset }) => offset === marker)
  const found = [
    ...(await lookUpOffsets(call, having(EARLIEST), 'earliest')),
    ...(await lookUpOffsets(call, having(LATEST), 'latest')),
  ]
  await commit(call, groupId, found)

  const resolved = new Map(found.map((one) => [partitionName(one), one.offset]))
  return stored.map((one) => ({ ...one, offset: resolved.get(partitionName(one)) ?? one.offset }))
}

export async function fetchOffsets(
  call: AdminCall,
  { groupId, topics, resolveOffsets }: FetchOffsetsOptions,
): Promise<CommittedTopic[]> {
  check('groupId', groupId, rule.text)
  if (topics) check('topics', topics, rule.arrayOf(rule.string))

  const partitions = topics?.length ? await fetchPartitions(call, topics) : null
  const stored = await call.retrying((cluster) => committedOffsets(cluster, groupId, partitions))
  const offsets = resolveOffsets ? await resolve(call, groupId, stored) : stored
  return byTopic(offsets).map(([topic, ofTopic]) => ({
    topic,
    partitions: ofTopic.map(({ partition, offset, metadata }) => ({
      partition,
      offset: String(offset),
      metadata: metadata || null,
    })),
  }))
}

export async function setOffsets(call: AdminCall, options: SetOffsetsOptions): Promise<void> {
  const { groupId, topic } = options
  check('groupId', groupId, rule.text)
  const positions = parsePositions(options, EARLIEST)

  const existing = await fetchPartitions(call, [topic])
  const byPartition = new Map<number, Position>()
  for (const position of positions) {
    const { partition } = position
    if (existing[partition] !== undefined) byPartition.set(partition, position)
    else
      call.connections.logger.warn('Set no offset: the partition does not exist', {
        groupId,
        topic,
        partition,
      })
  }
  await commit(call, groupId, [...byPartition.values()])
}

export async function resetOffsets(
  call: AdminCall,
  { groupId, topic, earliest }: ResetOffsetsOptions,
): Promise<void> {
  check('groupId', groupId, rule.text)
  check('topic', topic, rule.text)

  const offset = earliest ? EARLIEST : LATEST
  const positions = (await fetchPartitions(call, [topic])).map((one) => ({ ...one, offset }))
  await commit(call, groupId, positions)
}
