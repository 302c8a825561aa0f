/** ListConfigResources (74), versions 0–1: the resources that have configs (KIP-714, KIP-1142). */

import { listConfigResources as list } from '../../coordination/metadata/describe/list-config-resources.ts'
import { listConfigResources } from '../../protocol/messages/list-config-resources.ts'
import { needsCluster } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

const access: AccessTo<typeof listConfigResources> = needsCluster(
  'DESCRIBE_CONFIGS',
  errorResponses.ListConfigResources,
)

export const listConfigResourcesHandler = serve(listConfigResources, access, (request, call) => {
  call.reply(list(call.broker.quorum.image, request, call.apiVersion))
})
