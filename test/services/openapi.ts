/** Checks responses against the OpenAPI document of their service. */
import { Ajv2020 } from 'ajv/dist/2020.js'
import { expect } from 'vitest'

/** By the document's title, because compiling is slow. */
const checkers = new Map()

export function operationsOf(document) {
  return Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      route: `${method.toUpperCase()} ${path}`,
      ...operation,
    })),
  )
}

function checkerOf(document) {
  // A field that the document omits is an error here, although clients must tolerate one.
  const closed = JSON.parse(JSON.stringify(document), (_key, node) =>
    node?.type === 'object' && node.properties ? { additionalProperties: false, ...node } : node,
  )
  const ajv = new Ajv2020({ strict: false, validateFormats: false, validateSchema: false, meta: false })
  ajv.addSchema({ components: closed.components }, 'api')

  const operations = operationsOf(closed)
    .map((one) => ({ ...one, pattern: new RegExp(`^${one.route.replace(/\{\w+\}/g, '[^/]*')}/?$`) }))
    .sort((a, b) => a.route.split('{').length - b.route.split('{').length || b.route.length - a.route.length)

  return (request: string, { status, headers, text }) => {
    const operation = operations.find(({ pattern }) => pattern.test(request.split('?')[0]))
    if (operation === undefined) return

    const declared = operation.responses[status] ?? (status >= 400 ? operation.responses.default : undefined)
    expect(declared, `${operation.route} declares status ${status}`).toBeDefined()
    if (text === '') return

    const type = headers.get('content-type').split(';')[0]
    const content =
      declared.content?.[type] ?? (status >= 400 ? declared.content['application/json'] : undefined)
    expect(content, `${operation.route} declares ${type}`).toBeDefined()
    // An empty schema stands for text that need not be JSON, and a stream has several values.
    if (!/[/+]json$/.test(type) || (!content.schema.type && !content.schema.$ref && !content.schema.anyOf))
      return

    content.validate ??= ajv.compile(JSON.parse(JSON.stringify(content.schema).replaceAll('"#/', '"api#/')))
    content.validate(JSON.parse(text))
    expect(content.validate.errors, `${operation.route} responded with ${text.slice(0, 500)}`).toBeNull()
  }
}

/** Wraps a function from `httpClient`, so that it fails if a response differs from what its route declares. */
export function conforming(call) {
  let check = null
  return async (request: string, ...rest) => {
    if (check === null) {
      const { body: document } = await call('GET /openapi.json')
      const key = JSON.stringify([document.info.title, Object.keys(document.paths)])
      check = checkers.get(key) ?? checkerOf(document)
      checkers.set(key, check)
    }
    const response = await call(request, ...rest)
    check(request, response)
    return response
  }
}
