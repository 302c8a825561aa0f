/**
 * AlterClientQuotas: sets and removes quotas (KIP-546). Each entity succeeds or fails as a whole.
 *
 * Stricter than Kafka in three cases: a host name instead of an address, a value that is not finite, and an entity that
 * names a type twice.
 */
import type {
  AlterClientQuotasRequest,
  AlterClientQuotasResponseInput,
} from '../../protocol/messages/alter-client-quotas.ts'
import { coordinationLimits } from '../limits.ts'
import type { MetadataDecision } from '../metadata/decision.ts'
import { quotaEntityKey } from '../metadata/image/apply-configs.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { invalidRequest } from '../problem.ts'
import {
  canonicalAddress,
  entityType,
  isEntityType,
  nameOf,
  type QuotaEntity,
  quotaKey,
  sortedEntity,
} from './quota-entity.ts'

type Entry = AlterClientQuotasRequest['entries'][number]
type ValueType = 'an INT' | 'a LONG' | 'a DOUBLE'

const CLIENT_KEYS: ReadonlyMap<string, ValueType> = new Map([
  [quotaKey.produce, 'a LONG'],
  [quotaKey.fetch, 'a LONG'],
  [quotaKey.request, 'a DOUBLE'],
  [quotaKey.mutation, 'a DOUBLE'],
])
const ADDRESS_KEYS: ReadonlyMap<string, ValueType> = new Map([[quotaKey.connection, 'an INT']])
const VALUE_MAX = { 'an INT': 2 ** 31 - 1, 'a LONG': 2 ** 63, 'a DOUBLE': Number.MAX_VALUE }

export function decideAlterClientQuotas(
  image: MetadataImage,
  request: AlterClientQuotasRequest,
): MetadataDecision<AlterClientQuotasResponseInput> {
  const records: MetadataRecord[] = []
  const entries: AlterClientQuotasResponseInput['entries'][number][] = []
  let entityCount = image.quotas.size
  for (const [key, same] of Map.groupBy(request.entries, ({ entity }) => quotaEntityKey(entity))) {
    const entry = same[0] as Entry
    const entity = sortedEntity(entry.entity)
    const stored = image.quotas.get(key)?.values
    const changes = entry.ops.filter((op) => stored?.get(op.key) !== (op.remove ? undefined : op.value))
    const isNew = stored === undefined && changes.length > 0
    const problem =
      sizeProblem(request, isNew ? entityCount + 1 : 0) ?? duplicateProblem(same) ?? entryProblem(entry)
    entries.push({
      entity,
      ...(problem === null ? { errorCode: 0, errorMessage: null } : invalidRequest(problem)),
    })
    if (problem !== null || request.validateOnly) continue
    if (isNew) entityCount++
    for (const { key, value, remove } of changes)
      records.push({ type: 'ClientQuotaRecord', value: { entity, key, value: remove ? 0 : value, remove } })
  }
  return { records, reply: { throttleTimeMs: 0, entries } }
}

function sizeProblem({ entries }: AlterClientQuotasRequest, entityCount: number): string | null {
  const { quotaEntitiesPerRequestMax, quotaEntitiesMax } = coordinationLimits
  if (entries.length > quotaEntitiesPerRequestMax)
    return `A request may alter the quotas of at most ${quotaEntitiesPerRequestMax} entities`
  return entityCount > quotaEntitiesMax
    ? `A cluster may have quotas for at most ${quotaEntitiesMax} entities`
    : null
}

function duplicateProblem(same: readonly Entry[]): string | null {
  const { entity, ops } = same[0] as Entry
  if (same.length === 1 && new Set(ops.map(({ key }) => key)).size === ops.length) return null
  const parts = sortedEntity(entity).map((part) => `${part.entityType}=${part.entityName}`)
  return `Ignoring duplicate entity ClientQuotaEntity(entries={${parts.join(', ')}})`
}

function entryProblem({ entity, ops }: Entry): string | null {
  const problem = entityProblem(entity)
  if (problem !== null) return problem
  const address = nameOf(entity, entityType.ip)
  for (const { key, value, remove } of ops) {
    if (remove) continue
    // Checked only here, so that a quota that Kafka stored for a host name can be removed.
    if (typeof address === 'string' && canonicalAddress(address) === null)
      return `${address} is not a valid IP address.`
    const type = (address === undefined ? CLIENT_KEYS : ADDRESS_KEYS).get(key)
    if (type === undefined) return `Invalid configuration key ${key}`
    if (!(value > 0)) return `Quota ${key} must be greater than 0`
    if (value > VALUE_MAX[type]) return `Proposed value for ${key} is too large for ${type}.`
    if (type !== 'a DOUBLE' && !Number.isInteger(value)) return `${key} cannot be a fractional value.`
  }
  return null
}

function entityProblem(entity: QuotaEntity): string | null {
  if (entity.length === 0) return 'Invalid empty client quota entity'
  const { quotaEntityNameCharactersMax: lengthMax } = coordinationLimits
  const types = new Set<string>()
  for (const { entityType: type, entityName: name } of entity) {
    if (!isEntityType(type)) return `Unhandled client quota entity type: ${type}`
    if (name === '') return `Empty ${type} not supported`
    if (name !== null && name.length > lengthMax) return `A ${type} may have at most ${lengthMax} characters`
    if (types.has(type)) return `The entity has more than one ${type}`
    types.add(type)
  }
  if (types.has(entityType.ip) && types.size > 1)
    return 'Invalid quota entity combination, IP entity should not be combined with User or ClientId'
  return null
}
