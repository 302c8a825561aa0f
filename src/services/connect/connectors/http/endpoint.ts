/** Sends requests with their login and deadline, and classifies the responses. */
import { messageOf } from '../../../../common/errors.ts'
import { type Blame, withBlame } from '../../../../common/failures.ts'
import type { HttpResponse } from '../../../../runtime/http-client.ts'
import type { TlsClientOptions } from '../../../../runtime/tls.ts'
import { getField, isStruct, type PluginContext, RetriableError, type Struct } from '../../api/index.ts'
import type { HttpConfig } from './config.ts'
import type { Request } from './requests.ts'

/** The rest of a response is not read. */
const RESPONSE_BYTES_MAX = 64 * 1024
const RETRY_AFTER_MS_MAX = 3_600_000
/** A token is renewed when this share of its lifetime has passed. */
const TOKEN_RENEWAL_RATIO = 0.8

const RECORD_STATUSES = new Set([400, 413, 414, 422])
/** A server responds with 409 while it still executes an earlier request with the same idempotency key. */
const TRANSIENT_STATUSES = new Set([408, 409, 425, 429])

/** The content type does not show a page, because Express and PHP give any text the type of HTML. */
const HTML_PAGE = /^\s*(<!doctype html|<html[\s>]|<head>|<body[\s>])/i

/** A server's name or address may come back, although the shared classification does not expect that of a database. */
const TRANSIENT_CODES = new Set<unknown>([
  'ENOTFOUND',
  'EHOSTDOWN',
  'ENETDOWN',
  'EADDRNOTAVAIL',
  'ERR_STREAM_PREMATURE_CLOSE',
])

/** The response may hold a record's content, so logging the error does not show it. */
export class StatusError extends Error {
  readonly #response: HttpResponse<string>

  constructor(message: string, response: HttpResponse<string>) {
    super(message)
    this.#response = response
  }

  get response(): HttpResponse<string> {
    return this.#response
  }
}

interface Token {
  readonly authorization: string
  readonly renewAtMs: number
}

const isSuccess = (status: number): boolean => status >= 200 && status < 300
const basic = (user: string, password: string): string =>
  `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`

function blameOfStatus(status: number): Blame {
  if (RECORD_STATUSES.has(status)) return 'record'
  return TRANSIENT_STATUSES.has(status) || status >= 500 ? 'transient' : 'setup'
}

function adviceFor(status: number): string {
  if (status >= 300 && status < 400) return '; the sink follows no redirect, so configure the final URL'
  if (status === 401 || status === 403) return "; check the connector's login and its rights"
  return blameOfStatus(status) === 'setup' ? "; check the connector's URL, method and headers" : ''
}

function parseObject(text: string): Struct {
  try {
    const json: unknown = JSON.parse(text)
    return isStruct(json) ? json : {}
  } catch {
    // The caller reports that it has no token.
    return {}
  }
}

async function readStart(body: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of body) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes > RESPONSE_BYTES_MAX) break
  }
  return Buffer.concat(chunks).toString()
}

export class Endpoint {
  readonly #config: HttpConfig
  readonly #context: PluginContext
  readonly #tls: TlsClientOptions | undefined
  #token: Token | null = null
  /** Concurrent requests wait for the same token. */
  #renewal: Promise<Token> | null = null
  #availableAtMs = Number.NEGATIVE_INFINITY

  constructor(config: HttpConfig, context: PluginContext, tls: TlsClientOptions | undefined) {
    this.#config = config
    this.#context = context
    this.#tls = tls
  }

  /** When the last `Retry-After` ends, in monotonic time. */
  get availableAtMs(): number {
    return this.#availableAtMs
  }

  /** Rejects with an error that `blameOf` classifies. */
  async send(request: Request): Promise<HttpResponse<string>> {
    let response = await this.#sendWithLogin(request)
    // The server may have revoked the token early.
    if (response.status === 401 && this.#config['auth.type'] === 'OAUTH2') {
      this.#token = null
      response = await this.#sendWithLogin(request)
    }

    // The URL's path and the response's body may hold a record's content.
    const { status, body } = response
    const summary = `${new URL(request.url).origin} responded with status ${status}`
    // A delete that is delivered again finds nothing.
    const isGone = request.method === 'DELETE' && (status === 404 || status === 410)
    if (!isSuccess(status) && !isGone)
      throw withBlame(new StatusError(summary + adviceFor(status), response), blameOfStatus(status))

    if (HTML_PAGE.test(body) && !this.#config['html.responses.allowed'])
      throw new Error(
        `${summary} and an HTML page, as a proxy or a login form does; check the connector's URL and login, or set html.responses.allowed=true`,
      )
    return response
  }

  async #sendWithLogin(request: Request): Promise<HttpResponse<string>> {
    const authorization = await this.#authorize()
    const headers = { ...request.headers, ...(authorization !== null && { authorization }) }
    return await this.#exchange({ ...request, headers })
  }

