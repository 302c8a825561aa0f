/**
 * Ends the access of logged-in clients on a broker that may have missed the deletion of a user, token or ACL.
 *
 * Contact with the controller renews the lease. Without one, the other brokers can (`health/access-confirmations.ts`), so a missing
 * controller stops no application.
 *
 * After the lease has lapsed, requests get an error that clients retry. The broker still completes a login, and describes the cluster
 * and its health. A kafkajs consumer stops for good if its login or its search for a coordinator fails, a new client needs the list of the
 * other brokers, and a user needs the reason.
 *
 * Operators keep their access: the node's own config names them, and they must be able to repair the cluster.
 */

import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import { describeHealth } from '../../protocol/extensions/describe-health.ts'
import type { ProduceRequest } from '../../protocol/messages/produce.ts'
import type { Api } from '../../protocol/schema/message.ts'
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { ANONYMOUS } from '../../security/security-protocol.ts'
import type { Authorizer } from './authorizer.ts'
import type { LoggedInConnection } from './open-logins.ts'

/** Several elections fit into this time. */
const LEASE_MS_MIN = 10_000
const REASON = 'neither the controller nor most brokers confirm that its users and ACLs are current'
const ALWAYS_SERVED: ReadonlySet<string> = new Set([
  'ApiVersions',
  'SaslHandshake',
  'SaslAuthenticate',
  'Metadata',
  'FindCoordinator',
  'DescribeCluster',
  'DescribeHealth',
])
const AT_LEADER = /^(Produce|Fetch|ListOffsets|OffsetForLeaderEpoch|DeleteRecords)$/
const AT_COORDINATOR = /Heartbeat$|^(Join|Sync|Leave)Group$|^Offset(Commit|Fetch)$|Txn|^InitProducerId$/

/** The first two make a client look for another broker. */
function retriableErrorOf({ name }: Api): number {
  if (AT_LEADER.test(name)) return errorCode.NOT_LEADER_OR_FOLLOWER
  return AT_COORDINATOR.test(name) ? errorCode.NOT_COORDINATOR : errorCode.REQUEST_TIMED_OUT
}

/** Whether the broker's metadata was known to be current within `withinMs`. */
type Confirmation = (nowMs: number, withinMs: number) => boolean

type Connection = Pick<LoggedInConnection, 'principal' | 'sasl' | 'socket' | 'close'>

interface GuardedCall {
  readonly api: Api
  readonly apiVersion: number
  readonly connection: Connection
  reply(response: unknown): void
  disconnect(reason: string): void
}

export interface LeaseSources {
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly log: Log
  readonly authorizer: Pick<Authorizer, 'isEnabled' | 'isSuperUserOrNode'>
  readonly image: () => MetadataImage
  /** Returns null for an API that has no error response. */
  readonly errorResponse: (api: Api, request: unknown, code: number, apiVersion: number) => unknown
  /** The SCRAM user with which this broker logs in to the others, if it does. */
  readonly brokerUser: string | null
  /** `broker.session.timeout.ms` */
  readonly sessionMs: () => number
}

export class AccessLease {
  readonly #sources: LeaseSources
  #confirmedMs: number | null = null
  /** Consecutive checks without contact. After a pause of the process, the first few find none. */
  #failedChecks = 0
  #hasLapsed = false
  #hasWarned = false

  constructor(sources: LeaseSources) {
    this.#sources = sources
  }

  /** Call every `volumeTickMs`. `byBrokers` sends requests, so it is called only when they are needed. */
  check(byController: Confirmation, byBrokers: Confirmation, connections: Iterable<Connection>): void {
    const { clock, sessionMs } = this.#sources
    const nowMs = clock.monotonicMs()
    // A controller that steps down forgets its last contact, so the lease keeps its own time.
    const isConfirmed =
      byController(nowMs, sessionMs()) || this.#hasNothingToRevoke || byBrokers(nowMs, sessionMs())
    if (isConfirmed || this.#confirmedMs === null) this.#confirmedMs = nowMs
    this.#failedChecks = isConfirmed ? 0 : this.#failedChecks + 1
    if (isConfirmed) this.#hasWarned = false

    const leaseMs = Math.max(LEASE_MS_MIN, 2 * sessionMs())
    const hadLapsed = this.#hasLapsed
    this.#hasLapsed =
      nowMs - this.#confirmedMs >= leaseMs && this.#failedChecks >= limits.staleMetadataChecksMin
    if (this.#hasLapsed && !hadLapsed)
      for (const connection of connections) if (this.#hasEnded(connection)) connection.close(REASON)
  }

  get #hasNothingToRevoke(): boolean {
    const { scramUsers, delegationTokens } = this.#sources.image()
    return !this.#sources.authorizer.isEnabled && scramUsers.size + delegationTokens.size === 0
  }

  /** As an interceptor of requests. */
  onRequest(request: unknown, call: GuardedCall): boolean {
    const { api, apiVersion, connection } = call
    if (!this.#hasLapsed || ALWAYS_SERVED.has(api.name) || !this.#hasEnded(connection)) return true

    const expectsResponse = api.name !== 'Produce' || (request as ProduceRequest).acks !== 0
    const response = expectsResponse
      ? this.#sources.errorResponse(api, request, retriableErrorOf(api), apiVersion)
      : null
    if (response === null) call.disconnect(REASON)
    else call.reply(response)
    return false
  }

  /** Adds the reason to the health that the CLI and the console show. */
  onResponse(body: unknown, { api }: Pick<GuardedCall, 'api'>): unknown {
    if (!this.#hasLapsed || api.key !== describeHealth.key) return body
    const health = body as { readonly quorumProblem?: string | null }
    const refusal = `This broker refuses all logins but those of super users: ${REASON}.`
    return { ...health, quorumProblem: health.quorumProblem ? `${health.quorumProblem} ${refusal}` : refusal }
  }

  #hasEnded(connection: Connection): boolean {
    if (!this.#hasLapsed || !this.#isRevocable(connection)) return false
    if (!this.#hasWarned)
      this.#sources.log.warn(`This broker refuses all clients but super users and nodes: ${REASON}`)
    this.#hasWarned = true
    return true
  }

  /** Whether a change of the metadata could have ended this client's access. */
  #isRevocable({ principal, sasl, socket }: Connection): boolean {
    const { authorizer, brokerUser } = this.#sources
    if (principal === ANONYMOUS || (brokerUser !== null && principal === `User:${brokerUser}`)) return false
    if (authorizer.isSuperUserOrNode(principal, socket.remoteAddress)) return false
    return authorizer.isEnabled || Boolean(sasl?.credential)
  }
}
