/**
 * Admin operations on the cluster: the quorum, brokers, reassignments and leader elections.
 *
 * Each call resolves when the controller has applied the change, or throws a `ClientError` with the
 * controller's message. `reassign` only starts reassignments, and `listReassignments` reports their progress.
 */
import { errorCode } from '../../protocol/errors.ts'
import { addRaftVoter } from '../../protocol/messages/add-raft-voter.ts'
import { alterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { type DescribeClusterResponse, describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { type DescribeLogDirsResponse, describeLogDirs } from '../../protocol/messages/describe-log-dirs.ts'
import { type DescribeQuorumResponse, describeQuorum } from '../../protocol/messages/describe-quorum.ts'
import { electLeaders } from '../../protocol/messages/elect-leaders.ts'
import {
  type ListPartitionReassignmentsResponse,
  listPartitionReassignments,
} from '../../protocol/messages/list-partition-reassignments.ts'
import { removeRaftVoter } from '../../protocol/messages/remove-raft-voter.ts'
import { unregisterBroker } from '../../protocol/messages/unregister-broker.ts'
import { brokerError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { PartitionMove } from './reassignment-plan.ts'

const TIMEOUT_MS = 30_000
const METADATA_TOPIC = '__cluster_metadata'

export type QuorumDescription = DescribeQuorumResponse['topics'][number]['partitions'][number]
export type QuorumNode = DescribeQuorumResponse['nodes'][number]
export type OngoingReassignments = ListPartitionReassignmentsResponse['topics']

/** Includes fenced brokers. */
export async function describeBrokers(cluster: Cluster): Promise<DescribeClusterResponse['brokers']> {
  return cluster.retrying(async () => {
    const response = await cluster.request(null, describeCluster, {
      includeClusterAuthorizedOperations: false,
      includeFencedBrokers: true,
    })
    if (response.errorCode !== 0) throw brokerError(response.errorCode, 'the cluster', response.errorMessage)
    return response.brokers
  })
}

/** The metadata quorum as its leader sees it. */
export async function quorumOf(
  cluster: Cluster,
): Promise<{ readonly quorum: QuorumDescription; readonly nodes: readonly QuorumNode[] }> {
  const topics = [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }]
  return cluster.retrying(async () => {
    const response = await cluster.request(null, describeQuorum, { topics })
    const quorum = response.topics[0]?.partitions[0]
    const code =
      response.errorCode !== 0 ? response.errorCode : (quorum?.errorCode ?? errorCode.UNKNOWN_SERVER_ERROR)
    if (code !== 0 || quorum === undefined) throw brokerError(code, 'the quorum', response.errorMessage)
    return { quorum, nodes: response.nodes }
  })
}

/**
 * Starts reassignments. Null `replicas` cancels one. With `ignoreDeleted`, a partition that no longer exists
 * is not an error.
 */
export async function reassign(
  cluster: Cluster,
  moves: readonly {
    readonly topic: string
    readonly partition: number
    readonly replicas: readonly number[] | null
  }[],
  ignoreDeleted = false,
): Promise<void> {
  const topics = [...Map.groupBy(moves, ({ topic }) => topic)].map(([name, ofTopic]) => ({
    name,
    partitions: ofTopic.map(({ partition, replicas }) => ({ partitionIndex: partition, replicas })),
  }))
  const response = await cluster.request(null, alterPartitionReassignments, {
    timeoutMs: TIMEOUT_MS,
    topics,
  })
  if (response.errorCode !== 0)
    throw brokerError(response.errorCode, 'the reassignments', response.errorMessage)
  for (const { name, partitions } of response.responses)
    for (const { partitionIndex, errorCode: code, errorMessage } of partitions) {
      if (ignoreDeleted && code === errorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      if (code !== 0) throw brokerError(code, `${name}-${partitionIndex}`, errorMessage)
    }
}

export async function listReassignments(cluster: Cluster): Promise<OngoingReassignments> {
  return cluster.retrying(async () => {
    const response = await cluster.request(null, listPartitionReassignments, {
      timeoutMs: TIMEOUT_MS,
      topics: null,
    })
    if (response.errorCode !== 0)
      throw brokerError(response.errorCode, 'the reassignments', response.errorMessage)
    return response.topics
  })
}

/** Returns those of `moves` that are still in progress. */
export async function unfinished(
  cluster: Cluster,
  moves: readonly PartitionMove[],
): Promise<PartitionMove[]> {
  const inProgress = new Set<string>()
  for (const { name, partitions } of await listReassignments(cluster))
    for (const { partitionIndex } of partitions) inProgress.add(`${name}\0${partitionIndex}`)
  return moves.filter(({ topic, partition }) => inProgress.has(`${topic}\0${partition}`))
}

export interface ElectionResult {
  readonly topic: string
  readonly partition: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** Elects preferred leaders, or any live replica if `unclean`. Null `partitions` means all partitions. */
export async function elect(
  cluster: Cluster,
  partitions: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null,
  unclean: boolean,
): Promise<ElectionResult[]> {
  const response = await cluster.request(null, electLeaders, {
    electionType: unclean ? 1 : 0,
    topicPartitions: partitions,
    timeoutMs: TIMEOUT_MS,
  })
  if (response.errorCode !== 0) throw brokerError(response.errorCode, 'the election')
  return response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
    partitionResult.map(({ partitionId, ...result }) => ({ topic, partition: partitionId, ...result })),
  )
}

/** Promotes an observer of the quorum to voter. */
export async function addVoter(
  cluster: Cluster,
  voter: { readonly id: number; readonly directoryId: string; readonly host: string; readonly port: number },
): Promise<void> {
  const response = await cluster.request(null, addRaftVoter, {
    clusterId: null,
    timeoutMs: TIMEOUT_MS,
    voterId: voter.id,
    voterDirectoryId: voter.directoryId,
    listeners: [{ name: 'CONTROLLER', host: voter.host, port: voter.port }],
  })
  if (response.errorCode !== 0)
    throw brokerError(response.errorCode, `node ${voter.id}`, response.errorMessage)
}

export async function removeVoter(cluster: Cluster, id: number, directoryId: string): Promise<void> {
  const response = await cluster.request(null, removeRaftVoter, {
    clusterId: null,
    voterId: id,
    voterDirectoryId: directoryId,
  })
  if (response.errorCode !== 0) throw brokerError(response.errorCode, `node ${id}`, response.errorMessage)
}

/** Removes the registration of a decommissioned broker. */
export async function unregister(cluster: Cluster, brokerId: number): Promise<void> {
  const response = await cluster.request(null, unregisterBroker, { brokerId })
  if (response.errorCode !== 0)
    throw brokerError(response.errorCode, `broker ${brokerId}`, response.errorMessage)
}

/** True if every online log directory of the broker is cordoned, so that it receives no new replicas. */
export async function isCordoned(cluster: Cluster, brokerId: number): Promise<boolean> {
  const { results } = await cluster.request(brokerId, describeLogDirs, { topics: [] })
  // A failed directory receives no replicas anyway, and never reports that it is cordoned.
  const usable = results.filter(({ errorCode: code }) => code === 0)
  return usable.length > 0 && usable.every((directory) => directory.isCordoned)
}

/** Describes a broker's log directories and their replicas. */
export async function logDirectories(
  cluster: Cluster,
  brokerId: number,
): Promise<DescribeLogDirsResponse['results']> {
  const response = await cluster.request(brokerId, describeLogDirs, { topics: null })
  return response.results
}
