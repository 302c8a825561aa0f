/** Calls Connect, and turns its failures into the console's responses. */

import { ConnectClient, type ConnectError } from '../../../admin-tools/connect-client.ts'
import type { HttpClient, HttpRequest } from '../../../runtime/http-client.ts'
import type { ServiceConfig } from '../../common/config.ts'
import { HttpError } from '../../common/http/errors.ts'
import { parseExactJson } from '../../connect/console-entry.ts'
import { UnreachableServiceError } from '../errors.ts'
import { loadServiceAddress } from '../service-address.ts'

export type CallConnect = <Result = unknown>(
  method: HttpRequest['method'],
  path: string,
  body?: object,
) => Promise<Result>

const READ_TIMEOUT_MS = 10_000
/** Longer than a worker validates a config. */
const WRITE_TIMEOUT_MS = 60_000
/** A 401 or 403 would concern the console's credentials, and not the user's session. */
const PASSED_STATUSES = [400, 404, 409, 413]

function responseTo({ status, message }: ConnectError, origin: string): HttpError {
  if (status === null) return new UnreachableServiceError(`Cannot reach Connect at ${origin}: ${message}`)
  return PASSED_STATUSES.includes(status)
    ? new HttpError(status, message)
    : new HttpError(502, `Connect responded: ${message}`)
}

/** Null if `connect.url` is not set. */
export async function loadConnectClient(
  config: ServiceConfig,
  http: HttpClient,
): Promise<CallConnect | null> {
  const address = await loadServiceAddress(config, 'connect', 8083)
  if (address === null) return null

  const client = new ConnectClient(http, address)
  return async <Result>(method: HttpRequest['method'], path: string, body?: object) => {
    const timeoutMs = method === 'GET' ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS
    const text = await client
      .call(method, path, body && JSON.stringify(body), timeoutMs)
      .catch((error: ConnectError) => {
        throw responseTo(error, client.origin)
      })

    try {
      return (text === '' ? null : parseExactJson(text)) as Result
    } catch {
      throw new HttpError(502, `Connect at ${client.origin} responded with no JSON.`)
    }
  }
}
