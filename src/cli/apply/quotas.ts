/** The `quotas` of a cluster file. An entry has the flags of `sluice quota set` as its keys. */

import { checkQuotaNames, parseQuota, type QuotaValues } from '../../admin-tools/access/quotas.ts'
import { entityText, QUOTAS } from '../../admin-tools/access/tables.ts'
import type { QuotaAlteration, QuotaEntity } from '../../client/index.ts'
import { Admin, type Cluster } from '../../client/internal.ts'
import { quotaUndo } from '../access/quota.ts'
import { checkNewName, duplicateGuard, type FileValue } from './file-value.ts'
import { type BatchCall, batchItem, type Change, type Planning, type Section, type Step } from './section.ts'

interface WantedQuotas {
  readonly source: FileValue
  readonly entity: QuotaEntity
  readonly values: QuotaValues
}

const ENTITY_KEYS = [
  ['user', 'defaultUser'],
  ['clientId', 'defaultClientId'],
  ['ip', 'defaultIp'],
] as const

function keyOf(entity: QuotaEntity): string {
  return JSON.stringify(entity, ['user', 'clientId', 'ip'])
}

function ownerOf({ user, clientId }: QuotaEntity): string | null {
  return user ?? clientId ?? null
}

function readQuotas(entries: FileValue): WantedQuotas[] {
  const checkUnique = duplicateGuard()
  const flags = QUOTAS.map(({ flag }) => flag)
  return entries.each((source) => {
    const fields = source.fields([...ENTITY_KEYS.flat(), ...flags])
    const parts = ENTITY_KEYS.flatMap(([type, defaultKey]): [string, string | null][] => {
      const name = fields[type]?.name()
      if (!fields[defaultKey]?.boolean()) return name === undefined ? [] : [[type, name]]
      if (name !== undefined) source.fail(`a quota takes either ${type} or ${defaultKey}`)
      return [[type, null]]
    })
    if (parts.length === 0) source.fail(`a quota needs one of ${ENTITY_KEYS.flat().join(', ')}`)
    const entity: QuotaEntity = Object.fromEntries(parts)
    checkUnique(keyOf(entity), source, `the quotas of ${entityText(entity)} are listed twice`)

    const values = QUOTAS.flatMap((kind) => {
      const value = fields[kind.flag]?.parsed((text) => parseQuota(kind, text))
      return value === undefined ? [] : [[kind.key, value]]
    })
    if (values.length === 0) source.fail(`a quota needs one of ${flags.join(', ')}`)
    return { source, entity, values: Object.fromEntries(values) }
  })
}

/** The broker would store such a name, and the quota would match no client. */
function checkNewEntity(entity: QuotaEntity): void {
  const { user, clientId } = entity
  if (user?.startsWith('User:')) throw new Error('write the user of a quota without "User:"')
  for (const name of [user, clientId]) checkNewName(name ?? '')
  checkQuotaNames(entity)
}

const alter: BatchCall<QuotaAlteration> = (admin, alterations, options) =>
  admin.alterQuotas(alterations, options)

function planValues({ source, entity, values }: WantedQuotas, existing: QuotaValues): Step[] {
  const changed = Object.entries(values).filter(([key, value]) => existing[key] !== value)
  if (changed.length === 0) return []

  const changes = changed.map(([key, value]): Change => {
    const isNew = existing[key] === undefined
    const detail = isNew ? `${key}=${value}` : `${key}: ${existing[key]} -> ${value}`
    return { action: isNew ? 'create' : 'update', kind: 'quota', name: entityText(entity), detail }
  })
  const alteration = { entity, values: Object.fromEntries(changed) }
  return [
    {
      changes,
      undo: quotaUndo(entity, Object.keys(alteration.values), existing),
      ...batchItem(source, alter, alteration),
    },
  ]
}

function planRemoval(
  cluster: Cluster,
  entity: QuotaEntity,
  existing: QuotaValues,
  wanted: QuotaValues,
): Step[] {
  const keys = Object.keys(existing).filter((key) => wanted[key] === undefined)
  if (keys.length === 0) return []

  const name = entityText(entity)
  const values = Object.fromEntries(keys.map((key) => [key, null]))
  return [
    {
      changes: keys.map((key) => ({
        action: 'delete',
        kind: 'quota',
        name,
        detail: `${key}=${existing[key]}`,
      })),
      undo: quotaUndo(entity, keys, existing),
      run: () => new Admin(cluster).alterQuotas([{ entity, values }]),
    },
  ]
}

async function fetchQuotas(cluster: Cluster): Promise<{ entity: QuotaEntity; values: QuotaValues }[]> {
  const quotas = await new Admin(cluster).describeQuotas()
  return quotas.sort((a, b) => (keyOf(a.entity) < keyOf(b.entity) ? -1 : 1))
}

async function planQuotas(entries: FileValue, { cluster, scope, prunesUser }: Planning): Promise<Step[]> {
  const wanted = new Map(readQuotas(entries).map((quotas) => [keyOf(quotas.entity), quotas]))
  const existing = new Map((await fetchQuotas(cluster)).map((quotas) => [keyOf(quotas.entity), quotas]))

  const steps = [...wanted].flatMap(([key, quotas]) => {
    scope.check(quotas.source, ownerOf(quotas.entity))
    if (!existing.has(key)) quotas.source.attempt(() => checkNewEntity(quotas.entity))
    return planValues(quotas, existing.get(key)?.values ?? {})
  })

  const removals = [...existing]
    .filter(([, { entity }]) => scope.includes(ownerOf(entity)))
    .filter(([, { entity }]) => prunesUser(entity.clientId === undefined ? (entity.user ?? null) : null))
    .flatMap(([key, { entity, values }]) =>
      planRemoval(cluster, entity, values, wanted.get(key)?.values ?? {}),
    )
  return [...steps, ...removals]
}

async function exportQuotas(cluster: Cluster): Promise<object[]> {
  return (await fetchQuotas(cluster)).map(({ entity, values }) => {
    const names = ENTITY_KEYS.map(([type, defaultKey]) =>
      entity[type] === null ? [defaultKey, true] : [type, entity[type]],
    )
    const rates = QUOTAS.map(({ flag, key }) => [flag, values[key]])
    return Object.fromEntries([...names, ...rates].filter(([, value]) => value !== undefined))
  })
}

export const quotaSection: Section = { plan: planQuotas, export: exportQuotas }
