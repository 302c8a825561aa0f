/**
 * BrokerHeartbeat: unfences a broker, fences it on request, or runs its controlled shutdown.
 *
 * A broker is unfenced once it has applied the metadata log up to its own registration, unless that log
 * has stalled since. In a controlled shutdown, its leaderships move first and a later heartbeat permits it to
 * stop. The heartbeat also reports cordoned log directories. `fence-broker.ts` handles expired sessions.
 */

import { errorCode } from '../../../protocol/errors.ts'
import type {
  BrokerHeartbeatRequest,
  BrokerHeartbeatResponseInput,
} from '../../../protocol/messages/broker-heartbeat.ts'
import { hasImpairment, impairmentsOf } from '../../health/impairments.ts'
import type { NodeFacts } from '../config-layers.ts'
import { isCordonedByConfig } from '../cordons.ts'
import type { MetadataDecision } from '../decision.ts'
import type { BrokerImage, MetadataImage } from '../image/image.ts'
import { electionRecords, nothingLost } from '../partitions/elections.ts'
import { isActive } from '../partitions/new-partition.ts'
import type { MetadataRecord } from '../record.ts'

type Decision = MetadataDecision<BrokerHeartbeatResponseInput>

const FENCE = 1
const UNFENCE = -1
const UNCHANGED = 0
const ENTERS_SHUTDOWN = 1
/** 4.3-IV0 */
const FIRST_METADATA_VERSION_WITH_CORDONS = 30

export function decideBrokerHeartbeat(
  image: MetadataImage,
  request: BrokerHeartbeatRequest,
  node: NodeFacts,
): Decision {
  const broker = image.brokers.get(request.brokerId)
  if (broker === undefined) return rejected(errorCode.BROKER_ID_NOT_REGISTERED)
  if (broker.epoch !== request.brokerEpoch) return rejected(errorCode.STALE_BROKER_EPOCH)
  const decision = decideBrokerState(image, request, node, broker)
  const cordon = cordonRecords(image, request, broker)
  return { ...decision, records: [...decision.records, ...cordon] }
}

/** Returns a record if the set of cordoned log directories changed (KIP-1066). */
function cordonRecords(
  image: MetadataImage,
  request: BrokerHeartbeatRequest,
  broker: BrokerImage,
): MetadataRecord[] {
  const cordonedLogDirs = isCordonedByConfig(image, broker.id) ? broker.directories : request.cordonedLogDirs
  if (cordonedLogDirs === null || !supportsCordoning(image)) return []
  const before = new Set(broker.cordonedDirectories)
  if (cordonedLogDirs.length === before.size && cordonedLogDirs.every((id) => before.has(id))) return []
  return [registrationChange(broker, { cordonedLogDirs })]
}

function supportsCordoning(image: MetadataImage): boolean {
  return (image.features.get('metadata.version') ?? 0) >= FIRST_METADATA_VERSION_WITH_CORDONS
}

/** Decides the broker's next state: active, fenced or in controlled shutdown. */
function decideBrokerState(
  image: MetadataImage,
  request: BrokerHeartbeatRequest,
  node: NodeFacts,
  broker: BrokerImage,
): Decision {
  const isCaughtUp = request.currentMetadataOffset >= broker.epoch
  if (request.wantShutDown) return shutDown(image, node, broker, isCaughtUp)
  if (request.wantFence) {
    const records = broker.fenced ? [] : changeRecords(image, node, broker, { fenced: FENCE })
    return accepted(records, { isCaughtUp, isFenced: true, shouldShutDown: false })
  }
  if (!broker.fenced) return accepted([], { isCaughtUp, isFenced: false, shouldShutDown: false })
  if (!isCaughtUp || hasImpairment(impairmentsOf(image), broker.id, 'metadata-stalled'))
    return accepted([], { isCaughtUp: false, isFenced: true, shouldShutDown: false })
  const records = changeRecords(image, node, broker, { fenced: UNFENCE })
  return accepted(records, { isCaughtUp, isFenced: false, shouldShutDown: false })
}

function shutDown(image: MetadataImage, node: NodeFacts, broker: BrokerImage, isCaughtUp: boolean): Decision {
  if (broker.fenced) return accepted([], { isCaughtUp, isFenced: true, shouldShutDown: true })
  const leads = (image.loads.get(broker.id)?.leaders ?? 0) > 0
  const hasActivePeer = [...image.brokers.values()].some((other) => other.id !== broker.id && isActive(other))
  if (!broker.inControlledShutdown && leads && hasActivePeer) {
    const records = changeRecords(image, node, broker, { inControlledShutdown: ENTERS_SHUTDOWN })
    return accepted(records, { isCaughtUp, isFenced: false, shouldShutDown: false })
  }
  // No remaining leadership can move to another broker, so fence the broker and let it stop.
  const records = changeRecords(image, node, broker, { fenced: FENCE })
  return accepted(records, { isCaughtUp, isFenced: true, shouldShutDown: true })
}

interface Change {
  readonly fenced?: number
  readonly inControlledShutdown?: number
}

/** Returns the registration change and the partition changes that follow from it. */
export function changeRecords(
  image: MetadataImage,
  node: NodeFacts,
  broker: BrokerImage,
  change: Change,
): MetadataRecord[] {
  const fenced = change.fenced ?? UNCHANGED
  const inControlledShutdown = change.inControlledShutdown ?? UNCHANGED
  const after: BrokerImage = {
    ...broker,
    fenced: fenced === UNCHANGED ? broker.fenced : fenced === FENCE,
    inControlledShutdown: inControlledShutdown === ENTERS_SHUTDOWN || broker.inControlledShutdown,
  }
  const changed = { ...image, brokers: image.brokers.with(broker.id, after) }
  return [
    registrationChange(broker, { fenced, inControlledShutdown }),
    ...electionRecords(changed, node, { broker: broker.id, isNewIncarnation: false, lossOf: nothingLost }),
  ]
}

function registrationChange(
  { id, epoch }: BrokerImage,
  change: Change & { readonly cordonedLogDirs?: readonly string[] },
): MetadataRecord {
  const { fenced = UNCHANGED, inControlledShutdown = UNCHANGED, cordonedLogDirs = null } = change
  return {
    type: 'BrokerRegistrationChangeRecord',
    value: { brokerId: id, brokerEpoch: epoch, fenced, inControlledShutdown, logDirs: [], cordonedLogDirs },
  }
}

function rejected(code: number): Decision {
  const reply = {
    throttleTimeMs: 0,
    errorCode: code,
    isCaughtUp: false,
    isFenced: true,
    shouldShutDown: false,
  }
  return { records: [], reply }
}

function accepted(
  records: readonly MetadataRecord[],
  state: { isCaughtUp: boolean; isFenced: boolean; shouldShutDown: boolean },
): Decision {
  return { records, reply: { throttleTimeMs: 0, errorCode: 0, ...state } }
}
