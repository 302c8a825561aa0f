/** The view of a cluster through one address: a single broker that leads every partition and coordinates everything. */
import { formatAddress } from '../../../common/address.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { SHARED_BROKER_ID } from '../../../protocol/extensions/index.ts'
import type { MetadataResponseInput } from '../../../protocol/messages/metadata.ts'
import type { MetadataImage } from '../image/image.ts'

export interface SharedAddress {
  readonly host: string
  readonly port: number
}

/**
 * Brokers that are down count too, so that the view does not change in a failure. If only some brokers have the same address, that
 * is a mistake, which the usual view lets tools report.
 */
export function sharesAddress(image: MetadataImage, listenerName: string): boolean {
  const addresses = [...image.brokers.values()].flatMap(({ endPoints }) =>
    endPoints.filter(({ name }) => name === listenerName).map(formatAddress),
  )
  return addresses.length > 1 && new Set(addresses).size === 1
}

/**
 * A partition without a leader has no error, because the node that receives its requests waits for one. The replicas stay, because
 * tools read the replication factor from them, and clients accept replicas that are not listed as brokers.
 */
export function withSingleBroker(
  response: MetadataResponseInput,
  address: SharedAddress,
): MetadataResponseInput {
  const topics = response.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions?.map((partition) => ({
      ...partition,
      errorCode: errorCode.NONE,
      leaderId: SHARED_BROKER_ID,
    })),
  }))
  const brokers = [{ nodeId: SHARED_BROKER_ID, host: address.host, port: address.port, rack: null }]
  return { ...response, brokers, controllerId: SHARED_BROKER_ID, topics }
}
