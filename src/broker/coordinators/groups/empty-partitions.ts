/** Finds out from their leaders which partitions hold no records. */
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import type { BrokerConnection, ChannelServices } from '../../peers/broker-channel.ts'
import { connectTo } from '../../peers/broker-request.ts'

/** How long a group's request waits for the leaders of its partitions to report which are empty. It covers an election. */
export const EMPTY_PARTITIONS_WAIT_MS_MAX = 3_000
const EMPTY_PARTITIONS_TIMEOUT_MS = 1_000
export const EMPTY_PARTITIONS_RETRY_MS = 100

interface Services extends ChannelServices {
  readonly partitions: Pick<PartitionRegistry, 'byName'>
}

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

type Offsets = ReadonlyMap<TopicPartition, bigint>

/** The log start and end offsets of the partitions for which their leader has responded. */
interface Bounds {
  readonly starts: Offsets
  readonly ends: Offsets
}

const LATEST = -1n
const EARLIEST = -2n
const NO_EPOCH = -1

/** Resolves with the offset of each empty partition. It waits briefly for an election, and omits what stays unknown. */
export async function findEmptyPartitions(
  services: Services,
  partitions: readonly TopicPartition[],
): Promise<Offsets> {
  const { world, quorum, config } = services
  const deadlineMs = world.clock.monotonicMs() + EMPTY_PARTITIONS_WAIT_MS_MAX
  const leaderOf = ({ topic, partition }: TopicPartition): number =>
    topicByName(quorum.image, topic)?.partitions.get(partition)?.leader ?? -1
  const unknown = new Set(partitions)
  const empty = new Map<TopicPartition, bigint>()

  const lookUp = async (leader: number, led: readonly TopicPartition[]): Promise<void> => {
    const { starts, ends } =
      leader === config.nodeId ? localBounds(services, led) : await fetchBounds(services, leader, led)
    for (const [one, end] of ends) {
      if (starts.has(one)) unknown.delete(one)
      if (starts.get(one) === end) empty.set(one, end)
    }
  }

  for (;;) {
    await Promise.all([...Map.groupBy(unknown, leaderOf)].map(([leader, led]) => lookUp(leader, led)))
    if (unknown.size === 0 || world.clock.monotonicMs() >= deadlineMs) return empty
    await pause(world.clock, EMPTY_PARTITIONS_RETRY_MS)
  }
}

function localBounds({ partitions }: Services, led: readonly TopicPartition[]): Bounds {
  const starts = new Map<TopicPartition, bigint>()
  const ends = new Map<TopicPartition, bigint>()
  for (const one of led) {
    const partition = partitions.byName(one.topic, one.partition)
    if (typeof partition === 'number' || partition.leaderError(NO_EPOCH) !== 0) continue
    starts.set(one, BigInt(partition.records.logStartOffset))
    ends.set(one, BigInt(partition.log.logEndOffset))
  }
  return { starts, ends }
}

async function fetchBounds(
  services: Services,
  leader: number,
  led: readonly TopicPartition[],
): Promise<Bounds> {
  const { config, world } = services
  let connection: BrokerConnection | undefined
  try {
    connection = await connectTo(services, leader, 'empty-partitions', EMPTY_PARTITIONS_TIMEOUT_MS)
    const starts = await fetchOffsets(connection, config.nodeId, led, EARLIEST)
    const ends = await fetchOffsets(connection, config.nodeId, led, LATEST)
    return { starts, ends }
  } catch (error) {
    world.log.debug('Failed to list the offsets of partitions', { broker: leader, reason: String(error) })
    return { starts: new Map(), ends: new Map() }
  } finally {
    connection?.close()
  }
}

/** A request with a replica id needs no rights on the topics, and gets the log end offset even from a new leader. */
function fetchOffsets(
  connection: BrokerConnection,
  replicaId: number,
  led: readonly TopicPartition[],
  timestamp: bigint,
): Promise<Offsets> {
  const byName = new Map(led.map((one) => [`${one.topic}/${one.partition}`, one]))
  const topics = [...Map.groupBy(led, ({ topic }) => topic)].map(([name, partitions]) => ({
    name,
    partitions: partitions.map(({ partition }) => ({ partitionIndex: partition, timestamp })),
  }))
  return connection.request(listOffsets, { replicaId, topics }, (response) => {
    const offsets = new Map<TopicPartition, bigint>()
    for (const { name, partitions } of response.topics)
      for (const { partitionIndex, errorCode, offset } of partitions) {
        const one = byName.get(`${name}/${partitionIndex}`)
        if (one !== undefined && errorCode === 0) offsets.set(one, offset)
      }
    return offsets
  })
}
