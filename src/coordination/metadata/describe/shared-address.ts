/** The view of a cluster through one address: a single broker that leads every partition and coordinates everything. */

import { formatAddress } from '../../../common/address.ts'
import { assert } from '../../../common/assert.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { SHARED_BROKER_ID } from '../../../protocol/extensions/index.ts'
import type { MetadataResponseInput } from '../../../protocol/messages/metadata.ts'
import { hasImpairment, impairmentsOf } from '../../health/impairments.ts'
import type { MetadataImage } from '../image/image.ts'

export interface SharedAddress {
  readonly host: string
  readonly port: number
}

/** What a node's config adds to the metadata. */
export interface ListenerFacts {
  readonly interBrokerListener: string
  /** The advertised endpoint of `shared.listener.name`. */
  readonly sharedListener: (SharedAddress & { readonly name: string }) | null
}

/**
 * The shared address of a listener: the declared one, or the one that all of several brokers advertise there, unless they replicate
 * through it. Fenced brokers count, so the result does not change while nodes are down. All must agree, because a new broker may
 * have the address of one that it has replaced.
 */
export function listenerAddress(
  image: MetadataImage,
  node: ListenerFacts,
  listenerName: string,
): SharedAddress | null {
  if (listenerName === node.sharedListener?.name) return node.sharedListener
  if (listenerName === node.interBrokerListener) return null
  const [first, ...others] = [...image.brokers.values()].flatMap(({ endPoints }) =>
    endPoints.filter(({ name }) => name === listenerName),
  )
  const isCommon =
    others.length > 0 && others.every(({ host, port }) => host === first?.host && port === first.port)
  return isCommon ? (first ?? null) : null
}

/** The controller has demoted one end of each broken link. That broker cannot forward to every leader, and the others can. */
export function hasBrokenLink(image: MetadataImage, brokerId: number): boolean {
  return hasImpairment(impairmentsOf(image), brokerId, 'broker-unreachable')
}

/** One sentence for each address that several running brokers advertise, but at which they do not appear as one. */
export function addressProblems(image: MetadataImage, node: ListenerFacts): string[] {
  const obstacleOn = (listenerName: string): string | null => {
    if (listenerName === node.interBrokerListener)
      return 'they replicate through that listener; give each its own address there, and set shared.address'
    const isShared = listenerAddress(image, node, listenerName) !== null
    return isShared
      ? null
      : 'other brokers advertise other addresses there; give all the same, or each its own'
  }

  const advertised = [...image.brokers.values()]
    .filter(({ fenced }) => !fenced)
    .flatMap(({ id, endPoints }) => endPoints.map((endPoint) => ({ id, ...endPoint })))
  const byAddress = Map.groupBy(advertised, (one) => `${formatAddress(one)} on the listener ${one.name}`)
  return [...byAddress].flatMap(([address, sharing]) => {
    const [first] = sharing
    assert(first !== undefined, 'an address has a broker that advertises it')
    const obstacle = sharing.length > 1 ? obstacleOn(first.name) : null
    if (obstacle === null) return []
    const ids = sharing.map(({ id }) => id).sort((a, b) => a - b)
    return [
      `Brokers ${ids.join(', ')} all advertise ${address}, and cannot appear as one broker: ${obstacle}.`,
    ]
  })
}

/**
 * The replicas stay, because tools read the replication factor from them, and clients accept replicas that are not listed as brokers.
 *
 * A partition without a leader has no error. kafkajs would discard the whole response, and the node that
 * receives the partition's requests waits for a leader.
 *
 * An alias is a further broker id at the same address, which leads nothing.
 */
export function withSingleBroker(
  response: MetadataResponseInput,
  address: SharedAddress,
  aliasCount: number,
): MetadataResponseInput {
  const topics = response.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions?.map((partition) => ({
      ...partition,
      errorCode: errorCode.NONE,
      leaderId: SHARED_BROKER_ID,
      // A client would fence this broker with the epoch of a true leader.
      leaderEpoch: -1,
    })),
  }))
  const { host, port } = address
  const brokers = Array.from({ length: 1 + aliasCount }, (_, index) => ({
    nodeId: SHARED_BROKER_ID + index,
    host,
    port,
    rack: null,
  }))
  return { ...response, brokers, controllerId: SHARED_BROKER_ID, topics }
}
