/**
 * The cluster as a client sees it through its listener.
 *
 * A listener without an advertised address returns the address that the client connected to, which is known to work.
 */
import type { MetadataView } from '../../../coordination/metadata/describe/describe-metadata.ts'
import { type EndpointView, isReachable } from '../../../coordination/metadata/describe/endpoint.ts'
import type { Call } from './handler.ts'

/** Bit sets of all operations on each resource type, by Kafka's ACL operation codes (KIP-430). */
export const allOperations = { topic: 3_576, cluster: 8_096, group: 3_400 } as const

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

function connectedAddress({ broker, connection: { socket } }: Call<never>): EndpointView['dialled'] {
  const isFromDockerHost = broker.config.hostGateways.includes(socket.remoteAddress)
  return { host: isFromDockerHost ? 'localhost' : socket.localAddress, port: socket.localPort }
}

export function clientView(call: Call<never>): MetadataView {
  const { broker, connection } = call
  const { listenerName } = connection
  const advertised = broker.config.advertised.has(listenerName)
  const view = {
    nodeId: broker.config.nodeId,
    listenerName,
    dialled: advertised ? null : connectedAddress(call),
  }
  return {
    ...view,
    clusterId: broker.quorum.clusterId,
    controllerId: controllerFor(call, view),
    mayDescribe: () => true,
    topicOperations: () => allOperations.topic,
    clusterOperations: allOperations.cluster,
  }
}
