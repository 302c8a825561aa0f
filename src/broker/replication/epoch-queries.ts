/** Requests from a partition's new leader what has become of the previous epoch's records, for `moved-acks.ts`. */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import { offsetForLeaderEpoch } from '../../protocol/messages/offset-for-leader-epoch.ts'
import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import type { Value } from '../../protocol/schema/field.ts'
import { readTaggedInt64 } from '../../protocol/tagged-int64.ts'
import type { SlabPool } from '../network/slab-pool.ts'
import type { EpochOutcome, EpochQuery } from '../partitions/moved-acks.ts'
import { BrokerChannel, type BrokerConnection, type ChannelServices } from '../peers/broker-channel.ts'
import { PeerConnection } from '../peers/peer-connection.ts'
import type { FetcherEnvironment } from './fetcher-environment.ts'

type PartitionResponse = Value<typeof offsetForLeaderEpoch.response>['topics'][number]['partitions'][number]

/** One of the two brokers has not applied the latest leader change, or the new leader's log is not ready. */
const PENDING_ERRORS: ReadonlySet<number> = new Set([
  errorCode.UNKNOWN_LEADER_EPOCH,
  errorCode.FENCED_LEADER_EPOCH,
  errorCode.NOT_LEADER_OR_FOLLOWER,
])

function outcomeOf(response: PartitionResponse | undefined): EpochOutcome {
  if (response === undefined) return { kind: 'unknown' }
  if (PENDING_ERRORS.has(response.errorCode)) return { kind: 'pending' }
  const tag = PRIVATE_TAGS.offsetForLeaderEpochPartition.highWatermark
  const highWatermark = readTaggedInt64(tag, response._unknownTaggedFields)
  if (highWatermark === null) return { kind: 'unknown' }
  return { kind: 'ended', endOffset: Number(response.endOffset), highWatermark: Number(highWatermark) }
}

/** Each query is a topic entry of its own, so that the response has them in the same order. */
function exchange(
  connection: BrokerConnection,
  replicaId: number,
  queries: readonly EpochQuery[],
): Promise<EpochOutcome[]> {
  const topics = queries.map(({ topic, ...partition }) => ({ topic, partitions: [partition] }))
  return connection.request(offsetForLeaderEpoch, { replicaId, topics }, (response) =>
    response.topics.map(({ partitions }) => outcomeOf(partitions[0])),
  )
}

export function createEpochChannel(
  { nodeId, world, security, clusterId, interBrokerListener }: FetcherEnvironment,
  slabs: SlabPool,
  image: () => MetadataImage,
): BrokerChannel<EpochQuery, EpochOutcome> {
  const services = (): ChannelServices => ({
    world,
    config: { nodeId, interBrokerListener: interBrokerListener() },
    quorum: { image: image() },
    connectToBroker: (host, port, options) =>
      PeerConnection.open(world, slabs, host, port, { ...options, clusterId: clusterId() }, security),
  })
  const connectionsMax = 1
  return new BrokerChannel(
    services,
    'epoch-queries',
    (connection, queries) => exchange(connection, nodeId, queries),
    () => 2,
    connectionsMax,
  )
}
