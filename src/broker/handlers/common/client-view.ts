/**
 * The cluster as a client sees it through its listener.
 *
 * A listener without an advertised address returns the address that the client connected to, which is known to work.
 */
import { CLUSTER_NAME } from '../../../coordination/acls/acl.ts'
import { authorizedOperations } from '../../../coordination/authorized-operations.ts'
import type { MetadataView } from '../../../coordination/metadata/describe/describe-metadata.ts'
import { type EndpointView, isReachable } from '../../../coordination/metadata/describe/endpoint.ts'
import type { Permissions } from '../../security/authorizer.ts'
import type { Call } from './handler.ts'

type Caller = Pick<Call<never>, 'broker' | 'connection'>

const NO_CONTROLLER = -1

/**
 * The broker for admin requests: the active controller, or any broker, which forwards them. It must be in the response's broker
 * list, which omits brokers in controlled shutdown; otherwise kafkajs fails.
 */
function controllerFor({ broker: { quorum } }: Call<never>, view: EndpointView): number {
  const { image, status } = quorum
  if (isReachable(image, status.leaderId, view)) return status.leaderId
  if (isReachable(image, view.nodeId, view)) return view.nodeId
  for (const id of image.brokers.keys()) if (isReachable(image, id, view)) return id
  return NO_CONTROLLER
}

function connectedAddress({ broker, connection: { socket } }: Caller): EndpointView['dialled'] {
  const isFromDockerHost = broker.config.hostGateways.includes(socket.remoteAddress)
  return { host: isFromDockerHost ? 'localhost' : socket.localAddress, port: socket.localPort }
}

export function endpointView(call: Caller): EndpointView {
  const { broker, connection } = call
  const { listenerName } = connection
  const advertised = broker.config.advertised.has(listenerName)
  return {
    nodeId: broker.config.nodeId,
    listenerName,
    dialled: advertised ? null : connectedAddress(call),
    sharedAddress: connection.sharedAddress,
  }
}

/** `isListing` keeps the topics that the client may not describe out of the audit log: it did not name them. */
export function clientView(call: Call<never>, permissions: Permissions, isListing = false): MetadataView {
  const view = endpointView(call)
  const mayDescribeCluster = permissions.allows('DESCRIBE', 'Cluster', CLUSTER_NAME)
  return {
    ...view,
    clusterId: call.broker.quorum.clusterId,
    controllerId: controllerFor(call, view),
    mayDescribe: (topic) =>
      isListing
        ? permissions.allows('DESCRIBE', 'Topic', topic)
        : permissions.authorize('DESCRIBE', 'Topic', topic),
    topicOperations: (topic) =>
      authorizedOperations('Topic', (operation) => permissions.allows(operation, 'Topic', topic)),
    clusterOperations: authorizedOperations(
      'Cluster',
      (operation) => mayDescribeCluster && permissions.allows(operation, 'Cluster', CLUSTER_NAME),
    ),
  }
}
