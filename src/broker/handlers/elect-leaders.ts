/**
 * ElectLeaders (43), versions 0–2: preferred or unclean leader elections, run by the active controller
 * (KIP-460).
 */

import { decideElectLeaders } from '../../coordination/metadata/decide/elect-leaders.ts'
import { electLeaders } from '../../protocol/messages/elect-leaders.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { needsCluster } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { serveByController } from './common/handler.ts'

export const electLeadersCommand = decisionCommand(electLeaders, {
  decide: (image, request, { node }) => decideElectLeaders(image, request, node),
  errorResponse: (_request, errorCode) => ({ throttleTimeMs: 0, errorCode, replicaElectionResults: [] }),
  timeoutMs: ({ timeoutMs }) => timeoutMs,
  awaitsAllBrokers: true,
})

export const electLeadersHandler = serveByController(
  electLeadersCommand,
  needsCluster('ALTER', errorResponses.ElectLeaders),
)
