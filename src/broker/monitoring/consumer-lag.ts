/**
 * The committed offsets and the lag of the groups that this broker coordinates, under kafka_exporter's names.
 *
 * The lag is the distance to the end of the leader's log, which is requested for each scrape. If the leader does not
 * respond, the lag is omitted: a stale end offset would hide a backlog.
 */

import { type GroupsState, isOfDeletedTopic } from '../../coordination/groups/state.ts'
import { type MetadataImage, topicByName } from '../../coordination/metadata/image/image.ts'
import { dueOnlyTag } from '../../protocol/delayed-records.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Scrape } from '../../runtime/metrics/metrics.ts'
import { runInSlices } from '../../runtime/scheduling/slices.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { RequestToBroker } from '../peers/broker-request.ts'
import { gauge } from './partition-metrics.ts'

const OFFSET = gauge('kafka_consumergroup_current_offset', 'The committed offset.')
const OFFSET_SUM = gauge(
  'kafka_consumergroup_current_offset_sum',
  'The committed offsets of a topic, summed.',
)
const LAG = gauge('kafka_consumergroup_lag', 'Offsets between the committed offset and the end of the log.')
const LAG_SUM = gauge('kafka_consumergroup_lag_sum', 'The lag of all partitions of a topic.')
const MEMBERS = gauge('kafka_consumergroup_members', 'Members of the group.')
const LATEST_TIMESTAMP = -1n

export interface LagSources {
  readonly nodeId: number
  readonly clock: Clock
  readonly partitions: Pick<PartitionRegistry, 'byName'>
  readonly requestToBroker: RequestToBroker
}

export type ByPartition<Value> = Map<string, Map<number, Value>>

function put<Value>(map: ByPartition<Value>, topic: string, partition: number, value: Value): void {
  map.set(topic, (map.get(topic) ?? new Map<number, Value>()).set(partition, value))
}

export function want(
  byLeader: Map<number, ByPartition<true>>,
  leader: number,
  topic: string,
  index: number,
): void {
  if (leader < 0) return
  const led = byLeader.get(leader) ?? new Map()
  byLeader.set(leader, led)
  put(led, topic, index, true)
}

/** Sorts the partitions that have a committed offset by their leader. */
function* partitionsByLeader(
  image: MetadataImage,
  states: readonly GroupsState[],
): Generator<void, Map<number, ByPartition<true>>> {
  const byLeader = new Map<number, ByPartition<true>>()
  for (const state of states)
    for (const topics of state.offsets.values())
      for (const [topic, offsets] of topics) {
        const partitions = topicByName(image, topic)?.partitions
        for (const index of offsets.keys()) want(byLeader, partitions?.get(index)?.leader ?? -1, topic, index)
        yield
      }
  return byLeader
}

function* readLocalEnds(
  { partitions }: LagSources,
  wanted: ByPartition<true>,
  ends: ByPartition<number>,
): Generator<void, void> {
  for (const [topic, indexes] of wanted) {
    for (const index of indexes.keys()) {
      const partition = partitions.byName(topic, index)
      if (typeof partition !== 'number' && partition.isLeader)
        put(ends, topic, index, Math.min(partition.log.logEndOffset, partition.dueOffset))
    }
    yield
  }
}

async function requestEnds(
  { nodeId, requestToBroker }: LagSources,
  leader: number,
  wanted: ByPartition<true>,
  ends: ByPartition<number>,
): Promise<void> {
  const topics = Array.from(wanted, ([name, indexes]) => ({
    name,
    partitions: Array.from(indexes.keys(), (partitionIndex) => ({
      partitionIndex,
      timestamp: LATEST_TIMESTAMP,
    })),
  }))
  // As a replica, the broker needs only the CLUSTER_ACTION that it has anyway.
  const request = { replicaId: nodeId, topics, ...dueOnlyTag.write(1) }
  const response = await requestToBroker(leader, listOffsets, request, limits.lagRequestTimeoutMs).catch(
    () => null,
  )
  for (const { name, partitions } of response?.topics ?? [])
    for (const { partitionIndex, errorCode, offset } of partitions)
      if (errorCode === 0) put(ends, name, partitionIndex, Number(offset))
}

/** The log end offsets of the partitions whose leader responds. */
export async function readEnds(
  sources: LagSources,
  byLeader: ReadonlyMap<number, ByPartition<true>>,
): Promise<ByPartition<number>> {
  const ends: ByPartition<number> = new Map()
  await Promise.all(
    Array.from(byLeader, ([leader, wanted]) =>
      leader === sources.nodeId
        ? runInSlices(sources.clock, readLocalEnds(sources, wanted, ends))
        : requestEnds(sources, leader, wanted, ends),
    ),
  )
  return ends
}

function* addGroups(
  scrape: Scrape,
  image: MetadataImage,
  state: GroupsState,
  ends: ByPartition<number>,
): Generator<void, void> {
  for (const groups of [state.groups, state.consumerGroups, state.shareGroups, state.streamsGroups])
    for (const [consumergroup, { members }] of groups) {
      scrape.add(MEMBERS, { consumergroup }, members.size)
      yield
    }
  for (const [consumergroup, topics] of state.offsets)
    for (const [topic, offsets] of topics) {
      const topicId = image.topicIds.get(topic)
      const current = [...offsets].filter(([, one]) => one.offset >= 0n && !isOfDeletedTopic(one, topicId))
      if (topicId === undefined || current.length === 0) continue
      let offsetSum = 0
      let lagSum = 0
      for (const [index, committed] of current) {
        const labels = { consumergroup, topic, partition: String(index) }
        const offset = Number(committed.offset)
        const lag = Math.max(0, (ends.get(topic)?.get(index) ?? Number.NaN) - offset)
        scrape.add(OFFSET, labels, offset)
        if (!Number.isNaN(lag)) scrape.add(LAG, labels, lag)
        offsetSum += offset
        lagSum += lag
      }
      scrape.add(OFFSET_SUM, { consumergroup, topic }, offsetSum)
      if (!Number.isNaN(lagSum)) scrape.add(LAG_SUM, { consumergroup, topic }, lagSum)
      yield
    }
}

/** The states are immutable and older than the end offsets, so no commit can overtake those. */
export async function collectLag(
  scrape: Scrape,
  image: MetadataImage,
  states: readonly GroupsState[],
  sources: LagSources,
): Promise<void> {
  const { clock } = sources
  const ends = await readEnds(sources, await runInSlices(clock, partitionsByLeader(image, states)))
  function* addAll(): Generator<void, void> {
    for (const state of states) yield* addGroups(scrape, image, state, ends)
  }
  await runInSlices(clock, addAll())
}
