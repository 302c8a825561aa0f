/** The few requests that the sink sends. They are the same in Elasticsearch 7 and later, and in OpenSearch. */
import type { HttpClient, HttpRequest } from '../../../../runtime/http-client.ts'
import type { TlsClientOptions } from '../../../../runtime/tls.ts'
import { type PluginContext, RetriableError, withPrefix } from '../../api/index.ts'
import { loadTls } from '../common/tls.ts'
import { type ElasticsearchConfig, TLS_PREFIX } from './config.ts'

export interface ServerError {
  readonly type: string
  readonly reason?: string
}

export interface ItemResult {
  readonly status: number
  readonly error?: ServerError
}

interface Response {
  readonly status: number
  readonly body: { readonly error?: ServerError; readonly items?: Record<string, ItemResult>[] }
}

type Meta = Readonly<Record<string, unknown>>

/** By index, since an alias may stand for several. */
type Mappings = Record<
  string,
  { readonly mappings?: { readonly properties?: object; readonly _meta?: Meta } }
>

const RESPONSE_BYTES_MAX = 256 * 1024 * 1024

export const isTransientStatus = (status: number): boolean =>
  status === 408 || status === 429 || status >= 500

/** Drops the document's id, and the server's preview of the offending value. */
export function describeError({ type, reason = '' }: ServerError): string {
  const text = reason
    .replace(/( in document with id|\.? Preview of field's value|\s+The prefix of the first).*/s, '')
    .replace(/^\[.*\]: (?=version conflict)/s, '')
  return `${type}: ${text.slice(0, 500)}`
}

function parseBody(text: string): Response['body'] | null {
  try {
    return JSON.parse(text)
  } catch {
    // A proxy's page.
    return null
  }
}

export class SearchClient {
  readonly #config: ElasticsearchConfig
  readonly #http: HttpClient
  readonly #tls: TlsClientOptions | undefined
  /** Advances to the next URL when a node fails. */
  #turn = 0

  private constructor(config: ElasticsearchConfig, http: HttpClient, tls: TlsClientOptions | undefined) {
    this.#config = config
    this.#http = http
    this.#tls = tls
  }

  static async create(config: ElasticsearchConfig, context: PluginContext): Promise<SearchClient> {
    const ssl = withPrefix(context.properties, TLS_PREFIX)
    return new SearchClient(
      config,
      context.http,
      Object.keys(ssl).length > 0 ? await loadTls(ssl, context) : undefined,
    )
  }

  /** Rejects if no node responds, or if it refuses the login. A user without cluster privileges gets 403. */
  async ping(): Promise<void> {
    for (let remaining = this.#config['connection.url'].length; ;) {
      try {
        const { status, body } = await this.#request('GET', '/_cluster/health?local=true')
        // A proxy may have routes only for the indices.
        if (status >= 400 || Object.hasOwn(body, 'cluster_name')) return
        throw this.#foreignError()
      } catch (error) {
        if (--remaining === 0) throw error
      }
    }
  }

  /** Leaves an existing mapping alone. */
  async ensureMapping(index: string, mappings: object): Promise<void> {
    const path = `/${encodeURIComponent(index)}`
    let found = await this.#request('GET', `${path}/_mapping`)
    if (found.status === 404) {
      // Without a mapping, so that an index template's wins.
      const created = await this.#request('PUT', path, '{}')
      if (created.body.error?.type !== 'resource_already_exists_exception')
        this.#expectOk(created, `create index ${index}`)
      found = await this.#request('GET', `${path}/_mapping`)
    }
    this.#expectOk(found, `read the mapping of index ${index}`)
    if (Object.values(found.body as Mappings).some((one) => one.mappings?.properties)) return
    this.#expectOk(
      await this.#request('PUT', `${path}/_mapping`, JSON.stringify(mappings)),
      `map index ${index}`,
    )
  }

  /** By index, in the order of their names. An alias may stand for several, and a missing index has none. */
  async fetchMetas(index: string): Promise<Map<string, Meta>> {
    const found = await this.#request('GET', `/${encodeURIComponent(index)}/_mapping`)
    if (found.body.error?.type === 'index_not_found_exception') return new Map()
    this.#expectOk(found, `read the mapping of index ${index}`)

    const mappings = found.body as Mappings
    const names = Object.keys(mappings).sort()
    return new Map(names.map((name) => [name, mappings[name]?.mappings?._meta ?? {}]))
  }

  async replaceMeta(index: string, meta: Meta): Promise<void> {
    const path = `/${encodeURIComponent(index)}/_mapping`
    this.#expectOk(await this.#request('PUT', path, JSON.stringify({ _meta: meta })), `map index ${index}`)
  }

  /** Returns one result for each action, or null if the request is too large for the server. */
  async bulk(actions: readonly string[]): Promise<ItemResult[] | null> {
    // Otherwise one unavailable shard would time out the whole request.
    const shardWaitMs = Math.ceil(this.#config['read.timeout.ms'] / 4)
    const response = await this.#request(
      'POST',
      `/_bulk?timeout=${shardWaitMs}ms&filter_path=error,items.*.status,items.*.error`,
      actions.join(''),
    )
    if (response.status === 413) return null
    this.#expectOk(response, 'write documents')
    const items = response.body.items?.flatMap((item) => Object.values(item))
    const isResult = (item: ItemResult): boolean =>
      item?.error !== undefined || item?.status < 300 || item?.status === 404
    if (items?.length !== actions.length || !items.every(isResult)) throw this.#foreignError()
    return items
  }

  #foreignError(): Error {
    return new Error(`${this.#url} did not respond like Elasticsearch; check connection.url`)
  }

  get #url(): string {
    const urls = this.#config['connection.url']
    return String(urls[this.#turn % urls.length]).replace(/\/+$/, '')
  }

  #expectOk({ status, body }: Response, action: string): void {
    if (status < 300) return
    throw new Error(
      `Cannot ${action} at ${this.#url}: ${body.error?.type ? describeError(body.error) : `HTTP ${status}`}`,
    )
  }

  async #request(method: HttpRequest['method'], path: string, body?: string): Promise<Response> {
    const { 'connection.username': user, 'connection.password': password } = this.#config
    const url = this.#url
    const fail = (reason: string): never => {
      this.#turn++
      const message = `The request to ${url} failed: ${reason}`
      throw /certificate/i.test(reason) ? new Error(message) : new RetriableError(message)
    }
    const { status, body: text } = await this.#http
      .request({
        url: url + path,
        method,
        headers: {
          'content-type': method === 'POST' ? 'application/x-ndjson' : 'application/json',
          ...(user && { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` }),
        },
        ...(body !== undefined && { body }),
        ...(this.#tls && url.startsWith('https:') && { tls: this.#tls }),
        timeoutMs: this.#config['read.timeout.ms'],
        responseBytesMax: RESPONSE_BYTES_MAX,
      })
      .catch((error: Error) => fail(error.message))
    if (isTransientStatus(status)) fail(`HTTP ${status}`)
    if (status === 401)
      throw new Error(`${url} refused the login; check connection.username and connection.password`)
    const parsed = parseBody(text)
    if (parsed === null && status < 300) throw this.#foreignError()
    return { status, body: parsed ?? {} }
  }
}
