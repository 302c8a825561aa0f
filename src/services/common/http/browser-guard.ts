/**
 * Keeps other websites from using a service through a visitor's browser.
 *
 * The Origin check stops cross-site requests. The Host check stops DNS rebinding, where a hostile name resolves to the
 * service's address and so passes as its origin.
 */

import { isIP } from 'node:net'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { isLoopback } from '../../../common/address.ts'
import type { ServiceConfig } from '../config.ts'
import { HttpError } from './errors.ts'
import type { HttpListener } from './listener.ts'
import { SERVER_CONFIG } from './server-config.ts'

export class BrowserGuard {
  /** Null if any name is accepted. */
  readonly #hosts: ReadonlySet<string> | null
  readonly #origins: ReadonlySet<string>
  readonly #methods: string
  readonly #headers: string

  constructor(config: ServiceConfig, listener: HttpListener) {
    const hosts = config.get(SERVER_CONFIG, 'allowed.hosts')
    // Beyond loopback, only the operator knows the service's names.
    const isChecked = hosts.length > 0 ? !hosts.includes('*') : isLoopback(listener.host)
    const names = [
      ...hosts,
      'localhost',
      listener.host,
      config.get(SERVER_CONFIG, 'host.name') ?? 'localhost',
    ]
    this.#hosts = isChecked ? new Set(names.map((name) => name.toLowerCase())) : null
    this.#origins = new Set(config.get(SERVER_CONFIG, 'access.control.allow.origin'))
    this.#methods = config.get(SERVER_CONFIG, 'access.control.allow.methods')
    this.#headers = config.get(SERVER_CONFIG, 'access.control.allow.headers')
  }

  /** Throws if the request is refused. Returns true if it was a CORS preflight, which needs no further handling. */
  check(request: FastifyRequest, reply: FastifyReply): boolean {
    const { origin, host = String(request.headers[':authority'] ?? '') } = request.headers
    if (this.#hosts !== null) {
      const name = host.replace(/:\d*$|^\[|\](:\d*)?$/g, '').toLowerCase()
      if (!this.#hosts.has(name) && isIP(name) === 0)
        throw new HttpError(403, 'The Host header names another server. Add the name to allowed.hosts.')
    }
    if (origin === undefined || origin === `http://${host}` || origin === `https://${host}`) return false
    if (!this.#origins.has(origin) && !this.#origins.has('*'))
      throw new HttpError(
        403,
        'Requests from this origin are refused. Add it to access.control.allow.origin.',
      )
    reply.headers({ 'access-control-allow-origin': origin, vary: 'origin' })
    if (request.method !== 'OPTIONS') return false
    reply.headers({
      'access-control-allow-methods': this.#methods,
      'access-control-allow-headers': this.#headers,
    })
    return true
  }
}
