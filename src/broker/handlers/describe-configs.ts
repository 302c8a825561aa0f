/**
 * DescribeConfigs (32), versions 1–4: each config's value, source, synonyms and type, from the metadata
 * image.
 */

import { describeConfigs as describe } from '../../coordination/metadata/describe/describe-configs.ts'
import { describeConfigs } from '../../protocol/messages/describe-configs.ts'
import { configDenialCode, needsEach } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

const NO_LOGGERS: ReadonlyMap<string, string> = new Map([['root', 'INFO']])

const access: AccessTo<typeof describeConfigs> = needsEach({
  items: 'resources',
  results: 'results',
  codeOf: (resource, permissions) => configDenialCode(permissions, 'DESCRIBE_CONFIGS', resource),
  errorResponse: errorResponses.DescribeConfigs,
})

export const describeConfigsHandler = serve(describeConfigs, access, (request, call) => {
  const { nodeId, statics } = call.broker.config
  call.reply(describe(call.broker.quorum.image, request, { nodeId, statics, loggers: NO_LOGGERS }))
})
