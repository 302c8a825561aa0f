/** The topic of a load. Each partition has a replica on every node. */
import { setTimeout as sleep } from 'node:timers/promises'
import { configResourceType } from '../../../src/coordination/configs/definition.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { electLeaders } from '../../../src/protocol/messages/elect-leaders.ts'
import { findCoordinator as findCoordinatorApi } from '../../../src/protocol/messages/find-coordinator.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/messages/incremental-alter-configs.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { offsetFetch } from '../../../src/protocol/messages/offset-fetch.ts'
import { until } from '../../../test/support/wait.ts'
import type { Cluster } from './cluster.ts'
import { check, type Endpoint, Link } from './link.ts'

export type Durability = 'no sync' | 'sync' | 'default'

const FLUSH_CONFIGS: Record<Durability, { name: string; value: string }[]> = {
  'no sync': [{ name: 'flush.messages', value: '9223372036854775807' }],
  sync: [{ name: 'flush.messages', value: '1' }],
  default: [],
}
const TIMEOUT_MS = 300_000
/** A node that a busy machine has had fenced gets its partitions back only by an election. */
const POLLS_PER_ELECTION = 100

export interface Leader {
  readonly endpoint: Endpoint
  readonly partitions: readonly number[]
}

export interface Topic {
  readonly name: string
  readonly leaders: readonly Leader[]
}

let created = 0

export async function withLink<Result>(
  endpoint: Endpoint,
  use: (link: Link) => Promise<Result>,
): Promise<Result> {
  const link = await Link.open(endpoint)
  return await use(link).finally(() => link.close())
}

const requestPreferredLeaders = (endpoint: Endpoint) =>
  withLink(endpoint, (link) => link.request(electLeaders, 2, { topicPartitions: null }))

/** The cluster places its leaders, and may move them. Resolves with its name. */
export async function createPlainTopic(cluster: Cluster, numPartitions: number): Promise<string> {
  const { nodes } = cluster
  const name = `bench-${created++}`
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  const topics = [{ name, numPartitions, replicationFactor: nodes.length, assignments: [], configs }]
  const response = await withLink(nodes[0], (link) =>
    link.request(createTopics, 7, { topics, timeoutMs: TIMEOUT_MS }),
  )
  check(response.topics[0].errorCode, 'CreateTopics')
  await findLeaders(cluster, name)
  return name
}

/** Resolves with the topic's present leaders, once each serves its partitions. */
export function findLeaders({ nodes }: Cluster, name: string): Promise<Topic> {
  return until(`the leaders of ${name}`, TIMEOUT_MS, async () => {
    const { topics } = await withLink(nodes[0], (link) =>
      link.request(metadata, 12, { topics: [{ name }], allowAutoTopicCreation: false }),
    )
    const { partitions } = topics[0]
    if (partitions.length === 0 || partitions.some(({ leaderId }) => leaderId < 0)) return null
    const leaders = [...Map.groupBy(partitions, ({ leaderId }) => leaderId)].map(([id, led]) => ({
      endpoint: nodes[id - 1],
      partitions: led.map(({ partitionIndex }) => partitionIndex),
    }))
    const ends = await Promise.all(leaders.map((leader) => endOffsets(name, leader)))
    return ends.includes(null) ? null : { name, leaders }
  })
}

