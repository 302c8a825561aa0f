/** Users, ACLs, quotas and transactions. */
import {
  type Acl,
  OPERATIONS,
  PATTERN_TYPES,
  PERMISSIONS,
  RESOURCE_TYPES,
} from '../../../client/admin/acl-names.ts'
import type { QuotaAlteration } from '../../../client/admin/quotas.ts'
import { succeeded } from '../monitoring/partial.ts'
import type { Input } from './input.ts'
import type { Router } from './router.ts'

const ACLS_MAX = 100
const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence']

const keysOf = <Key extends string>(object: Readonly<Record<Key, unknown>>): Key[] =>
  Object.keys(object) as Key[]

/** Every field is required, so that a deletion matches one ACL. */
function aclOf(input: Input): Acl {
  return {
    principal: input.name('principal'),
    permission: input.choice('permission', keysOf(PERMISSIONS)),
    operation: input.choice('operation', keysOf(OPERATIONS)),
    resourceType: input.choice('resourceType', keysOf(RESOURCE_TYPES)),
    patternType: input.choice('patternType', keysOf(PATTERN_TYPES)),
    resourceName: input.name('resourceName'),
    host: input.name('host'),
  }
}

function credentialOf(input: Input) {
  return {
    user: input.name('user'),
    mechanism: input.choice('mechanism', ['scram-sha-256', 'scram-sha-512']),
  }
}

export function addAdministrationRoutes(router: Router): void {
  router.query('users', 'List the SCRAM credentials', ({ admin }) => admin.describeCredentials())
  router.command('user/set', 'Create a user or change a password', ({ admin, input }) =>
    admin.setCredentials([{ ...credentialOf(input), password: input.name('password') }]),
  )
  router.command('user/delete', 'Delete a credential', ({ admin, input }) =>
    admin.deleteCredentials([credentialOf(input)]),
  )

  router.query('acls', 'List the ACLs', ({ admin }) => admin.describeAcls())
  router.command('acls/create', 'Create ACLs', ({ admin, input }) =>
    admin.createAcls(input.objects('acls', ACLS_MAX).map(aclOf)),
  )
  router.command('acl/delete', 'Delete an ACL', async ({ admin, input }) => {
    await admin.deleteAcls([aclOf(input)])
  })

  router.query('quotas', 'List the client quotas', ({ admin }) => admin.describeQuotas())
  router.command('quota/alter', 'Set or remove quotas', ({ admin, input }) => {
    // The admin client validates both.
    const alteration = { entity: input.object('entity').fields, values: input.object('values').fields }
    return admin.alterQuotas([alteration as QuotaAlteration])
  })

  router.query('transactions', 'List the open transactions', async ({ admin }) => {
    const listed = await admin.listTransactions({ states: OPEN_STATES })
    const described = await succeeded(
      admin.describeTransactions(listed.map(({ transactionalId }) => transactionalId)),
    )
    return described
      .filter(({ state }) => OPEN_STATES.includes(state))
      .map((transaction) => ({ ...transaction, producerId: String(transaction.producerId) }))
  })
  router.command('transaction/abort', 'Abort a transaction and fence its producer', ({ admin, input }) =>
    admin.fenceProducers([input.name('transactionalId')]),
  )
}
