/** `/subjects` and `/compatibility`: registering, finding, testing and deleting versions. */
import type { FastifyRequest } from 'fastify'
import { Verbatim } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { callerOf } from '../../common/http/caller.ts'
import { isObject } from '../../common/http/json-body.ts'
import { topicOfSubject } from '../../common/security/rights.ts'
import { findVersion } from '../candidate.ts'
import { testCompatibility, versionsToCheck } from '../compatibility.ts'
import { decideSubjectDeletion, decideVersionDeletion } from '../decide/delete.ts'
import { decideRegistration, findRepeat, type Registration } from '../decide/register.ts'
import { registryError } from '../errors.ts'
import { type RegistryView, requireVersion, requireVersions } from '../registry-view.ts'
import type { JsonObject, SchemaVersion } from '../store/records.ts'
import { ALL_CONTEXTS, prefixMatcher, type Subject } from '../subject.ts'
import { formattedBody, pageOf, type RouteContext, readable, versionBody } from './route-context.ts'
import { deleted, format, newSchema, page, schemaText, storedSchema, subject, version } from './shapes.ts'

const normalize = s.flag
const permanent = s.described('Removes what is already soft-deleted.', s.flag)
const integers = s.array(s.integer)

/** The parameters of a path. Its subject is replaced by the one that it is an alias of. */
function paramsOf({ settings }: RegistryView) {
  const target = {
    ...subject,
    read: (text: unknown, path: string) => settings.resolveAlias(subject.read(text, path)),
  }
  return { ofSubject: { params: { subject: target } }, ofVersion: { params: { subject: target, version } } }
}

/** A schema can be printed with its references resolved, so the caller must be able to read those. */
async function registrationOf(
  request: FastifyRequest,
  body: s.Infer<typeof newSchema>,
  normalize: boolean,
): Promise<Registration> {
  const { references, id, version } = body
  await callerOf(request).rights.requireOnSubjects(
    'read',
    references.map(({ subject }) => subject),
  )

  const unlessEmpty = (contract: JsonObject = {}) => (Object.keys(contract).length > 0 ? contract : undefined)
  return {
    ...body,
    metadata: unlessEmpty(body.metadata),
    ruleSet: unlessEmpty(body.ruleSet),
    id,
    version,
    normalize,
  }
}

function addListings({ view, current }: RouteContext): void {
  const reading = current.requiring('subject:read')
  const { ofSubject, ofVersion } = paramsOf(view)
  const listing = { deleted, deletedOnly: s.flag, ...page }

  current.requiring('login').add(
    'GET /subjects',
    {
      id: 'listSubjects',
      summary: 'List subjects',
      query: { subjectPrefix: s.withDefault(s.string, ALL_CONTEXTS), ...listing },
      response: s.array(s.string),
    },
    async ({ query, request }) => {
      const isListed = ({ qualified }: Subject): boolean => {
        const isLive = view.state.versionsOf(qualified).length > 0
        return query.deletedOnly ? !isLive : isLive || query.deleted
      }
      const matching = view.state.subjects.filter(prefixMatcher(query.subjectPrefix))
      const names = matching.filter(isListed).map(({ qualified }) => qualified)
      return pageOf(query, await readable(request, names, (name) => name))
    },
  )
  reading.add(
    'GET /subjects/:subject/versions',
    {
      id: 'listVersions',
      summary: 'List the versions of a subject',
      ...ofSubject,
      query: listing,
      response: integers,
    },
    ({ params, query }) => {
      const versions = requireVersions(view, params.subject, query.deletedOnly || query.deleted)
      const listed = versions.filter((stored) => stored.deleted || !query.deletedOnly)
      return pageOf(query, listed).map((stored) => stored.version)
    },
  )
  reading.add(
    'GET /subjects/:subject/versions/:version/referencedby',
    {
      id: 'listReferrers',
      summary: 'List the ids that reference a version',
      ...ofVersion,
      query: page,
      response: integers,
    },
    ({ params, query }) => {
      const referrers = view.state.referrersOf(requireVersion(view, params.subject, params.version, true))
      const ids = new Set(referrers.filter((stored) => !stored.deleted).map(({ id }) => id))
      return pageOf(
        query,
        [...ids].sort((a, b) => a - b),
      )
    },
  )
}

