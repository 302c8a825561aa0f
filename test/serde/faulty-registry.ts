/** A registry with one schema, behind a proxy that a test can break. */
import { defineTopic, serializers } from '../../src/client/index.ts'
import { writeFrame } from '../../src/serde/framing.ts'
import { avroSerializer, RegistryClient } from '../../src/serde/index.ts'
import { avro } from './support.ts'

const HTML = '<html>Proxy</html>'

/** Each would fail every record alike. */
export const SETUP_FAULTS = [
  ['refuses the login', { status: 401, body: '{"error_code":401,"message":"Unauthorized"}' }],
  ['redirects', { status: 302, body: '' }],
  ["is a proxy's page with status 200", { status: 200, body: HTML }],
  ["is a proxy's page with status 404", { status: 404, body: HTML }],
]
export const OUTAGE = { status: 503, body: HTML }

export const framed = (value: number, id = 1) => writeFrame(id, avro('"int"').codec().encode(value))

/** Set `fault` to a response, or to a promise of one. */
export function faultyRegistry(clock, options = {}) {
  const registry = { fault: null }
  const request = async ({ url }) =>
    (await registry.fault) ??
    (url.includes('/schemas/ids/1')
      ? { status: 200, body: '{"schema":"\\"int\\""}' }
      : { status: 404, body: '{"error_code":40403,"message":"Schema not found"}' })
  const client = new RegistryClient(
    { url: 'http://registry', retries: 0, ...options },
    { clock, http: { request } },
  )
  const topic = (name: string, serializerOptions = {}) =>
    defineTopic(name, { key: serializers.string, value: avroSerializer(client, serializerOptions) })
  return Object.assign(registry, { client, topic })
}
