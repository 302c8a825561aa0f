/**
 * BrokerRegistration: registers a broker incarnation, which stays fenced until a heartbeat shows that it has
 * caught up.
 *
 * The broker epoch is the offset of the registration record. A new incarnation loses the leaderships of the
 * previous one. A partition without another candidate has no leader until the broker is unfenced.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  BrokerRegistrationRequest,
  BrokerRegistrationResponseInput,
} from '../../../protocol/messages/broker-registration.ts'
import type { NodeFacts } from '../config-layers.ts'
import { cordonAtRegistration } from '../cordons.ts'
import type { MetadataDecision } from '../decision.ts'
import type { BrokerImage, MetadataImage } from '../image/image.ts'
import { lossAfterRestart } from '../partitions/data-loss.ts'
import { electionRecords } from '../partitions/elections.ts'
import type { MetadataRecord } from '../record.ts'

export interface RegisterBrokerContext extends NodeFacts {
  readonly clusterId: string
  /** Offset at which the first record of this decision will be appended. */
  readonly nextOffset: bigint
  /** Whether an incarnation of this broker has sent a heartbeat within the session timeout. */
  readonly hasLiveSession: boolean
  /** Whether the broker's static configs relax flushing (see `data-loss.ts`). */
  readonly relaxesFlushing: boolean
}

export function decideRegisterBroker(
  image: MetadataImage,
  request: BrokerRegistrationRequest,
  context: RegisterBrokerContext,
): MetadataDecision<BrokerRegistrationResponseInput> {
  const before = image.brokers.get(request.brokerId)
  const code = validationError(image, request, before, context)
  if (code !== 0) {
    return { records: [], reply: { throttleTimeMs: 0, errorCode: code, brokerEpoch: -1n } }
  }
  const isSameIncarnation = before?.incarnationId === request.incarnationId
  // A retry from the same incarnation keeps its epoch, because the first response may have been lost.
  const brokerEpoch = isSameIncarnation && before !== undefined ? before.epoch : context.nextOffset
  const cordon = cordonAtRegistration(image, request.brokerId, request.logDirs)
  const records = [
    registrationRecord(request, brokerEpoch, isSameIncarnation ? before : undefined, cordon.isCordoned),
    ...cordon.records,
    ...(isSameIncarnation ? [] : electionsAfterRestart(image, request, before, context)),
  ]
  return { records, reply: { throttleTimeMs: 0, errorCode: 0, brokerEpoch } }
}

function validationError(
  image: MetadataImage,
  request: BrokerRegistrationRequest,
  before: BrokerImage | undefined,
  context: RegisterBrokerContext,
): number {
  if (request.clusterId !== context.clusterId) return errorCode.INCONSISTENT_CLUSTER_ID
  if (request.listeners.length === 0 || request.logDirs.length === 0) return errorCode.INVALID_REGISTRATION
  const isNewIncarnation = before !== undefined && before.incarnationId !== request.incarnationId
  if (isNewIncarnation && context.hasLiveSession) return errorCode.DUPLICATE_BROKER_REGISTRATION
  const supported = new Map(request.features.map((feature) => [feature.name, feature]))
  for (const [name, level] of image.features) {
    const range = supported.get(name)
    if (range === undefined || level < range.minSupportedVersion || level > range.maxSupportedVersion) {
      return errorCode.UNSUPPORTED_VERSION
    }
  }
  return 0
}

function registrationRecord(
  request: BrokerRegistrationRequest,
  brokerEpoch: bigint,
  before: BrokerImage | undefined,
  isCordoned: boolean,
): MetadataRecord {
  return {
    type: 'RegisterBrokerRecord',
    value: {
      brokerId: request.brokerId,
      isMigratingZkBroker: false,
      incarnationId: request.incarnationId,
      brokerEpoch,
      endPoints: request.listeners.map(({ name, host, port, securityProtocol }) => ({
        name,
        host,
        port,
        securityProtocol,
      })),
      features: request.features.map(({ name, minSupportedVersion, maxSupportedVersion }) => ({
        name,
        minSupportedVersion,
        maxSupportedVersion,
      })),
      rack: request.rack,
      fenced: before?.fenced ?? true,
      inControlledShutdown: before?.inControlledShutdown ?? false,
      logDirs: request.logDirs,
      cordonedLogDirs: isCordoned ? request.logDirs : (before?.cordonedDirectories ?? null),
    },
  }
}

function electionsAfterRestart(
  image: MetadataImage,
  request: BrokerRegistrationRequest,
  before: BrokerImage | undefined,
  context: RegisterBrokerContext,
): MetadataRecord[] {
  const { brokerId } = request
  const lossOf = lossAfterRestart(image, before, { ...request, relaxesFlushing: context.relaxesFlushing })
  const brokers =
    before === undefined ? image.brokers : image.brokers.with(brokerId, { ...before, fenced: true })
  return electionRecords({ ...image, brokers }, context, { broker: brokerId, isNewIncarnation: true, lossOf })
}
