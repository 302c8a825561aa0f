/** Gives routes a current state to read, and takes their writes to the leader. */

import type { FastifyRequest } from 'fastify'
import type { Clock } from '../../../runtime/clock.ts'
import { pause, timeoutSignal } from '../../../runtime/waiting.ts'
import type { Decision, FencedWriter } from '../../common/fenced-writer.ts'
import { HttpError } from '../../common/http/errors.ts'
import { FORWARDED_HEADER, type Forwarder } from '../../common/http/forward.ts'
import type { Leader, LeaderElection } from '../../common/leader-election.ts'
import type { TopicReader } from '../../common/topic-reader.ts'
import { errorCodes, registryError } from '../errors.ts'

export interface StoreParts {
  readonly clock: Clock
  readonly reader: TopicReader
  readonly writer: FencedWriter
  readonly forwarder: Forwarder
  /** Null until the server listens, because a candidate needs its URL. */
  readonly election: () => Pick<LeaderElection, 'leader' | 'problem'> | null
  readonly writeTimeoutMs: number
}

const REFRESH_TIMEOUT_MS = 1_000
const LEADER_POLL_MS = 25

export class RegistryStore {
  readonly #parts: StoreParts
  #isRecovering = false

  constructor(parts: StoreParts) {
    this.#parts = parts
  }

  /**
   * Waits for the writes that any instance has acknowledged. Returns false if the brokers do not respond. Reads then use the
   * state as it is, without waiting, until a check in the background succeeds.
   */
  async refresh(): Promise<boolean> {
    const catchUp = (): Promise<void> =>
      this.#parts.reader.catchUp(timeoutSignal(this.#parts.clock, REFRESH_TIMEOUT_MS))
    if (this.#isRecovering) {
      catchUp().then(
        () => this.#setRecovering(false),
        () => {},
      )
      return false
    }
    await catchUp().catch(() => this.#setRecovering(true))
    return !this.#isRecovering
  }

  /**
   * Runs `decide` if this instance leads, and otherwise forwards the request. Either way the result is the response's body, so
   * `decide` must return that.
   */
  async write(
    request: FastifyRequest,
    decide: () => Promise<Decision<unknown>> | Decision<unknown>,
  ): Promise<unknown> {
    const { clock, election, writer, writeTimeoutMs } = this.#parts
    const deadline = timeoutSignal(clock, writeTimeoutMs)
    while (!deadline.aborted) {
      const leader = election()?.leader
      if (leader?.isSelf) return await writer.write(leader.term, deadline, decide)
      if (request.headers[FORWARDED_HEADER] !== undefined)
        throw registryError('noLeader', 'This instance is not the leader.')
      const forwarded = leader && (await this.#forward(leader, request, deadline))
      if (forwarded) {
        // A lookup by id does not wait, and would still find what this request has deleted.
        await this.refresh()
        return forwarded.body
      }
      await pause(clock, LEADER_POLL_MS)
    }
    const url = election()?.leader?.url
    throw url === undefined
      ? registryError('noLeader', `There is no leader: ${election()?.problem}.`)
      : registryError('forwardingFailed', `Cannot reach the leader at ${url}. Check its host.name.`)
  }

  #setRecovering(isRecovering: boolean): void {
    this.#isRecovering = isRecovering
  }

  /** Returns null if the request was not executed, so that it can be sent again. */
  async #forward(
    leader: Leader,
    request: FastifyRequest,
    deadline: AbortSignal,
  ): Promise<{ body: unknown } | null> {
    let status: number
    let body: { error_code?: number; message?: string }
    try {
      const response = await this.#parts.forwarder.send(leader.url, request, [deadline, leader.term])
      if (response === null) return null
      status = response.status
      body = JSON.parse(response.body.toString())
    } catch (error) {
      const reason = (error as Error).message
      throw registryError(
        'forwardingFailed',
        `The leader at ${leader.url} did not confirm the write: ${reason}`,
      )
    }
    if (status < 300) return { body }
    if (body.error_code === errorCodes.noLeader) return null
    throw new HttpError(body.error_code ?? status, body.message ?? '', status)
  }
}
