/** What this node has to lose, and whether its history may take writes yet. See `awaited-voters.ts` for the rule. */
import type { Holdings } from '../../coordination/cluster-history.ts'
import {
  hasAwaitedVotersMark,
  hasJoinedMajority,
  type VoterCounts,
} from '../../coordination/metadata/awaited-voters.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Clock } from '../../runtime/clock.ts'
import { configuredVoterCount, type RaftQuorumOptions } from './raft-quorum-options.ts'
import type { VoterLog } from './voters/voter-log.ts'

/** A node sends a Hello with each attempt to dial a peer that is down, and the sum takes a pass over all logs. */
const RECORDS_MAX_AGE_MS = 2_000
const NO_RECORDS = { partitionCount: 0, recordCount: 0, newestRecordMs: -1, isComplete: true }

interface NodeView {
  image(): MetadataImage
  /** Whether a configured voter is running with records of another history. */
  hasRival(): boolean
}

export class OwnHoldings {
  readonly #options: RaftQuorumOptions
  readonly #clock: Clock
  readonly #voters: VoterLog
  readonly #node: NodeView
  #mark: { readonly image: MetadataImage; readonly isSet: boolean } | null = null
  #hasOpened = false
  #recent: { readonly atMs: number; readonly holdings: Holdings } | null = null

  constructor(options: RaftQuorumOptions, clock: Clock, voters: VoterLog, node: NodeView) {
    this.#options = options
    this.#clock = clock
    this.#voters = voters
    this.#node = node
  }

  get voterCounts(): VoterCounts {
    return { joined: this.#voters.current.length, configured: configuredVoterCount(this.#options) }
  }

  /** Every append checks this. */
  get awaitsVoters(): boolean {
    const image = this.#node.image()
    if (this.#mark?.image !== image) this.#mark = { image, isSet: hasAwaitedVotersMark(image) }
    // A node that has just joined knows the history before it has applied the snapshot with the mark.
    const isUnknown = image.brokers.size === 0 && Boolean(this.#voters.history?.recovery)
    if (!this.#mark.isSet && !isUnknown) return false

    // Nodes 1 and 2 have the majority, but node 3 of the old history acknowledges writes to its partitions until it notices and exits.
    // So writes wait for that, once. If node 3 starts again later, it has no controller and leads nothing.
    this.#hasOpened = hasJoinedMajority(this.voterCounts) && (this.#hasOpened || !this.#node.hasRival())
    return !this.#hasOpened
  }

  current(): Holdings {
    const records = this.#options.storedRecords?.(this.#node.image()) ?? NO_RECORDS
    const holdings = { ...records, awaitsVoters: this.awaitsVoters }
    this.#recent = { atMs: this.#clock.monotonicMs(), holdings }
    return holdings
  }

  /** Only holdings with records are reused: an outdated "none" could let a restore run beside this node's cluster. */
  forHello(): Holdings {
    const recent = this.#recent
    const isFresh = recent !== null && this.#clock.monotonicMs() - recent.atMs < RECORDS_MAX_AGE_MS
    return isFresh && recent.holdings.partitionCount > 0
      ? { ...recent.holdings, awaitsVoters: this.awaitsVoters }
      : this.current()
  }
}
