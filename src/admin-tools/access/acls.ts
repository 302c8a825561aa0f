/** Turns what a person grants into ACLs, refuses those that can never match, and lists, adds and removes them. */
import { type Cluster, createBindings, deleteBindings, listAcls, ONCE } from '../../client/internal.ts'
import { type Acl, canonicalHost, WILDCARD, WILDCARD_PRINCIPAL } from '../../coordination/acls/acl.ts'
import { type AclFilter, everyAcl, exactFilter, matchesFilter } from '../../coordination/acls/acl-filter.ts'
import { aclPatternProblem } from '../../coordination/acls/false-patterns.ts'
import { aclLimits } from '../../coordination/acls/limits.ts'
import { type ServedResourceType, supportedOperations } from '../../coordination/authorized-operations.ts'
import { countOf } from '../../formats/amounts.ts'
import {
  aclOperation,
  aclPatternType,
  aclPermission,
  aclResourceType,
  MATCH,
  nameOfCode,
} from '../../protocol/acl-codes.ts'
import { orUnknown } from '../impact/record-counter.ts'
import { checkTypography, Refusal } from '../refusal.ts'
import { GRANTED_BY_ROLE, type OperationName, RESOURCE_NOUNS, ROLES, type Role } from './tables.ts'

export { aclPatternProblem }

export type Grants = Readonly<Record<Role, Partial<Record<ServedResourceType, readonly OperationName[]>>>>

export interface Resource {
  readonly resourceType: ServedResourceType
  readonly name: string
}

export interface Right extends Resource {
  readonly operation: OperationName
}

/** Stands for one ACL per resource, operation and host. */
export interface AclRule {
  readonly resources: readonly Resource[]
  readonly operations: readonly OperationName[]
  readonly roles?: readonly Role[]
  readonly isPrefix?: boolean | undefined
  readonly isDeny?: boolean | undefined
  readonly hosts?: readonly string[] | undefined
}

export type AclRow = Readonly<
  Record<'principal' | 'permission' | 'operation' | 'resourceType' | 'patternType' | 'name' | 'host', string>
>

/** As flags and files spell it: `describe-configs`. */
export function operationWord(operation: string): string {
  return operation.toLowerCase().replaceAll('_', '-')
}

export function principalOf(user: string): string {
  if (user === '') throw new Refusal('the user name is empty')
  return /^(User|Group):/.test(user) ? user : `User:${user}`
}

export function operationsOf(resourceType: ServedResourceType): OperationName[] {
  // DELETE on the cluster allows deleting any topic, although Kafka does not report it as an authorized operation.
  const unreported = resourceType === 'Cluster' ? (['DELETE'] as const) : []
  return [...supportedOperations[resourceType], ...unreported, 'ALL']
}

export function rightsOf({ resources, operations, roles = [] }: AclRule, grants: Grants): Right[] {
  if (resources.length === 0)
    throw new Refusal('name a resource: a topic, a group, a transactional id or the cluster')
  return resources.flatMap((resource) => {
    const { resourceType } = resource
    const all = new Set([...operations, ...roles.flatMap((role) => grants[role][resourceType] ?? [])])
    if (all.size > 0) return [...all].map((operation) => ({ ...resource, operation }))
    const fitting = ROLES.filter((role) => resourceType in grants[role]).join(' or ')
    throw new Refusal(
      `${RESOURCE_NOUNS[resourceType]} needs an operation${fitting && `, or the role ${fitting}`}`,
    )
  })
}

export function patternTypeOf(
  { resourceType }: Resource,
  rule: Pick<AclRule, 'resources' | 'isPrefix'>,
): number {
  // Beside other resources, the prefix is meant for those.
  const isExempt = resourceType === 'Cluster' && rule.resources.length > 1
  return rule.isPrefix && !isExempt ? aclPatternType.PREFIXED : aclPatternType.LITERAL
}

