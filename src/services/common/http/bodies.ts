/** Bounds how long a body may take to arrive, and how much memory all bodies take together. A streamed body is exempt. */
import { type Readable, Transform } from 'node:stream'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { limits, memoryBudget, UNLIMITED } from '../../../runtime/limits.ts'
import { Shares } from '../security/shares.ts'
import type { ServiceWorld } from '../world.ts'
import { callerOf, whenClosed } from './caller.ts'
import { HttpError } from './errors.ts'

export const bodyLimits = {
  /** So that slow senders cannot hold connections. */
  timeoutMs: 60_000,
  /** Of the requests in progress. It is raised to hold a few bodies of `max.request.body.size`. */
  totalBytes: 256 * 1024 * 1024,
  /** A body of this size is never refused. The limit on connections bounds the sum of those. */
  freeBytes: 16 * 1024,
} as const

const LARGEST_BODIES_MIN = 4

const busy = (): HttpError =>
  new HttpError(429, 'The requests in progress hold too much memory. Try again later.')

export function guardBodies(
  app: FastifyInstance,
  { clock, container = UNLIMITED }: ServiceWorld,
  bodyBytesMax: number,
): void {
  const totalBytes = memoryBudget(container, limits.memoryForRequestsShare, bodyLimits.totalBytes)
  const memory = new Shares(Math.max(totalBytes, LARGEST_BODIES_MIN * bodyBytesMax))

  /** A body without a length is charged as it arrives. */
  const meter = (payload: Readable, identity: string, releases: (() => void)[]): Readable => {
    let unchargedBytes = 0
    const metered = new Transform({
      transform(chunk: Buffer, _encoding, done) {
        unchargedBytes += chunk.length
        if (unchargedBytes <= bodyLimits.freeBytes) return done(null, chunk)
        const release = memory.take(identity, unchargedBytes)
        unchargedBytes = 0
        if (release !== null) releases.push(release)
        done(release === null ? Object.assign(busy(), { statusCode: 429 }) : null, chunk)
      },
    })
    // Unlike `pipeline`, this leaves the connection open for the response to a refusal.
    return payload.on('error', (error) => metered.destroy(error)).pipe(metered)
  }

  const guard = (request: FastifyRequest, reply: FastifyReply, payload: Readable): Readable => {
    const { identity } = callerOf(request)
    const declaredBytes = Number(request.headers['content-length'] ?? Number.NaN)
    const timer = clock.schedule(bodyLimits.timeoutMs, () => {
      if (!reply.sent)
        void reply.header('connection', 'close').send(new HttpError(408, 'The body did not arrive in time.'))
    })
    const releases = [() => timer.cancel()]
    payload.once('end', () => timer.cancel())
    whenClosed(reply, () => {
      for (const release of releases) release()
    })

    if (Number.isNaN(declaredBytes)) return meter(payload, identity, releases)
    // The parser refuses a larger one.
    if (declaredBytes <= bodyLimits.freeBytes || declaredBytes > bodyBytesMax) return payload
    const release = memory.take(identity, declaredBytes)
    if (release === null) throw busy()
    releases.push(release)
    return payload
  }

  app.addHook('preParsing', (request, reply, payload, done) => {
    const { headers, raw, routeOptions } = request
    const length = headers['content-length']
    const mayHaveBody =
      length === undefined ? 'transfer-encoding' in headers || raw.httpVersionMajor > 1 : length !== '0'
    const isRead = request.method !== 'GET' && request.method !== 'HEAD' && !routeOptions.config.isStreamed
    try {
      done(null, mayHaveBody && isRead ? guard(request, reply, payload) : payload)
    } catch (error) {
      done(error as HttpError)
    }
  })
}
