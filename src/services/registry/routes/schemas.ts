/** `/schemas`: lookups by id and by guid, which deserializers make. */
import type { FastifyRequest } from 'fastify'
import { SCHEMA_TYPES } from '../../../serde/schema.ts'
import { Verbatim } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import { forbidden } from '../../common/security/rights.ts'
import { registryError } from '../errors.ts'
import type { RegistryView } from '../registry-view.ts'
import type { SchemaVersion } from '../store/records.ts'
import { DEFAULT_CONTEXT, parseSubject, prefixMatcher } from '../subject.ts'
import { formattedBody, pageOf, type RouteContext, readable, versionBody } from './route-context.ts'
import { deleted, format, page, schemaText, storedSchema } from './shapes.ts'

type Found = [SchemaVersion, ...SchemaVersion[]]

const subjectOf = (stored: SchemaVersion): string => stored.subject

const subject = s.described('Selects the context.', s.withDefault(s.string, ''))
/** Confluent's registry has no route for an id that is not an integer, so that gets the general 404. */
const params = {
  id: s.refusedWith(
    () => new HttpError(404, 'Not found: a schema id is an integer.'),
    s.custom(s.integer.json, 'an integer', (text) =>
      /^-?\d+$/.test(String(text)) ? String(text) : undefined,
    ),
  ),
}

/**
 * The versions with the id in one context. `subject` selects it. If that has no prefix, the context is the one in which a subject
 * of that name has the id, so that consumers find schemas that were imported into a context.
 */
function versionsWithId({ state }: RegistryView, id: string, subject: string): readonly SchemaVersion[] {
  const all = state.withId(Number(id))
  const hint = parseSubject(subject)
  const subjects = all.map((stored) => parseSubject(stored.subject))
  const named = hint.context === DEFAULT_CONTEXT ? subjects.filter(({ name }) => name === hint.name) : []
  const { context } = named.find((one) => one.context === DEFAULT_CONTEXT) ?? named[0] ?? hint
  return all.filter((_stored, index) => subjects[index]?.context === context)
}

/** An id never changes its meaning, so only a miss has to wait for other instances' writes. Returns the versions that the caller may read. */
async function find(
  { store }: RouteContext,
  request: FastifyRequest,
  name: string,
  lookUp: () => readonly SchemaVersion[],
): Promise<Found> {
  const known = await readable(request, lookUp(), subjectOf)
  if (known.length > 0) return known as Found

  const isCurrent = await store.refresh()
  const all = lookUp()
  const found = await readable(request, all, subjectOf)
  if (found.length > 0) return found as Found

  // A consumer would take a 404 as proof that its record is invalid.
  if (all.length > 0) throw forbidden(`read schema ${name}`, 'READ or WRITE on a topic that uses it')
  throw isCurrent
    ? registryError('schemaNotFound', `Schema ${name} not found`)
    : registryError('storeFailed', `Schema ${name} is unknown here, and the brokers do not respond.`)
}

function findById(
  context: RouteContext,
  request: FastifyRequest,
  id: string,
  subject: string,
): Promise<Found> {
  return find(context, request, id, () => versionsWithId(context.view, id, subject))
}

function addLookups(context: RouteContext): void {
  const { view } = context
  const routes = context.routes.requiring('request')
  routes.add(
    'GET /schemas/ids/:id',
    {
      id: 'getSchema',
      summary: 'Get a schema by id',
      params,
      query: { subject, format, fetchMaxId: s.flag },
      response: storedSchema,
    },
    async ({ params, query, request }) => {
      const [stored] = await findById(context, request, params.id, query.subject)
      const maxId = query.fetchMaxId ? view.state.maxId(parseSubject(stored.subject).context) : undefined
      return { ...(await formattedBody(view, stored, query.format)), maxId }
    },
  )
  routes.add(
    'GET /schemas/ids/:id/schema',
    {
      id: 'getSchemaText',
      summary: 'Get the text of a schema by id',
      params,
      query: { subject, format },
      response: schemaText,
    },
    async ({ params, query, request }) => {
      const [stored] = await findById(context, request, params.id, query.subject)
      return new Verbatim((await formattedBody(view, stored, query.format)).schema)
    },
  )
  routes.add(
    'GET /schemas/guids/:guid',
    { id: 'getSchemaByGuid', summary: 'Get a schema by guid', query: { format }, response: storedSchema },
    async ({ params, query, request }) => {
      const guid = params.guid.toLowerCase()
      const [stored] = await find(context, request, guid, () => view.state.withGuid(guid))
      return await formattedBody(view, stored, query.format)
    },
  )
}

export function addSchemaRoutes(context: RouteContext): void {
  const { view, routes } = context
  const current = context.current.requiring('request')
  const uses = { params, query: { subject, deleted, ...page } }
  const findUses = async (
    request: FastifyRequest,
    id: string,
    query: s.InferFields<typeof uses.query>,
  ): Promise<SchemaVersion[]> =>
    (await findById(context, request, id, query.subject)).filter((stored) => query.deleted || !stored.deleted)

  addLookups(context)
  routes
    .requiring('login')
    .add(
      'GET /schemas/types',
      { id: 'listSchemaTypes', summary: 'List the schema types', response: s.array(s.string) },
      () => SCHEMA_TYPES,
    )
  current.add(
    'GET /schemas/ids/:id/subjects',
    {
      id: 'listSubjectsWithId',
      summary: 'List the subjects that have an id',
      ...uses,
      response: s.array(s.string),
    },
    async ({ params, query, request }) => {
      const subjects = new Set((await findUses(request, params.id, query)).map((stored) => stored.subject))
      return pageOf(query, [...subjects].sort())
    },
  )
  current.add(
    'GET /schemas/ids/:id/versions',
    {
      id: 'listVersionsWithId',
      summary: 'List the versions that have an id',
      ...uses,
      response: s.array(s.object({ subject: s.string, version: s.integer })),
    },
    async ({ params, query, request }) =>
      pageOf(query, await findUses(request, params.id, query)).map(({ subject, version }) => ({
        subject,
        version,
      })),
  )
  current.requiring('login').add(
    'GET /schemas',
    {
      id: 'listSchemas',
      summary: 'List versions with their schemas',
      query: { subjectPrefix: s.withDefault(s.string, ''), deleted, latestOnly: s.flag, ...page },
      response: s.array(storedSchema),
    },
    async ({ query, request }) => {
      const versions = view.state.subjects
        .filter(prefixMatcher(query.subjectPrefix))
        .flatMap(({ qualified }) =>
          view.state.versionsOf(qualified, query.deleted).slice(query.latestOnly ? -1 : 0),
        )
      return pageOf(query, await readable(request, versions, subjectOf)).map(versionBody)
    },
  )
}
