/** Why the user may not do something, so that a page can disable its button. It enforces nothing, and omits what it cannot know. */
import { mayAbort } from '../../../admin-tools/transactions.ts'
import { describeClassicGroups } from '../../../client/internal.ts'
import { HttpError } from '../../common/http/errors.ts'
import { allows, CLUSTER, fetchOperations, forbidden, type Operation } from '../../common/security/rights.ts'
import type { Ability, AbilityScope } from '../api/constants.ts'
import { mapConsoleError, orNull } from '../errors.ts'
import type { Session } from '../sessions/session.ts'
import type { Router } from './router.ts'

type Denials = { readonly [Name in Ability]?: string | undefined }

/** A broker reports this instead of the operations if it has not computed them. */
const OMITTED = -(2 ** 31)

function denialOf(bits: number, operation: Operation, resource: string): string | undefined {
  return bits === OMITTED || allows(bits, operation)
    ? undefined
    : forbidden('do this', `${operation} on ${resource}`).message
}

/** Runs the check that the action's own endpoint runs. */
async function refusalOf(check: () => unknown): Promise<string | undefined> {
  try {
    await check()
    return undefined
  } catch (error) {
    const response = mapConsoleError(error)
    if (response === null) throw error
    return response.status === 403 ? response.message : undefined
  }
}

async function fetchBits({ cluster }: Session, resource: string): Promise<number> {
  return (await fetchOperations(cluster, [resource]))[0]?.[1] ?? OMITTED
}

async function clusterDenials(session: Session, router: Router): Promise<Denials> {
  const bits = await fetchBits(session, CLUSTER)
  const alter = denialOf(bits, 'ALTER', 'the cluster')
  return {
    'cluster:alter': alter,
    // Without DESCRIBE a broker reports no operations. ALTER implies DESCRIBE, but ALTER_CONFIGS does not.
    'cluster:configure': allows(bits, 'DESCRIBE')
      ? denialOf(bits, 'ALTER_CONFIGS', 'the cluster')
      : undefined,
    'cluster:edit-connectors': alter ?? (await refusalOf(() => router.refuseIfMasked('A connector'))),
  }
}

/**
 * DELETE on the cluster allows deleting any topic. A broker reports only the DESCRIBE that it implies, which allows reading the ACLs.
 * If none of them names the user, the right comes from elsewhere, and may include DELETE.
 */
async function mayDeleteAnyTopic(session: Session): Promise<boolean> {
  const { client, user } = session
  if (!allows(await fetchBits(session, CLUSTER), 'DESCRIBE')) return false
  const acls = (await client.admin.describeAcls({ resourceType: 'cluster' }).catch(orNull)) ?? []
  const own = acls.filter(
    ({ principal }) => [`User:${user}`, 'User:*'].includes(principal) || !principal.startsWith('User:'),
  )
  return own.length === 0 || own.some(({ operation }) => operation === 'DELETE' || operation === 'ALL')
}

async function topicDenials(session: Session, name: string): Promise<Denials> {
  const bits = await fetchBits(session, name)
  const unless = (operation: Operation): string | undefined => denialOf(bits, operation, `topic ${name}`)
  const mayDeleteAny = unless('DELETE') !== undefined && (await mayDeleteAnyTopic(session))
  return {
    'topic:read': unless('READ'),
    'topic:write': unless('WRITE'),
    'topic:alter': unless('ALTER'),
    'topic:configure': unless('ALTER_CONFIGS'),
    'topic:empty': unless('DELETE'),
    'topic:delete': mayDeleteAny ? undefined : unless('DELETE'),
  }
}

async function groupDenials({ cluster }: Session, name: string): Promise<Denials> {
  const [group] = await describeClassicGroups(cluster, [name], {}, true)
  const bits = group?.authorizedOperations ?? OMITTED
  return {
    'group:reset': denialOf(bits, 'READ', `group ${name}`),
    'group:configure': denialOf(bits, 'ALTER_CONFIGS', `group ${name}`),
    'group:delete': denialOf(bits, 'DELETE', `group ${name}`),
  }
}

export function addDenialsRoute(router: Router): void {
  const scopes: Record<AbilityScope, (session: Session, name: string) => Promise<Denials>> = {
    cluster: (session) => clusterDenials(session, router),
    topic: topicDenials,
    group: groupDenials,
    transaction: async ({ cluster }, name) => ({
      'transaction:abort': (await mayAbort(cluster, name))
        ? undefined
        : forbidden('do this', `WRITE on transactional id ${name}`).message,
    }),
    subject: async ({ rights }, name) => ({
      'subject:change': await refusalOf(() => rights.requireOnSubjects('write', [name])),
    }),
    sql: async (session) => ({
      'sql:run': await refusalOf(() => {
        router.refuseIfMasked('Running SQL')
        return router.cluster.sql?.forStatements(session)
      }),
    }),
  }

  router.requiring('request')('denials', async ({ session, input: { scope, name } }) => {
    if (name === undefined && scope !== 'cluster' && scope !== 'sql')
      throw new HttpError(400, `name: expected a ${scope}.`)
    const denials = await scopes[scope](session, name ?? '').catch(orNull)
    return Object.fromEntries(
      Object.entries(denials ?? {}).flatMap(([ability, reason]) => (reason ? [[ability, reason]] : [])),
    )
  })
}
