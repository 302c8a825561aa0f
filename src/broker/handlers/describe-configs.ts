/**
 * DescribeConfigs (32), versions 1–4: each config's value, source, synonyms and type, from the metadata
 * image.
 */

import { policyConfigNames } from '../../coordination/configs/authorizer-config.ts'
import { describeConfigs as describe } from '../../coordination/metadata/describe/describe-configs.ts'
import {
  type DescribeConfigsRequest,
  type DescribeConfigsResponseInput,
  describeConfigs,
} from '../../protocol/messages/describe-configs.ts'
import { configDenialCode, needsEach } from './common/access.ts'
import { describeLoggers } from './common/broker-logger.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

/**
 * Kafka hides these configs like all that it does not define. They are not secret and `sluice acl check` needs them, so a
 * request that names them gets their values.
 */
function withAuthorizerPolicy(
  response: DescribeConfigsResponseInput,
  { resources }: DescribeConfigsRequest,
  statics: ReadonlyMap<string, string>,
): DescribeConfigsResponseInput {
  const named = policyConfigNames.filter((name) =>
    resources.some(({ configurationKeys }) => configurationKeys?.includes(name)),
  )
  if (named.length === 0) return response
  const results = response.results.map((result) => ({
    ...result,
    configs: result.configs.map((row) =>
      named.includes(row.name) ? { ...row, value: statics.get(row.name) ?? '', isSensitive: false } : row,
    ),
  }))
  return { ...response, results }
}

const access: AccessTo<typeof describeConfigs> = needsEach({
  items: 'resources',
  results: 'results',
  codeOf: (resource, permissions) => configDenialCode(permissions, 'DESCRIBE_CONFIGS', resource),
  errorResponse: errorResponses.DescribeConfigs,
})

export const describeConfigsHandler = serve(describeConfigs, access, (request, call) => {
  const { nodeId, statics } = call.broker.config
  const loggers = describeLoggers(call.broker.world.logThreshold)
  const response = describe(call.broker.quorum.image, request, { nodeId, statics, loggers })
  call.reply(withAuthorizerPolicy(response, request, statics))
})
