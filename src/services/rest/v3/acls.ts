/** v3: ACLs. */

import { aclPatternProblem } from '../../../admin-tools/access/acls.ts'
import type { Acl, AclFilter } from '../../../client/index.ts'
import { OPERATIONS, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from '../../../client/internal.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import { type ClusterCall, type ClusterRoutes, kindOf } from './resources.ts'

function wireName(name: string): string {
  return name.replace(/(?<=[a-z])[A-Z]/g, '_$&').toUpperCase()
}

/** Reads a name such as `TRANSACTIONAL_ID` as the client's. */
function nameIn<Name extends string>(table: Readonly<Record<Name, unknown>>): s.Schema<Name> {
  const names = new Map((Object.keys(table) as Name[]).map((name) => [wireName(name), name]))
  const wire = s.choice([...names.keys()])
  return { ...wire, read: (value, path) => names.get(wire.read(value, path)) as Name }
}

const acl = s.named(
  'NewAcl',
  s.object({
    resource_type: nameIn(RESOURCE_TYPES),
    resource_name: s.nonEmpty,
    pattern_type: nameIn(PATTERN_TYPES),
    principal: s.nonEmpty,
    host: s.nonEmpty,
    operation: nameIn(OPERATIONS),
    permission: nameIn(PERMISSIONS),
  }),
)

/** A forgotten or misspelled parameter must not widen a deletion. ANY does that on purpose. */
const deletionFilter = {
  resource_type: nameIn({ any: 0, ...RESOURCE_TYPES }),
  resource_name: s.optional(s.string),
  pattern_type: nameIn({ any: 0, ...PATTERN_TYPES, match: 0 }),
  principal: s.optional(s.string),
  host: s.optional(s.string),
  operation: nameIn({ any: 0, ...OPERATIONS }),
  permission: nameIn({ any: 0, ...PERMISSIONS }),
}
const listFilter = {
  ...deletionFilter,
  resource_type: s.withDefault(deletionFilter.resource_type, 'any'),
  pattern_type: s.withDefault(deletionFilter.pattern_type, 'any'),
  operation: s.withDefault(deletionFilter.operation, 'any'),
  permission: s.withDefault(deletionFilter.permission, 'any'),
}

const ACL = kindOf('Acl', {
  resource_type: s.string,
  resource_name: s.string,
  pattern_type: s.string,
  principal: s.string,
  host: s.string,
  operation: s.string,
  permission: s.string,
})

function filterOf(query: s.InferFields<typeof deletionFilter>): AclFilter {
  const { resource_type: resourceType, pattern_type: patternType, operation, permission } = query
  const { resource_name: resourceName, principal, host } = query
  return Object.fromEntries([
    ...Object.entries({ resourceType, patternType, operation, permission }).filter(
      ([, name]) => name !== 'any',
    ),
    ...Object.entries({ resourceName, principal, host }).filter(([, text]) => text),
  ])
}

function aclOf(body: s.Infer<typeof acl>): Acl {
  const {
    resource_type: resourceType,
    resource_name: resourceName,
    pattern_type: patternType,
    ...rest
  } = body
  const codes = { resourceType: RESOURCE_TYPES[resourceType], patternType: PATTERN_TYPES[patternType] }
  const problem = aclPatternProblem({ ...codes, resourceName, principal: rest.principal })
  if (problem !== null) throw new HttpError(422, problem)
  return { resourceType, resourceName, patternType, ...rest }
}

function aclBody({ link, clusterId }: ClusterCall, stored: Acl): s.Infer<typeof ACL.item> {
  const fields = {
    resource_type: wireName(stored.resourceType),
    resource_name: stored.resourceName,
    pattern_type: wireName(stored.patternType),
    principal: stored.principal,
    host: stored.host,
    operation: stored.operation,
    permission: wireName(stored.permission),
  }
  const self = `${link('acls').related}?${new URLSearchParams(fields)}`
  return { kind: ACL.kind, metadata: { self }, cluster_id: clusterId, ...fields }
}

export function addAclRoutes(routes: ClusterRoutes): void {
  routes.add(
    'GET /acls',
    { id: 'listAcls', summary: 'List ACLs', query: listFilter, response: ACL.list },
    async (call) => {
      const data = (await call.admin.describeAcls(filterOf(call.query))).map((one) => aclBody(call, one))
      return call.list(ACL, ['acls'], data)
    },
  )
  routes.add(
    'POST /acls',
    { id: 'createAcl', summary: 'Create an ACL', body: acl, statuses: [201] },
    ({ admin, body }) => admin.createAcls([aclOf(body)]),
  )
  routes.add(
    'POST /acls::batch',
    {
      id: 'createAcls',
      summary: 'Create several ACLs',
      body: s.object({ data: s.withDefault(s.array(acl), []) }),
    },
    ({ admin, body }) => admin.createAcls(body.data.map(aclOf)),
  )
  routes.add(
    'DELETE /acls',
    {
      id: 'deleteAcls',
      summary: 'Delete the matching ACLs',
      query: deletionFilter,
      response: s.object({ data: s.array(ACL.item) }),
    },
    async (call) => ({
      data: (await call.admin.deleteAcls([filterOf(call.query)])).map((one) => aclBody(call, one)),
    }),
  )
}
