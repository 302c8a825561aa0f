/** Sends a request to one of a registry's instances, with authentication, failover and retries. */

import { type Backoff, backoffMs } from '../../common/backoff.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { HttpClient, HttpRequest } from '../../runtime/http-client.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { TlsClientOptions } from '../../runtime/tls.ts'
import { type RegistryAuth, type RegistryClientOptions, tlsOptionsOf } from './client-options.ts'
import { RegistryError } from './errors.ts'

export interface RegistryWorld {
  readonly clock: Clock
  readonly http: HttpClient
}

export type Query = Readonly<Record<string, string | number | boolean | undefined>>

interface Endpoint {
  /** Without credentials, so messages may show it. */
  readonly base: string
  readonly auth: RegistryAuth | undefined
}

const CONTENT_TYPE = 'application/vnd.schemaregistry.v1+json'
const RESPONSE_BYTES_MAX = 128 * 1024 * 1024
const BACKOFF: Backoff = { initialMs: 100, maxMs: 2000 }

export class Transport {
  readonly #world: RegistryWorld
  readonly #endpoints: readonly Endpoint[]
  readonly #tls: TlsClientOptions | undefined
  readonly #timeoutMs: number
  readonly #retries: number
  /** The instance that responded last. */
  #preferred = 0

  constructor(options: RegistryClientOptions, world: RegistryWorld) {
    const urls = [options.url ?? []].flat().flatMap((list) => list.split(','))
    if (urls.length === 0) throw new TypeError('RegistryClient needs url')
    this.#world = world
    this.#endpoints = urls.map((url) => endpointOf(url.trim(), options))
    this.#tls = options.ssl && tlsOptionsOf(options.ssl)
    this.#timeoutMs = options.requestTimeoutMs ?? 30_000
    this.#retries = options.retries ?? 5
  }

  async request<T>(
    method: HttpRequest['method'],
    path: string,
    query: Query = {},
    body?: object,
  ): Promise<T> {
    const parameters = Object.entries(query).filter(([, value]) => value !== undefined && value !== false)
    const search = parameters.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join('&')
    const count = this.#endpoints.length
    const first = this.#preferred
    for (let attempt = 1; ; attempt++) {
      const index = (first + attempt - 1) % count
      try {
        const response = await this.#send(
          this.#endpoints[index] as Endpoint,
          method,
          search ? `${path}?${search}` : path,
          body,
        )
        this.#preferred = index
        return response as T
      } catch (error) {
        if (!(error instanceof RegistryError)) throw error
        if (!error.retriable) this.#preferred = index
        if (!error.retriable || attempt === count * (this.#retries + 1)) throw error
      }
      if (attempt % count !== 0) continue
      await pause(this.#world.clock, backoffMs(BACKOFF, attempt / count - 1))
    }
  }

  async #send(
    { base, auth }: Endpoint,
    method: HttpRequest['method'],
    path: string,
    body: object | undefined,
  ): Promise<unknown> {
    const headers = {
      accept: `${CONTENT_TYPE}, application/json`,
      ...(body && { 'content-type': CONTENT_TYPE }),
      ...(auth && { authorization: await authorization(auth) }),
    }
    const response = await this.#world.http
      .request({
        url: base + path,
        method,
        headers,
        ...(body && { body: JSON.stringify(body) }),
        ...(this.#tls && { tls: this.#tls }),
        timeoutMs: this.#timeoutMs,
        responseBytesMax: RESPONSE_BYTES_MAX,
      })
      .catch((error: Error) => {
        throw new RegistryError(`Cannot reach the schema registry at ${base}: ${error.message}`, null)
      })
    return parseResponse(base, response.status, response.body)
  }
}

function parseResponse(base: string, status: number, text: string): unknown {
  let json: { readonly error_code?: unknown; readonly message?: unknown } | undefined
  try {
    json = JSON.parse(text)
  } catch {
    // Reported below, without the body: it may be a proxy's whole error page.
  }
  if (status >= 200 && status < 300 && json !== undefined && json !== null) return json
  if (typeof json?.error_code === 'number' && typeof json.message === 'string')
    throw new RegistryError(json.message, status, json.error_code)
  const advice =
    status === 401 || status === 403 ? 'check the credentials' : 'check that it is a schema registry'
  throw new RegistryError(`${base} responded with HTTP ${status} and no registry response: ${advice}`, status)
}

function endpointOf(text: string, { auth, ssl }: RegistryClientOptions): Endpoint {
  const url = URL.canParse(text) ? new URL(text) : undefined
  // The text is not quoted, because it may hold a password.
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:')
    throw new TypeError('The URL of a schema registry must look like http://HOST:PORT or https://HOST:PORT')
  if (ssl && url.protocol === 'http:')
    throw new TypeError(`TLS options are set, so the URL of ${url.host} must start with https://`)
  const embedded =
    url.username === ''
      ? undefined
      : { username: decodeURIComponent(url.username), password: decodeURIComponent(url.password) }
  return { base: url.origin + url.pathname.replace(/\/+$/, ''), auth: auth ?? embedded }
}

async function authorization(auth: RegistryAuth): Promise<string> {
  if (!('token' in auth))
    return `Basic ${Buffer.from(`${auth.username}:${auth.password}`).toString('base64')}`
  const token = typeof auth.token === 'string' ? auth.token : await auth.token()
  // The HTTP library would quote an invalid header in its error.
  if (typeof token !== 'string' || !/^[!-~]+$/.test(token))
    throw new TypeError('The bearer token must be a string of visible ASCII characters')
  return `Bearer ${token}`
}
