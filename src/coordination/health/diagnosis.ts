/**
 * The state machine with which the active controller decides which live brokers are impaired.
 *
 * A heartbeat shows only that a process lives. This looks for progress: in the reports that heartbeats carry, and in each
 * broker's copy of the metadata log. Slowness counts only in comparison with the other brokers, so a cluster that is slow
 * as a whole keeps its leaders.
 *
 * Time is the number of checks, so a pause of the controller ages nothing.
 */
import type { BrokerImage, MetadataImage } from '../metadata/image/image.ts'
import { isActive } from '../metadata/partitions/new-partition.ts'
import {
  betterController,
  brokersToDemote,
  unreachableImpairment,
  type VoterContact,
  withoutLinks,
} from './broken-links.ts'
import { type BrokerReport, IDLE_DISK } from './broker-report.ts'
import {
  type BrokenLink,
  hasImpairment,
  type Impairment,
  type ImpairmentCause,
  type Impairments,
  impairmentCauses,
  impairmentsOf,
  isWhollyImpaired,
  METADATA_STALLED,
} from './impairments.ts'
import { healthLimits } from './limits.ts'

export interface QuorumProgress {
  readonly highWatermark: number
  /** One past the last offset of the metadata log that the node has synced, or -1 if unknown. */
  readonly syncedOffsetOf: (nodeId: number) => number
}

/** The course of one cause on one broker. */
interface Episode {
  /** Since when the cause has been seen at every check; null if the last check did not see it. */
  seenSinceMs: number | null
  lastSeenMs: number
  holdMs: number
  /** When the impairment was last cleared, or null if it has not been. */
  clearedMs: number | null
}

interface WatchedBroker {
  readonly epoch: bigint
  report: BrokerReport
  reportedMs: number
  syncedOffset: number
  /** When its metadata log last advanced or was complete. */
  progressMs: number
  /** When its demotion for broken links last ended without a hold. */
  refutedMs: number
  readonly episodes: Map<ImpairmentCause, Episode>
}

interface HoldRule {
  readonly holdMs: number
  readonly relapseMs: number
}

const NO_HOLD: HoldRule = { holdMs: 0, relapseMs: 0 }

/** A broker without work cannot show that these have ended. */
const HOLD_RULES: Partial<Record<ImpairmentCause, HoldRule>> = {
  'disk-stalled': healthLimits.hold,
  'disk-slow': healthLimits.hold,
  'broker-unreachable': healthLimits.hold,
  'metadata-stalled': healthLimits.fenceHold,
}

const DISK_SLOW: Impairment = {
  cause: 'disk-slow',
  message: 'its disk stalls, and those of the other brokers are not much faster',
  directoryIds: null,
}

export class Diagnosis {
  readonly #stallTimeoutMs: () => number
  readonly #brokers = new Map<number, WatchedBroker>()
  #nowMs = 0

  /** `stallTimeoutMs` is `disk.stall.timeout.ms`. */
  constructor(stallTimeoutMs: () => number) {
    this.#stallTimeoutMs = stallTimeoutMs
  }

