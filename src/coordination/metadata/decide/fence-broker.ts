/** Fences a broker whose session expired, which removes it from its leaderships and ISRs. */
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import type { MetadataImage } from '../image/image.ts'
import { changeRecords } from './broker-heartbeat.ts'

/** The broker incarnation whose session expired. */
export interface FenceBroker {
  readonly brokerId: number
  readonly brokerEpoch: bigint
}

/**
 * Does nothing and returns `isFenced: false` if the broker has since unregistered or registered with another
 * epoch.
 */
export function decideFenceBroker(
  image: MetadataImage,
  command: FenceBroker,
  node: NodeFacts,
): MetadataDecision<{ readonly isFenced: boolean }> {
  const broker = image.brokers.get(command.brokerId)
  if (broker === undefined || broker.epoch !== command.brokerEpoch) {
    return { records: [], reply: { isFenced: false } }
  }
  if (broker.fenced) return { records: [], reply: { isFenced: true } }
  return { records: changeRecords(image, node, broker, { fenced: 1 }), reply: { isFenced: true } }
}
