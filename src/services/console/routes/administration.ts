/** Users, ACLs, quotas and transactions. */

import { succeeded } from '../../../admin-tools/partial-results.ts'
import type { QuotaAlteration } from '../../../client/index.ts'
import { OPERATIONS, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from '../../../client/internal.ts'
import * as s from '../../common/http/api/schema.ts'
import { versionOf } from '../api/constants.ts'
import { acl, type Quota } from '../api/views.ts'
import type { AddEndpoint } from './router.ts'
import { editIfUnchanged } from './submissions.ts'

const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence']

const keyOf = <Key extends string>(table: Readonly<Record<Key, unknown>>): s.Schema<Key> =>
  s.choice(Object.keys(table) as Key[])

const knownAcl = s.object({
  ...acl.fields,
  permission: keyOf(PERMISSIONS),
  operation: keyOf(OPERATIONS),
  resourceType: keyOf(RESOURCE_TYPES),
  patternType: keyOf(PATTERN_TYPES),
})

/** The pages hold it as a string, and the endpoint's schema checks it. */
type Scram = 'scram-sha-256' | 'scram-sha-512'

export function addAdministrationRoutes(add: AddEndpoint): void {
  add('users', ({ admin }) => admin.describeCredentials())
  add('user/set', ({ admin, input }) =>
    admin.setCredentials([{ ...input, mechanism: input.mechanism as Scram }]),
  )
  add('user/delete', ({ admin, input }) =>
    admin.deleteCredentials([{ ...input, mechanism: input.mechanism as Scram }]),
  )

  add('acls', ({ admin }) => admin.describeAcls())
  add('acls/create', ({ admin, input }) => admin.createAcls(s.array(knownAcl).read(input.acls, 'acls')))
  add('acl/delete', async ({ admin, input }) => void (await admin.deleteAcls([knownAcl.read(input, '')])))

  add('quotas', async ({ admin }) => (await admin.describeQuotas()) as Quota[])
  // The admin client validates the names.
  add('quota/alter', ({ admin, input: { entity, values, seen } }) =>
    editIfUnchanged({
      object: `The quota of ${Object.entries(entity)
        .map(([part, name]) => `${part} ${name ?? '(default)'}`)
        .join(', ')}`,
      seen,
      read: async () =>
        (await admin.describeQuotas()).find((one) => versionOf(one.entity) === versionOf(entity))?.values ??
        {},
      write: () => admin.alterQuotas([{ entity, values } as QuotaAlteration]),
    }),
  )

  add('transactions', async ({ admin }) => {
    const listed = await admin.listTransactions({ states: OPEN_STATES })
    const described = await succeeded(
      admin.describeTransactions(listed.map(({ transactionalId }) => transactionalId)),
    )
    return described
      .filter(({ state }) => OPEN_STATES.includes(state))
      .map((transaction) => ({ ...transaction, producerId: String(transaction.producerId) }))
  })
  add('transaction/abort', ({ admin, input }) => admin.fenceProducers([input.transactionalId]))
}
