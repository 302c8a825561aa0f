/** Holds the cluster's reservation to restart a node, which makes other rolling restarts wait. */
import { ClientError } from '../../../client/index.ts'
import { brokerError, type Cluster } from '../../../client/internal.ts'
import { bestEffort } from '../../../common/errors.ts'
import { RESTART_RESERVATION_MS, reserveRestart } from '../../../protocol/extensions/reserve-restart.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { randomUuid } from '../../../runtime/random.ts'
import type { Terminal } from '../../../runtime/terminal.ts'
import { warn } from '../../output.ts'

const RENEWAL_INTERVAL_MS = 2_000
/** A frozen broker must not use up the reservation's time. */
const REQUEST_TIMEOUT_MS = 4_000
const RELEASE_RETRY_MS = 2_000

export class RestartReservation {
  readonly #cluster: Cluster
  readonly #terminal: Terminal
  /** Set from the first request until the release, because a request that failed may still have taken the reservation. */
  #id: string | null = null
  #renewals: Timer | null = null
  #hasWarned = false

  constructor(cluster: Cluster, terminal: Terminal) {
    this.#cluster = cluster
    this.#terminal = terminal
  }

  /** Resolves to null if the node may be restarted, and otherwise to the obstacle. */
  async take(nodeId: number): Promise<string | null> {
    this.abandon()
    this.#id ??= randomUuid(this.#cluster.world.random)
    const reservationId = this.#id
    const reserve = (): Promise<number> => this.#request(reservationId, nodeId, false)
    try {
      const blockingNodeId = await reserve()
      if (blockingNodeId >= 0)
        return `another rolling restart is at node ${blockingNodeId}; if that one has ended, its reservation expires within ${RESTART_RESERVATION_MS / 1_000} s`
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'CLUSTER_AUTHORIZATION_FAILED') throw error
      const reason = 'reserving a restart needs ALTER on the cluster'
      if (!this.#hasWarned) warn(this.#terminal, `Run no other rolling restart meanwhile: ${reason}`)
      this.#hasWarned = true
      this.#id = null
      return null
    }
    // Renewals fail while the controller restarts. Its successor grants the full time again.
    this.#renewals = this.#cluster.repeat(RENEWAL_INTERVAL_MS, () => void bestEffort(reserve()))
    return null
  }

  /** Never rejects, because the reservation also expires. */
  async release(): Promise<void> {
    this.abandon()
    const reservationId = this.#id
    // A delayed release must not end the next reservation.
    this.#id = null
    if (reservationId !== null)
      await bestEffort(this.#cluster.retrying(() => this.#request(reservationId, -1, true), RELEASE_RETRY_MS))
  }

  /** Leaves the reservation to expire. */
  abandon(): void {
    this.#renewals?.cancel()
    this.#renewals = null
  }

  async #request(reservationId: string, nodeId: number, isRelease: boolean): Promise<number> {
    const { errorCode, errorMessage, blockingNodeId } = await this.#cluster.request(
      null,
      reserveRestart,
      { reservationId, nodeId, isRelease },
      { timeoutMs: REQUEST_TIMEOUT_MS },
    )
    if (errorCode !== 0) throw brokerError(errorCode, 'the reservation of the restart', errorMessage)
    return blockingNodeId
  }
}
