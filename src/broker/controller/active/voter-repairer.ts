/**
 * Adds missing voters to the quorum while this node leads it (KIP-853 auto-join).
 *
 * It periodically applies the next change that `voter-repair.ts` plans. An operator must stop a node before
 * removing it from the voters, or it is added again.
 */
import { bestEffort } from '../../../common/errors.ts'
import {
  awaitedVotersRecord,
  hasAwaitedVotersMark,
  mayRemoveMark,
} from '../../../coordination/metadata/awaited-voters.ts'
import type { VoterEndpoint } from '../../../coordination/raft/message.ts'
import { planVoterRepair } from '../../../coordination/raft/voter-repair.ts'
import type { Timer } from '../../../runtime/clock.ts'
import type { World } from '../../../runtime/world.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import type { ConfiguredVoter } from '../../quorum/raft-quorum-options.ts'

const CHECK_INTERVAL_MS = 250

export class VoterRepairer {
  readonly #quorum: ClusterQuorum
  readonly #world: Pick<World, 'clock' | 'log'>
  readonly #configured: readonly ConfiguredVoter[]
  readonly #listenerName: string
  #timer: Timer | null = null

  /** `configured` holds the voters from static config. */
  constructor(
    quorum: ClusterQuorum,
    world: Pick<World, 'clock' | 'log'>,
    configured: readonly ConfiguredVoter[],
    listenerName: string,
  ) {
    this.#quorum = quorum
    this.#world = world
    this.#configured = configured
    this.#listenerName = listenerName
  }

  start(): void {
    this.#quorum.onLeadership({ lead: () => this.#scheduleCheck(), resign: () => this.#timer?.cancel() })
  }

  #scheduleCheck(): void {
    this.#timer?.cancel()
    this.#timer = this.#world.clock.schedule(CHECK_INTERVAL_MS, () => void this.#check())
  }

  async #check(): Promise<void> {
    const discovered = hasAwaitedVotersMark(this.#quorum.image) ? await this.#followAwaitedVoters() : []
    const configured = [...discovered, ...this.#configured].map(
      ({ id, host, port }) => [id, [{ name: this.#listenerName, host, port }]] as const,
    )

    const { voters, returningVoters, observers, highWatermark } = this.#quorum.status
    // The log records the voters removed for a lost disk. An earlier leader may have left the repair
    // unfinished, and a voter that an operator added is not in the static config.
    const returning = returningVoters.map(({ id, endpoints }) => [id, endpoints] as const)
    const wanted = new Map<number, readonly VoterEndpoint[]>([...returning, ...configured])
    const next = planVoterRepair({ voters, observers, highWatermark, wanted })
    if (next !== null) {
      try {
        await this.#quorum.changeVoters(
          next.map(({ id, directoryId, endpoints }) => ({ id, directoryId, endpoints })),
        )
        this.#world.log.info('Changed the quorum voters', {
          voters: next.map(({ id }) => id).join(),
        })
      } catch (error) {
        this.#world.log.info('Cannot change the quorum voters yet; retrying', { reason: String(error) })
      }
    }
    if (this.#quorum.isActive) this.#scheduleCheck()
  }

  /** A restored or recovered node starts before its peers, so it must look for those that only a bootstrap server names. */
  async #followAwaitedVoters(): Promise<ConfiguredVoter[]> {
    if (!mayRemoveMark(this.#quorum.voterCounts)) return await this.#quorum.discoverVoters()
    // The next check tries again, here or on the next controller.
    await bestEffort(this.#quorum.submit(() => ({ records: [awaitedVotersRecord(false)], reply: null })))
    return []
  }
}
