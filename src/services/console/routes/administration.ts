/** Users, ACLs and quotas. */

import {
  type AclRule,
  aclRows,
  addAcls,
  fetchAcls,
  operationsOf,
  planAclRemoval,
  rowFilter,
} from '../../../admin-tools/access/acls.ts'
import {
  fetchQuotaValues,
  parseQuota,
  planQuotaRemoval,
  setQuotas,
  withPlainUser,
} from '../../../admin-tools/access/quotas.ts'
import { entityText, QUOTAS, RESOURCE_TYPE_NAMES } from '../../../admin-tools/access/tables.ts'
import {
  listUsers,
  planNewUser,
  planPasswordChange,
  planUserDeletion,
} from '../../../admin-tools/access/users.ts'
import type { QuotaEntity } from '../../../client/index.ts'
import { messageOf } from '../../../common/errors.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Quota } from '../api/views.ts'
import type { Session } from '../sessions/session.ts'
import type { AddEndpoint } from './router.ts'
import { editIfUnchanged } from './submissions.ts'

function editQuotas<Result>(
  { cluster }: Session,
  entity: QuotaEntity,
  seen: string | null,
  write: () => Promise<Result>,
): Promise<Result> {
  const read = () => fetchQuotaValues(cluster, entity)
  return editIfUnchanged({ object: `The quota of ${entityText(entity)}`, seen, read, write })
}

function quotaValueOf(key: string, text: string | null): number | null {
  const kind = QUOTAS.find((one) => one.key === key)
  if (kind === undefined) throw new HttpError(400, `${key} is no quota.`)
  try {
    return text === null ? null : parseQuota(kind, text)
  } catch (error) {
    throw new HttpError(400, `${key}: ${messageOf(error)}.`)
  }
}

export function addAdministrationRoutes(add: AddEndpoint): void {
  add('users', ({ session }) => listUsers(session.cluster))
  add('user/create', async ({ session, input }) =>
    (await planNewUser(session.cluster, input.user)).execute(input.password),
  )
  add('user/set', async ({ session, input }) =>
    (await planPasswordChange(session.cluster, input.user)).execute(input.password),
  )
  add(
    'user/losses',
    async ({ session, input }) => (await planUserDeletion(session.cluster, input.user)).losses,
  )
  add('user/delete', async ({ session, input }) =>
    (await planUserDeletion(session.cluster, input.user)).execute(),
  )

  add('acls', async ({ session, input }) => aclRows(await fetchAcls(session.cluster, input.user)))
  add('acls/operations', async () =>
    Object.fromEntries(RESOURCE_TYPE_NAMES.map((type) => [type, operationsOf(type)])),
  )
  add('acls/create', async ({ session, input: { principal, host, ...rule } }) => {
    // The endpoint's schema has checked the names.
    const { acls, added } = await addAcls(session.cluster, principal, { ...rule, hosts: [host] } as AclRule)
    return { count: (added ?? acls).length }
  })
  add('acl/delete', async ({ session, input }) => {
    await (await planAclRemoval(session.cluster, [rowFilter(input)])).execute()
  })

  add('quotas', async ({ admin }) => (await admin.describeQuotas()) as Quota[])
  // The admin client validates the parts of an entity.
  add('quota/alter', async ({ session, input }) => {
    const entity = withPlainUser(input.entity)
    const values = Object.fromEntries(
      Object.entries(input.values).map(([key, text]) => [key, quotaValueOf(key, text)]),
    )
    await editQuotas(session, entity, input.seen, () => setQuotas(session.cluster, entity, values))
  })
  add('quota/remove', ({ session, input: { entity, seen } }) =>
    editQuotas(session, entity, seen, async () =>
      (await planQuotaRemoval(session.cluster, entity)).execute(),
    ),
  )
}
