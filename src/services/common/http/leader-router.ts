/** Runs a request here if this instance leads, and otherwise forwards it to the leader, waiting for one if need be. */
import type { FastifyRequest } from 'fastify'
import { messageOf } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { pause, timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { Verbatim } from './api/routes.ts'
import type { HttpError } from './errors.ts'
import { FORWARDED_HEADER, type Forwarder } from './forward.ts'

/** `term` aborts when that instance no longer leads, which also ends a request that was forwarded to it. */
export type KnownLeader =
  | { readonly isSelf: true; readonly term: AbortSignal }
  | { readonly isSelf: false; readonly url: string; readonly term?: AbortSignal }

export interface LeaderRouterOptions {
  readonly clock: Clock
  readonly forwarder: Pick<Forwarder, 'send'>
  leader(): KnownLeader | null
  /** Longer than a failover, so that a write survives one. */
  readonly timeoutMs: number
  /** Prints a request's body again, if `JSON.stringify` would change it. */
  readonly print?: (body: unknown) => string
  readonly errors: {
    /** The response to a forwarded request at another instance than the leader. The sender knows it by its code, and retries. */
    notLeader(): HttpError
    /** The leader may have executed the request. */
    unconfirmed(url: string, reason: string): HttpError
    /** No leader was reached in time, so nothing was executed. */
    timedOut(): HttpError
  }
}

const RETRY_MS = 50

export class LeaderRouter {
  readonly #options: LeaderRouterOptions

  constructor(options: LeaderRouterOptions) {
    this.#options = options
  }

  /** Resolves to the result of `execute`, or to the leader's response, which may be an error. */
  async run<Result>(
    request: FastifyRequest,
    execute: (term: AbortSignal, deadline: AbortSignal) => Promise<Result>,
  ): Promise<Result | Verbatim> {
    const { clock, errors, timeoutMs } = this.#options
    const deadline = timeoutSignal(clock, timeoutMs)

    while (!deadline.aborted) {
      const leader = this.#options.leader()
      if (leader?.isSelf) return await execute(leader.term, deadline)
      if (request.headers[FORWARDED_HEADER] !== undefined) throw errors.notLeader()

      const signals = leader?.term ? [deadline, leader.term] : [deadline]
      const response = leader && (await this.#forward(leader.url, request, signals))
      if (response) return response
      await pause(clock, RETRY_MS)
    }
    throw errors.timedOut()
  }

  /** Returns null if the request was not executed, so that it can be sent again. */
  async #forward(url: string, request: FastifyRequest, signals: AbortSignal[]): Promise<Verbatim | null> {
    const { forwarder, errors, print } = this.#options
    try {
      const response = await forwarder.send(url, request, signals, print)
      if (response === null) return null

      const { status, body } = response
      const parsed = JSON.parse(body.toString() || 'null') as { error_code?: number } | null
      const isDeposed = status >= 400 && parsed?.error_code === errors.notLeader().errorCode
      return isDeposed ? null : new Verbatim(body, status)
    } catch (error) {
      throw errors.unconfirmed(url, messageOf(error))
    }
  }
}
