/** An endpoint of an identity provider, or the file that stands in for it. */
import type { HttpClient, HttpRequest } from '../../runtime/http-client.ts'
import type { ReadFile } from './login-modules.ts'
import type { Setting } from './plugin-classes.ts'

export interface EndpointAccess {
  readonly http?: HttpClient | undefined
  readonly readFile: ReadFile
}

const TIMEOUT_MS = 10_000
const RESPONSE_BYTES_MAX = 1024 * 1024

export class OAuthEndpoint {
  readonly #url: URL
  readonly #access: EndpointAccess

  constructor({ name, value }: Setting, access: EndpointAccess) {
    const url = URL.canParse(value) ? new URL(value) : null
    if (url === null || !['https:', 'http:', 'file:'].includes(url.protocol))
      throw new Error(`${name}: expected an https, http or file URL`)
    if (url.username !== '' || url.password !== '')
      throw new Error(`${name}: the URL must not contain credentials, because DescribeConfigs shows it`)
    if (url.protocol === 'file:' && url.host !== '')
      throw new Error(`${name}: a file URL needs an absolute path, as in file:///etc/sluice/name`)
    this.#url = url
    this.#access = access
  }

  get isFile(): boolean {
    return this.#url.protocol === 'file:'
  }

  /** For messages. It omits the query, which may hold a secret. */
  get location(): string {
    const { origin, pathname } = this.#url
    // On Windows, the path of file:///C:/name starts at the drive letter.
    return this.isFile ? decodeURIComponent(pathname).replace(/^\/(?=[A-Za-z]:\/)/, '') : origin + pathname
  }

  /** Reads the file, or sends a GET request. */
  async read(): Promise<string> {
    if (this.isFile) {
      const bytes = this.#access.readFile(this.location)
      if (bytes === null) throw new Error('no such file')
      return bytes.toString().trim()
    }
    const { status, body } = await this.request({ method: 'GET', headers: { accept: 'application/json' } })
    if (status !== 200) throw new Error(`HTTP status ${status}`)
    return body
  }

  async request(
    request: Pick<HttpRequest, 'method' | 'headers' | 'body'>,
  ): ReturnType<HttpClient['request']> {
    const { http } = this.#access
    if (http === undefined) throw new Error('HTTP is not available in a simulation')
    return http.request({
      ...request,
      url: this.#url.href,
      timeoutMs: TIMEOUT_MS,
      responseBytesMax: RESPONSE_BYTES_MAX,
    })
  }
}

/** Returns null instead of throwing, because the parser's error quotes the text. */
export function parseJsonObject(text: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' ? (value as Record<string, unknown> | null) : null
  } catch {
    return null
  }
}
