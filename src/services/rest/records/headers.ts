/** The headers of a record: `[{ name, value }]`, with values in base64. */
import type { FastifyRequest } from 'fastify'
import * as s from '../../common/http/api/schema.ts'
import { readTraceContext } from '../../common/trace-context.ts'
import { encodePlain } from './formats.ts'

const base64 = s.custom({ type: 'string', contentEncoding: 'base64' }, 'a string in base64', (value, path) =>
  encodePlain('binary', value, path),
)
const header = s.named('Header', s.object({ name: s.string, value: s.nullable(base64) }))

/** Reads them as the producer takes them. */
export const headers = s.withDefault(
  s.custom(s.array(header).json, 'a list', (value, path) =>
    s
      .array(header)
      .read(value, path)
      .map(({ name, value }) => ({ key: name, value })),
  ),
  [],
)

type Headers = s.Infer<typeof headers>

/** Adds the request's trace context to a record that has none of its own. */
export function withTraceContext(own: Headers, request: FastifyRequest): Headers {
  const context = readTraceContext((name) => request.headers[name])
  if (context === null || own.some(({ key }) => key === 'traceparent' || key === 'tracestate')) return own
  return [...own, ...Object.entries(context).map(([key, text]) => ({ key, value: Buffer.from(text) }))]
}
