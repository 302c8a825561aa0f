/** `/subjects` and `/compatibility`: registering, finding, testing and deleting versions. */
import type { FastifyRequest } from 'fastify'
import { isObject } from '../../common/http/json-body.ts'
import { candidateOf, findVersion } from '../candidate.ts'
import { compatibilityProblems } from '../compatibility.ts'
import { decideSubjectDeletion, decideVersionDeletion } from '../decide/delete.ts'
import { decideRegistration, findRepeat } from '../decide/register.ts'
import { registryError } from '../errors.ts'
import { type RegistryView, requireVersion, requireVersions } from '../registry-view.ts'
import type { SchemaVersion } from '../store/records.ts'
import { ALL_CONTEXTS, prefixMatcher, type Subject } from '../subject.ts'
import { pageOf, queryFlag, queryText, queryTexts, registrationOf, subjectOf, versionOf } from './request.ts'
import { type RouteContext, schemaText, versionBody } from './route-context.ts'

function targetOf(view: RegistryView, request: FastifyRequest): Subject {
  return view.settings.resolveAlias(subjectOf(request))
}

function requestedVersion(view: RegistryView, request: FastifyRequest): SchemaVersion {
  return requireVersion(view, targetOf(view, request), versionOf(request), queryFlag(request, 'deleted'))
}

function addListings({ view, read }: RouteContext): void {
  read('GET /subjects', 'List subjects', (request) => {
    const isListed = ({ qualified }: Subject): boolean => {
      const isLive = view.state.versionsOf(qualified).length > 0
      return queryFlag(request, 'deletedOnly') ? !isLive : isLive || queryFlag(request, 'deleted')
    }
    const matching = view.state.subjects.filter(
      prefixMatcher(queryText(request, 'subjectPrefix') ?? ALL_CONTEXTS),
    )
    return pageOf(request, matching.filter(isListed)).map(({ qualified }) => qualified)
  })
  read('GET /subjects/:subject/versions', 'List the versions of a subject', (request) => {
    const deletedOnly = queryFlag(request, 'deletedOnly')
    const versions = requireVersions(
      view,
      targetOf(view, request),
      deletedOnly || queryFlag(request, 'deleted'),
    )
    return pageOf(
      request,
      versions.filter(({ deleted }) => deleted || !deletedOnly),
    ).map(({ version }) => version)
  })
  read('GET /subjects/:subject/versions/:version', 'Get a version', async (request) => {
    const stored = requestedVersion(view, request)
    return versionBody(stored, await schemaText(view, request, stored))
  })
  read('GET /subjects/:subject/versions/:version/schema', 'Get the text of a version', (request) =>
    schemaText(view, request, requestedVersion(view, request)),
  )
  read(
    'GET /subjects/:subject/versions/:version/referencedby',
    'List the ids that reference a version',
    (request) => {
      const referrers = view.state.referrersOf(
        requireVersion(view, targetOf(view, request), versionOf(request), true),
      )
      const ids = new Set(referrers.filter(({ deleted }) => !deleted).map(({ id }) => id))
      return pageOf(
        request,
        [...ids].sort((a, b) => a - b),
      )
    },
  )
  read(
    'GET /subjects/:subject/metadata',
    'Get the latest version with these metadata properties',
    async (request) => {
      const values = queryTexts(request, 'value')
      const found = requireVersions(view, targetOf(view, request), queryFlag(request, 'deleted')).findLast(
        ({ metadata }) => {
          const properties = isObject(metadata?.properties) ? metadata.properties : {}
          return queryTexts(request, 'key').every((key, index) => properties[key] === values[index])
        },
      )
      if (found === undefined) throw registryError('schemaNotFound', 'Schema not found')
      return versionBody(found, await schemaText(view, request, found))
    },
  )
}

function addRegistration({ view, store, read }: RouteContext): void {
  read('POST /subjects/:subject', 'Find the version that has this schema', async (request) => {
    const [subject, wanted] = [targetOf(view, request), registrationOf(request)]
    const includesDeleted = queryFlag(request, 'deleted')
    requireVersions(view, subject, includesDeleted)
    const found = await findVersion(
      view,
      await candidateOf(view, subject, wanted, wanted.normalize),
      includesDeleted,
    )
    if (found === undefined) throw registryError('schemaNotFound', 'Schema not found')
    return versionBody(found, await schemaText(view, request, found))
  })
  read('POST /subjects/:subject/versions', 'Register a schema', async (request) => {
    const [subject, wanted] = [targetOf(view, request), registrationOf(request)]
    // Producers register their schema whenever they start, which must work without a leader.
    const repeated = await findRepeat(
      view,
      await candidateOf(view, subject, wanted, wanted.normalize),
      wanted,
    )
    if (repeated !== undefined) return versionBody(repeated)
    return store.write(request, async () => {
      const { records, result } = await decideRegistration(view, subject, wanted)
      return { records, result: versionBody(result) }
    })
  })
  read('DELETE /subjects/:subject', 'Delete a subject', (request) => {
    const subject = targetOf(view, request)
    return store.write(request, () => decideSubjectDeletion(view, subject, queryFlag(request, 'permanent')))
  })
  read('DELETE /subjects/:subject/versions/:version', 'Delete a version', (request) => {
    const [subject, version] = [targetOf(view, request), versionOf(request)]
    return store.write(request, () =>
      decideVersionDeletion(view, subject, version, queryFlag(request, 'permanent')),
    )
  })
}

function addCompatibility({ view, read }: RouteContext): void {
  const test = async (request: FastifyRequest, versions?: readonly SchemaVersion[]): Promise<unknown> => {
    const wanted = registrationOf(request)
    const candidate = await candidateOf(view, targetOf(view, request), wanted, wanted.normalize)
    const messages = await compatibilityProblems(view, candidate, versions)
    return { is_compatible: messages.length === 0, ...(queryFlag(request, 'verbose') && { messages }) }
  }
  read(
    'POST /compatibility/subjects/:subject/versions',
    'Test a schema as its registration would',
    (request) => test(request),
  )
  read(
    'POST /compatibility/subjects/:subject/versions/:version',
    'Test a schema against one version',
    (request) => {
      const [subject, version] = [targetOf(view, request), versionOf(request)]
      const isFirst = version === 'latest' && view.state.versionsOf(subject.qualified).length === 0
      return test(request, isFirst ? [] : [requireVersion(view, subject, version, false)])
    },
  )
}

export function addSubjectRoutes(context: RouteContext): void {
  addListings(context)
  addRegistration(context)
  addCompatibility(context)
}
