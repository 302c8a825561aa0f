/**
 * UnregisterBroker: removes the registration of a decommissioned broker (KIP-500).
 *
 * Its replicas stay assigned until they are reassigned. A later broker with the same id can receive replicas, unless it is
 * this one again (`cordons.ts`).
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  UnregisterBrokerRequest,
  UnregisterBrokerResponseInput,
} from '../../../protocol/messages/unregister-broker.ts'
import type { NodeFacts } from '../config-layers.ts'
import { removalRecords } from '../cordons.ts'
import type { MetadataDecision } from '../decision.ts'
import type { MetadataImage } from '../image/image.ts'
import { electionRecords, nothingLost } from '../partitions/elections.ts'

export function decideUnregisterBroker(
  image: MetadataImage,
  request: UnregisterBrokerRequest,
  node: NodeFacts,
): MetadataDecision<UnregisterBrokerResponseInput> {
  const broker = image.brokers.get(request.brokerId)
  if (broker === undefined) {
    const errorMessage = `Broker ID ${request.brokerId} is not currently registered`
    const reply = { throttleTimeMs: 0, errorCode: errorCode.BROKER_ID_NOT_REGISTERED, errorMessage }
    return { records: [], reply }
  }
  const without = { ...image, brokers: image.brokers.without(broker.id) }
  return {
    records: [
      {
        type: 'UnregisterBrokerRecord',
        value: { brokerId: broker.id, brokerEpoch: broker.epoch },
      },
      ...removalRecords(image, broker),
      ...electionRecords(without, node, { broker: broker.id, isNewIncarnation: false, lossOf: nothingLost }),
    ],
    reply: { throttleTimeMs: 0, errorCode: 0, errorMessage: null },
  }
}
