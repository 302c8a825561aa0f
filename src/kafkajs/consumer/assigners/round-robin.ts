/** The default assigner. */
import { assignors, type GroupAssignment, type TopicPartition } from '../../../client/index.ts'
import { byTopic } from '../../../client/internal.ts'
import { AssignerProtocol, subscribedTopicsOf } from './assigner-protocol.ts'
import type { Assignment, PartitionAssigner } from './types.ts'

const NO_USER_DATA = Buffer.alloc(0)

function assignmentOf(partitions: readonly TopicPartition[]): Assignment {
  return Object.fromEntries(
    byTopic(partitions).map(([topic, group]) => [topic, group.map((one) => one.partition)]),
  )
}

/** Unlike kafkajs's, it gives each member only its own topics, including those that the leader does not read. */
const roundRobin: PartitionAssigner = ({ cluster }) => ({
  name: assignors.kafkajsRoundRobin.name,
  version: 0,

  protocol({ topics }) {
    const metadata = AssignerProtocol.MemberMetadata.encode({
      version: this.version,
      topics,
      userData: NO_USER_DATA,
    })
    return { name: this.name, metadata }
  },

  async assign(group) {
    const members = group.members
      .map(({ memberId, memberMetadata }) => ({
        memberId,
        topics: subscribedTopicsOf(memberMetadata) ?? group.topics,
        instanceId: null,
        rack: null,
        owned: [],
        generation: -1,
        userData: null,
      }))
      .sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
    const topics = new Set([group, ...members].flatMap((one) => one.topics))
    const partitionCounts = new Map(
      [...topics].map((topic) => [topic, cluster.findTopicPartitionMetadata(topic).length]),
    )

    const shares: GroupAssignment = await assignors.kafkajsRoundRobin.assign({ members, partitionCounts })
    return [...shares]
      .filter(([, { partitions }]) => partitions.length > 0)
      .map(([memberId, { partitions }]) => ({
        memberId,
        memberAssignment: AssignerProtocol.MemberAssignment.encode({
          version: this.version,
          assignment: assignmentOf(partitions),
          userData: NO_USER_DATA,
        }),
      }))
  },
})

export const PartitionAssigners: { roundRobin: PartitionAssigner } = { roundRobin }