  async #authorize(): Promise<string | null> {
    const config = this.#config
    if (config['auth.type'] === 'NONE') return null
    if (config['auth.type'] === 'BASIC')
      return basic(config['connection.user'], config['connection.password'])

    if (this.#token === null || this.#context.clock.monotonicMs() >= this.#token.renewAtMs) {
      this.#renewal ??= this.#fetchToken().finally(() => {
        this.#renewal = null
      })
      this.#token = await this.#renewal
    }
    return this.#token.authorization
  }

  async #fetchToken(): Promise<Token> {
    const {
      'oauth2.client.id': id,
      'oauth2.client.secret': secret,
      'oauth2.client.scope': scope,
    } = this.#config
    const usesHeader = this.#config['oauth2.client.auth.mode'] === 'header'
    const form = new URLSearchParams({
      grant_type: 'client_credentials',
      ...(scope !== '' && { scope }),
      ...(!usesHeader && { client_id: id, client_secret: secret }),
    })
    const headers = {
      'content-type': 'application/x-www-form-urlencoded',
      ...(usesHeader && { authorization: basic(encodeURIComponent(id), encodeURIComponent(secret)) }),
    }

    const url = this.#config['oauth2.token.url']
    const startMs = this.#context.clock.monotonicMs()
    const { status, body } = await this.#exchange({
      method: 'POST',
      url,
      headers,
      body: Buffer.from(String(form)),
    })
    const problem = `Cannot get a token from ${new URL(url).origin}`
    if (blameOfStatus(status) === 'transient') throw new RetriableError(`${problem}: status ${status}`)
    // No record is at fault, whatever the status.
    if (!isSuccess(status)) throw new Error(`${problem}: status ${status}; check the oauth2 configs`)

    const json = parseObject(body)
    const token = getField(json, this.#config['oauth2.token.property'])
    if (typeof token !== 'string' || !/^[!-~]+$/.test(token))
      throw new Error(`${problem}: the response has none; check oauth2.token.property`)
    const lifetimeMs = Number(json.expires_in) * 1000 || Number.POSITIVE_INFINITY
    return { authorization: `Bearer ${token}`, renewAtMs: startMs + lifetimeMs * TOKEN_RENEWAL_RATIO }
  }

  async #exchange(request: Request): Promise<HttpResponse<string>> {
    const { clock, http, signal: stopping } = this.#context
    const timeoutMs = this.#config['http.request.timeout.ms']
    const deadline = new AbortController()
    const abort = (): void => deadline.abort()
    const timer = clock.schedule(timeoutMs, abort)
    stopping.addEventListener('abort', abort)

    try {
      const response = await http.open({ ...request, tls: this.#tls, signal: deadline.signal })
      if (blameOfStatus(response.status) === 'transient') this.#onRetryAfter(response.headers['retry-after'])
      return { ...response, body: await readStart(response.body) }
    } catch (error) {
      const reason = deadline.signal.aborted ? `no response within ${timeoutMs} ms` : messageOf(error)
      const isTransient = deadline.signal.aborted || TRANSIENT_CODES.has((error as { code?: unknown }).code)
      const Failure = isTransient ? RetriableError : Error
      throw new Failure(`The request to ${new URL(request.url).origin} failed: ${reason}`, { cause: error })
    } finally {
      timer.cancel()
      stopping.removeEventListener('abort', abort)
    }
  }

  /** The header has seconds or a date. */
  #onRetryAfter(header: string | string[] | undefined): void {
    if (typeof header !== 'string') return
    const { clock } = this.#context
    const delayMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - clock.wallMs()
    if (Number.isNaN(delayMs)) return
    const endMs = clock.monotonicMs() + Math.min(delayMs, RETRY_AFTER_MS_MAX)
    this.#availableAtMs = Math.max(this.#availableAtMs, endMs)
  }
}
