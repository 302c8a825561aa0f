/**
 * IncrementalAlterConfigs (44), versions 0–1: changes individual configs (KIP-339). Responds once every live
 * broker has applied them.
 */

import { configResourceType } from '../../coordination/configs/definition.ts'
import { decideIncrementalAlterConfigs } from '../../coordination/metadata/decide/incremental-alter-configs.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { configDenialCode, needsEach } from './common/access.ts'
import { alterConfigsErrorResponse } from './common/alter-configs-error.ts'
import { alterLoggers } from './common/broker-logger.ts'
import { type AccessTo, replyAsync, requesterOf, serve } from './common/handler.ts'
import { checkLocally } from './common/local-config-check.ts'

export const incrementalAlterConfigsCommand = decisionCommand(incrementalAlterConfigs, {
  // A per-broker config must be sent to that broker, so validate against the node that received the request.
  decide: (image, request, { node, receivedBy }) =>
    decideIncrementalAlterConfigs(image, request, { ...node, nodeId: receivedBy, controllerId: node.nodeId }),
  errorResponse: alterConfigsErrorResponse,
  awaitsAllBrokers: true,
})

const access: AccessTo<typeof incrementalAlterConfigs> = needsEach({
  items: 'resources',
  results: 'responses',
  codeOf: (resource, permissions) => configDenialCode(permissions, 'ALTER_CONFIGS', resource),
  errorResponse: alterConfigsErrorResponse,
})

export const incrementalAlterConfigsHandler = serve(incrementalAlterConfigs, access, (request, call) => {
  const { broker, apiVersion } = call
  const isLogger = ({ resourceType }: { readonly resourceType: number }): boolean =>
    resourceType === configResourceType.brokerLogger
  const ofLoggers = request.resources.filter(isLogger).map((resource) => ({
    resourceType: resource.resourceType,
    resourceName: resource.resourceName,
    ...alterLoggers(broker, resource, request.validateOnly),
  }))
  const stored = request.resources.filter((resource) => !isLogger(resource))
  // An operator may raise the log level to find out why there is no controller.
  if (ofLoggers.length > 0 && stored.length === 0) {
    call.reply({ throttleTimeMs: 0, responses: ofLoggers })
    return
  }
  const response = checkLocally(broker, stored, (resources) =>
    broker.controller.call(
      incrementalAlterConfigsCommand,
      apiVersion,
      { ...request, resources },
      requesterOf(call),
    ),
  )
  replyAsync(
    call,
    response.then((body) => ({ ...body, responses: [...body.responses, ...ofLoggers] })),
  )
})
