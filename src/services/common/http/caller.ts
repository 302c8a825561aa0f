/** The caller of a request, which is known before the body is read. */

import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Client } from '../../../client/index.ts'
import type { Lease } from '../security/logins.ts'
import { Rights } from '../security/rights.ts'

export interface HttpCaller {
  /** Empty if the service has no logins. */
  readonly identity: string
  readonly rights: Rights
  /** With the caller's own login, if it has logged in to Kafka. */
  readonly client?: Client
}

export const ANONYMOUS: HttpCaller = { identity: '', rights: Rights.UNRESTRICTED }
const callers = new WeakMap<FastifyRequest, HttpCaller>()

export function callerOf(request: FastifyRequest): HttpCaller {
  return callers.get(request) ?? ANONYMOUS
}

export function setCaller(request: FastifyRequest, caller: HttpCaller): void {
  callers.set(request, caller)
}

/** Calls `release` when the response has ended or the client has left, which may have happened already. */
export function whenClosed({ raw }: FastifyReply, release: () => void): void {
  // A response of HTTP/2 has its state in its stream.
  const { destroyed } = (raw as { stream?: { destroyed: boolean } }).stream ?? raw
  if (destroyed) release()
  else raw.once('close', release)
}

/** Keeps the lease until the response has ended, and ends the response if the login is revoked. */
export function holdLease(reply: FastifyReply, lease: Lease<unknown>): void {
  lease.onRevoked = () => reply.raw.destroy()
  whenClosed(reply, lease.release)
}
