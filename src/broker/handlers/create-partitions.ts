/** CreatePartitions (37), versions 0–3. Responds once every live broker serves the new partitions. */

import { markAssignedPartitions } from '../../coordination/balancer/manual-assignments.ts'
import { decideCreatePartitions } from '../../coordination/metadata/decide/create-partitions.ts'
import { createPartitions } from '../../protocol/messages/create-partitions.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { needsEachTopic } from './common/access.ts'
import { serveByController } from './common/handler.ts'

const FIRST_VERSION_WITH_QUOTA_ERROR = 3

export const createPartitionsCommand = decisionCommand(createPartitions, {
  decide: (image, request, { node, mutationQuotas, requester }, _nextOffset, apiVersion) =>
    mutationQuotas.charge(
      image,
      requester,
      apiVersion >= FIRST_VERSION_WITH_QUOTA_ERROR,
      (mutationsAvailable) =>
        markAssignedPartitions(
          image,
          request,
          decideCreatePartitions(image, request, node, mutationsAvailable),
        ),
    ),
  errorResponse: (request, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    results: request.topics.map(({ name }) => ({ name, errorCode, errorMessage })),
  }),
  timeoutMs: ({ timeoutMs }) => timeoutMs,
  awaitsAllBrokers: true,
})

export const createPartitionsHandler = serveByController(
  createPartitionsCommand,
  needsEachTopic('ALTER', 'results', createPartitionsCommand.errorResponse),
)
