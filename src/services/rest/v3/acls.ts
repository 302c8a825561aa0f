/** v3: ACLs. */
import {
  type Acl,
  type AclFilter,
  OPERATIONS,
  PATTERN_TYPES,
  PERMISSIONS,
  RESOURCE_TYPES,
} from '../../../client/admin/acl-names.ts'
import type { Fields } from '../input.ts'
import type { AddClusterRoute, ClusterCall } from './resources.ts'

function wireName(name: string): string {
  return name.replace(/(?<=[a-z])[A-Z]/g, '_$&').toUpperCase()
}

/** Returns the client's name for the field's value. `ANY` and an absent field give undefined. */
function named<Name extends string>(
  fields: Fields,
  field: string,
  table: Readonly<Record<Name, unknown>>,
): Name | undefined {
  const names = Object.keys(table) as Name[]
  const chosen = fields.choice(field, ['ANY', ...names.map(wireName)])
  return names.find((name) => wireName(name) === chosen)
}

function filterOf(fields: Fields): AclFilter {
  const filter = {
    resourceType: named(fields, 'resource_type', RESOURCE_TYPES),
    resourceName: fields.text('resource_name') || undefined,
    patternType: named(fields, 'pattern_type', { ...PATTERN_TYPES, match: 0 }),
    principal: fields.text('principal') || undefined,
    host: fields.text('host') || undefined,
    operation: named(fields, 'operation', OPERATIONS),
    permission: named(fields, 'permission', PERMISSIONS),
  }
  return Object.fromEntries(Object.entries(filter).filter(([, value]) => value !== undefined))
}

function aclOf(fields: Fields): Acl {
  const required = <Name extends string>(field: string, table: Readonly<Record<Name, unknown>>): Name =>
    named(fields, field, table) ?? fields.missing(field)
  return {
    resourceType: required('resource_type', RESOURCE_TYPES),
    resourceName: fields.requiredText('resource_name'),
    patternType: required('pattern_type', PATTERN_TYPES),
    principal: fields.requiredText('principal'),
    host: fields.requiredText('host'),
    operation: required('operation', OPERATIONS),
    permission: required('permission', PERMISSIONS),
  }
}

function aclBody({ link, clusterId }: ClusterCall, acl: Acl): object {
  const fields = {
    resource_type: wireName(acl.resourceType),
    resource_name: acl.resourceName,
    pattern_type: wireName(acl.patternType),
    principal: acl.principal,
    host: acl.host,
    operation: acl.operation,
    permission: wireName(acl.permission),
  }
  return {
    kind: 'KafkaAcl',
    metadata: { self: `${link('acls').related}?${new URLSearchParams(fields)}` },
    cluster_id: clusterId,
    ...fields,
  }
}

export function addAclRoutes(route: AddClusterRoute): void {
  route('GET /acls', 'List ACLs', async (call) =>
    call.list(
      'Acl',
      ['acls'],
      (await call.admin.describeAcls(filterOf(call.query))).map((acl) => aclBody(call, acl)),
    ),
  )
  route('POST /acls', 'Create an ACL', async ({ admin, body, reply }) => {
    await admin.createAcls([aclOf(body())])
    return reply.code(201).send()
  })
  route('POST /acls::batch', 'Create several ACLs', ({ admin, body }) =>
    admin.createAcls(body().objects('data').map(aclOf)),
  )
  route('DELETE /acls', 'Delete the matching ACLs', async (call) => {
    // A forgotten or misspelled parameter must not widen the filter. ANY does that on purpose.
    for (const field of ['resource_type', 'pattern_type', 'operation', 'permission'])
      call.query.requiredText(field)
    return { data: (await call.admin.deleteAcls([filterOf(call.query)])).map((acl) => aclBody(call, acl)) }
  })
}
