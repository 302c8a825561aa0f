/**
 * The gateway view: a Metadata response that names one broker as the leader of every partition.
 *
 * kafkajs loses records only if a send has requests for several brokers. In this view a send is one request, so its retry is
 * complete. That broker, the client's gateway, forwards to the true leaders.
 */
import { formatAddress } from '../../../common/address.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { MetadataResponseInput } from '../../../protocol/messages/metadata.ts'
import { hasImpairment, impairmentsOf } from '../../health/impairments.ts'
import { gatewayTable, NO_GATEWAY, slotOf, withSuccessors } from '../gateway-table.ts'
import type { BrokerImage, MetadataImage } from '../image/image.ts'
import { isActive } from '../partitions/new-partition.ts'

export interface GatewayClient {
  readonly clientId: string | null
  readonly listenerName: string
}

/** The broker of the client's slot. If that is `avoidedId` or lacks the client's listener, the broker that would succeed it. */
export function chooseGateway(
  image: MetadataImage,
  { clientId, listenerName }: GatewayClient,
  avoidedId = NO_GATEWAY,
): number {
  const isReachable = (broker: BrokerImage | undefined): boolean =>
    broker !== undefined && isActive(broker) && broker.endPoints.some(({ name }) => name === listenerName)
  const isUsable = (broker: BrokerImage | undefined): boolean =>
    broker?.id !== avoidedId && isReachable(broker)
  const table = gatewayTable(image)
  const slot = slotOf(clientId)
  const brokerId = table[slot] as number
  if (isUsable(image.brokers.get(brokerId))) return brokerId

  const successorId = withSuccessors(table, image, isUsable)[slot] as number
  return isReachable(image.brokers.get(successorId)) ? successorId : NO_GATEWAY
}

/** kafkajs discards a whole response in which one partition has an error. `leaderId` replaces every leader, unless it is `NO_GATEWAY`. */
export function withoutPartitionErrors(
  response: MetadataResponseInput,
  leaderId = NO_GATEWAY,
): MetadataResponseInput {
  const leader = leaderId === NO_GATEWAY ? {} : { leaderId }
  const topics = response.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions?.map((partition) => ({
      ...partition,
      errorCode: errorCode.NONE,
      ...leader,
    })),
  }))
  return { ...response, topics }
}

export function withGateway(response: MetadataResponseInput, gatewayId: number): MetadataResponseInput {
  return gatewayId === NO_GATEWAY ? response : withoutPartitionErrors(response, gatewayId)
}

/**
 * Lists only one of the brokers that share an address, and replaces the ids of the others with its id. This protects kafkajs while
 * that address cannot be served as a shared address, as in a rolling upgrade. Health reports why (`shared-address.ts`).
 *
 * 1. Brokers 1 and 2 both advertise the address from which a kafkajs producer bootstraps. Broker 1 is its gateway.
 * 2. kafkajs uses its bootstrap connection for both, and gives it the id of the last. A later response does not correct that id.
 * 3. It finds no partition for broker 2, and the send resolves without any record.
 *
 * Whichever broker is at that address forwards the client's requests. A group's coordinator must be listed under its own id, so this
 * guesses which broker is there. It prefers a broker that is not demoted, and then the responder.
 */
export function withDistinctAddresses(
  response: MetadataResponseInput,
  image: MetadataImage,
  responderId: number,
): MetadataResponseInput {
  const { brokers = [] } = response
  const byAddress = Map.groupBy(brokers, formatAddress)
  if (byAddress.size === brokers.length) return response

  const isDemoted = (id: number): boolean => hasImpairment(impairmentsOf(image), id, 'broker-unreachable')
  const listedIds = new Map<number, number>()
  for (const sharing of byAddress.values()) {
    const ids = sharing
      .map(({ nodeId }) => nodeId)
      .sort(
        (a, b) =>
          Number(isDemoted(a)) - Number(isDemoted(b)) ||
          Number(b === responderId) - Number(a === responderId),
      )
    for (const id of ids) listedIds.set(id, ids[0] as number)
  }

  const listedIdOf = (id = -1): number => listedIds.get(id) ?? id
  const topics = response.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions?.map((partition) => ({
      ...partition,
      leaderId: listedIdOf(partition.leaderId),
    })),
  }))
  return {
    ...response,
    brokers: brokers.filter(({ nodeId }) => listedIdOf(nodeId) === nodeId),
    controllerId: listedIdOf(response.controllerId),
    topics,
  }
}
