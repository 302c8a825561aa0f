/**
 * Exempts a partition in which a replica keeps another log's batches. The guarantees promise only that the brokers report it.
 *
 * Clients and coordinators may read those batches. So a workload whose results depend on the partition is exempt too.
 */
import type { TopicPartition } from '../../common/partitions.ts'
import { SHARE_STATE_TOPIC } from '../../coordination/share/coordinator/state.ts'
import { History } from '../history.ts'
import { parseTopicPartition } from '../nemesis/partition-copies.ts'
import { DEAD_JOBS, JOBS } from '../share-history.ts'
import { TOPIC as EVENTS } from '../workload/kafkajs/consumer/groups.ts'
import {
  KAFKAJS,
  KAFKAJS_LEDGER,
  OFFSETS,
  TRANSACTION_STATE,
  TRANSACTIONAL_TOPICS,
} from '../workload/topics.ts'

/** The topics on which each workload's part of the history depends. */
const DEPENDENCIES = {
  transactional: [...TRANSACTIONAL_TOPICS.map(({ name }) => name), TRANSACTION_STATE.name, OFFSETS.name],
  kafkajs: [KAFKAJS.name, KAFKAJS_LEDGER.name, TRANSACTION_STATE.name, OFFSETS.name],
  kafkajsGroups: [EVENTS, OFFSETS.name],
  share: [JOBS, DEAD_JOBS, SHARE_STATE_TOPIC, OFFSETS.name],
  commits: [OFFSETS.name],
  offsetReads: [OFFSETS.name],
  delayed: [OFFSETS.name],
  joins: [OFFSETS.name],
  expectedRecords: [OFFSETS.name],
  consumerSessions: [OFFSETS.name],
  ownerships: [OFFSETS.name],
  handoverFaults: [OFFSETS.name],
} satisfies Partial<Record<keyof History, readonly string[]>>

type Part = keyof typeof DEPENDENCIES

export function isPartitionExempt({ corruption }: History, { topic, partition }: TopicPartition): boolean {
  return corruption.withForeignBatches.includes(`${topic}-${partition}`)
}

export function isPartExempt({ corruption }: History, part: Part): boolean {
  return corruption.withForeignBatches.some((name) =>
    DEPENDENCIES[part].includes(parseTopicPartition(name).topic),
  )
}

/** A copy of the history without anything that is exempt. */
export function withoutForeignBatches(history: History): History {
  if (history.corruption.withForeignBatches.length === 0) return history
  const others = <T extends TopicPartition>(entries: readonly T[]): T[] =>
    entries.filter((entry) => !isPartitionExempt(history, entry))
  const empty = new History()
  const exemptParts = (Object.keys(DEPENDENCIES) as Part[]).filter((part) => isPartExempt(history, part))

  return {
    ...history,
    sends: others(history.sends),
    reads: others(history.reads),
    endReads: others(history.endReads),
    highWatermarks: others(history.highWatermarks),
    startReads: others(history.startReads),
    deletions: others(history.deletions),
    keyedSends: others(history.keyedSends),
    stoppedReplicas: others(history.stoppedReplicas),
    stoppedSegments: others(history.stoppedSegments),
    writtenBatches: others(history.writtenBatches),
    expectedRecords: others(history.expectedRecords),
    consumerSessions: history.consumerSessions.map((one) => ({ ...one, delivered: others(one.delivered) })),
    observations: history.observations.map((one) => ({ ...one, replicas: others(one.replicas) })),
    ...Object.fromEntries(exemptParts.map((part) => [part, empty[part]])),
  }
}
