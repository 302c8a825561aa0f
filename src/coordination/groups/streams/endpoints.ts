/** Which instance serves which partitions, for interactive queries. */
import type { StreamsGroupHeartbeatResponseInput } from '../../../protocol/messages/streams-group-heartbeat.ts'
import { noPartitions, union } from '../consumer/partitions.ts'
import type { TopicLookup } from '../decision.ts'
import { hashOf } from '../metadata-hash.ts'
import { inputTopicsOf, type StreamsGroup, type StreamsMember } from './streams-group.ts'
import { type Role, toTaskIds } from './tasks.ts'

export interface EndpointInformation {
  /** A hash of `endpoints`, and 0 without any. Unlike Kafka's counter, it survives a change of coordinator. */
  readonly epoch: number
  readonly endpoints: NonNullable<StreamsGroupHeartbeatResponseInput['partitionsByUserEndpoint']>
}

/** Every heartbeat needs the epoch. A change of members, tasks or topics replaces the group object. */
const cache = new WeakMap<StreamsGroup, EndpointInformation>()

export function endpointInformation(group: StreamsGroup, topics: TopicLookup): EndpointInformation {
  const information = cache.get(group) ?? collect(group, topics)
  cache.set(group, information)
  return information
}

function collect({ members, topology }: StreamsGroup, topics: TopicLookup): EndpointInformation {
  const inputs = new Map(topology.subtopologies.map((one) => [one.subtopologyId, inputTopicsOf(one)]))
  const partitionsOf = (threads: readonly StreamsMember[], role: Role) =>
    toTaskIds(threads.reduce((tasks, { assigned }) => union(tasks, assigned[role]), noPartitions)).flatMap(
      ({ subtopologyId, partitions }) =>
        (inputs.get(subtopologyId) ?? []).map((topic) => ({
          topic,
          partitions: partitions.filter((partition) => topics.hasPartition(topic, partition)),
        })),
    )
  const byEndpoint = Map.groupBy(members.values(), ({ userEndpoint }) => JSON.stringify(userEndpoint))
  const endpoints = [...byEndpoint.values()].flatMap((threads) => {
    const userEndpoint = threads[0]?.userEndpoint
    if (!userEndpoint) return []
    return [
      {
        userEndpoint,
        activePartitions: partitionsOf(threads, 'active'),
        standbyPartitions: partitionsOf(threads, 'standby'),
      },
    ]
  })
  const epoch =
    endpoints.length === 0 ? 0 : 1 + Number(BigInt.asUintN(30, hashOf([JSON.stringify(endpoints)])))
  return { epoch, endpoints }
}
