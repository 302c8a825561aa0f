/**
 * Elects one instance of a service through a classic group.
 *
 * The result only says where to send writes. A paused leader still believes that it leads, so the store must fence it.
 */

import { ClientError } from '../../client/index.ts'
import {
  ClassicMember,
  type Cluster,
  isFenced,
  isRebalancing,
  type JoinedGroup,
  type JoinProtocol,
} from '../../client/internal.ts'
import { toError } from '../../common/errors.ts'
import { closeQuietly } from '../../common/resources.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'

export interface ElectionOptions {
  readonly groupId: string
  readonly protocolType: string
  /** Where the other instances reach this one. */
  readonly url: string
  readonly isEligible: boolean
  readonly sessionTimeoutMs: number
}

interface Leader {
  readonly url: string
  readonly isSelf: boolean
  /** Aborts when another instance has been elected, or this one has lost its membership. */
  readonly term: AbortSignal
}

interface Candidate {
  readonly url: string
  readonly isEligible: boolean
  /** The last generation in which it was elected, or -1. */
  readonly ledGeneration: number
}

/** Differs from the original's, so that the coordinator refuses a mixed group, whose leaders would not fence each other. */
const PROTOCOL = 'sluice-v1'
const HEARTBEAT_INTERVAL_MS = 500
const RETRY_MS = 200

/** The latest leader stays, so that a new or returning instance interrupts no writes. */
async function assign({ members }: JoinedGroup): Promise<Map<string, Buffer>> {
  const [elected] = members
    .map(({ memberId, metadata }) => ({ memberId, ...(JSON.parse(metadata.toString()) as Candidate) }))
    .filter(({ isEligible }) => isEligible)
    .sort((a, b) => b.ledGeneration - a.ledGeneration || (a.url < b.url ? -1 : 1))
  const assignment = Buffer.from(
    JSON.stringify(elected ? { memberId: elected.memberId, url: elected.url } : null),
  )
  return new Map(members.map(({ memberId }) => [memberId, assignment]))
}

export class LeaderElection {
  readonly #member: ClassicMember
  readonly #options: ElectionOptions
  readonly #clock: Clock
  readonly #log: Log
  readonly #stop = new AbortController()
  readonly #running: Promise<void>
  #current: { readonly leader: Leader; readonly memberId: string; readonly end: AbortController } | null =
    null
  #ledGeneration = -1
  #problem = 'the election has not finished'

  constructor(cluster: Cluster, options: ElectionOptions, clock: Clock, log: Log) {
    const { groupId, sessionTimeoutMs } = options
    const rebalanceTimeoutMs = sessionTimeoutMs
    this.#member = new ClassicMember(cluster, {
      groupId,
      instanceId: null,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      startsAtOnce: true,
    })
    this.#options = options
    this.#clock = clock
    this.#log = log
    this.#running = this.#run()
  }

  get leader(): Leader | null {
    return this.#current?.leader ?? null
  }

  /** Why there is no leader. */
  get problem(): string {
    return this.#problem
  }

  /** Leaves the group, so that the next leader need not wait for a session timeout. */
  async close(): Promise<void> {
    this.#stop.abort()
    this.#member.link.reconnect()
    // Both may be waiting for a cluster that is down.
    const left = this.#running.then(() => closeQuietly({ close: () => this.#member.leave() }, this.#log))
    await Promise.race([left, pause(this.#clock, HEARTBEAT_INTERVAL_MS)])
    this.#member.link.close()
    this.#setLeader(null)
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop
    let mustJoin = true
    while (!signal.aborted) {
      let delayMs = HEARTBEAT_INTERVAL_MS
      try {
        await (mustJoin ? this.#join() : this.#member.heartbeat())
        mustJoin = false
      } catch (error) {
        mustJoin ||= isFenced(error) || isRebalancing(error)
        if (isFenced(error)) this.#setLeader(null)
        delayMs = isFenced(error) || isRebalancing(error) ? 0 : RETRY_MS
        if (delayMs > 0 && !signal.aborted) this.#report(toError(error))
      }
      await pause(this.#clock, delayMs, signal)
    }
  }

  #report(error: Error): void {
    const isRetriable = error instanceof ClientError && error.retriable
    if (!isRetriable && error.message !== this.#problem)
      this.#log.error(`Cannot elect a leader: ${error.message}`)
    this.#problem = error.message
  }

  async #join(): Promise<void> {
    const { url, isEligible, protocolType } = this.#options
    const candidate: Candidate = { url, isEligible, ledGeneration: this.#ledGeneration }
    const protocol: JoinProtocol = {
      type: protocolType,
      protocols: () => [{ name: PROTOCOL, metadata: Buffer.from(JSON.stringify(candidate)) }],
      assign,
    }
    const { generation, assignment } = await this.#member.join(protocol)
    const elected = JSON.parse(assignment.toString()) as { memberId: string; url: string } | null
    if (elected?.memberId === this.#member.metadata.memberId) this.#ledGeneration = generation
    this.#problem = elected === null ? 'no instance is eligible' : 'the election has not finished'
    this.#setLeader(elected)
  }

  #setLeader(elected: { readonly memberId: string; readonly url: string } | null): void {
    if (elected?.memberId === this.#current?.memberId) return
    this.#current?.end.abort()
    this.#current = null
    if (elected === null) return
    const { memberId, url } = elected
    const isSelf = memberId === this.#member.metadata.memberId
    const end = new AbortController()
    this.#current = { leader: { url, isSelf, term: end.signal }, memberId, end }
    this.#log.info(isSelf ? 'This instance is the leader' : `The leader is ${url}`)
  }
}
