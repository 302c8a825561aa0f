/** AlterConfigs: replaces all configs of a resource. Configs that the request omits are deleted. */
import type {
  AlterConfigsRequest,
  AlterConfigsResponseInput,
} from '../../../protocol/messages/alter-configs.ts'
import type { Problem } from '../../problem.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { configsOf, type MetadataImage } from '../image/image.ts'
import type { MetadataRecord } from '../record.ts'
import { configChangeRecords } from './config-change.ts'
import {
  type ConfigsContext,
  decideEachResource,
  requestedConfigsProblem,
  resourceOf,
} from './requested-configs.ts'

type RequestedResource = AlterConfigsRequest['resources'][number]

export function decideAlterConfigs(
  image: MetadataImage,
  request: AlterConfigsRequest,
  context: ConfigsContext,
): MetadataDecision<AlterConfigsResponseInput> {
  return decideEachResource(image, request, context, (requested) =>
    replacedConfigs(image, requested, context),
  )
}

function replacedConfigs(
  image: MetadataImage,
  requested: RequestedResource,
  context: NodeFacts,
): readonly MetadataRecord[] | Problem {
  const problem = requestedConfigsProblem(image, requested, () => true, context)
  if (problem !== undefined) return problem
  const resource = resourceOf(requested)
  const changes = new Map<string, string | null>()
  for (const name of configsOf(image, resource).keys()) changes.set(name, null)
  for (const { name, value } of requested.configs) changes.set(name, value)
  return configChangeRecords(image, resource, changes, context)
}
