/** What the route modules share. */

import type { FastifyInstance, FastifyRequest } from 'fastify'
import { type Exchange, type Right, Routes, type UndeclaredRoutes } from '../../common/http/api/routes.ts'
import type { Infer, InferFields } from '../../common/http/api/schema.ts'
import { callerOf } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import { acceptJson } from '../../common/http/json-body.ts'
import type { RegistryView } from '../registry-view.ts'
import type { SchemaVersion } from '../store/records.ts'
import type { RegistryStore } from '../store/store.ts'
import type { Subject } from '../subject.ts'
import type { page, storedSchema } from './shapes.ts'

export interface RouteContext {
  readonly view: RegistryView
  readonly store: RegistryStore
  readonly routes: UndeclaredRoutes
  /** Their handlers see every write that any instance has acknowledged. */
  readonly current: UndeclaredRoutes
}

const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'
const BODY_TYPES = /^application\/(json|octet-stream|vnd\.schemaregistry(\.v1)?\+json)\b/

/** The subject is the one that the handler receives, so an alias counts as its target. */
async function authorize({ request }: Exchange, right: Right, params: unknown): Promise<void> {
  if (right !== 'subject:read' && right !== 'subject:write') return
  const { subject } = params as { readonly subject: Subject }
  await callerOf(request).rights.requireOnSubjects(right === 'subject:read' ? 'read' : 'write', [
    subject.qualified,
  ])
}

/** The items whose subjects the caller may read. */
export async function readable<Item>(
  request: FastifyRequest,
  items: readonly Item[],
  subjectOf: (item: Item) => string,
): Promise<Item[]> {
  const permitted = await callerOf(request).rights.subjectsWith('read', items.map(subjectOf))
  return items.filter((item) => permitted.has(subjectOf(item)))
}

export function routeContext(app: FastifyInstance, view: RegistryView, store: RegistryStore): RouteContext {
  acceptJson(app, BODY_TYPES)
  app.addHook('preHandler', ({ headers }, reply, done) => {
    reply.type(headers.accept === 'application/json' ? 'application/json' : MEDIA_TYPE)
    done()
  })

  const routes = Routes.of(app, {
    authorize,
    consumes: ['application/json', MEDIA_TYPE],
    produces: [MEDIA_TYPE, 'application/json'],
    refuse: ({ path, message }, { body }) =>
      new HttpError(path === '' && body === undefined ? 422 : 400, message),
  })
  const current = routes.around(async (_call, next) => {
    await store.refresh()
    return await next({})
  })
  return { view, store, routes, current }
}

export function pageOf<Item>(
  { offset = 0, limit = -1 }: InferFields<typeof page>,
  items: readonly Item[],
): Item[] {
  const start = Math.max(0, offset)
  return items.slice(start, limit < 0 ? undefined : start + limit)
}

export function versionBody(stored: SchemaVersion): Infer<typeof storedSchema> {
  const { subject, version, id, guid, schemaType, references, metadata, ruleSet, schema, deleted } = stored
  const optional = { references: references.length > 0 ? references : undefined, metadata, ruleSet }
  return { subject, version, id, guid, schemaType, ...optional, schema, deleted }
}

export async function formattedBody(
  { parser }: RegistryView,
  stored: SchemaVersion,
  format: string | undefined,
): Promise<Infer<typeof storedSchema>> {
  const schema = format ? (await parser.parseStored(stored)).formatted(format) : stored.schema
  return versionBody({ ...stored, schema })
}
