/** Runs the task assignment as an assignor of the classic consumer protocol. It is eager: every task commits before a rebalance. */
import type { Assignor, AssignorInput, GroupAssignment, GroupMetadata } from '../../client/index.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { topicOf } from '../topology/graph.ts'
import type { Topology } from '../topology/topology.ts'
import type { StreamsConfig } from './options.ts'
import { assignTasks, type InstanceFacts, type InstanceTasks } from './task-assignment.ts'
import { taskIdOf } from './task-id.ts'

export interface Subscription extends Omit<InstanceFacts, 'id'> {
  /** Where it answers queries. */
  readonly endpoint: string | null
}

export interface Assignment extends InstanceTasks {
  /** The endpoint of each active task's instance, by task id. */
  readonly endpoints: Readonly<Record<string, string>>
}

export const ASSIGNOR_NAME = 'sluice-streams-v1'
export const NO_TASKS: Assignment = { active: [], standby: [], warmUp: [], endpoints: {} }

/** Task ids mean the same only in the same topology. */
function fingerprintOf(topology: Topology): number {
  const text = Buffer.from(topology.describe())
  return crc32c(text, 0, text.length)
}

/** Instances with another topology than the leader's get nothing, until a rolling upgrade has replaced the leader. */
function assign(
  topology: Topology,
  config: StreamsConfig,
  { members, partitionCounts }: AssignorInput,
): GroupAssignment {
  const fingerprint = fingerprintOf(topology)
  const instances = members
    .map(({ memberId: id, userData }) => ({
      id,
      ...(JSON.parse(String(userData)) as Subscription & { fingerprint: number }),
    }))
    .filter((instance) => instance.fingerprint === fingerprint)
  const tasks = topology.subTopologies.flatMap((subTopology) => {
    const topics = subTopology.sources.map(({ name }) => topicOf(config.applicationId, name))
    const countOf = (topic: string): number => partitionCounts.get(topic) ?? 0
    return Array.from({ length: Math.max(...topics.map(countOf)) }, (_, partition) => ({
      id: taskIdOf(subTopology, partition),
      isStateful: subTopology.stores.length > 0,
      partitions: topics.filter((topic) => partition < countOf(topic)).map((topic) => ({ topic, partition })),
    }))
  })

  const assigned = assignTasks(tasks, instances, config.standbyReplicas)
  const endpoints = Object.fromEntries(
    instances.flatMap(({ id, endpoint }) =>
      endpoint === null ? [] : (assigned.get(id)?.active.map((task) => [task, endpoint]) ?? []),
    ),
  )

  return new Map(
    [...assigned].map(([memberId, own]) => {
      const partitions = tasks.filter(({ id }) => own.active.includes(id)).flatMap((task) => task.partitions)
      return [
        memberId,
        { partitions, userData: Buffer.from(JSON.stringify({ ...own, endpoints } satisfies Assignment)) },
      ]
    }),
  )
}

export function streamsAssignor(
  topology: Topology,
  config: StreamsConfig,
  subscription: () => Subscription,
  onAssignment: (assignment: Assignment, member: GroupMetadata) => void,
): Assignor {
  return {
    name: ASSIGNOR_NAME,
    userData: () => Buffer.from(JSON.stringify({ ...subscription(), fingerprint: fingerprintOf(topology) })),
    assign: (group) => assign(topology, config, group),
    onAssignment: ({ userData }, member) =>
      onAssignment(userData?.length ? JSON.parse(String(userData)) : NO_TASKS, member),
  }
}
