/** The admin's methods for ACLs. */
import { type AclBinding, createBindings, deleteBindings, listAcls } from '../../client/internal.ts'
import { rule } from '../../common/options.ts'
import type { AdminCall } from './admin-call.ts'
import { check, memberOf, nonEmptyArray } from './arguments.ts'
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from './enums.ts'

export interface AclResource {
  resourceType: AclResourceTypes
  resourcePatternType: ResourcePatternTypes
  resourceName: string
}

export interface Acl {
  permissionType: AclPermissionTypes
  operation: AclOperationTypes
  /** Such as `User:alice`. */
  principal: string
  /** The client's IP address, or `*`. */
  host: string
}

export type AclEntry = AclResource & Acl

const NAMES = ['resourceName', 'principal', 'host'] as const
type Name = (typeof NAMES)[number]

/** An absent name matches everything. */
export interface AclFilter extends Omit<AclEntry, Name>, Partial<Pick<AclEntry, Name>> {}

interface Outcome {
  errorCode: number
  errorMessage?: string
}

export type DescribeAclResource = AclResource & { acls: Acl[] }

/** Has only `resources` at run time, as in kafkajs. */
export interface DescribeAclResponse extends Outcome {
  resources: DescribeAclResource[]
  throttleTime: number
}

export interface MatchingAcl extends AclEntry, Outcome {}

export interface DeleteAclFilterResponses extends Outcome {
  matchingAcls: MatchingAcl[]
}

/** Has only `filterResponses` at run time, as in kafkajs. */
export interface DeleteAclResponse {
  filterResponses: DeleteAclFilterResponses[]
  throttleTime: number
}

const SUCCESS = { errorCode: 0, errorMessage: null } as { errorCode: number }

function checkCodes(acl: AclFilter): void {
  check('resourceType', acl.resourceType, memberOf(AclResourceTypes))
  check('resourcePatternType', acl.resourcePatternType, memberOf(ResourcePatternTypes))
  check('operation', acl.operation, memberOf(AclOperationTypes))
  check('permissionType', acl.permissionType, memberOf(AclPermissionTypes))
}

function parseEntry(entry: AclEntry): AclBinding {
  checkCodes(entry)
  for (const name of NAMES) check(name, entry[name], rule.string)
  return { ...entry, patternType: entry.resourcePatternType }
}

function parseFilter(filter: AclFilter): Parameters<typeof listAcls>[1] {
  checkCodes(filter)
  for (const name of NAMES) if (filter[name] !== undefined) check(name, filter[name], rule.string)
  return {
    resourceTypeFilter: filter.resourceType,
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: filter.resourcePatternType,
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: filter.operation,
    permissionType: filter.permissionType,
  }
}

function resourceOf({ resourceType, resourceName, patternType }: AclBinding): AclResource {
  return { resourceType, resourceName, resourcePatternType: patternType } as AclResource
}

function aclOf({ principal, host, operation, permissionType }: AclBinding): Acl {
  return { principal, host, operation, permissionType } as Acl
}

export async function createAcls(call: AdminCall, { acl }: { acl: AclEntry[] }): Promise<boolean> {
  check('acl', acl, nonEmptyArray)
  await createBindings(call.cluster, acl.map(parseEntry), (binding) => binding, call.options)
  return true
}

export async function describeAcls(call: AdminCall, filter: AclFilter): Promise<DescribeAclResponse> {
  const parsed = parseFilter(filter)
  const bindings = await call.retrying((cluster) => listAcls(cluster, parsed))

  const byResource = Map.groupBy(
    bindings,
    (one) => `${one.resourceType} ${one.patternType} ${one.resourceName}`,
  )
  const resources = [...byResource.values()].map((ofResource) => ({
    ...resourceOf(ofResource[0] as AclBinding),
    acls: ofResource.map(aclOf),
  }))
  return { resources } as DescribeAclResponse
}

export async function deleteAcls(
  call: AdminCall,
  { filters }: { filters: AclFilter[] },
): Promise<DeleteAclResponse> {
  check('filters', filters, nonEmptyArray)
  const matchOf = (binding: AclBinding): MatchingAcl => ({
    ...SUCCESS,
    ...resourceOf(binding),
    ...aclOf(binding),
  })
  const removed = await deleteBindings(
    call.cluster,
    filters.map(parseFilter),
    (filter) => filter,
    matchOf,
    call.options,
  )
  return {
    filterResponses: removed.map((matchingAcls) => ({ ...SUCCESS, matchingAcls })),
  } as DeleteAclResponse
}
