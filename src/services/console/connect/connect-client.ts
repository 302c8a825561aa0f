/** Calls the REST API of a Connect cluster, whether Sluice's or Kafka's. */
import type { HttpRequest } from '../../../runtime/http-client.ts'
import { nodeHttpClient } from '../../../runtime/node/http/client.ts'
import type { ServiceConfig } from '../../common/config.ts'
import { HttpError } from '../../common/http/errors.ts'
import { parseExactJson } from '../../connect/converters/exact-json.ts'
import { serviceAddressOf } from '../service-address.ts'

export type CallConnect = <Result = unknown>(
  method: HttpRequest['method'],
  path: string,
  body?: object,
) => Promise<Result>

const READ_TIMEOUT_MS = 10_000
/** Longer than a worker validates a config. */
const WRITE_TIMEOUT_MS = 60_000
const RESPONSE_BYTES_MAX = 32 * 1024 * 1024
/** A 401 or 403 would concern the console's credentials, and not the user's session. */
const PASSED_STATUSES = [400, 404, 409]

function parse(origin: string, { status, body }: { status: number; body: string }): unknown {
  let parsed: unknown
  try {
    parsed = body === '' ? null : parseExactJson(body)
  } catch {
    throw new HttpError(502, `Connect at ${origin} responded with status ${status} and no JSON.`)
  }
  if (status < 300) return parsed
  const message = String((parsed as { message?: unknown } | null)?.message ?? `status ${status}`)
  throw PASSED_STATUSES.includes(status)
    ? new HttpError(status, message)
    : new HttpError(502, `Connect responded: ${message}`)
}

/** Null if `connect.url` is not set. */
export async function connectClientOf(config: ServiceConfig): Promise<CallConnect | null> {
  const address = await serviceAddressOf(config, 'connect', 8083)
  if (address === null) return null
  const { authorization } = address
  const url = new URL(address.url)
  const headers = { 'content-type': 'application/json', ...(authorization && { authorization }) }
  const tls = address.tls && { tls: address.tls }
  return async <Result>(method: HttpRequest['method'], path: string, body?: object) => {
    const response = await nodeHttpClient
      .request({
        url: url.origin + url.pathname.replace(/\/$/, '') + path,
        method,
        headers,
        ...tls,
        ...(body && { body: JSON.stringify(body) }),
        timeoutMs: method === 'GET' ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS,
        responseBytesMax: RESPONSE_BYTES_MAX,
      })
      .catch((error: Error) => {
        throw new HttpError(502, `Cannot reach Connect at ${url.origin}: ${error.message}`)
      })
    return parse(url.origin, response) as Result
  }
}
