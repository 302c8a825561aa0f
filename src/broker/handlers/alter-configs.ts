/**
 * AlterConfigs (33), versions 0–2: replaces all configs of a resource. Responds once every live broker has
 * applied them.
 */

import { decideAlterConfigs } from '../../coordination/metadata/decide/alter-configs.ts'
import { alterConfigs } from '../../protocol/messages/alter-configs.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { configDenialCode, needsEach } from './common/access.ts'
import { alterConfigsErrorResponse } from './common/alter-configs-error.ts'
import { type AccessTo, replyAsync, requesterOf, serve } from './common/handler.ts'
import { checkLocally } from './common/local-config-check.ts'

export const alterConfigsCommand = decisionCommand(alterConfigs, {
  // A per-broker config must be sent to that broker, so validate against the node that received the request.
  decide: (image, request, { node, receivedBy }) =>
    decideAlterConfigs(image, request, { ...node, nodeId: receivedBy, controllerId: node.nodeId }),
  errorResponse: alterConfigsErrorResponse,
  awaitsAllBrokers: true,
})

const access: AccessTo<typeof alterConfigs> = needsEach({
  items: 'resources',
  results: 'responses',
  codeOf: (resource, permissions) => configDenialCode(permissions, 'ALTER_CONFIGS', resource),
  errorResponse: alterConfigsErrorResponse,
})

export const alterConfigsHandler = serve(alterConfigs, access, (request, call) => {
  const { broker, apiVersion } = call
  const response = checkLocally(broker, request.resources, (resources) =>
    broker.controller.call(alterConfigsCommand, apiVersion, { ...request, resources }, requesterOf(call)),
  )
  replyAsync(call, response)
})