function addLookups({ view, current }: RouteContext): void {
  const reading = current.requiring('subject:read')
  const { ofSubject, ofVersion } = paramsOf(view)
  const query = { deleted, format }
  const texts = s.withDefault(s.array(s.string), [])
  const respondWith = (found: SchemaVersion | undefined, format: string | undefined) => {
    if (found === undefined) throw registryError('schemaNotFound', 'Schema not found')
    return formattedBody(view, found, format)
  }

  reading.add(
    'GET /subjects/:subject/versions/:version',
    { id: 'getVersion', summary: 'Get a version', ...ofVersion, query, response: storedSchema },
    ({ params, query }) =>
      respondWith(requireVersion(view, params.subject, params.version, query.deleted), query.format),
  )
  reading.add(
    'GET /subjects/:subject/versions/:version/schema',
    { id: 'getVersionText', summary: 'Get the text of a version', ...ofVersion, query, response: schemaText },
    async ({ params, query }) => {
      const stored = requireVersion(view, params.subject, params.version, query.deleted)
      return new Verbatim((await formattedBody(view, stored, query.format)).schema)
    },
  )
  reading.add(
    'GET /subjects/:subject/metadata',
    {
      id: 'findVersionByMetadata',
      summary: 'Get the latest version with these metadata properties',
      ...ofSubject,
      query: { key: texts, value: texts, ...query },
      response: storedSchema,
    },
    ({ params, query }) => {
      const found = requireVersions(view, params.subject, query.deleted).findLast(({ metadata }) => {
        const properties = isObject(metadata?.properties) ? metadata.properties : {}
        return query.key.every((key, index) => properties[key] === query.value[index])
      })
      return respondWith(found, query.format)
    },
  )
  reading.add(
    'POST /subjects/:subject',
    {
      id: 'findVersion',
      summary: 'Find the version that has this schema',
      ...ofSubject,
      query: { normalize, ...query },
      body: newSchema,
      response: storedSchema,
    },
    async ({ params, query, body, request }) => {
      const wanted = await registrationOf(request, body, query.normalize)
      requireVersions(view, params.subject, query.deleted)
      return await respondWith(await findVersion(view, params.subject, wanted, query.deleted), query.format)
    },
  )
}

function addChanges({ view, store, current }: RouteContext): void {
  const changing = current.requiring('subject:write')
  const { ofSubject, ofVersion } = paramsOf(view)

  current.requiring('request').add(
    'POST /subjects/:subject/versions',
    {
      id: 'register',
      summary: 'Register a schema',
      ...ofSubject,
      query: { normalize },
      body: newSchema,
      response: storedSchema,
    },
    async ({ params, query, body, request }) => {
      const mayChange = (): Promise<void> =>
        callerOf(request).rights.requireOnSubjects('write', [params.subject.qualified])
      // Serializers also register their imports again, in shared subjects that only an administrator may change.
      if (topicOfSubject(params.subject.qualified) !== null) await mayChange()
      const wanted = await registrationOf(request, body, query.normalize)

      // Producers register their schema whenever they start, which must work without a leader.
      const repeated = await findRepeat(view, params.subject, wanted)
      if (repeated !== undefined) return versionBody(repeated)

      await mayChange()
      return await store.write(request, async () => {
        const { records, result } = await decideRegistration(view, params.subject, wanted)
        return { records, result: versionBody(result) }
      })
    },
  )
  changing.add(
    'DELETE /subjects/:subject',
    {
      id: 'deleteSubject',
      summary: 'Delete a subject',
      ...ofSubject,
      query: { permanent },
      response: integers,
    },
    ({ params, query, request }) =>
      store.write(request, () => decideSubjectDeletion(view, params.subject, query.permanent)),
  )
  changing.add(
    'DELETE /subjects/:subject/versions/:version',
    {
      id: 'deleteVersion',
      summary: 'Delete a version',
      ...ofVersion,
      query: { permanent },
      response: s.integer,
    },
    ({ params, query, request }) =>
      store.write(request, () =>
        decideVersionDeletion(view, params.subject, params.version, query.permanent),
      ),
  )
}

function addCompatibility({ view, current }: RouteContext): void {
  const reading = current.requiring('subject:read')
  const { ofSubject, ofVersion } = paramsOf(view)
  const check = {
    query: { normalize, verbose: s.flag },
    body: newSchema,
    response: s.named(
      'Verdict',
      s.object({ is_compatible: s.boolean, messages: s.optional(s.array(s.string)) }),
    ),
  }
  const test = async (
    request: FastifyRequest,
    target: Subject,
    query: s.InferFields<typeof check.query>,
    body: s.Infer<typeof newSchema>,
    versions: readonly SchemaVersion[],
  ) => {
    const requested = await registrationOf(request, body, query.normalize)
    const messages = await testCompatibility(view, target, requested, versions)
    return { is_compatible: messages.length === 0, ...(query.verbose && { messages }) }
  }

  reading.add(
    'POST /compatibility/subjects/:subject/versions',
    { id: 'testCompatibility', summary: 'Test a schema as its registration would', ...ofSubject, ...check },
    ({ params, query, body, request }) =>
      test(request, params.subject, query, body, versionsToCheck(view, params.subject)),
  )
  reading.add(
    'POST /compatibility/subjects/:subject/versions/:version',
    {
      id: 'testCompatibilityWithVersion',
      summary: 'Test a schema against one version',
      ...ofVersion,
      ...check,
    },
    ({ params, query, body, request }) => {
      const live = view.state.versionsOf(params.subject.qualified)
      // A subject without versions accepts any schema as its next.
      if (params.version === 'latest') return test(request, params.subject, query, body, live.slice(-1))

      const named = live.filter(({ version }) => version === params.version)
      if (named.length === 0) throw registryError('versionNotFound', `Version ${params.version} not found.`)
      return test(request, params.subject, query, body, named)
    },
  )
}

export function addSubjectRoutes(context: RouteContext): void {
  addListings(context)
  addLookups(context)
  addChanges(context)
  addCompatibility(context)
}
