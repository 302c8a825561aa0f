/**
 * The per-resource handling that AlterConfigs and IncrementalAlterConfigs share.
 *
 * Each resource succeeds or fails independently, and every entry for a duplicate resource fails. As in Kafka,
 * duplicate keys and null values are checked before the resource itself. The caller computes the new values,
 * and `config-change.ts` validates them. The running time is linear in the request size.
 */
import { errorCode } from '../../../protocol/errors.ts'
import { invalidRequest, isProblem, type Problem } from '../../problem.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { type ConfigResource, configResourceKey, type MetadataImage } from '../image/image.ts'
import { electionsAfterConfigChange } from '../partitions/elections.ts'
import type { MetadataRecord } from '../record.ts'
import { configResourceProblem } from './config-change.ts'

/**
 * Describes the broker that received the request. A broker's own configs can be changed only through that
 * broker.
 */
export interface ConfigsContext extends NodeFacts {
  /** The active controller, whose configs govern elections. Omitted if it received the request itself. */
  readonly controllerId?: number
}

interface RequestedResource {
  readonly resourceType: number
  readonly resourceName: string
}

interface ConfigsRequest<Requested> {
  readonly resources: readonly Requested[]
  readonly validateOnly: boolean
}

interface ConfigsResponse {
  readonly throttleTimeMs: number
  readonly responses: (RequestedResource & {
    readonly errorCode: number
    readonly errorMessage: string | null
  })[]
}

const duplicateResource = invalidRequest('Each resource must appear at most once.')
const duplicateConfig = invalidRequest('Error due to duplicate config keys')

/** Returns one response per resource, and the records of the valid resources unless `validateOnly` is set. */
export function decideEachResource<Requested extends RequestedResource>(
  image: MetadataImage,
  request: ConfigsRequest<Requested>,
  context: ConfigsContext,
  recordsOf: (requested: Requested) => readonly MetadataRecord[] | Problem,
): MetadataDecision<ConfigsResponse> {
  const keys = request.resources.map((requested) => configResourceKey(resourceOf(requested)))
  const repeated = repeatedNames(keys)
  const records: MetadataRecord[] = []
  const responses = request.resources.map((requested, index) => {
    const { resourceType, resourceName } = requested
    const outcome = repeated.has(keys[index] ?? '') ? duplicateResource : recordsOf(requested)
    if (isProblem(outcome)) return { ...outcome, resourceType, resourceName }
    if (!request.validateOnly) for (const record of outcome) records.push(record)
    return { errorCode: errorCode.NONE, errorMessage: null, resourceType, resourceName }
  })
  // Elections depend on the combined effect of all the changes, so compute them last.
  const controller = { ...context, nodeId: context.controllerId ?? context.nodeId }
  records.push(...electionsAfterConfigChange(image, records, controller))
  return { records, reply: { throttleTimeMs: 0, responses } }
}

/**
 * Validates the entry's keys, null values and resource. `needsValue` selects the configs that must not be
 * null.
 */
export function requestedConfigsProblem<
  Config extends { readonly name: string; readonly value: string | null },
>(
  image: MetadataImage,
  requested: RequestedResource & { readonly configs: readonly Config[] },
  needsValue: (config: Config) => boolean,
  context: NodeFacts,
): Problem | undefined {
  if (repeatedNames(requested.configs.map(({ name }) => name)).size > 0) return duplicateConfig
  const nulls = requested.configs.filter((config) => config.value === null && needsValue(config))
  if (nulls.length > 0) {
    return invalidRequest(`Null value not supported for : ${nulls.map(({ name }) => name).join(',')}`)
  }
  return configResourceProblem(image, resourceOf(requested), context)
}

export function resourceOf({ resourceType, resourceName }: RequestedResource): ConfigResource {
  return { type: resourceType, name: resourceName }
}

function repeatedNames(names: readonly string[]): ReadonlySet<string> {
  const seen = new Set<string>()
  const repeated = new Set<string>()
  for (const name of names) (seen.has(name) ? repeated : seen).add(name)
  return repeated
}
