/** Carries the store queries of pull queries to the server that has the partition, over that server's own listener. */

import { createHash, timingSafeEqual } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { messageOf } from '../../../common/errors.ts'
import type { HttpClient } from '../../../runtime/http-client.ts'
import { StoreUnavailableError } from '../../../streams/errors.ts'
import type { QueryTransport, RawQuery, RawRow } from '../../../streams/queries/raw-query.ts'
import { UNDOCUMENTED } from '../../common/http/api/openapi.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { HttpListener } from '../../common/http/listener.ts'

export const PEER_PATH = '/internal/store-query'
const TIMEOUT_MS = 5_000
const RESPONSE_BYTES_MAX = 256 * 1024 * 1024

type Execute = (query: RawQuery) => RawRow[]

const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest()

export class Peers {
  /** Where the others reach this server. It is known once the server listens. */
  url = ''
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
    app.post<{ Body: { applicationId: string; query: string } }>(
      PEER_PATH,
      { onRequest, ...UNDOCUMENTED },
      async ({ body }) => {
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
      send: (url, query) => this.#send(url, applicationId, query),
      close: () => void this.#applications.delete(applicationId),
    }
  }

  get #authorization(): string {
    return `Bearer ${this.#secret()}`
  }

  async #send(url: string, applicationId: string, query: RawQuery): Promise<RawRow[]> {
    const { status, body } = await this.#http
      .request({
        url: url + PEER_PATH,
        method: 'POST',
        headers: { authorization: this.#authorization, 'content-type': 'application/json' },
        body: JSON.stringify({ applicationId, query: JSON.stringify(query) }),
        ...(this.#tls && { tls: this.#tls.client }),
        timeoutMs: TIMEOUT_MS,
        responseBytesMax: RESPONSE_BYTES_MAX,
      })
      .catch((error: unknown) => {
        throw new StoreUnavailableError(`The server at ${url} does not respond: ${messageOf(error)}`)
      })
    if (status === 200) return JSON.parse(body) as RawRow[]

    const message = `The server at ${url} responded with status ${status}: ${body.slice(0, 300)}`
    throw status === 503 ? new StoreUnavailableError(message) : new Error(message)
  }
}
