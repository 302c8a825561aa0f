/** DescribeClientQuotas: lists the entities that match a filter, with their quotas (KIP-546). */
import { errorCode } from '../../protocol/errors.ts'
import type {
  DescribeClientQuotasRequest,
  DescribeClientQuotasResponseInput,
} from '../../protocol/messages/describe-client-quotas.ts'
import { javaHashCode } from '../coordinator-partition.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { invalidRequest, type Problem } from '../problem.ts'
import { entityType, isEntityType, nameOf, type QuotaEntity, sortedEntity } from './quota-entity.ts'

type Component = DescribeClientQuotasRequest['components'][number]

/** By id. */
const MATCH_TYPES = ['EXACT', 'DEFAULT', 'SPECIFIED'] as const

export function describeQuotas(
  image: MetadataImage,
  { components, strict }: DescribeClientQuotasRequest,
): DescribeClientQuotasResponseInput {
  const problem = filterProblem(components)
  if (problem !== null) return { throttleTimeMs: 0, ...problem, entries: null }
  const entries = [...image.quotas.values()]
    .filter(({ entity }) => !strict || entity.length === components.length)
    .filter(({ entity }) => components.every((component) => matches(entity, component)))
    .sort((a, b) => a.entity.length - b.entity.length)
    .map(({ entity, values }) => ({
      entity: sortedEntity(entity),
      values: inKafkaOrder([...values.entries()].map(([key, value]) => ({ key, value }))),
    }))
  return { throttleTimeMs: 0, errorCode: errorCode.NONE, errorMessage: '', entries }
}

/** Kafka iterates over a `HashMap` that is just large enough for the values, and client code compares whole responses. */
function inKafkaOrder<Value extends { readonly key: string }>(values: readonly Value[]): Value[] {
  const byBucket = (capacity: number) => (a: Value, b: Value) =>
    bucketOf(a.key, capacity) - bucketOf(b.key, capacity)
  // Values in one bucket keep the order of the default-sized map from which they were copied.
  return values.toSorted(byBucket(16)).sort(byBucket(values.length > 3 ? 8 : 4))
}

function bucketOf(key: string, capacity: number): number {
  const hash = javaHashCode(key)
  return (hash ^ (hash >>> 16)) & (capacity - 1)
}

function matches(entity: QuotaEntity, component: Component): boolean {
  const name = nameOf(entity, component.entityType)
  return MATCH_TYPES[component.matchType] === 'SPECIFIED' ? name !== undefined : name === component.match
}

function filterProblem(components: readonly Component[]): Problem | null {
  const types = new Set<string>()
  for (const { entityType: type, matchType, match } of components) {
    if (type === '') return invalidRequest('Invalid empty entity type.')
    if (types.has(type))
      return invalidRequest(`Entity type ${type} cannot appear more than once in the filter.`)
    if (!isEntityType(type))
      return { errorCode: errorCode.UNSUPPORTED_VERSION, errorMessage: `Unsupported entity type ${type}` }
    types.add(type)
    const kind = MATCH_TYPES[matchType]
    if (kind === undefined) return invalidRequest(`Unknown match type ${matchType}`)
    if ((kind === 'EXACT') !== (match !== null)) {
      const but = match === null ? 'set match string to null' : 'also specified a match string'
      return invalidRequest(`Request specified MATCH_TYPE_${kind}, but ${but}.`)
    }
  }
  if (!types.has(entityType.ip) || types.size === 1) return null
  return invalidRequest(
    'Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.',
  )
}
