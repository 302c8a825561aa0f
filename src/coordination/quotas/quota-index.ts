/**
 * Finds the quota that applies to a client.
 *
 * The most specific entity wins, separately for each quota key. Clients share a bucket if they agree in the parts that
 * the entity has: a quota for the default user gives each user a bucket, shared by all of that user's client ids.
 */
import { quotaEntityKey } from '../metadata/image/apply-configs.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { canonicalAddress, entityType, nameOf, quotaKey } from './quota-entity.ts'
import type { Quota } from './token-buckets.ts'

type Quotas = MetadataImage['quotas']

/** `principal` has Kafka's `type:name` form. Null if the client has no such quota. */
export function clientQuota(
  quotas: Quotas,
  key: string,
  principal: string,
  clientId: string | null,
): Quota | null {
  if (quotas.size === 0) return null
  const user = principal.slice(principal.indexOf(':') + 1)
  const client = clientId ?? ''
  // In order of precedence: the name, the default, and no part of that type.
  for (const userName of [user, null, undefined]) {
    for (const clientName of [client, null, undefined]) {
      const entity = [...partOf(entityType.user, userName), ...partOf(entityType.clientId, clientName)]
      const perSecond = quotas.get(quotaEntityKey(entity))?.values.get(key)
      if (!isEnforceable(perSecond)) continue
      const sharedBy = [userName === undefined ? null : user, clientName === undefined ? null : client]
      return { bucket: JSON.stringify(sharedBy), perSecond }
    }
  }
  return null
}

/** Kafka stores NaN and Infinity if it is asked to. */
function isEnforceable(perSecond: number | undefined): perSecond is number {
  return perSecond !== undefined && perSecond > 0 && Number.isFinite(perSecond)
}

function partOf(
  type: string,
  name: string | null | undefined,
): { entityType: string; entityName: string | null }[] {
  return name === undefined ? [] : [{ entityType: type, entityName: name }]
}

/** The connection rates by canonical address. Null is the key of the default. */
export function connectionRates(quotas: Quotas): ReadonlyMap<string | null, number> {
  const rates = new Map<string | null, number>()
  for (const { entity, values } of quotas.values()) {
    const name = nameOf(entity, entityType.ip)
    const perSecond = values.get(quotaKey.connection)
    if (name !== undefined && isEnforceable(perSecond))
      rates.set(name === null ? null : (canonicalAddress(name) ?? name), perSecond)
  }
  return rates
}
