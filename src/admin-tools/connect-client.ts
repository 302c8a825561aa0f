/** Calls the REST API of a Connect cluster, whether Sluice's or Kafka's, for the CLI, the console and SQL. */
import { messageOf } from '../common/errors.ts'
import type { HttpClient, HttpRequest, ServerAddress } from '../runtime/http-client.ts'

const RESPONSE_BYTES_MAX = 100_000_000

export class ConnectError extends Error {
  override readonly name = 'ConnectError'
  /** Null if the worker did not respond. */
  readonly status: number | null

  constructor(status: number | null, message: string) {
    super(message)
    this.status = status
  }
}

export function connectorPath(name: string, part = ''): string {
  return `/connectors/${encodeURIComponent(name)}${part}`
}

/** Moves a user and a password from the URL to a header. Returns null unless it is an http or https URL. */
export function parseServerUrl(text: string): ServerAddress | null {
  if (!/^https?:/.test(text) || !URL.canParse(text)) return null
  const { origin, pathname, username, password } = new URL(text)
  const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64')
  return { url: origin + pathname, authorization: username ? `Basic ${login}` : undefined }
}

function messageIn(body: string): string | undefined {
  try {
    return JSON.parse(body).message
  } catch {
    // A proxy's error page has no message worth showing.
    return undefined
  }
}

export class ConnectClient {
  readonly origin: string
  readonly #http: HttpClient
  readonly #address: ServerAddress

  constructor(http: HttpClient, address: ServerAddress) {
    this.origin = new URL(address.url).origin
    this.#http = http
    this.#address = address
  }

  /** Takes and returns JSON as text, because offsets have integers that a double would round. Rejects with `ConnectError`. */
  async call(
    method: HttpRequest['method'],
    path: string,
    body: string | undefined,
    timeoutMs: number,
  ): Promise<string> {
    const { url, authorization, tls } = this.#address
    const headers = { 'content-type': 'application/json', ...(authorization && { authorization }) }
    const request = { url: url.replace(/\/$/, '') + path, method, headers, body, tls }

    const response = await this.#http
      .request({ ...request, timeoutMs, responseBytesMax: RESPONSE_BYTES_MAX })
      .catch((error: unknown) => {
        throw new ConnectError(null, messageOf(error))
      })

    const { status } = response
    if (status < 300) return response.body
    throw new ConnectError(
      status,
      messageIn(response.body) ?? `${this.origin} responded with status ${status}`,
    )
  }
}