/** Partition `p` is led by node `p % nodes + 1`. Resolves once every leader serves its partitions. */
export async function createTopic({ nodes }: Cluster, count: number, durability: Durability): Promise<Topic> {
  const name = `bench-${created++}`
  const indexes = Array.from({ length: count }, (_, index) => index)
  const assignments = indexes.map((partitionIndex) => ({
    partitionIndex,
    brokerIds: nodes.map((_, rank) => ((partitionIndex + rank) % nodes.length) + 1),
  }))
  const minIsr = { name: 'min.insync.replicas', value: String(Math.min(2, nodes.length)) }
  const configs = [minIsr, ...FLUSH_CONFIGS[durability]]
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  const response = await withLink(nodes[0], (link) =>
    link.request(createTopics, 7, { topics, timeoutMs: TIMEOUT_MS }),
  )
  check(response.topics[0].errorCode, 'CreateTopics')
  const leaders = nodes
    .map((endpoint, rank) => ({ endpoint, partitions: indexes.filter((p) => p % nodes.length === rank) }))
    .filter(({ partitions }) => partitions.length > 0)
  for (const leader of leaders)
    for (let polls = 1; (await endOffsets(name, leader)) === null; polls++) {
      if (polls % POLLS_PER_ELECTION === 0) {
        console.error(`Port ${leader.endpoint.port} does not lead its partitions of ${name} yet`)
        await requestPreferredLeaders(nodes[0])
      }
      await sleep(50)
    }
  return { name, leaders }
}

/** The sum of the high watermarks, or null while the node does not serve a partition. */
export async function endOffsets(name: string, { endpoint, partitions }: Leader): Promise<number | null> {
  const topics = [
    { name, partitions: partitions.map((partitionIndex) => ({ partitionIndex, timestamp: -1n })) },
  ]
  const response = await withLink(endpoint, (link) => link.request(listOffsets, 7, { replicaId: -1, topics }))
  const found = response.topics[0].partitions
  if (found.some(({ errorCode }) => errorCode !== 0)) return null
  return found.reduce((sum, { offset }) => sum + Number(offset), 0)
}

/** Resolves with the index of the group's coordinator, once that has loaded the group's partition. */
export async function findCoordinator({ nodes }: Cluster, groupId: string): Promise<number> {
  async function find(): Promise<number | null> {
    const found = await withLink(nodes[0], (link) => link.request(findCoordinatorApi, 3, { key: groupId }))
    if (found.errorCode !== 0) return null
    const index = found.nodeId - 1
    const { errorCode } = await withLink(nodes[index], (link) =>
      link.request(offsetFetch, 7, { groupId, topics: null }),
    )
    return errorCode === 0 ? index : null
  }
  return await until(`a coordinator for ${groupId}`, TIMEOUT_MS, find)
}

export async function awaitInSync({ nodes }: Cluster, { name }: Topic): Promise<void> {
  const isInSync = async (link: Link): Promise<boolean> => {
    const { topics } = await link.request(metadata, 12, { topics: [{ name }] })
    return topics[0].partitions.every(({ isrNodes }) => isrNodes.length === nodes.length)
  }
  await until('every replica is in sync', TIMEOUT_MS, () => withLink(nodes[0], isInSync), 100)
}

export async function electPreferredLeaders({ nodes }: Cluster, { name }: Topic): Promise<void> {
  const { errorCode, replicaElectionResults } = await requestPreferredLeaders(nodes[0])
  check(errorCode, 'ElectLeaders')
  const { partitionResult = [] } = replicaElectionResults.find(({ topic }) => topic === name) ?? {}
  if (!partitionResult.some((result) => result.errorCode === 0))
    throw new Error(`No leader of ${name} has changed`)
}

export async function delayCommits({ nodes }: Cluster, groupId: string, delayMs: number): Promise<void> {
  const configs = [{ name: 'offsets.commit.delay.ms', configOperation: 0, value: String(delayMs) }]
  const resources = [{ resourceType: configResourceType.group, resourceName: groupId, configs }]
  const { responses } = await withLink(nodes[0], (link) =>
    link.request(incrementalAlterConfigs, 1, { resources, validateOnly: false }),
  )
  check(responses[0].errorCode, 'IncrementalAlterConfigs')
}

export async function deleteTopic({ nodes }: Cluster, { name }: Topic): Promise<void> {
  const { responses } = await withLink(nodes[0], (link) =>
    link.request(deleteTopics, 5, { topicNames: [name], timeoutMs: TIMEOUT_MS }),
  )
  check(responses[0].errorCode, 'DeleteTopics')
}