export function aclsOf(principal: string, rule: AclRule): Acl[] {
  // Both roles include DESCRIBE, so denying one would also break the other.
  if (rule.isDeny && rule.roles?.length) throw new Refusal('a deny needs operations instead of a role')
  const hosts = [...new Set((rule.hosts ?? [WILDCARD]).map(canonicalHost))]
  return rightsOf(rule, GRANTED_BY_ROLE).flatMap((right) =>
    hosts.map((host) => ({
      resourceType: aclResourceType[right.resourceType],
      resourceName: right.name,
      patternType: patternTypeOf(right, rule),
      principal,
      host,
      operation: aclOperation[right.operation],
      permissionType: rule.isDeny ? aclPermission.DENY : aclPermission.ALLOW,
    })),
  )
}

export function checkOperation({ resourceType, operation }: Omit<Right, 'name'>): void {
  const supported = operationsOf(resourceType)
  if (!supported.includes(operation))
    throw new Refusal(
      `${operationWord(operation)} does not apply to ${RESOURCE_NOUNS[resourceType]}, which supports ${supported.map(operationWord).join(', ')}`,
    )
}

/** `host` is in the form of `canonicalHost`. A broker compares no host name or subnet. */
export function checkHost(host: string): void {
  const isIpv4 = /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.(?!$)|$)){4}$/.test(host)
  if (host !== WILDCARD && !isIpv4 && !/^([\da-f]{1,4}:){7}[\da-f]{1,4}$/.test(host))
    throw new Refusal(`the host ${host} is not an IP address`)
}

/** A broker stores these ACLs too, but they match nothing, which is dangerous for a DENY. */
export function checkNewAcl(acl: Acl): void {
  const { principal, name, host, resourceType, operation } = aclRow(acl)
  const user = /^(?:User|Group):(.+)/s.exec(principal)?.[1]
  if (user === undefined || /^user:/i.test(user))
    throw new Refusal(`write the principal ${user ?? principal} as User:NAME`)
  checkOperation({ resourceType, operation } as Right)
  const problem = aclPatternProblem(acl)
  if (problem !== null) throw new Refusal(problem)
  if (resourceType === 'User' && name !== WILDCARD && !name.includes(':'))
    throw new Refusal(`write the user ${name} as User:${name}`)
  checkHost(host)

  for (const text of [user, name]) checkTypography(text)
  if (resourceType === 'Topic' && !/^([\w.-]+|\*)$/.test(name))
    throw new Refusal(`no topic can be named ${name}; a topic's name has only letters, digits and . _ -`)
  if (Math.max(principal.length, name.length) > aclLimits.textCharactersMax)
    throw new Refusal(`a name in an ACL may have at most ${aclLimits.textCharactersMax} characters`)
}

function aclRow(acl: Acl): AclRow {
  return {
    principal: acl.principal,
    permission: nameOfCode(aclPermission, acl.permissionType),
    operation: nameOfCode(aclOperation, acl.operation),
    resourceType: nameOfCode(aclResourceType, acl.resourceType),
    patternType: nameOfCode(aclPatternType, acl.patternType),
    name: acl.resourceName,
    host: acl.host,
  }
}

/** Sorted by principal and resource. */
export function aclRows(acls: readonly Acl[]): AclRow[] {
  const keyOf = (acl: Acl): string => {
    const { principal, name, operation, host } = aclRow(acl)
    return [principal, acl.resourceType, name, acl.patternType, acl.permissionType, operation, host].join(
      '\0',
    )
  }
  const keyed = acls.map((acl) => ({ acl, key: keyOf(acl) }))
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ acl }) => aclRow(acl))
}

