/** Carries queries between instances over HTTP. A shared secret authorizes them, and nothing is encrypted. */

import { createHash, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { formatAddress } from '../../common/address.ts'
import { messageOf } from '../../common/errors.ts'
import { nodeHttpClient } from '../../runtime/node/http/client.ts'
import { StoreUnavailableError } from '../errors.ts'
import type { QueryTransport, RawQuery, RawRow } from '../queries/raw-query.ts'
import type { QueryEndpoint } from '../runtime/options.ts'

const REQUEST_BYTES_MAX = 4 * 1024 * 1024
const TIMEOUT_MS = 5_000

function digestOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

async function readQuery(request: IncomingMessage): Promise<RawQuery> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > REQUEST_BYTES_MAX) throw new Error(`a query has at most ${REQUEST_BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  return JSON.parse(Buffer.concat(chunks).toString()) as RawQuery
}

async function send(endpoint: string, authorization: string, query: RawQuery): Promise<RawRow[]> {
  const { status, body: text } = await nodeHttpClient
    .request({
      url: endpoint,
      method: 'POST',
      headers: { authorization },
      body: JSON.stringify(query),
      timeoutMs: TIMEOUT_MS,
      responseBytesMax: Number.POSITIVE_INFINITY,
    })
    .catch((cause: unknown) => {
      throw new StoreUnavailableError(`The instance at ${endpoint} does not respond`, { cause })
    })
  if (status === 200) return JSON.parse(text) as RawRow[]
  throw status === 503
    ? new StoreUnavailableError(text)
    : new Error(`The instance at ${endpoint} refused the query: ${text}`)
}

export async function startQueryServer(
  options: QueryEndpoint,
  execute: (query: RawQuery) => RawRow[],
): Promise<QueryTransport> {
  const { host = '127.0.0.1', port = 0, advertisedHost = host } = options
  const authorization = `Bearer ${digestOf(options.secret).toString('hex')}`
  const server = createServer({ requestTimeout: TIMEOUT_MS }, (request, response) => {
    const respond = (status: number, text: string): void =>
      void response.writeHead(status, { 'content-type': 'text/plain' }).end(text)
    if (!timingSafeEqual(digestOf(request.headers.authorization ?? ''), digestOf(authorization)))
      respond(401, 'its secret differs')
    else
      readQuery(request)
        .then((query) => respond(200, JSON.stringify(execute(query))))
        .catch((error: unknown) =>
          respond(error instanceof StoreUnavailableError ? 503 : 400, messageOf(error)),
        )
  })

  await once(server.listen(port, host), 'listening')
  return {
    endpoint: `http://${formatAddress({ host: advertisedHost, port: (server.address() as AddressInfo).port })}`,
    send: (endpoint, query) => send(endpoint, authorization, query),
    close() {
      server.close()
      server.closeAllConnections()
    },
  }
}
