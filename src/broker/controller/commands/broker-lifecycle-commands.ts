/**
 * The requests that a broker sends to the controller about itself: registration, heartbeats, the directories
 * of its replicas, and producer id blocks.
 */

import { decideAllocateProducerIds } from '../../../coordination/metadata/decide/allocate-producer-ids.ts'
import { decideAssignReplicasToDirs } from '../../../coordination/metadata/decide/assign-replicas-to-dirs.ts'
import { decideBrokerHeartbeat } from '../../../coordination/metadata/decide/broker-heartbeat.ts'
import { decideRegisterBroker } from '../../../coordination/metadata/decide/register-broker.ts'
import { declaredHost, hostCount, hostsOf } from '../../../coordination/metadata/hosts.ts'
import { defaultMinIsrRecords } from '../../../coordination/metadata/replication-defaults.ts'
import { allocateProducerIds } from '../../../protocol/messages/allocate-producer-ids.ts'
import { assignReplicasToDirs } from '../../../protocol/messages/assign-replicas-to-dirs.ts'
import { brokerHeartbeat } from '../../../protocol/messages/broker-heartbeat.ts'
import { brokerRegistration } from '../../../protocol/messages/broker-registration.ts'
import { PRIVATE_TAGS } from '../../../protocol/private-tags.ts'
import { writeTaggedInt64 } from '../../../protocol/tagged-int64.ts'
import { readBrokerReport, readRelaxedFlush } from './broker-tags.ts'
import { decisionCommand } from './command.ts'

/** Short, because the broker retries. */
const TIMEOUT_MS = 2_000
/** A broker that is shutting down does not wait long for an unreachable controller. */
const SHUTDOWN_TIMEOUT_MS = 500

const registrationDecision = decisionCommand(brokerRegistration, {
  decide: (image, request, { quorum, node, hasLiveSession }, nextOffset) => {
    const { records, reply } = decideRegisterBroker(image, request, {
      ...node,
      clusterId: quorum.clusterId,
      nextOffset: BigInt(nextOffset),
      hasLiveSession: hasLiveSession(request.brokerId),
      relaxesFlushing: readRelaxedFlush(request._unknownTaggedFields),
    })
    const isNew = reply.errorCode === 0 && !image.brokers.has(request.brokerId)
    const hostId = declaredHost(request.features)
    const addsHost = isNew && ![...hostsOf(image).values()].some((known) => known === hostId)
    const defaults = addsHost ? defaultMinIsrRecords(image, node, hostCount(image) + 1) : []
    return { records: [...records, ...defaults], reply }
  },
  errorResponse: (_request, errorCode) => ({ throttleTimeMs: 0, errorCode, brokerEpoch: -1n }),
  timeoutMs: () => TIMEOUT_MS,
  awaitsAllBrokers: false,
})

/** BrokerRegistration (62). A successful registration starts the broker's session. */
export const brokerRegistrationCommand: typeof registrationDecision = {
  ...registrationDecision,
  async execute(request, context, apiVersion) {
    const reply = await registrationDecision.execute(request, context, apiVersion)
    if (reply.errorCode === 0) context.renewSession(request.brokerId, reply.brokerEpoch ?? -1n)
    return reply
  },
}

const heartbeatDecision = decisionCommand(brokerHeartbeat, {
  decide(image, request, { node }, nextOffset) {
    const decision = decideBrokerHeartbeat(image, request, node)
    return {
      ...decision,
      reply: {
        ...decision.reply,
        _unknownTaggedFields: writeTaggedInt64(PRIVATE_TAGS.brokerHeartbeatResponse.leaseOffset, nextOffset),
      },
    }
  },
  errorResponse: (_request, errorCode) => ({ throttleTimeMs: 0, errorCode, shouldShutDown: false }),
  timeoutMs: ({ wantShutDown }) => (wantShutDown ? SHUTDOWN_TIMEOUT_MS : TIMEOUT_MS),
  awaitsAllBrokers: false,
})

/**
 * BrokerHeartbeat (63). A heartbeat with the current broker epoch renews the session and delivers the broker's
 * report without waiting for the commit.
 */
export const brokerHeartbeatCommand: typeof heartbeatDecision = {
  ...heartbeatDecision,
  execute(request, context, apiVersion) {
    const { brokerId, brokerEpoch } = request
    const known = context.quorum.image.brokers.get(brokerId)
    if (known?.epoch === brokerEpoch && !request.wantShutDown) {
      context.renewSession(brokerId, brokerEpoch)
      const report = readBrokerReport(request._unknownTaggedFields)
      if (report !== null) context.onBrokerReport(brokerId, brokerEpoch, report)
    }
    return heartbeatDecision.execute(request, context, apiVersion)
  },
}

/** AssignReplicasToDirs (73). */
export const assignReplicasToDirsCommand = decisionCommand(assignReplicasToDirs, {
  decide: decideAssignReplicasToDirs,
  errorResponse: (_request, errorCode) => ({ throttleTimeMs: 0, errorCode, directories: [] }),
  timeoutMs: () => TIMEOUT_MS,
  awaitsAllBrokers: false,
})

/** AllocateProducerIds (67). */
export const allocateProducerIdsCommand = decisionCommand(allocateProducerIds, {
  decide: decideAllocateProducerIds,
  errorResponse: (_request, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    producerIdStart: 0n,
    producerIdLen: 0,
  }),
  timeoutMs: () => TIMEOUT_MS,
  awaitsAllBrokers: false,
})
