/** What the route modules share. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { RegistryView } from '../registry-view.ts'
import type { SchemaVersion } from '../store/records.ts'
import type { RegistryStore } from '../store/store.ts'
import { queryText } from './request.ts'

type Handler = (request: FastifyRequest, reply: FastifyReply) => unknown
/** `route` is a method and a path, such as `GET /subjects`. `summary` is for the OpenAPI description. */
type AddRoute = (
  route: `${'GET' | 'POST' | 'PUT' | 'DELETE'} /${string}`,
  summary: string,
  handler: Handler,
) => void

export interface RouteContext {
  readonly view: RegistryView
  readonly store: RegistryStore
  readonly route: AddRoute
  /** A route whose handler sees every write that any instance has acknowledged. */
  readonly read: AddRoute
}

export function routeContext(app: FastifyInstance, view: RegistryView, store: RegistryStore): RouteContext {
  const route: AddRoute = (text, summary, handler) => {
    const [method = '', url = ''] = text.split(' ')
    app.route({
      method,
      url,
      schema: { summary },
      handler: async (request, reply) => handler(request, reply),
    })
  }
  const read: AddRoute = (text, summary, handler) =>
    route(text, summary, async (request, reply) => {
      await store.refresh()
      return handler(request, reply)
    })
  return { view, store, route, read }
}

/** The text of a schema, in the request's `format`. */
export async function schemaText(
  view: RegistryView,
  request: FastifyRequest,
  stored: SchemaVersion,
): Promise<string> {
  const format = queryText(request, 'format')
  return format ? (await view.parser.parseStored(stored)).formatted(format) : stored.schema
}

export function versionBody(stored: SchemaVersion, schema = stored.schema) {
  const { subject, version, id, guid, schemaType, references, metadata, ruleSet, deleted } = stored
  const optional = { references: references.length > 0 ? references : undefined, metadata, ruleSet }
  return { subject, version, id, guid, schemaType, ...optional, schema, deleted }
}
