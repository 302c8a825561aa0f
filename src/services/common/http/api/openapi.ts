/** Builds a service's OpenAPI 3.1 document from the declarations of its routes. */
import { isDeepStrictEqual } from 'node:util'
import type { FastifyInstance } from 'fastify'
import { assert } from '../../../../common/assert.ts'
import * as s from './schema.ts'

/** See `RouteSpec`. */
interface Operation {
  readonly id: string
  readonly summary: string
  readonly right: string
  readonly params?: s.Fields
  readonly query?: s.Fields
  readonly headers?: s.Fields
  readonly body?: s.Schema
  readonly response?: s.Schema
  readonly statuses: readonly number[]
  readonly consumes?: readonly string[]
  readonly produces?: readonly string[]
  readonly error?: s.Schema
}

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Null leaves the route out of the document. */
    readonly operation?: (() => object) | null
    readonly isStreamed?: boolean
  }
}

/** The options of a route that is not part of the API. */
export const UNDOCUMENTED = { config: { operation: null } } as const

export const errorBody = s.named('Error', s.object({ error_code: s.integer, message: s.string }))

const PATH_PARAMETER = /(?<=\/):(\w+)/g

function contentOf({ json }: s.Schema, mediaTypes: readonly string[] = ['application/json']): object {
  return Object.fromEntries(mediaTypes.map((type) => [type, { schema: json }]))
}

function parametersOf(fields: s.Fields, place: string): object[] {
  return Object.entries(fields).map(([name, { json, isOptional }]) => ({
    name,
    in: place,
    required: !isOptional,
    schema: json,
  }))
}

export function describeOperation(url: string, operation: Operation): object {
  const { params = {}, query = {}, headers = {}, body, response, error = errorBody } = operation
  const inPath = [...url.matchAll(PATH_PARAMETER)].map(([, name = '']) => ({
    name,
    in: 'path',
    required: true,
    schema: (params[name] ?? s.string).json,
  }))

  const successes = operation.statuses.map((status) => {
    const content = response && status !== 204 ? contentOf(response, operation.produces) : undefined
    return [status, { description: 'Success', content }]
  })
  const failure = { description: 'Failure', content: contentOf(error) }

  return {
    operationId: operation.id,
    summary: operation.summary,
    'x-sluice-right': operation.right,
    parameters: [...inPath, ...parametersOf(query, 'query'), ...parametersOf(headers, 'header')],
    requestBody: body && { required: !body.isOptional, content: contentOf(body, operation.consumes) },
    responses: { ...Object.fromEntries(successes), default: failure },
  }
}

/** Moves each schema with a title to `components`, and leaves a reference. */
function extractComponents(node: unknown, components: Record<string, unknown>): unknown {
  if (typeof node !== 'object' || node === null) return node
  if (Array.isArray(node)) return node.map((item) => extractComponents(item, components))

  const copy = Object.fromEntries(
    Object.entries(node).map(([key, value]) => [key, extractComponents(value, components)]),
  )
  const { title } = copy
  if (typeof title !== 'string') return copy

  components[title] ??= copy
  assert(isDeepStrictEqual(components[title], copy), `only one schema is named ${title}`)
  return { $ref: `#/components/schemas/${title}` }
}

/** Call it before routes are added. Returns a function that builds the document. */
export function collectOpenApi(app: FastifyInstance, title: string): () => object {
  const routes: { path: string; method: string; describe: () => object }[] = []
  app.addHook('onRoute', ({ url, method, config }) => {
    if (config?.operation === null || method === 'HEAD') return
    const path = url.replace(PATH_PARAMETER, '{$1}').replaceAll('::', ':')
    routes.push({ path, method: String(method).toLowerCase(), describe: config?.operation ?? (() => ({})) })
  })

  return () => {
    const schemas = {}
    const paths: Record<string, object> = {}
    for (const { path, method, describe } of routes)
      paths[path] = { ...paths[path], [method]: extractComponents(describe(), schemas) }

    const securitySchemes = {
      basic: { type: 'http', scheme: 'basic' },
      bearer: { type: 'http', scheme: 'bearer' },
    }
    return {
      openapi: '3.1.0',
      info: { title, version: '1' },
      // The configs decide which of them a service requires.
      security: [{}, { basic: [] }, { bearer: [] }],
      paths,
      components: { schemas, securitySchemes },
    }
  }
}
