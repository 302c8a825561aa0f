/** `/schemas`: lookups by id and by guid, which deserializers make. */
import type { FastifyRequest } from 'fastify'
import { SCHEMA_TYPES } from '../../../serde/schema.ts'
import { registryError } from '../errors.ts'
import type { RegistryView } from '../registry-view.ts'
import type { SchemaVersion } from '../store/records.ts'
import { DEFAULT_CONTEXT, parseSubject, prefixMatcher } from '../subject.ts'
import { pageOf, pathText, queryFlag, queryText } from './request.ts'
import { type RouteContext, schemaText, versionBody } from './route-context.ts'

type Found = readonly [SchemaVersion, ...SchemaVersion[]]

/**
 * The versions with the id in one context. `subject` selects it. If that has no prefix, the context is the one in which a subject
 * of that name has the id, so that consumers find schemas that were imported into a context.
 */
function versionsWithId({ state }: RegistryView, request: FastifyRequest): readonly SchemaVersion[] {
  const text = pathText(request, 'id')
  const all = /^\d+$/.test(text) ? state.withId(Number(text)) : []
  const hint = parseSubject(queryText(request, 'subject') ?? '')
  const subjects = all.map(({ subject }) => parseSubject(subject))
  const named = hint.context === DEFAULT_CONTEXT ? subjects.filter(({ name }) => name === hint.name) : []
  const { context } = named.find((subject) => subject.context === DEFAULT_CONTEXT) ?? named[0] ?? hint
  return all.filter((_stored, index) => subjects[index]?.context === context)
}

export function addSchemaRoutes({ view, store, route, read }: RouteContext): void {
  /** An id never changes its meaning, so only a miss has to wait for other instances' writes. */
  const find = async (name: string, lookUp: () => readonly SchemaVersion[]): Promise<Found> => {
    const known = lookUp()
    if (known.length > 0) return known as Found
    const isCurrent = await store.refresh()
    const found = lookUp()
    if (found.length > 0) return found as Found
    // A consumer would take a 404 as proof that its record is invalid.
    throw isCurrent
      ? registryError('schemaNotFound', `Schema ${name} not found`)
      : registryError('storeFailed', `Schema ${name} is unknown here, and the brokers do not respond.`)
  }
  const byId = (request: FastifyRequest): Promise<Found> =>
    find(pathText(request, 'id'), () => versionsWithId(view, request))
  const usesOf = async (request: FastifyRequest): Promise<SchemaVersion[]> =>
    (await byId(request)).filter(({ deleted }) => !deleted || queryFlag(request, 'deleted'))

  route('GET /schemas/types', 'List the schema types', () => SCHEMA_TYPES)
  route('GET /schemas/ids/:id', 'Get a schema by id', async (request) => {
    const [stored] = await byId(request)
    const body = versionBody(stored, await schemaText(view, request, stored))
    return queryFlag(request, 'fetchMaxId')
      ? { ...body, maxId: view.state.maxId(parseSubject(stored.subject).context) }
      : body
  })
  route('GET /schemas/ids/:id/schema', 'Get the text of a schema by id', async (request) =>
    schemaText(view, request, (await byId(request))[0]),
  )
  route('GET /schemas/guids/:guid', 'Get a schema by guid', async (request) => {
    const guid = pathText(request, 'guid').toLowerCase()
    const [stored] = await find(guid, () => view.state.withGuid(guid))
    return versionBody(stored, await schemaText(view, request, stored))
  })
  read('GET /schemas/ids/:id/subjects', 'List the subjects that have an id', async (request) =>
    pageOf(request, [...new Set((await usesOf(request)).map(({ subject }) => subject))].sort()),
  )
  read('GET /schemas/ids/:id/versions', 'List the versions that have an id', async (request) =>
    pageOf(request, await usesOf(request)).map(({ subject, version }) => ({ subject, version })),
  )
  read('GET /schemas', 'List versions with their schemas', (request) => {
    const versions = view.state.subjects
      .filter(prefixMatcher(queryText(request, 'subjectPrefix') ?? ''))
      .flatMap(({ qualified }) =>
        view.state
          .versionsOf(qualified, queryFlag(request, 'deleted'))
          .slice(queryFlag(request, 'latestOnly') ? -1 : 0),
      )
    return pageOf(request, versions).map((stored) => versionBody(stored))
  })
}
