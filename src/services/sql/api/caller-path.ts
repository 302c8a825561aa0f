/**
 * Serves the API a second time under a path that exists only if the caller's rights in Kafka are enforced.
 *
 * The console sends a user's statements there. A server that would run them with its own rights responds 404, even if it is
 * an older one behind the same load balancer.
 */
import type { FastifyInstance } from 'fastify'
import { callerOf } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import { Rights } from '../../common/security/rights.ts'
import { CALLER_PATH } from '../client/sql-client.ts'

export function withoutCallerPath(url: string): string {
  return url.startsWith(`${CALLER_PATH}/`) ? url.slice(CALLER_PATH.length) : url
}

export function guardCallerPath(app: FastifyInstance): void {
  app.addHook('onRequest', (request, _reply, done) => {
    const isRefused = request.originalUrl !== request.url && callerOf(request).rights === Rights.UNRESTRICTED
    done(isRefused ? new HttpError(404, `${CALLER_PATH} needs authentication.method=KAFKA.`) : undefined)
  })
}
