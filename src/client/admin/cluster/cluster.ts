/**
 * Admin operations on the cluster: the quorum, brokers, reassignments and leader elections.
 *
 * Each call resolves when the controller has applied the change, or throws a `ClientError` with the
 * controller's message. `alterReassignments` only starts reassignments, and `listReassignments` reports their progress.
 */

import { type Hosts, hostsOfBrokers } from '../../../common/hosts.ts'
import { partitionName } from '../../../common/partitions.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { readHostId, writeThrottle } from '../../../protocol/extensions/admin-tags.ts'
import { computedAssignmentTag } from '../../../protocol/extensions/index.ts'
import { addRaftVoter } from '../../../protocol/messages/add-raft-voter.ts'
import { alterPartitionReassignments } from '../../../protocol/messages/alter-partition-reassignments.ts'
import { type DescribeClusterResponse, describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import {
  type DescribeLogDirsResponse,
  describeLogDirs,
} from '../../../protocol/messages/describe-log-dirs.ts'
import { type DescribeQuorumResponse, describeQuorum } from '../../../protocol/messages/describe-quorum.ts'
import { electLeaders as electLeadersApi } from '../../../protocol/messages/elect-leaders.ts'
import {
  type ListPartitionReassignmentsResponse,
  listPartitionReassignments,
} from '../../../protocol/messages/list-partition-reassignments.ts'
import { removeRaftVoter } from '../../../protocol/messages/remove-raft-voter.ts'
import { unregisterBroker } from '../../../protocol/messages/unregister-broker.ts'
import { brokerError, ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import {
  type BatchOptions,
  checked,
  nestByTopic,
  resultsByPartition,
  runBatch,
  TIMEOUT_MS,
} from '../batch.ts'
import type { PartitionMove } from '../reassignment/plan.ts'

/** KIP-1073. */
const FENCED_BROKERS_VERSION = 2
const NO_CANDIDATE: readonly number[] = [
  errorCode.PREFERRED_LEADER_NOT_AVAILABLE,
  errorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
]
const METADATA_TOPIC = '__cluster_metadata'

export type QuorumDescription = DescribeQuorumResponse['topics'][number]['partitions'][number]
export type QuorumNode = DescribeQuorumResponse['nodes'][number]
export type OngoingReassignments = ListPartitionReassignmentsResponse['topics']

/** Includes fenced brokers. */
export async function describeBrokers(cluster: Cluster): Promise<DescribeClusterResponse['brokers']> {
  return cluster.retrying(async () => {
    const connection = await cluster.connection(null)
    const response = await cluster.request(null, describeCluster, {
      includeClusterAuthorizedOperations: false,
      includeFencedBrokers: (connection.versionOf(describeCluster) ?? 0) >= FENCED_BROKERS_VERSION,
    })
    if (response.errorCode !== 0) throw brokerError(response.errorCode, 'the cluster', response.errorMessage)
    return response.brokers
  })
}

export function describedHosts(brokers: DescribeClusterResponse['brokers']): Hosts {
  return hostsOfBrokers(
    brokers.map((one) => ({ id: one.brokerId, hostId: readHostId(one._unknownTaggedFields) })),
  )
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

export interface Reassignment extends TopicPartition {
  /** The new replicas, with the preferred leader first. Null cancels the reassignment in progress. */
  readonly replicas: readonly number[] | null
}

export interface ReassignmentOptions extends BatchOptions {
  /** A partition that no longer exists is not an error. */
  readonly ignoreDeleted?: boolean
  /** A tool chose the brokers, so the balancer may move the partitions again. Otherwise it leaves them alone. */
  readonly isComputed?: boolean
  /** @internal Bytes per second, until each reassignment ends. Only for a cluster that is known to obey it. */
  readonly throttle?: number | undefined
}

/** Starts reassignments. */
export async function alterReassignments(
  cluster: Cluster,
  reassignments: readonly Reassignment[],
  options: ReassignmentOptions = {},
): Promise<void> {
  const { isComputed, throttle } = options
  const tags = [
    ...(isComputed ? [computedAssignmentTag] : []),
    ...(throttle === undefined ? [] : [writeThrottle(throttle)]),
  ]
  await runBatch(cluster, reassignments, options, {
    async send(node, items) {
      const topics = nestByTopic(items, ({ partition, replicas }) => ({
        partitionIndex: partition,
        replicas,
      }))
      const response = await cluster.request(node, alterPartitionReassignments, {
        timeoutMs: options.timeoutMs ?? TIMEOUT_MS,
        topics,
        ...(tags.length > 0 && { _unknownTaggedFields: tags }),
      })
      const resultOf = resultsByPartition(checked(response, 'the reassignments').responses)
      return (item) => {
        try {
          resultOf(item)
        } catch (error) {
          if (!options.ignoreDeleted || (error as ClientError).code !== 'UNKNOWN_TOPIC_OR_PARTITION')
            throw error
        }
      }
    },
  })
}

export async function listReassignments(
  cluster: Cluster,
  timeoutMs = TIMEOUT_MS,
): Promise<OngoingReassignments> {
  return cluster.retrying(async () => {
    const response = await cluster.request(null, listPartitionReassignments, {
      timeoutMs,
      topics: null,
    })
    if (response.errorCode !== 0)
      throw brokerError(response.errorCode, 'the reassignments', response.errorMessage)
    return response.topics
  })
}

/** The reassignments in progress, each from its original replicas to its target. */
export async function pendingMoves(cluster: Cluster): Promise<PartitionMove[]> {
  return (await listReassignments(cluster)).flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => ({
      topic: name,
      partition: partitionIndex,
      replicas: replicas.filter((id) => !addingReplicas.includes(id)),
      target: replicas.filter((id) => !removingReplicas.includes(id)),
    })),
  )
}

export interface ElectionResult {
  readonly topic: string
  readonly partition: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** One ElectLeaders request, with the code of each partition. Null `partitions` means all that need an election. */
export async function requestElections(
  cluster: Cluster,
  partitions: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null,
  unclean: boolean,
  node: number | null = null,
): Promise<ElectionResult[]> {
  const response = await cluster.request(node, electLeadersApi, {
    electionType: unclean ? 1 : 0,
    topicPartitions: partitions,
    timeoutMs: TIMEOUT_MS,
  })
  if (response.errorCode !== 0) throw brokerError(response.errorCode, 'the election')
  return response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
    partitionResult.map(({ partitionId, ...result }) => ({ topic, partition: partitionId, ...result })),
  )
}

export interface Election extends TopicPartition {
  /** False if the partition needed no election. */
  readonly elected: boolean
}

export function electLeaders(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  options: BatchOptions & { readonly unclean?: boolean | undefined } = {},
): Promise<Election[]> {
  return runBatch(cluster, partitions, options, {
    async send(node, items) {
      const topics = nestByTopic(items, ({ partition }) => partition).map(({ name, ...rest }) => ({
        topic: name,
        ...rest,
      }))
      const results = await requestElections(cluster, topics, options.unclean ?? false, node)
      const byName = new Map(results.map((result) => [partitionName(result), result]))
      return ({ topic, partition }) => {
        const name = partitionName({ topic, partition })
        const result = byName.get(name)
        if (result?.errorCode === errorCode.ELECTION_NOT_NEEDED) return { topic, partition, elected: false }
        // Kafka calls these retriable, but the replica may be down for hours.
        if (result !== undefined && NO_CANDIDATE.includes(result.errorCode)) {
          const { code, message } = brokerError(result.errorCode, name, result.errorMessage)
          throw new ClientError(code, message, false)
        }
        checked(result, name)
        return { topic, partition, elected: true }
      }
    },
  })
}

export interface NewVoter {
  readonly id: number
  /** As `describeQuorum` reports it for the observer. */
  readonly directoryId: string
  readonly host: string
  readonly port: number
  /** The name of the controller listener. Default: `CONTROLLER`. */
  readonly listener?: string
}

/** Promotes an observer of the quorum to voter. */
export async function addVoter(cluster: Cluster, voter: NewVoter): Promise<void> {
  const response = await cluster.request(null, addRaftVoter, {
    clusterId: null,
    timeoutMs: TIMEOUT_MS,
    voterId: voter.id,
    voterDirectoryId: voter.directoryId,
    listeners: [{ name: voter.listener ?? 'CONTROLLER', host: voter.host, port: voter.port }],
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
  return checked(response, `broker ${brokerId}`).results
}
