/**
 * FindCoordinator (10), versions 0–6: the leader of the key's partition of `__consumer_offsets`,
 * `__transaction_state` or `__share_group_state`. The first request creates that topic.
 *
 * If the connection to the coordinator has just broken, the response waits briefly for a new leader
 * (`suspected-leaders.ts`).
 */

import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import { requestNeeds } from '../../coordination/client-profile.ts'
import {
  coordinatorKind,
  FIRST_VERSION_WITH_MANY_KEYS,
  findCoordinator as find,
  findCoordinatorError,
} from '../../coordination/groups/describe/find-coordinator.ts'
import type { SharedAddress } from '../../coordination/metadata/describe/shared-address.ts'
import { OFFSETS_TOPIC } from '../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../protocol/errors.ts'
import { SHARED_BROKER_ID } from '../../protocol/extensions/index.ts'
import {
  type FindCoordinatorResponseInput,
  findCoordinator,
} from '../../protocol/messages/find-coordinator.ts'
import { TRANSACTIONS_TOPIC } from '../coordinators/transactions/add-partitions.ts'
import { TRANSACTIONS_DISABLED } from '../coordinators/transactions/transaction-coordinators.ts'
import type { Permissions } from '../security/authorizer.ts'
import { denialCode, dependsOn, needs, needsEach } from './common/access.ts'
import {
  ensureOffsetsTopic,
  ensureShareStateTopic,
  ensureTransactionsTopic,
} from './common/auto-topic-creation.ts'
import { endpointView } from './common/client-view.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, continueAfter, serve } from './common/handler.ts'

const NO_NODE = -1
/** kafkajs refreshes its metadata if a response names a broker that it does not know. Other clients connect by the address. */
const UNKNOWN_NODE_ID = 2 ** 30

function* coordinatorsIn(response: FindCoordinatorResponseInput): Generator<number, void, void> {
  yield response.nodeId ?? NO_NODE
  for (const { nodeId } of response.coordinators ?? []) yield nodeId ?? NO_NODE
}

/** A coordinator that is moving is found too, because the requests for it wait. */
function atSharedAddress(
  response: FindCoordinatorResponseInput,
  { host, port }: SharedAddress,
  hasTopic: boolean,
): FindCoordinatorResponseInput {
  const isFound =
    !response.errorCode || (hasTopic && response.errorCode === errorCode.COORDINATOR_NOT_AVAILABLE)
  return isFound
    ? { ...response, errorCode: 0, errorMessage: null, nodeId: SHARED_BROKER_ID, host, port }
    : response
}

/** Only brokers look up a share coordinator. An unknown key type is left to the handler, which rejects it. */
function keyDenialCode(permissions: Permissions, keyType: number, key: string): number {
  if (keyType === coordinatorKind.group) return denialCode(permissions, 'DESCRIBE', 'Group', key)
  if (keyType === coordinatorKind.transaction)
    return denialCode(permissions, 'DESCRIBE', 'TransactionalId', key)
  return keyType === coordinatorKind.share
    ? denialCode(permissions, 'CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)
    : 0
}

const access: AccessTo<typeof findCoordinator> = dependsOn(({ keyType }, _permissions, apiVersion) => {
  if (apiVersion < FIRST_VERSION_WITH_MANY_KEYS)
    return needs(
      ({ key }, permissions) => keyDenialCode(permissions, keyType, key),
      errorResponses.FindCoordinator,
    )
  return needsEach({
    items: 'coordinatorKeys',
    results: 'coordinators',
    codeOf: (key, permissions) => keyDenialCode(permissions, keyType, key),
    errorResponse: errorResponses.FindCoordinator,
  })
})

export const findCoordinatorHandler = serve(findCoordinator, access, (request, call) => {
  const { broker, apiVersion } = call
  const topic = request.keyType === coordinatorKind.transaction ? TRANSACTIONS_TOPIC : OFFSETS_TOPIC
  const respond = (): void => {
    const isRedirected =
      topic === TRANSACTIONS_TOPIC &&
      requestNeeds('FindCoordinator', call).lookupRedirect &&
      broker.producerConnections.redirectsLookup(call.connection)
    const response = (): FindCoordinatorResponseInput => {
      const found = find(broker.quorum.image, request, apiVersion, endpointView(call))
      return isRedirected && !found.errorCode ? { ...found, nodeId: UNKNOWN_NODE_ID } : found
    }
    const { sharedAddress, namedNodeId } = call.connection
    if (sharedAddress && namedNodeId === null)
      call.reply(atSharedAddress(response(), sharedAddress, broker.quorum.image.topicIds.has(topic)))
    else broker.suspectedLeaders.reply(call, response, coordinatorsIn)
  }
  if (request.keyType === coordinatorKind.group) continueAfter(call, ensureOffsetsTopic(broker), respond)
  else if (request.keyType === coordinatorKind.share && broker.quorum.image.features.has('share.version'))
    continueAfter(call, ensureShareStateTopic(broker), respond)
  else if (
    request.keyType !== coordinatorKind.transaction ||
    broker.quorum.image.topicIds.has(TRANSACTIONS_TOPIC)
  )
    respond()
  else if (broker.transactions.checkEnabled()) continueAfter(call, ensureTransactionsTopic(broker), respond)
  // Clients would retry COORDINATOR_NOT_AVAILABLE until they time out, and never show the reason.
  else
    call.reply(
      findCoordinatorError(request, apiVersion, errorCode.UNSUPPORTED_VERSION, TRANSACTIONS_DISABLED),
    )
})
