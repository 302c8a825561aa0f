/** Adjusts the Metadata and FindCoordinator responses of legacy producers while a broker drains them. */
import { clientEndpoint, type EndpointView } from '../../coordination/metadata/describe/endpoint.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import {
  type FindCoordinatorResponseInput,
  findCoordinator,
} from '../../protocol/messages/find-coordinator.ts'
import { type MetadataResponseInput, metadata } from '../../protocol/messages/metadata.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { RequestContext, RequestInterceptor } from '../requests/interceptor.ts'
import { mayBeKafkajs } from './legacy-producer.ts'
import type { LegacyProducers } from './legacy-producers.ts'

/** The newest versions that kafkajs sends. */
const METADATA_VERSION_MAX = 6
const FIND_COORDINATOR_VERSION_MAX = 2
/** The response keeps the coordinator's address, so a client that connects by address is unaffected. */
const UNKNOWN_NODE_ID = 2 ** 30

export interface SteeringSources {
  readonly clock: Clock
  readonly producers: LegacyProducers
  readonly image: () => MetadataImage
  readonly viewFor: (connection: ClientConnection) => EndpointView
}

export function metadataSteering({ clock, producers, image, viewFor }: SteeringSources): RequestInterceptor {
  const onMetadata = (body: MetadataResponseInput, { connection, clientId }: RequestContext): unknown => {
    const producer = producers.find(connection)
    producer?.onRedirected(clock.monotonicMs())
    const leaving = producers.leavingBrokers.listedFor(producer, clientId).flatMap((nodeId) => {
      const broker = image().brokers.get(nodeId)
      const endpoint = broker && clientEndpoint(broker, viewFor(connection))
      const isListed = body.brokers.some((listed) => listed.nodeId === nodeId)
      return broker === undefined || endpoint === undefined || isListed
        ? []
        : { nodeId, ...endpoint, rack: broker.rack }
    })
    return leaving.length === 0 ? body : { ...body, brokers: [...body.brokers, ...leaving] }
  }

  const onFindCoordinator = (body: FindCoordinatorResponseInput, { connection }: RequestContext): unknown => {
    const producer = producers.find(connection)
    if (producer === undefined) return body
    producer.coordinatorRequestMs = clock.monotonicMs()
    if (producer.redirect !== 'lookup' || body.errorCode !== 0) return body
    producer.onRedirected(producer.coordinatorRequestMs)
    return { ...body, nodeId: UNKNOWN_NODE_ID }
  }

  return {
    onResponse(body, context) {
      const { api, apiVersion, connection } = context
      if (connection.sharedAddress) return body
      if (api.key === metadata.key && apiVersion <= METADATA_VERSION_MAX && mayBeKafkajs(connection))
        return onMetadata(body as MetadataResponseInput, context)
      if (api.key === findCoordinator.key && apiVersion <= FIND_COORDINATOR_VERSION_MAX)
        return onFindCoordinator(body as FindCoordinatorResponseInput, context)
      return body
    },
  }
}
