/** The session cookie of one cluster. */
import type { FastifyReply, FastifyRequest } from 'fastify'

export class SessionCookie {
  readonly #suffix: string

  /** `path` is the cluster's. */
  constructor(path: string) {
    this.#suffix = path.replaceAll('/', '.')
  }

  read(request: FastifyRequest): string | undefined {
    const prefix = `${this.#nameFor(request)}=`
    const cookies = (request.headers.cookie ?? '').split(/;\s*/)
    return cookies.find((cookie) => cookie.startsWith(prefix))?.slice(prefix.length)
  }

  /** Null deletes the cookie. */
  write(reply: FastifyReply, id: string | null): void {
    const { request } = reply
    // The origin shows TLS that ends at a proxy.
    const isSecure = request.protocol === 'https' || request.headers.origin?.startsWith('https:')
    const attributes = [
      'Path=/',
      'HttpOnly',
      'SameSite=Strict',
      isSecure && 'Secure',
      id === null && 'Max-Age=0',
    ]
    const pair = `${this.#nameFor(request)}=${id ?? ''}`
    reply.header('set-cookie', [pair, ...attributes.filter(Boolean)].join('; '))
  }

  /** Browsers share cookies among the ports of a host, where two consoles would log each other out. */
  #nameFor({ port }: FastifyRequest): string {
    return (port ? `sluice-session-${port}` : 'sluice-session') + this.#suffix
  }
}
