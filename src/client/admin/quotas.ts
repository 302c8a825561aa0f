/** Admin operations on client quotas (KIP-546). */
import { alterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { describeClientQuotas } from '../../protocol/messages/describe-client-quotas.ts'
import { brokerError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'

/** A user, a client id, both, or an address. Null stands for the default entity of that type. */
export interface QuotaEntity {
  readonly user?: string | null
  readonly clientId?: string | null
  readonly ip?: string | null
}

export interface EntityQuotas {
  readonly entity: QuotaEntity
  /** By Kafka's key, such as `producer_byte_rate`. */
  readonly values: Readonly<Record<string, number>>
}

const ENTITY_TYPES = [
  ['user', 'user'],
  ['clientId', 'client-id'],
  ['ip', 'ip'],
] as const
const MATCH_EXACT = 0
const MATCH_DEFAULT = 1

function partsOf(entity: QuotaEntity): { entityType: string; entityName: string | null }[] {
  return ENTITY_TYPES.flatMap(([field, entityType]) => {
    const entityName = entity[field]
    return entityName === undefined ? [] : [{ entityType, entityName }]
  })
}

/** Lists the entities that have at least the parts of `filter`. */
export async function listQuotas(cluster: Cluster, filter: QuotaEntity = {}): Promise<EntityQuotas[]> {
  const components = partsOf(filter).map(({ entityType, entityName: match }) => ({
    entityType,
    matchType: match === null ? MATCH_DEFAULT : MATCH_EXACT,
    match,
  }))
  const response = await cluster.request(null, describeClientQuotas, { components, strict: false })
  if (response.errorCode !== 0) throw brokerError(response.errorCode, 'quotas', response.errorMessage)
  return (response.entries ?? []).map(({ entity, values }) => ({
    entity: Object.fromEntries(
      ENTITY_TYPES.flatMap(([field, type]) =>
        entity.filter(({ entityType }) => entityType === type).map(({ entityName }) => [field, entityName]),
      ),
    ),
    values: Object.fromEntries(values.map(({ key, value }) => [key, value])),
  }))
}

/** A null value removes that quota. */
export async function alterQuotas(
  cluster: Cluster,
  entity: QuotaEntity,
  values: Readonly<Record<string, number | null>>,
): Promise<void> {
  const ops = Object.entries(values).map(([key, value]) => ({
    key,
    value: value ?? 0,
    remove: value === null,
  }))
  const { entries } = await cluster.request(null, alterClientQuotas, {
    entries: [{ entity: partsOf(entity), ops }],
    validateOnly: false,
  })
  for (const { errorCode, errorMessage } of entries)
    if (errorCode !== 0) throw brokerError(errorCode, 'quotas', errorMessage)
}
