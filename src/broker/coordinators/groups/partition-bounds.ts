/** Requests the beginning and the end of partitions from their leaders. The end is that of a read_committed consumer. */
import type { TopicPartition } from '../../../common/partitions.ts'
import type { PartitionBounds } from '../../../coordination/groups/decision.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import type { BrokerConnection, ChannelServices } from '../../peers/broker-channel.ts'
import type { ReusedConnections } from '../../peers/reused-connections.ts'

/** It covers an election. */
export const BOUNDS_WAIT_MS_MAX = 3_000
export const BOUNDS_TIMEOUT_MS = BOUNDS_WAIT_MS_MAX / 3
const BOUNDS_RETRY_MS = 100

const LATEST = -1n
const EARLIEST = -2n
const NO_EPOCH = -1
const READ_COMMITTED = 1

interface Services extends ChannelServices {
  readonly partitions: Pick<PartitionRegistry, 'byName'>
  readonly boundsConnections: Pick<ReusedConnections, 'use'>
}

export interface BoundsLookup {
  readonly found: readonly PartitionBounds[]
  /** The partitions whose leader has not responded in time. */
  readonly unknown: readonly TopicPartition[]
}

type Offsets = ReadonlyMap<TopicPartition, bigint>

/** Omits the partitions of a topic that is deleted meanwhile. */
export async function fetchBounds(
  services: Services,
  partitions: readonly TopicPartition[],
): Promise<BoundsLookup> {
  const { world, quorum, config } = services
  const deadlineMs = world.clock.monotonicMs() + BOUNDS_WAIT_MS_MAX
  const { topicIds } = quorum.image
  const leaderOf = ({ topic, partition }: TopicPartition): number =>
    topicByName(quorum.image, topic)?.partitions.get(partition)?.leader ?? -1
  const unknown = new Set(partitions)
  const found: PartitionBounds[] = []

  const lookUp = async (leader: number, led: readonly TopicPartition[]): Promise<void> => {
    const [starts, ends] =
      leader === config.nodeId ? readLocally(services, led) : await requestFrom(services, leader, led)
    for (const [id, endOffset] of ends) {
      const logStartOffset = starts.get(id)
      if (logStartOffset === undefined) continue
      unknown.delete(id)
      found.push({ ...id, topicId: topicIds.get(id.topic) ?? '', logStartOffset, endOffset })
    }
  }

  for (;;) {
    await Promise.all([...Map.groupBy(unknown, leaderOf)].map(([leader, led]) => lookUp(leader, led)))
    for (const id of unknown) if (!quorum.image.topicIds.has(id.topic)) unknown.delete(id)
    if (unknown.size === 0 || world.clock.monotonicMs() >= deadlineMs) return { found, unknown: [...unknown] }
    await pause(world.clock, BOUNDS_RETRY_MS)
  }
}

function readLocally({ partitions }: Services, led: readonly TopicPartition[]): [Offsets, Offsets] {
  const starts = new Map<TopicPartition, bigint>()
  const ends = new Map<TopicPartition, bigint>()
  for (const id of led) {
    const partition = partitions.byName(id.topic, id.partition)
    if (
      typeof partition === 'number' ||
      partition.leaderError(NO_EPOCH) !== 0 ||
      partition.isHighWatermarkBehind
    )
      continue
    starts.set(id, BigInt(partition.records.logStartOffset))
    ends.set(id, BigInt(partition.readableOffset(true)))
  }
  return [starts, ends]
}

async function requestFrom(
  services: Services,
  leader: number,
  led: readonly TopicPartition[],
): Promise<[Offsets, Offsets]> {
  const { config, world, boundsConnections } = services
  try {
    return await boundsConnections.use(leader, (connection) =>
      Promise.all([
        requestOffsets(connection, config.nodeId, led, EARLIEST),
        requestOffsets(connection, config.nodeId, led, LATEST),
      ]),
    )
  } catch (error) {
    world.log.debug('Failed to list the offsets of partitions', { broker: leader, reason: String(error) })
    return [new Map(), new Map()]
  }
}

/** A request with a replica id needs no rights on the topics. */
function requestOffsets(
  connection: BrokerConnection,
  replicaId: number,
  led: readonly TopicPartition[],
  timestamp: bigint,
): Promise<Offsets> {
  const byName = new Map(led.map((id) => [`${id.topic}/${id.partition}`, id]))
  const topics = [...Map.groupBy(led, ({ topic }) => topic)].map(([name, partitions]) => ({
    name,
    partitions: partitions.map(({ partition }) => ({ partitionIndex: partition, timestamp })),
  }))
  return connection.request(
    listOffsets,
    { replicaId, isolationLevel: READ_COMMITTED, topics },
    (response) => {
      const offsets = new Map<TopicPartition, bigint>()
      for (const { name, partitions } of response.topics)
        for (const { partitionIndex, errorCode, offset } of partitions) {
          const id = byName.get(`${name}/${partitionIndex}`)
          if (id !== undefined && errorCode === 0) offsets.set(id, offset)
        }
      return offsets
    },
  )
}
