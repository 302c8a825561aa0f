/** Receives spans in the protocols of OpenTelemetry, Datadog and Sentry, and keeps what is the same in every run. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'

const COMPARED_ATTRIBUTES = /^(messaging\.|kafka\.|error\.type|span\.kind|component|sentry\.(op|origin))/
/** Only their presence is compared. */
const VARYING_ATTRIBUTES = /cluster.id|bootstrap/

function openTelemetrySpans(body: Buffer) {
  return JSON.parse(String(body))
    .resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap(({ spans }) => spans))
    .map((span) => ({
      id: span.spanId,
      parentId: span.parentSpanId,
      name: span.name,
      status: span.status.code,
      links: span.links.length,
      attributes: Object.fromEntries(span.attributes.map(({ key, value }) => [key, Object.values(value)[0]])),
    }))
}

function datadogSpans(traces) {
  return traces.flat().map((span) => ({
    id: span.span_id,
    parentId: span.parent_id,
    name: `${span.name} ${span.resource}`,
    status: span.error,
    links: JSON.parse(span.meta['_dd.span_links'] ?? '[]').length,
    attributes: { ...span.meta, ...span.metrics },
  }))
}

function sentrySpans(envelope: Buffer) {
  return String(envelope)
    .split('\n')
    .flatMap((line) => JSON.parse(line).items ?? [])
    .map((span) => ({
      id: span.span_id,
      parentId: span.parent_span_id,
      name: span.name,
      status: span.status,
      links: span.links?.length,
      attributes: Object.fromEntries(Object.entries(span.attributes).map(([key, { value }]) => [key, value])),
    }))
}

function comparable({ id: _id, parentId, attributes, ...fields }, spans) {
  const compared = Object.keys(attributes)
    .filter((key) => COMPARED_ATTRIBUTES.test(key))
    .sort()
    .map((key) => [key, VARYING_ATTRIBUTES.test(key) ? typeof attributes[key] : attributes[key]])
  return { ...fields, parent: spans.find(({ id }) => id === parentId)?.name, ...Object.fromEntries(compared) }
}

export async function startCollector(decodeMessagePack: (bytes: Buffer) => unknown) {
  const decoders = {
    '/v1/traces': openTelemetrySpans,
    '/v0.4/traces': (body) => datadogSpans(decodeMessagePack(body)),
    '/api/1/envelope/': sentrySpans,
  }
  const spans = []
  const server = createServer(async (request, response) => {
    const body = await buffer(request)
    const decode = decoders[request.url.split('?')[0]]
    if (decode)
      spans.push(...decode(request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body))
    response.writeHead(decode ? 200 : 404).end('{}')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  return {
    url: `http://127.0.0.1:${server.address().port}`,
    /** One line of JSON for each span, sorted. */
    spans: () => spans.map((span) => JSON.stringify(comparable(span, spans))).sort(),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}
