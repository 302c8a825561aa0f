/**
 * The voter sets from the config, the snapshot and the log, each with the offset at which it takes effect.
 *
 * The Raft node has its own copy. This one supplies the voter set for a snapshot. It holds only the changes
 * since the second newest snapshot.
 */
import type { ClusterHistory } from '../../../coordination/cluster-history.ts'
import type { Voter } from '../../../coordination/raft/message.ts'
import type { VotersAt } from '../log/metadata-batches.ts'

/** The configured voters precede the log. */
const CONFIGURED_OFFSET = -1

export class VoterLog {
  readonly #configured: VotersAt
  #sets: VotersAt[]

  /** `later` has the sets of the snapshot and the log, oldest first. */
  constructor(configured: readonly Voter[], later: readonly VotersAt[]) {
    this.#configured = { offset: CONFIGURED_OFFSET, voters: configured }
    this.#sets = [this.#configured, ...later]
  }

  /** Oldest first; never empty. */
  get sets(): readonly VotersAt[] {
    return this.#sets
  }

  get current(): readonly Voter[] {
    return this.#before(Number.POSITIVE_INFINITY).voters
  }

  /** Null if the log is empty, or if Kafka or Sluice 0.1.0 wrote its Voters records. */
  get history(): ClusterHistory | null {
    return this.#sets.findLast(({ history }) => history)?.history ?? null
  }

  /** Voters that were removed after losing their disk and have not been added again. */
  get returning(): readonly Voter[] {
    let returning: readonly Voter[] = []
    let before: readonly Voter[] = []
    for (const { voters, isRenewal } of this.#sets) {
      const removed = isRenewal === true ? before : []
      returning = [...returning, ...removed].filter(({ id }) => !voters.some((voter) => voter.id === id))
      before = voters
    }
    return returning
  }

  /** The last voter set below `offset`, or null if only the config has one. */
  loggedBefore(offset: number): readonly Voter[] | null {
    const set = this.#before(offset)
    return set === this.#configured ? null : set.voters
  }

  #before(offset: number): VotersAt {
    return this.#sets.findLast((set) => set.offset < offset) ?? this.#configured
  }

  add(set: VotersAt): void {
    this.#sets.push(set)
  }

  truncate(offset: number): void {
    this.#sets = this.#sets.filter((set) => set.offset < offset)
  }

  /** A snapshot replaced everything below `endOffset`. If it has no voter set, the config applies. */
  reset(endOffset: number, voters: readonly Voter[] | null, history: ClusterHistory | null = null): void {
    this.#sets =
      voters === null ? [this.#configured] : [this.#configured, { offset: endOffset - 1, voters, history }]
  }

  /** Drops the sets that were superseded before `offset`. */
  prune(offset: number): void {
    const needed = this.#sets.findLastIndex((set) => set.offset < offset)
    if (needed > 0) this.#sets = [this.#configured, ...this.#sets.slice(needed)]
  }
}
