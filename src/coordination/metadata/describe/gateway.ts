/**
 * The gateway view: a Metadata response that names one broker as the leader of every partition.
 *
 * kafkajs loses records only if a send has requests for several brokers. In this view a send is one request, so its retry is
 * complete. That broker, the client's gateway, forwards to the true leaders.
 */
import { formatAddress } from '../../../common/address.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { MetadataResponseInput } from '../../../protocol/messages/metadata.ts'
import { type GatewayMark, gatewayMarkOf, hasFlag, isCreatedManually } from '../../balancer/marks.ts'
import { javaHashCode } from '../../coordinator-partition.ts'
import { hasImpairment, hasReplicaImpairment, impairmentsOf } from '../../health/impairments.ts'
import type { MetadataImage } from '../image/image.ts'
import { isActive } from '../partitions/new-partition.ts'

export const NO_GATEWAY = -1

export interface GatewayClient {
  readonly clientId: string | null
  readonly listenerName: string
  /** Those that its Metadata request names. kafkajs names all that it has used, in a random order. */
  readonly topics?: readonly string[]
}

/** MurmurHash3's finalizer, so that similar client ids get unrelated scores. */
function score(clientHash: number, brokerId: number): number {
  let hash = clientHash ^ Math.imul(brokerId, 0x9e3779b1)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

/** The client's topics that the balancer places, with the gateways that it has chosen. */
export function placedTopics(
  image: MetadataImage,
  topics: readonly string[],
): { readonly name: string; readonly mark: GatewayMark | null }[] {
  if (!hasFlag(image, 'topic-gateways')) return []
  return topics.flatMap((name) => {
    const topicId = image.topicIds.get(name)
    if (topicId === undefined) return { name, mark: null }
    return isCreatedManually(image, topicId) ? [] : { name, mark: gatewayMarkOf(image, topicId) }
  })
}

/**
 * The topic whose clients share this client's gateway, to which the leaders then come (`balancer/gathering.ts`). Null if its id decides.
 *
 * All clients rank topics alike, so no two follow each other's topics in a circle.
 */
function decidingTopic(
  image: MetadataImage,
  topics: readonly string[],
): ReturnType<typeof placedTopics>[number] | null {
  const placed = placedTopics(image, topics)
  if (placed.some(({ mark }) => mark?.kind === 'spread')) return null
  const marked = placed.filter(({ mark }) => mark !== null)
  const [first = null] = (marked.length > 0 ? marked : placed).sort((a, b) => (a.name < b.name ? -1 : 1))
  return first
}

/** The brokers that may be a gateway. An impaired broker, or `avoidedId`, is the last resort. */
export function gatewayCandidates(
  image: MetadataImage,
  listenerName: string,
  avoidedId = NO_GATEWAY,
): number[] {
  const impairments = impairmentsOf(image)
  const usable = [...image.brokers.values()]
    .filter((broker) => isActive(broker) && broker.endPoints.some(({ name }) => name === listenerName))
    .map(({ id }) => id)
  const healthy = usable.filter((id) => id !== avoidedId && !hasReplicaImpairment(impairments, id))
  return healthy.length > 0 ? healthy : usable
}

/**
 * Takes the broker that the balancer has chosen for the topic, and otherwise chooses by rendezvous hashing: all brokers agree, and a
 * broker that leaves moves only its own clients. The client's address is not part of the hash, because each broker may see another one.
 */
export function chooseGateway(
  image: MetadataImage,
  { clientId, listenerName, topics = [] }: GatewayClient,
  avoidedId = NO_GATEWAY,
): number {
  const candidates = gatewayCandidates(image, listenerName, avoidedId)
  const topic = decidingTopic(image, topics)
  if (topic?.mark?.kind === 'broker' && candidates.includes(topic.mark.id)) return topic.mark.id

  const hash = javaHashCode(topic?.name ?? clientId ?? '')
  const [best] = candidates.sort((a, b) => score(hash, b) - score(hash, a))
  return best ?? NO_GATEWAY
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
