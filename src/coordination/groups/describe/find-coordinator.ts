/**
 * FindCoordinator, versions 0–6: the coordinator of a group, a transactional id or a share partition.
 *
 * The coordinator is the leader of the key's partition of an internal topic. If the topic is missing or the
 * partition has no leader, the client gets COORDINATOR_NOT_AVAILABLE and retries. The handler creates the
 * topic.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  FindCoordinatorRequest,
  FindCoordinatorResponseInput,
} from '../../../protocol/messages/find-coordinator.ts'
import { coordinatorPartition } from '../../coordinator-partition.ts'
import { clientEndpoint, type EndpointView, isReachable } from '../../metadata/describe/endpoint.ts'
import { type MetadataImage, topicByName } from '../../metadata/image/image.ts'

/** The protocol's key types. */
export const coordinatorKind = { group: 0, transaction: 1, share: 2 } as const

/** KIP-699. */
export const FIRST_VERSION_WITH_MANY_KEYS = 4

/** `group:topicId:partition`. The group id may contain colons. */
const SHARE_PARTITION_KEY = /^.+:[\w-]{22}:-?\d{1,10}$/s

/** Returns undefined for an unknown key type. */
export function coordinatorTopic(kind: number): string | undefined {
  switch (kind) {
    case coordinatorKind.group:
      return '__consumer_offsets'
    case coordinatorKind.transaction:
      return '__transaction_state'
    case coordinatorKind.share:
      return '__share_group_state'
    default:
      return undefined
  }
}

interface CoordinatorResult {
  readonly key: string
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** `keyError` returns an error code for a key that the client may not look up, and 0 otherwise. */
export function findCoordinator(
  image: MetadataImage,
  request: FindCoordinatorRequest,
  apiVersion: number,
  view: EndpointView,
  keyError: (key: string) => number = () => 0,
): FindCoordinatorResponseInput {
  return toResponse(request, apiVersion, (key) => {
    const code = keyError(key)
    return code === 0 ? coordinatorOf(image, request.keyType, key, view) : noCoordinator(key, code)
  })
}

/** Fails every key. */
export function findCoordinatorError(
  request: FindCoordinatorRequest,
  apiVersion: number,
  code: number,
  errorMessage: string,
): FindCoordinatorResponseInput {
  return toResponse(request, apiVersion, (key) => ({ ...noCoordinator(key, code), errorMessage }))
}

function toResponse(
  request: FindCoordinatorRequest,
  apiVersion: number,
  resultOf: (key: string) => CoordinatorResult,
): FindCoordinatorResponseInput {
  const found = (apiVersion < FIRST_VERSION_WITH_MANY_KEYS ? [request.key] : request.coordinatorKeys).map(
    resultOf,
  )
  const [first] = found
  if (apiVersion >= FIRST_VERSION_WITH_MANY_KEYS || first === undefined)
    return { throttleTimeMs: 0, coordinators: found }
  const { key: _, ...only } = first
  return { throttleTimeMs: 0, ...only }
}

function coordinatorOf(
  image: MetadataImage,
  kind: number,
  key: string,
  view: EndpointView,
): CoordinatorResult {
  const name = coordinatorTopic(kind)
  if (name === undefined) return noCoordinator(key, errorCode.INVALID_REQUEST)
  if (kind === coordinatorKind.share && !SHARE_PARTITION_KEY.test(key)) {
    return noCoordinator(key, errorCode.INVALID_REQUEST)
  }
  const topic = topicByName(image, name)
  if (topic === undefined || topic.partitions.size === 0) {
    return noCoordinator(key, errorCode.COORDINATOR_NOT_AVAILABLE)
  }
  const partition = topic.partitions.get(coordinatorPartition(key, topic.partitions.size))
  const leader = partition === undefined ? undefined : image.brokers.get(partition.leader)
  const endpoint = leader === undefined ? undefined : clientEndpoint(leader, view)
  if (leader === undefined || endpoint === undefined || !isReachable(image, leader.id, view)) {
    return noCoordinator(key, errorCode.COORDINATOR_NOT_AVAILABLE)
  }
  return { key, nodeId: leader.id, ...endpoint, errorCode: 0, errorMessage: null }
}

function noCoordinator(key: string, code: number): CoordinatorResult {
  return { key, nodeId: -1, host: '', port: -1, errorCode: code, errorMessage: null }
}
