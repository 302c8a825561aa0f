/** The `acls` of a cluster file. An entry has the flags of `sluice acl add` as its keys, and may stand for many ACLs. */

import {
  aclsOf,
  checkNewAcl,
  describeAclRemoval,
  fetchAcls,
  operationWord,
  type Resource,
} from '../../admin-tools/access/acls.ts'
import type { Role } from '../../admin-tools/access/tables.ts'
import { RESOURCE_TYPE_NAMES } from '../../admin-tools/access/tables.ts'
import { type Cluster, createBindings, deleteBindings } from '../../client/internal.ts'
import { type Acl, CLUSTER_NAME, canonicalHost, formatAcl, WILDCARD } from '../../coordination/acls/acl.ts'
import { exactFilter } from '../../coordination/acls/acl-filter.ts'
import { aclLimits } from '../../coordination/acls/limits.ts'
import type { ServedResourceType } from '../../coordination/authorized-operations.ts'
import {
  aclOperation,
  aclPatternType,
  aclPermission,
  aclResourceType,
  nameOfCode,
} from '../../protocol/acl-codes.ts'
import { aclCommands, parseOperation } from '../access/acl-selection.ts'
import { checkNewName, type FileValue } from './file-value.ts'
import type { Scope } from './scope.ts'
import type { Change, Planning, Run, Section, Step } from './section.ts'

const RESOURCE_KEYS = {
  Topic: 'topic',
  Group: 'group',
  TransactionalId: 'transactionalId',
  DelegationToken: 'delegationToken',
  User: 'userPrincipal',
  Cluster: 'cluster',
} as const

const KEYS = [
  'principal',
  ...Object.values(RESOURCE_KEYS),
  'prefix',
  'operations',
  'roles',
  'deny',
  'host',
] as const

type Fields = Partial<Record<(typeof KEYS)[number], FileValue>>

function keyOf(acl: Acl): string {
  const { principal, resourceType, resourceName, patternType, permissionType, host, operation } = acl
  const parts = [
    principal,
    resourceType,
    resourceName,
    patternType,
    permissionType,
    canonicalHost(host),
    operation,
  ]
  return JSON.stringify(parts)
}

function withType(principal: string): string {
  return principal.includes(':') ? principal : `User:${principal}`
}

function readResources(fields: Fields): Resource[] {
  return RESOURCE_TYPE_NAMES.flatMap((resourceType): Resource[] => {
    const field = fields[RESOURCE_KEYS[resourceType]]
    if (resourceType === 'Cluster') return field?.boolean() ? [{ resourceType, name: CLUSTER_NAME }] : []
    return (field?.list() ?? []).map((name) => ({ resourceType, name: name.name() }))
  })
}

function parseRole(text: string): Role {
  if (text === 'producer' || text === 'consumer') return text
  throw new Error('expected producer or consumer.')
}

function readEntry(source: FileValue, existing: ReadonlyMap<string, Acl>, scope: Scope): Acl[] {
  const fields = source.fields(KEYS)
  const principal = withType(fields.principal?.name() ?? source.fail('an ACL needs a principal'))
  scope.check(source, userOf(principal))
  const acls = aclsOf(principal, {
    resources: readResources(fields),
    operations: fields.operations?.list().map((operation) => operation.parsed(parseOperation)) ?? [],
    roles: fields.roles?.list().map((role) => role.parsed(parseRole)) ?? [],
    isPrefix: fields.prefix?.boolean(),
    isDeny: fields.deny?.boolean(),
    hosts: fields.host && [fields.host.text()],
  })

  for (const acl of acls.filter((one) => !existing.has(keyOf(one)))) {
    for (const name of [principal.replace(/^\w+:/, ''), acl.resourceName]) checkNewName(name)
    checkNewAcl(acl)
  }
  return acls
}

function byKey(acls: readonly Acl[]): Map<string, Acl> {
  return new Map(acls.map((acl) => [keyOf(acl), acl] as const).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** One request for all, so that an ALLOW never takes effect without the DENY that limits it. */
function stepOf(action: 'create' | 'delete', acls: readonly Acl[], run: Run): Step[] {
  const changes = acls.map(
    (acl): Change => ({ action, kind: 'acl', name: acl.principal, detail: formatAcl(acl) }),
  )
  if (changes.length === 0) return []
  if (action === 'create') return [{ changes, run, undo: aclCommands('remove', acls) }]
  return [{ changes, run, undo: aclCommands('add', acls), describeLosses: () => describeAclRemoval(acls) }]
}

function userOf(principal: string): string | null {
  return /^User:(.*)/s.exec(principal)?.[1] ?? null
}

async function planAcls(
  entries: FileValue,
  { cluster, lockout, scope, prunesUser }: Planning,
): Promise<Step[]> {
  const before = await fetchAcls(cluster)
  const existing = byKey(before)
  const wanted = byKey(entries.each((source) => readEntry(source, existing, scope)).flat())
  const added = [...wanted].flatMap(([key, acl]) => (existing.has(key) ? [] : [acl]))
  const isRemoved = (acl: Acl): boolean =>
    !wanted.has(keyOf(acl)) && prunesUser(userOf(acl.principal)) && scope.includes(userOf(acl.principal))
  const removed = before.filter(isRemoved)
  if (added.length + removed.length === 0) return []

  const kept = before.filter((acl) => !isRemoved(acl))
  const problem = await lockout.aclProblem(before, [...kept, ...added])
  if (problem !== null) entries.report(problem)
  if (Math.max(added.length, removed.length) > aclLimits.aclsPerRequestMax)
    entries.report(`one run may create and delete ${aclLimits.aclsPerRequestMax} ACLs; change them in parts`)

  const same = (acl: Acl): Acl => acl
  return [
    ...stepOf('create', added, () => createBindings(cluster, added, same, {})),
    ...stepOf('delete', removed, () => deleteBindings(cluster, removed, exactFilter, same, {})),
  ]
}

/** One entry for the ACLs that differ only in their operation. */
async function exportAcls(cluster: Cluster): Promise<object[]> {
  const acls = byKey(await fetchAcls(cluster)).values()
  const groups = Map.groupBy(acls, (acl) => keyOf({ ...acl, operation: 0 }))
  return [...groups.values()].map((group) => {
    const { principal, resourceType, resourceName, patternType, permissionType, host } = group[0] as Acl
    const type = nameOfCode(aclResourceType, resourceType) as ServedResourceType
    return {
      principal,
      [RESOURCE_KEYS[type]]: type === 'Cluster' ? true : resourceName,
      ...(patternType === aclPatternType.PREFIXED && { prefix: true }),
      operations: group.map(({ operation }) => operationWord(nameOfCode(aclOperation, operation))).sort(),
      ...(permissionType === aclPermission.DENY && { deny: true }),
      ...(host !== WILDCARD && { host }),
    }
  })
}

export const aclSection: Section = { plan: planAcls, export: exportAcls }
