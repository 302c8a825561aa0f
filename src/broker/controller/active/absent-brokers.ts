/**
 * Finds the brokers of a new cluster that have not started yet, so that topics created meanwhile get replicas on them.
 *
 * The voter list does not include roles. A controller that is also a broker assumes the same of the other voters,
 * unless a voter runs for some time without registering.
 */

import { DEFAULT_REPLICAS } from '../../../coordination/metadata/config-layers.ts'
import { hostCount } from '../../../coordination/metadata/hosts.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { MetadataQuorum, QuorumReplica } from '../../quorum/metadata-quorum.ts'

/** A running voter that does not register within this time is a dedicated controller. */
const REGISTRATION_TIMEOUT_MS = 3_000
/** A running voter fetches more often than this. */
const CONTACT_TIMEOUT_MS = 2_000
const POLL_INTERVAL_MS = 20

export class AbsentBrokers {
  readonly #quorum: MetadataQuorum
  readonly #clock: Clock
  readonly #dedicatedControllers = new Set<number>()

  constructor(quorum: MetadataQuorum, clock: Clock) {
    this.#quorum = quorum
    this.#clock = clock
  }

  /** Empty unless the cluster needs them to count three hosts. */
  get ids(): number[] {
    return this.#unregisteredVoters().map(({ id }) => id)
  }

  /** Resolves when each voter that is running now has registered, stopped, or proved to be a dedicated controller. */
  async awaitRegistrations(): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + REGISTRATION_TIMEOUT_MS
    let starting = this.#runningIds()
    while (starting.length > 0 && this.#clock.monotonicMs() < deadlineMs) {
      await new Promise<void>((resolve) => this.#clock.schedule(POLL_INTERVAL_MS, resolve))
      const running = this.#runningIds()
      starting = starting.filter((id) => running.includes(id))
    }
    for (const id of starting) this.#dedicatedControllers.add(id)
  }

  #runningIds(): number[] {
    const nowMs = this.#clock.wallMs()
    return this.#unregisteredVoters()
      .filter(({ lastResponseMs }) => lastResponseMs >= 0 && nowMs - lastResponseMs < CONTACT_TIMEOUT_MS)
      .map(({ id }) => id)
  }

  #unregisteredVoters(): QuorumReplica[] {
    const { brokers } = this.#quorum.image
    const hosts = hostCount(this.#quorum.image)
    if (hosts >= DEFAULT_REPLICAS) return []
    const voters = this.#quorum.status.voters.filter(
      ({ id }) => !brokers.has(id) && !this.#dedicatedControllers.has(id),
    )
    return hosts + voters.length >= DEFAULT_REPLICAS ? voters : []
  }
}
