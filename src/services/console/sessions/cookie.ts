/** The session cookie. */
import type { FastifyReply, FastifyRequest } from 'fastify'

/** Browsers share cookies among the ports of a host, where two consoles would log each other out. */
function cookieName({ port }: FastifyRequest): string {
  return port ? `sluice-session-${port}` : 'sluice-session'
}

export function sessionIdOf(request: FastifyRequest): string | undefined {
  const prefix = `${cookieName(request)}=`
  const cookies = (request.headers.cookie ?? '').split(/;\s*/)
  return cookies.find((cookie) => cookie.startsWith(prefix))?.slice(prefix.length)
}

/** Null deletes the cookie. */
export function setSessionCookie(reply: FastifyReply, id: string | null): void {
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
  reply.header('set-cookie', [`${cookieName(request)}=${id ?? ''}`, ...attributes.filter(Boolean)].join('; '))
}
