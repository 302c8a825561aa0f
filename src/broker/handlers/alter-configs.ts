/**
 * AlterConfigs (33), versions 0–2: replaces all configs of a resource. Responds once every live broker has
 * applied them.
 */
import { decideAlterConfigs } from '../../coordination/metadata/decide/alter-configs.ts'
import { alterConfigs } from '../../protocol/messages/alter-configs.ts'
import { decided } from '../controller/command.ts'
import { answerLater, serve } from './common/handler.ts'
import { checkCordons } from './cordon-check.ts'
import { refusedResources } from './refused-resources.ts'

export const alterConfigsCommand = decided(alterConfigs, {
  // A per-broker config must be sent to that broker, so validate against the node that received the request.
  decide: (image, request, { node, takenBy }) =>
    decideAlterConfigs(image, request, { ...node, nodeId: takenBy, controllerId: node.nodeId }),
  refuse: refusedResources,
  servedByAll: true,
})

export const alterConfigsHandler = serve(alterConfigs, (request, call) => {
  const { broker, apiVersion } = call
  const { goOn, refused } = checkCordons(broker, request.resources)
  const answer = broker.controller.call(alterConfigsCommand, apiVersion, { ...request, resources: goOn })
  answerLater(
    call,
    answer.then((reply) => ({ ...reply, responses: [...reply.responses, ...refused] })),
  )
})