/** The filter that matches only the ACL of this row. */
export function rowFilter(row: AclRow): AclFilter {
  const codeOf = (codes: Readonly<Record<string, number>>, name: string): number => {
    if (!Object.hasOwn(codes, name))
      throw new Refusal(`expected one of ${Object.keys(codes).join(', ')}, not ${name}`)
    return codes[name] as number
  }
  return {
    principalFilter: row.principal,
    permissionType: codeOf(aclPermission, row.permission),
    operation: codeOf(aclOperation, row.operation),
    resourceTypeFilter: codeOf(aclResourceType, row.resourceType),
    patternTypeFilter: codeOf(aclPatternType, row.patternType),
    resourceNameFilter: row.name,
    hostFilter: row.host,
  }
}

export function resourceFilter({ resourceType, name }: Resource, patternTypeFilter: number): AclFilter {
  return {
    ...everyAcl,
    resourceTypeFilter: aclResourceType[resourceType],
    resourceNameFilter: name,
    patternTypeFilter,
  }
}

/** The ACLs that apply to the user, with those for everyone, and to one of the resources. */
export async function fetchAcls(
  cluster: Cluster,
  user?: string,
  resources: readonly Resource[] = [],
): Promise<Acl[]> {
  const principals = user === undefined ? null : [principalOf(user), WILDCARD_PRINCIPAL]
  const filters = resources.map((resource) => resourceFilter(resource, MATCH))
  return (await cluster.retrying(() => listAcls(cluster, everyAcl)))
    .filter(({ principal }) => principals?.includes(principal) ?? true)
    .filter((acl) => filters.length === 0 || filters.some((filter) => matchesFilter(filter, acl)))
}

/** The filters are of one principal. Null if the ACLs cannot be listed. */
async function fetchMatching(cluster: Cluster, filters: readonly AclFilter[]): Promise<Acl[] | null> {
  const principalFilter = filters[0]?.principalFilter ?? null
  const acls = await orUnknown(cluster, listAcls(cluster, { ...everyAcl, principalFilter }))
  return acls?.filter((acl) => filters.some((filter) => matchesFilter(filter, acl))) ?? null
}

/** Resolves to the rule's ACLs, and to those among them that are new. `added` is null if that is unknown. */
export async function addAcls(
  cluster: Cluster,
  user: string,
  rule: AclRule,
): Promise<{ acls: Acl[]; added: Acl[] | null }> {
  const acls = aclsOf(principalOf(user), rule)
  for (const acl of acls) checkNewAcl(acl)
  const before = await fetchMatching(cluster, acls.map(exactFilter))
  await createBindings(cluster, acls, (acl) => acl, ONCE)
  return {
    acls,
    added: before && acls.filter((acl) => !before.some((old) => matchesFilter(exactFilter(acl), old))),
  }
}

export function describeAclRemoval(acls: readonly Acl[]): string[] {
  return [...Map.groupBy(acls, ({ principal }) => principal)].map(([principal, own]) => {
    const denials = own.filter(({ permissionType }) => permissionType === aclPermission.DENY).length
    const widening = denials > 0 ? `, with ${denials} that deny access` : ''
    return `${principal} loses ${countOf(own.length, 'ACL')}${widening}`
  })
}

export interface AclRemoval {
  /** Empty if they could not be listed. */
  readonly matching: readonly Acl[]
  readonly losses: readonly string[]
  /** Resolves to the ACLs that it removed. */
  execute(): Promise<Acl[]>
}

/** The filters are of one principal. They may match ACLs that `checkNewAcl` refuses. */
export async function planAclRemoval(cluster: Cluster, filters: readonly AclFilter[]): Promise<AclRemoval> {
  const noMatch = new Refusal('no ACL matches; list the ACLs to see the existing ones', 'missing')
  const matching = await fetchMatching(cluster, filters)
  if (matching?.length === 0) throw noMatch

  const same = <Value>(value: Value): Value => value
  return {
    matching: matching ?? [],
    losses:
      matching === null
        ? [`${filters[0]?.principalFilter} loses ACLs, which could not be listed`]
        : describeAclRemoval(matching),
    async execute() {
      const removed = (await deleteBindings(cluster, filters, same, same, ONCE)).flat()
      if (removed.length === 0) throw noMatch
      return removed
    },
  }
}
