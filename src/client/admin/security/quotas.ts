/** Admin operations on client quotas (KIP-546). */
import { alterClientQuotas } from '../../../protocol/messages/alter-client-quotas.ts'
import { describeClientQuotas } from '../../../protocol/messages/describe-client-quotas.ts'
import { brokerError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import { type ChangeOptions, checked, runBatch } from '../batch.ts'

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

export interface QuotaAlteration {
  readonly entity: QuotaEntity
  /** A null value removes that quota. */
  readonly values: Readonly<Record<string, number | null>>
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
    values: Object.fromEntries(values.map(({ key, value }) => [key, value] as const).sort()),
  }))
}

function keyOf(
  parts: readonly { readonly entityType: string; readonly entityName: string | null }[],
): string {
  return JSON.stringify(parts.map(({ entityType, entityName }) => [entityType, entityName]).sort())
}

export async function alterEntityQuotas(
  cluster: Cluster,
  alterations: readonly QuotaAlteration[],
  options: ChangeOptions = {},
): Promise<void> {
  await runBatch(cluster, alterations, options, {
    async send(node, items) {
      const { entries } = await cluster.request(node, alterClientQuotas, {
        entries: items.map(({ entity, values }) => ({
          entity: partsOf(entity),
          ops: Object.entries(values).map(([key, value]) => ({
            key,
            value: value ?? 0,
            remove: value === null,
          })),
        })),
        validateOnly: options.validateOnly ?? false,
      })
      const results = new Map(entries.map((entry) => [keyOf(entry.entity), entry]))
      return ({ entity }) => void checked(results.get(keyOf(partsOf(entity))), 'quotas')
    },
  })
}
