/** Lets any worker take any request: reads wait for the config topic, and writes go to the leader. */

import type { FastifyInstance, FastifyReply, FastifyRequest, HTTPMethods } from 'fastify'
import { reportedElsewhere } from '../../../common/errors.ts'
import { pause, timeoutSignal } from '../../../runtime/waiting.ts'
import { HttpError } from '../../common/http/errors.ts'
import { FORWARDED_HEADER, type Forwarder } from '../../common/http/forward.ts'
import { printExactJson } from '../converters/exact-json.ts'
import type { Assignment } from '../runtime/worker.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'

export interface Call {
  readonly name: string
  readonly params: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  readonly body: unknown
  readonly reply: FastifyReply
}

/** Longer than a failover, so that a write survives one. */
const LEADER_TIMEOUT_MS = 45_000
/** After it, a read returns what the worker has, because the status matters most while the cluster is down. */
const CATCH_UP_MS = 2_000
const RETRY_MS = 100
const NOT_LEADER = 421

export class Router {
  readonly #app: FastifyInstance
  readonly #worker: WorkerContext
  readonly #forwarder: Forwarder
  readonly #assignment: () => Assignment

  constructor(
    app: FastifyInstance,
    worker: WorkerContext,
    forwarder: Forwarder,
    assignment: () => Assignment,
  ) {
    this.#app = app
    this.#worker = worker
    this.#forwarder = forwarder
    this.#assignment = assignment
  }

  read(route: string, summary: string, handle: (call: Call) => unknown): void {
    this.#add(route, summary, async (call) => {
      await this.#catchUp()
      return printExactJson(await handle(call))
    })
  }

  write(route: string, summary: string, handle: (call: Call, term: AbortSignal) => Promise<unknown>): void {
    this.#add(route, summary, async (call, request) => {
      const deadline = timeoutSignal(this.#worker.world.clock, LEADER_TIMEOUT_MS)
      for (; !deadline.aborted; await pause(this.#worker.world.clock, RETRY_MS)) {
        const { term, leaderUrl } = this.#assignment()
        if (term !== null) {
          await this.#catchUp()
          const result = await handle(call, term)
          return result === undefined ? '' : printExactJson(result)
        }
        if (request.headers[FORWARDED_HEADER])
          throw new HttpError(NOT_LEADER, 'This worker is not the leader.')
        const response = leaderUrl === null ? null : await this.#forward(leaderUrl, request, deadline)
        if (response === null || response.status === NOT_LEADER) continue
        call.reply.code(response.status)
        return response.body
      }
      throw new HttpError(
        409,
        'Cannot complete the request: the workers have no reachable leader. Try again.',
      )
    })
  }

  #forward(url: string, request: FastifyRequest, deadline: AbortSignal) {
    return this.#forwarder.send(url, request, [deadline], printExactJson).catch((error: Error) => {
      throw new HttpError(
        503,
        `The leader ${url} did not respond, and may have executed the request: ${error.message}`,
      )
    })
  }

  #catchUp(): Promise<void> {
    // A reader that has failed for good stops the worker.
    return reportedElsewhere(
      this.#worker.configLog.catchUp(timeoutSignal(this.#worker.world.clock, CATCH_UP_MS)),
    )
  }

  #add(
    route: string,
    summary: string,
    respond: (call: Call, request: FastifyRequest) => Promise<string | Buffer>,
  ): void {
    const [method, url = ''] = route.split(' ')
    this.#app.route({
      method: method as HTTPMethods,
      url,
      schema: { summary },
      handler: async (request, reply) => {
        const params = request.params as Record<string, string>
        const query = new URLSearchParams(request.url.split('?')[1])
        const body = await respond(
          { name: params.name ?? '', params, query, body: request.body, reply },
          request,
        )
        return body.length === 0 ? reply.send() : reply.type('application/json').send(body)
      },
    })
  }
}
