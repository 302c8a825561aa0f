/**
 * Resolves the address that a broker advertises to the clients of one listener.
 *
 * This is normally the registered endpoint. A node without an advertised address returns, for itself, the
 * address that the client connected to.
 */
import type { BrokerImage, MetadataImage } from '../image/image.ts'
import { isActive } from '../partitions/new-partition.ts'

export interface EndpointView {
  /** The node that handles the request. */
  readonly nodeId: number
  /** The listener that received the request. Clients are directed to the same listener on other brokers. */
  readonly listenerName: string
  /** The address that the client connected to, if this listener has no advertised address. Otherwise null. */
  readonly dialled: { readonly host: string; readonly port: number } | null
  /** Set if the client reaches every broker at this address. */
  readonly sharedAddress?: { readonly host: string; readonly port: number } | null | undefined
}

/** Returns undefined if the broker does not have the listener. */
export function clientEndpoint(
  broker: BrokerImage,
  view: EndpointView,
): { readonly host: string; readonly port: number } | undefined {
  if (view.sharedAddress) return { host: view.sharedAddress.host, port: view.sharedAddress.port }
  if (view.dialled !== null && broker.id === view.nodeId) return view.dialled
  const endPoint = broker.endPoints.find(({ name }) => name === view.listenerName)
  if (endPoint === undefined) return undefined
  // A broker registers a wildcard only if the voter list has one, which works only with all nodes on one machine.
  const isOnThisMachine = endPoint.host === '0.0.0.0' || endPoint.host === '::'
  return {
    host: isOnThisMachine && view.dialled !== null ? view.dialled.host : endPoint.host,
    port: endPoint.port,
  }
}

/** Whether the broker is active and has the listener. */
export function isReachable(image: MetadataImage, id: number, view: EndpointView): boolean {
  const broker = image.brokers.get(id)
  return broker !== undefined && isActive(broker) && clientEndpoint(broker, view) !== undefined
}
