/** Sets and removes the quotas of users, client ids and addresses. */
import type { QuotaEntity } from '../../client/index.ts'
import { Admin, type Cluster, ONCE } from '../../client/internal.ts'
import { SIZE_HELP, sizeBytes } from '../../common/config/units.ts'
import { quotaPatternProblem } from '../../coordination/acls/false-patterns.ts'
import { orUnknown } from '../impact/record-counter.ts'
import { checkTypography, Refusal } from '../refusal.ts'
import { entityText, type QuotaKind } from './tables.ts'

export type QuotaValues = Readonly<Record<string, number>>

export function parseQuota({ unit }: QuotaKind, text: string): number {
  const isPlain = /^\d+(\.\d+)?(e[+-]\d+)?( ?\/s)?$/.test(text)
  const value = isPlain ? Number.parseFloat(text) : unit === 'bytes' ? sizeBytes(text) : null
  if (value !== null) return unit === 'bytes' ? Math.round(value) : value
  throw new Refusal(`expected ${unit === 'bytes' ? `bytes, or ${SIZE_HELP}` : 'a positive number'}`)
}

/** Kafka would store the prefix of a principal, and the quota would silently match no client. */
export function withPlainUser(entity: QuotaEntity): QuotaEntity {
  return entity.user ? { ...entity, user: entity.user.replace(/^User:/, '') } : entity
}

/** A broker stores such a quota too, but it limits no client. */
export function checkQuotaNames(entity: QuotaEntity): void {
  const problem = quotaPatternProblem(entity)
  if (problem !== null) throw new Refusal(problem)
}

/** The values of exactly this entity, without those of the more specific ones. */
export async function fetchQuotaValues(cluster: Cluster, entity: QuotaEntity): Promise<QuotaValues> {
  const found = await new Admin(cluster).describeQuotas(entity, ONCE)
  return found.find((one) => Object.keys(one.entity).length === Object.keys(entity).length)?.values ?? {}
}

/** A null value removes that quota. Resolves to the values before the change, or to null if they could not be read. */
export async function setQuotas(
  cluster: Cluster,
  entity: QuotaEntity,
  values: Readonly<Record<string, number | null>>,
): Promise<QuotaValues | null> {
  if (Object.keys(values).length === 0) throw new Refusal('nothing to set; give at least one limit')
  if (Object.values(values).some((value) => value !== null)) checkQuotaNames(entity)
  const before = await orUnknown(cluster, fetchQuotaValues(cluster, entity))
  if (Object.keys(before ?? {}).length === 0)
    for (const name of Object.values(entity)) checkTypography(name ?? '')
  await new Admin(cluster).alterQuotas([{ entity, values }], ONCE)
  return before
}

export interface QuotaRemoval {
  readonly entity: QuotaEntity
  readonly keys: readonly string[]
  readonly before: QuotaValues
  execute(): Promise<void>
}

/** Removes the `named` quotas, or all if there are none. */
export async function planQuotaRemoval(
  cluster: Cluster,
  entity: QuotaEntity,
  named: readonly string[] = [],
): Promise<QuotaRemoval> {
  const before = await fetchQuotaValues(cluster, entity)
  const keys = Object.keys(before).filter((key) => named.length === 0 || named.includes(key))
  if (keys.length === 0) throw new Refusal(`${entityText(entity)} has no such quota`, 'missing')
  const values = Object.fromEntries(keys.map((key) => [key, null]))
  return { entity, keys, before, execute: () => new Admin(cluster).alterQuotas([{ entity, values }], ONCE) }
}
