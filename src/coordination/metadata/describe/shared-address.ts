/** The view of a cluster through one address: a single broker that leads every partition and coordinates everything. */
import { errorCode } from '../../../protocol/errors.ts'
import { SHARED_BROKER_ID } from '../../../protocol/extensions/index.ts'
import type { MetadataResponseInput } from '../../../protocol/messages/metadata.ts'

export interface SharedAddress {
  readonly host: string
  readonly port: number
}

/**
 * The replicas stay, because tools read the replication factor from them, and clients accept replicas that are not listed as brokers.
 *
 * With `hidesOffline`, a partition without a leader has no error. kafkajs would discard the whole response, and the node that
 * receives the partition's requests waits for a leader.
 */
export function withSingleBroker(
  response: MetadataResponseInput,
  address: SharedAddress,
  hidesOffline: boolean,
): MetadataResponseInput {
  const topics = response.topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions?.map((partition) =>
      partition.errorCode === errorCode.LEADER_NOT_AVAILABLE && !hidesOffline
        ? partition
        : { ...partition, errorCode: errorCode.NONE, leaderId: SHARED_BROKER_ID },
    ),
  }))
  const brokers = [{ nodeId: SHARED_BROKER_ID, host: address.host, port: address.port, rack: null }]
  return { ...response, brokers, controllerId: SHARED_BROKER_ID, topics }
}
