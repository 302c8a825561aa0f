/** Calls the REST API of a Connect cluster, whether Sluice's or Kafka's. */
import type { HttpRequest } from '../../../runtime/http-client.ts'
import { readHostFile } from '../../../runtime/node/host-files.ts'
import { nodeHttpClient } from '../../../runtime/node/http/client.ts'
import { clientTlsOptions } from '../../../security/tls/client-options.ts'
import type { ServiceConfig } from '../../common/config.ts'
import { HttpError } from '../../common/http/errors.ts'
import { parseExactJson } from '../../connect/converters/exact-json.ts'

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
  const address = config.text('connect.url')
  if (!address) return null
  const url = /^https?:\/\/[^,]+$/.test(address) && URL.canParse(address) ? new URL(address) : null
  if (url === null || url.username || url.password)
    throw new Error(
      'connect.url: expected one URL such as http://localhost:8083. A login goes in connect.basic.auth.user.info',
    )
  const userInfo = config.text('connect.basic.auth.user.info')
  if (userInfo && !userInfo.includes(':'))
    throw new Error('connect.basic.auth.user.info: expected USER:PASSWORD')
  const headers = {
    'content-type': 'application/json',
    ...(userInfo && { authorization: `Basic ${Buffer.from(userInfo).toString('base64')}` }),
  }
  // With an http URL they stay unread, which refuses the start.
  const settings = url.protocol === 'https:' ? config.section('connect.', /^ssl\./) : new Map()
  const tls = settings.size > 0 && { tls: await clientTlsOptions(settings, readHostFile) }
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
