/**
 * UnregisterBroker: removes the registration of a decommissioned broker (KIP-500).
 *
 * Its replicas stay assigned until they are reassigned. Its `cordoned.log.dirs` config is deleted, so that a
 * later broker with the same id can receive replicas.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  UnregisterBrokerRequest,
  UnregisterBrokerResponseInput,
} from '../../../protocol/messages/unregister-broker.ts'
import { configResourceType } from '../../configs/definition.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { configsOf, type MetadataImage } from '../image/image.ts'
import { electionRecords, nothingLost } from '../partitions/elections.ts'
import type { MetadataRecord } from '../record.ts'

const CORDON = 'cordoned.log.dirs'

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
      ...uncordonRecords(image, broker.id),
      ...electionRecords(without, node, { broker: broker.id, isNewIncarnation: false, lossOf: nothingLost }),
    ],
    reply: { throttleTimeMs: 0, errorCode: 0, errorMessage: null },
  }
}

function uncordonRecords(image: MetadataImage, brokerId: number): MetadataRecord[] {
  const resource = { type: configResourceType.broker, name: String(brokerId) }
  if (configsOf(image, resource).get(CORDON) === undefined) return []
  const value = { resourceType: resource.type, resourceName: resource.name, name: CORDON, value: null }
  return [{ type: 'ConfigRecord', value }]
}
