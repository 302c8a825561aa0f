/** Gives routes a current state to read, and takes their writes to the leader. */
import type { FastifyRequest } from 'fastify'
import type { Clock } from '../../../runtime/clock.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import type { Decision, FencedWriter } from '../../common/fenced-writer.ts'
import { Verbatim } from '../../common/http/api/routes.ts'
import type { Forwarder } from '../../common/http/forward.ts'
import { LeaderRouter } from '../../common/http/leader-router.ts'
import type { LeaderElection } from '../../common/leader-election.ts'
import type { TopicReader } from '../../common/topic-reader.ts'
import { registryError } from '../errors.ts'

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

function leaderRouterOf({ clock, forwarder, election, writeTimeoutMs }: StoreParts): LeaderRouter {
  return new LeaderRouter({
    clock,
    forwarder,
    leader: () => election()?.leader ?? null,
    timeoutMs: writeTimeoutMs,
    errors: {
      notLeader: () => registryError('noLeader', 'This instance is not the leader.'),
      unconfirmed: (url, reason) =>
        registryError('forwardingFailed', `The leader at ${url} did not confirm the write: ${reason}`),
      timedOut() {
        const url = election()?.leader?.url
        return url === undefined
          ? registryError('noLeader', `There is no leader: ${election()?.problem}.`)
          : registryError('forwardingFailed', `Cannot reach the leader at ${url}. Check its host.name.`)
      },
    },
  })
}

export class RegistryStore {
  readonly #parts: StoreParts
  readonly #router: LeaderRouter
  #isCurrent = true

  constructor(parts: StoreParts) {
    this.#parts = parts
    this.#router = leaderRouterOf(parts)
  }

  /**
   * Waits for the writes that any instance has acknowledged. Returns false if the brokers do not respond. Reads then use the
   * state as it is, without waiting, until a check in the background succeeds.
   */
  async refresh(): Promise<boolean> {
    const { clock, reader } = this.#parts
    const caughtUp = reader.catchUp(timeoutSignal(clock, REFRESH_TIMEOUT_MS)).then(
      () => true,
      () => false,
    )

    if (!this.#isCurrent) {
      void caughtUp.then((succeeded) => {
        this.#isCurrent ||= succeeded
      })
      return false
    }

    if (!(await caughtUp)) this.#isCurrent = false
    return this.#isCurrent
  }

  /** Runs `decide` if this instance leads, and otherwise forwards the request. So `decide` must return the response's body. */
  async write<Body>(
    request: FastifyRequest,
    decide: () => Promise<Decision<Body>> | Decision<Body>,
  ): Promise<Body | Verbatim> {
    const result = await this.#router.run(request, (term, deadline) =>
      this.#parts.writer.write(term, deadline, decide),
    )
    // A lookup by id does not wait, and would still find what this request has deleted.
    if (result instanceof Verbatim && result.status === 200) await this.refresh()
    return result
  }
}
