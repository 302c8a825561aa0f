/**
 * DescribeQuorum (55), versions 0–2: the metadata quorum's leader, and its view of the progress of voters and
 * observers (KIP-595, KIP-836).
 */

import { errorCode } from '../../protocol/errors.ts'
import {
  type DescribeQuorumRequest,
  type DescribeQuorumResponseInput,
  describeQuorum,
} from '../../protocol/messages/describe-quorum.ts'
import { METADATA_TOPIC } from '../../storage/directories/partition-dir-names.ts'
import { parseVoters, type VoterEntry } from '../config/quorum-config.ts'
import { COMMAND_TIMEOUT_MS, type ControllerCommand } from '../controller/commands/command.ts'
import type { QuorumReplica, QuorumStatus } from '../quorum/metadata-quorum.ts'
import { needsCluster } from './common/access.ts'
import { serveByController } from './common/handler.ts'

const FIRST_VERSION_WITH_NODES = 2

type PartitionRow = DescribeQuorumResponseInput['topics'][number]['partitions'][number]

function replicaRow(replica: QuorumReplica, hasNodes: boolean): PartitionRow['currentVoters'][number] {
  return {
    replicaId: replica.id,
    ...(hasNodes && { replicaDirectoryId: replica.directoryId }),
    logEndOffset: BigInt(replica.logEndOffset),
    lastFetchTimestamp: BigInt(replica.lastResponseMs),
    lastCaughtUpTimestamp: BigInt(replica.lastCaughtUpMs),
  }
}

function buildResponse(
  request: DescribeQuorumRequest,
  status: QuorumStatus,
  configured: readonly VoterEntry[],
  apiVersion: number,
): DescribeQuorumResponseInput {
  const hasNodes = apiVersion >= FIRST_VERSION_WITH_NODES
  const rows = (replicas: readonly QuorumReplica[]) =>
    replicas.map((replica) => replicaRow(replica, hasNodes))
  const row = (topicName: string, partitionIndex: number): PartitionRow => {
    const isMetadata = topicName === METADATA_TOPIC && partitionIndex === 0
    if (!isMetadata) return unknownPartition(partitionIndex)
    return {
      partitionIndex,
      errorCode: 0,
      errorMessage: null,
      leaderId: status.leaderId,
      leaderEpoch: status.leaderEpoch,
      highWatermark: BigInt(status.highWatermark),
      currentVoters: rows(status.voters),
      observers: rows(status.observers),
    }
  }
  return {
    errorCode: 0,
    errorMessage: null,
    topics: request.topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partitionIndex }) => row(topicName, partitionIndex)),
    })),
    ...(hasNodes && {
      nodes: status.voters.map(({ id, endpoints }) => ({
        nodeId: id,
        listeners: endpointsInUse(
          endpoints,
          configured.find((voter) => voter.id === id),
        ),
      })),
    }),
  }
}

/** Nodes dial a voter at its configured address, which may have changed since the log recorded it. */
function endpointsInUse(
  logged: QuorumReplica['endpoints'],
  configured: VoterEntry | undefined,
): QuorumReplica['endpoints'] {
  if (configured === undefined) return logged
  return logged.map((endpoint, index) =>
    index === 0 ? { ...endpoint, host: configured.host, port: configured.port } : endpoint,
  )
}

function unknownPartition(partitionIndex: number): PartitionRow {
  return {
    partitionIndex,
    errorCode: errorCode.UNKNOWN_TOPIC_OR_PARTITION,
    errorMessage: 'This server does not host this topic-partition.',
    leaderId: 0,
    leaderEpoch: 0,
    highWatermark: 0n,
    currentVoters: [],
    observers: [],
  }
}

type Fields = typeof describeQuorum

export const describeQuorumCommand: ControllerCommand<
  Fields['request']['fields'],
  Fields['response']['fields']
> = {
  api: describeQuorum,
  timeoutMs: () => COMMAND_TIMEOUT_MS,
  async execute(request, { quorum, node }, apiVersion) {
    const voters = parseVoters(node.statics.get('controller.quorum.voters') ?? '')
    return buildResponse(request, quorum.status, voters.ok ? voters.value : [], apiVersion)
  },
  errorResponse: (_request, code, errorMessage) => ({ errorCode: code, errorMessage, topics: [] }),
}

export const describeQuorumHandler = serveByController(
  describeQuorumCommand,
  needsCluster('DESCRIBE', describeQuorumCommand.errorResponse),
)