  onReport(brokerId: number, epoch: bigint, report: BrokerReport): void {
    const nowMs = this.#nowMs
    const known = this.#brokers.get(brokerId)
    if (known?.epoch === epoch) {
      // A broker that returns from silence gets the full time to catch up.
      if (!this.#isCurrent(known)) known.progressMs = nowMs
      known.report = report
      known.reportedMs = nowMs
    } else if (known === undefined || known.epoch < epoch)
      this.#brokers.set(brokerId, {
        epoch,
        report,
        reportedMs: nowMs,
        syncedOffset: -1,
        progressMs: nowMs,
        refutedMs: Number.NEGATIVE_INFINITY,
        episodes: new Map(),
      })
  }

  /** A new controller first needs the reports of all brokers, to compare them. */
  get hasSettled(): boolean {
    return this.#nowMs > healthLimits.settleMs
  }

  /** Whether a stall of this length on the node is far beyond what the other busy brokers have seen recently. */
  isOutlier(nodeId: number, stalledMs: number): boolean {
    const delaysMs = [...this.#brokers]
      .filter(([id, other]) => id !== nodeId && this.#isCurrent(other))
      .map(([, { report }]) => report.diskDelayMs)
      .filter((delayMs) => delayMs !== IDLE_DISK)
      .sort((a, b) => a - b)
    const medianMs = delaysMs[(delaysMs.length - 1) >> 1] ?? 0
    return stalledMs >= healthLimits.outlierFactor * medianMs
  }

  /** Call every `checkIntervalMs`. Returns the impairments that the metadata should have. */
  check(image: MetadataImage, quorum: QuorumProgress): Impairments {
    this.#nowMs += healthLimits.checkIntervalMs
    const recorded = impairmentsOf(image)
    if (!this.hasSettled) return recorded
    const isDemoted = (id: number): boolean => hasImpairment(recorded, id, 'broker-unreachable')
    const isIdle = (id: number): boolean => isWhollyImpaired(recorded, id, 'broker-unreachable')
    const demoted = brokersToDemote(this.#brokenLinks(image), { isIdle, isDemoted })

    const wanted = new Map<number, readonly Impairment[]>()
    for (const broker of image.brokers.values()) {
      const watched = this.#reporting(broker)
      let impairments = recorded.get(broker.id) ?? []
      if (watched !== undefined) {
        const links = demoted.get(broker.id)
        const seen = [
          ...this.#ownProblems(broker.id, watched),
          ...(this.#isMetadataStalled(broker.id, watched, image, quorum) ? [METADATA_STALLED] : []),
          ...(links === undefined ? [] : [unreachableImpairment(broker.id, links)]),
        ]
        if (links === undefined)
          impairments = this.#withoutRefuted(watched, impairments, (id) => demoted.has(id) && isDemoted(id))
        impairments = this.#debounce(watched, seen, impairments)
      }
      if (impairments.length > 0) wanted.set(broker.id, impairments)
    }
    return wanted
  }

  /** The voter that could keep more brokers usable than this controller, if broken links leave it too few. */
  betterController(
    image: MetadataImage,
    self: Pick<VoterContact, 'id' | 'callers'>,
    voterIds: readonly number[],
  ): number | null {
    const recorded = impairmentsOf(image)
    if (!voterIds.some((id) => isWhollyImpaired(recorded, id))) return null
    const contactOf = (id: number): VoterContact => ({
      id,
      isUsable: isActive(image.brokers.get(id)) && !isWhollyImpaired(recorded, id),
      callers: this.#reporting(image.brokers.get(id))?.report.quorumCallers ?? [],
    })
    const others = voterIds.filter((id) => id !== self.id).map(contactOf)
    return betterController({ ...contactOf(self.id), ...self }, others)
  }

  /**
   * Drops a demotion that no link justifies any more, once the other end of one of its links is demoted. A hold would leave both
   * ends without work. If that happened again soon, the roles could move in a circle, so the hold then applies.
   */
  #withoutRefuted(
    watched: WatchedBroker,
    impairments: readonly Impairment[],
    isCause: (brokerId: number) => boolean,
  ): readonly Impairment[] {
    const kept = impairments.filter(({ peers }) => peers?.some(isCause) !== true)
    // The next checks see the same impairment until the change has committed.
    const sinceMs = this.#nowMs - watched.refutedMs
    const isRepeated = sinceMs > healthLimits.settleMs && sinceMs < healthLimits.hold.relapseMs
    if (kept.length === impairments.length || isRepeated) return impairments
    watched.refutedMs = this.#nowMs
    return kept
  }

  #isCurrent({ reportedMs }: WatchedBroker): boolean {
    return this.#nowMs - reportedMs <= healthLimits.reportValidMs
  }

  #reporting(broker: BrokerImage | undefined): WatchedBroker | undefined {
    const watched = broker && this.#brokers.get(broker.id)
    return watched !== undefined && watched.epoch === broker?.epoch && this.#isCurrent(watched)
      ? watched
      : undefined
  }

  #ownProblems(brokerId: number, { report }: WatchedBroker): readonly Impairment[] {
    const countsStall = this.isOutlier(brokerId, report.diskStalledMs)
    return report.problems.map((problem) =>
      problem.cause === 'disk-stalled' && !countsStall ? DISK_SLOW : problem,
    )
  }

  /** This impairment fences the broker, so it needs another one that could take over. */
  #isMetadataStalled(
    brokerId: number,
    watched: WatchedBroker,
    image: MetadataImage,
    quorum: QuorumProgress,
  ): boolean {
    const offset = quorum.syncedOffsetOf(brokerId)
    if (offset > watched.syncedOffset || offset >= quorum.highWatermark) watched.progressMs = this.#nowMs
    watched.syncedOffset = offset
    const stalledMs = this.#nowMs - watched.progressMs

    const recorded = impairmentsOf(image)
    if (hasImpairment(recorded, brokerId, 'metadata-stalled')) return stalledMs > 0
    if (![...image.brokers.values()].some((other) => other.id !== brokerId && isActive(other))) return false
    if (hasImpairment(recorded, brokerId, 'disk-stalled'))
      return stalledMs >= healthLimits.stalledDiskMetadataMs
    return stalledMs >= this.#stallTimeoutMs() && this.isOutlier(brokerId, stalledMs)
  }

  /** Only links between brokers that both send heartbeats. The session timeout deals with a silent broker. */
  #brokenLinks(image: MetadataImage): BrokenLink[] {
    const liveOne = (id: number): WatchedBroker | undefined => {
      const broker = image.brokers.get(id)
      return isActive(broker) ? this.#reporting(broker) : undefined
    }
    return [...image.brokers.keys()].flatMap((from) =>
      (liveOne(from)?.report.unreachableBrokers ?? [])
        .filter((to) => liveOne(to) !== undefined)
        .map((to) => ({ from, to })),
    )
  }

  /** Adds the causes that have lasted, and keeps the recorded ones until their hold has ended. */
  #debounce(
    { episodes }: WatchedBroker,
    seen: readonly Impairment[],
    recorded: readonly Impairment[],
  ): Impairment[] {
    const nowMs = this.#nowMs
    return impairmentCauses.flatMap((cause) => {
      const [now, before] = [seen, recorded].map((list) => list.find((one) => one.cause === cause))
      const rule = HOLD_RULES[cause] ?? NO_HOLD
      const episode = episodes.get(cause) ?? newEpisode(rule, nowMs)
      episodes.set(cause, episode)

      if (now === undefined) {
        episode.seenSinceMs = null
        if (before === undefined) return []
        if (nowMs - episode.lastSeenMs < episode.holdMs)
          return [before.links === undefined ? before : withoutLinks(before)]
        episode.clearedMs = nowMs
        return []
      }

      episode.seenSinceMs ??= nowMs
      episode.lastSeenMs = nowMs
      if (before !== undefined) return [now]
      const settleMs = cause === 'broker-unreachable' ? healthLimits.unreachableMs : healthLimits.settleMs
      if (nowMs - episode.seenSinceMs < settleMs) return []
      countRelapse(episode, rule, nowMs)
      return [now]
    })
  }
}

function newEpisode({ holdMs }: HoldRule, nowMs: number): Episode {
  return { seenSinceMs: null, lastSeenMs: nowMs, holdMs, clearedMs: null }
}

/** Every relapse costs a pause in writes, so each one doubles the hold. */
function countRelapse(episode: Episode, { holdMs, relapseMs }: HoldRule, nowMs: number): void {
  if (episode.clearedMs === null) return
  const isRelapse = nowMs - episode.clearedMs < relapseMs
  episode.holdMs = isRelapse ? Math.min(2 * episode.holdMs, healthLimits.holdMsMax) : holdMs
  episode.clearedMs = null
}
