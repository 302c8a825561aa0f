/** Carries the store queries of pull queries to the server that has the partition, over that server's own listener. Problems travel the same way. */

import { createHash, timingSafeEqual } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { messageOf } from '../../../common/errors.ts'
import type { HttpClient } from '../../../runtime/http-client.ts'
import { StoreUnavailableError } from '../../../streams/errors.ts'
import type { QueryTransport, RawQuery, RawRow } from '../../../streams/queries/raw-query.ts'
import { UNDOCUMENTED } from '../../common/http/api/openapi.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { HttpListener } from '../../common/http/listener.ts'
import type { QueryProblem } from './query-health.ts'

export const PEER_PATH = '/internal/store-query'
const TIMEOUT_MS = 5_000
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024

type Execute = (query: RawQuery) => RawRow[]
/** By query id. */
type Problems = Readonly<Record<string, readonly QueryProblem[]>>

const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest()

export class Peers {
  /** Where the others reach this server. It is known once the server listens. */
  url = ''
  /** What this server reports to the others. */
  localProblems: () => Problems = () => ({})
  readonly #http: HttpClient
  readonly #secret: () => string
  readonly #tls: HttpListener['tls']
  readonly #applications = new Map<string, Execute>()

  constructor(app: FastifyInstance, { tls }: HttpListener, http: HttpClient, secret: () => string) {
    this.#http = http
    this.#secret = secret
    this.#tls = tls
    const onRequest = async ({ headers }: FastifyRequest): Promise<void> => {
      if (!timingSafeEqual(digestOf(headers.authorization ?? ''), digestOf(this.#authorization)))
        throw new HttpError(40_100, 'This route is for the servers of this service.')
    }
    app.post<{ Body: { applicationId: string; query: string; problems?: true } }>(
      PEER_PATH,
      { onRequest, ...UNDOCUMENTED },
      async ({ body }) => {
        if (body.problems) return this.localProblems()
        const execute = this.#applications.get(body.applicationId)
        if (execute === undefined) throw new StoreUnavailableError('The query does not run on this server')
        return execute(JSON.parse(body.query))
      },
    )
  }

  transportOf(applicationId: string, execute: Execute): QueryTransport {
    this.#applications.set(applicationId, execute)
    return {
      endpoint: this.url,
      send: (url, query) => this.#send<RawRow[]>(url, { applicationId, query: JSON.stringify(query) }),
      close: () => void this.#applications.delete(applicationId),
    }
  }

  fetchProblems(url: string): Promise<Problems> {
    // A server that does not respond soon loses its tasks, and one of release 0.1.0 does not know the request.
    return this.#send<Problems>(url, { problems: true }).catch(() => ({}))
  }

  get #authorization(): string {
    return `Bearer ${this.#secret()}`
  }

  async #send<Result>(url: string, request: object): Promise<Result> {
    const { status, body } = await this.#http
      .request({
        url: url + PEER_PATH,
        method: 'POST',
        headers: { authorization: this.#authorization, 'content-type': 'application/json' },
        body: JSON.stringify(request),
        ...(this.#tls && { tls: this.#tls.client }),
        timeoutMs: TIMEOUT_MS,
        responseBytesMax: RESPONSE_BYTES_MAX,
      })
      .catch((error: unknown) => {
        throw new StoreUnavailableError(`The server at ${url} does not respond: ${messageOf(error)}`)
      })
    if (status === 200) return JSON.parse(body) as Result

    const message = `The server at ${url} responded with status ${status}: ${body.slice(0, 300)}`
    throw status === 503 ? new StoreUnavailableError(message) : new Error(message)
  }
}
