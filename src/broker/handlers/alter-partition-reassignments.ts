/** AlterPartitionReassignments (45), versions 0–1: starts or cancels reassignments (KIP-455). */

import { markReassignments } from '../../coordination/balancer/manual-assignments.ts'
import { throttleRecords } from '../../coordination/balancer/reassignment-throttles.ts'
import { decideAlterPartitionReassignments } from '../../coordination/metadata/decide/alter-partition-reassignments.ts'
import { readThrottle, writeThrottle } from '../../protocol/extensions/admin-tags.ts'
import { computedAssignmentTag } from '../../protocol/extensions/index.ts'
import { alterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { hasTag } from '../../protocol/schema/field.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { needsCluster } from './common/access.ts'
import { serveByController } from './common/handler.ts'

export const alterPartitionReassignmentsCommand = decisionCommand(alterPartitionReassignments, {
  decide(image, request, { node }) {
    const isComputed = hasTag(request._unknownTaggedFields, computedAssignmentTag.tag)
    const decision = decideAlterPartitionReassignments(image, request, node)
    const { records, reply } = markReassignments(image, request, isComputed, decision)

    const rate = readThrottle(request._unknownTaggedFields)
    return {
      records: [...throttleRecords(image, request, reply, rate), ...records],
      // Kafka ignores the throttle. The echo tells the client that this cluster obeys it.
      reply: rate === null ? reply : { ...reply, _unknownTaggedFields: [writeThrottle(rate)] },
    }
  },
  errorResponse: (_request, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    errorCode,
    errorMessage,
    responses: [],
  }),
  timeoutMs: ({ timeoutMs }) => timeoutMs,
  awaitsAllBrokers: true,
})

export const alterPartitionReassignmentsHandler = serveByController(
  alterPartitionReassignmentsCommand,
  needsCluster('ALTER', alterPartitionReassignmentsCommand.errorResponse),
)
