/**
 * Decides whether a replica that was elected with an unverified log may lead.
 *
 * The controller assumes that a restarted broker still has everything it acknowledged. An operator may have removed files
 * or restored an old disk in the meantime:
 *
 * 1. All three replicas hold 100 committed records and shut down.
 * 2. The partition's directory on broker 1 is removed.
 * 3. Broker 1 is elected, and the followers truncate to its empty log.
 *
 * So a log counts as unverified from startup until it has been compared with another replica. If such a replica is elected,
 * it first waits for the followers' log summaries, and transfers leadership if a follower has more. Its successor is an ISR member
 * that may have more too, or else an eligible leader replica, and only then another follower.
 */
import { replicationLimits } from './limits.ts'
import { type LeaderPartition, mayBeElected } from './partition-leader.ts'

/** What a follower reports until its first successful fetch in a leader epoch. */
export interface LogSummary {
  readonly endOffset: number
  readonly persistedOffset: number
  readonly highWatermark: number
  /** The newest epochs that have records, oldest first. An empty log reports its latest epoch, if it knows one. */
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: number }[]
}

/** Where the elected replica's log ended when its leader epoch began. */
export interface LogEnd {
  readonly endOffset: number
  /** Epoch of the last record, or -1. */
  readonly lastEpoch: number
}

export interface VerificationFacts {
  readonly partition: LeaderPartition
  /** Epochs of the active brokers. */
  readonly brokerEpochs: ReadonlyMap<number, bigint>
  /** `unclean.leader.election.enable` */
  readonly allowsUnclean: boolean
  readonly nowMs: number
}

export type Verdict =
  /** `isVerified` is false if some followers have not reported in time. */
  | { readonly kind: 'lead'; readonly isVerified: boolean }
  /** `isForElectable`: this log lacks records that may be committed, so the wait for an electable replica has no limit. */
  | { readonly kind: 'wait'; readonly isForElectable?: true }
  | { readonly kind: 'transfer'; readonly isr: readonly number[] }

const WAIT: Verdict = { kind: 'wait' }

function lastEpochOf({ epochs }: LogSummary): number {
  return epochs.at(-1)?.epoch ?? -1
}

/** Whether the follower has more than `own`, and every committed record of `own`. */
export function isFuller(follower: LogSummary, own: LogEnd, isElectable = false): boolean {
  if (follower.endOffset <= own.endOffset) return false
  const epochAtOwnEnd = follower.epochs.findLast(({ startOffset }) => startOffset < own.endOffset)?.epoch
  // Two logs with a record of the same epoch at the same offset are equal up to that record.
  if (own.endOffset === 0 || epochAtOwnEnd === own.lastEpoch) return true
  if (follower.highWatermark <= own.endOffset) return false
  // After an unclean election, a stale replica can have a higher high watermark too. But its epochs are older, and it
  // is not electable.
  if (follower.epochs.length === 0 && isElectable) return true
  return lastEpochOf(follower) >= own.lastEpoch
}

/** Whether the follower can have no committed record that `own` lacks. */
function isNoFuller(follower: LogSummary, own: LogEnd): boolean {
  return follower.endOffset <= own.endOffset && lastEpochOf(follower) <= own.lastEpoch
}

/** The verification of one replica in one leader epoch. */
export class LogVerification {
  readonly end: LogEnd
  readonly #nodeId: number
  readonly #lostRecords: boolean
  readonly #reports = new Map<number, { readonly summary: LogSummary; readonly brokerEpoch: bigint }>()
  #deadlineMs: number
  /** Until then, no other follower is chosen over an electable one. */
  #electableDeadlineMs: number
  /** The followers that were electable at the last call of `decide`. */
  #electable: readonly number[] = []

  /** `lostRecords`: the broker's own files show that the log was longer once. */
  constructor(nodeId: number, end: LogEnd, lostRecords: boolean, nowMs: number) {
    this.end = end
    this.#nodeId = nodeId
    this.#lostRecords = lostRecords
    this.#deadlineMs = nowMs + replicationLimits.logVerificationMs
    this.#electableDeadlineMs = this.#deadlineMs
  }

  onSummary(replica: number, brokerEpoch: bigint, summary: LogSummary, nowMs: number): void {
    this.#reports.set(replica, { summary, brokerEpoch })
    // Extend the wait for a follower with a fuller log: it may still be fenced, or syncing. It sends its summary again
    // with each retry.
    const isElectable = this.#electable.includes(replica)
    if (!isFuller(summary, this.end, isElectable)) return
    this.#deadlineMs = nowMs + replicationLimits.logVerificationMs
    if (isElectable) this.#electableDeadlineMs = this.#deadlineMs
  }

  hasAllReports({ replicas }: LeaderPartition): boolean {
    return replicas.every((id) => id === this.#nodeId || this.#reports.has(id))
  }

  /** The followers that are fuller by records of earlier leader epochs. */
  fullerFollowers({ leaderEpoch }: LeaderPartition): number[] {
    return [...this.#reports]
      .filter(([, { summary }]) => isFuller(summary, this.end) && lastEpochOf(summary) < leaderEpoch)
      .map(([id]) => id)
  }

  decide({ partition, brokerEpochs, allowsUnclean, nowMs }: VerificationFacts): Verdict {
    const others = partition.replicas.filter((id) => id !== this.#nodeId)
    const electable = others.filter((id) => mayBeElected(partition, id))
    this.#electable = electable
    const acceptsLoss = allowsUnclean || partition.leaderRecoveryState === 1
    const needsElectable = this.#lostRecords && electable.length > 0 && !acceptsLoss
    const fuller = [...this.#reports]
      .filter(
        ([id, { summary }]) => others.includes(id) && isFuller(summary, this.end, electable.includes(id)),
      )
      .sort(([, a], [, b]) => b.summary.endOffset - a.summary.endOffset)
    const ready = fuller
      .filter(
        ([id, { summary, brokerEpoch }]) =>
          brokerEpochs.get(id) === brokerEpoch && summary.persistedOffset >= this.end.endOffset,
      )
      .map(([id]) => id)

    // An electable replica has every committed record.
    const successors = needsElectable ? electable.filter((id) => brokerEpochs.has(id)) : ready
    const inSync = partition.isr.filter((id) => id !== this.#nodeId && brokerEpochs.has(id))
    // An ISR member that has only copied this log would make the fuller follower truncate.
    const prefersIsr = inSync.some((id) => needsElectable || !this.#isKnownNoFuller(id, brokerEpochs))
    const transferTo = (id: number): Verdict => ({ kind: 'transfer', isr: prefersIsr ? inSync : [id] })
    const successor = successors.find((id) => prefersIsr || electable.includes(id))
    if (successor !== undefined) return transferTo(successor)
    if (needsElectable) return WAIT

    // Any other follower may lack committed records, so wait for an electable one that is fuller or has not reported.
    const awaited = electable.filter((id) => !this.#reports.has(id) || fuller.some(([other]) => other === id))
    if (awaited.length > 0) {
      if (nowMs < this.#electableDeadlineMs) return WAIT
      // A killed follower has an outdated high watermark, so its extra records may be committed. That suffices to wait for a replica
      // that is down. Waiting for a running one takes proof: it may not report because its log is unusable and needs a leader.
      const mayHaveLoss = fuller.length > 0 && awaited.some((id) => !brokerEpochs.has(id))
      const hasProvenLoss = fuller.some(([, { summary }]) => summary.highWatermark > this.end.endOffset)
      if ((mayHaveLoss || hasProvenLoss) && !acceptsLoss) return { kind: 'wait', isForElectable: true }
    }
    if (ready[0] !== undefined) return transferTo(ready[0])

    if (fuller.length === 0 && this.hasAllReports(partition)) return { kind: 'lead', isVerified: true }
    const needsReport = this.#lostRecords && !acceptsLoss && (this.#reports.size === 0 || fuller.length > 0)
    return needsReport || nowMs < this.#deadlineMs ? WAIT : { kind: 'lead', isVerified: false }
  }

  #isKnownNoFuller(replica: number, brokerEpochs: VerificationFacts['brokerEpochs']): boolean {
    const report = this.#reports.get(replica)
    return (
      report !== undefined &&
      report.brokerEpoch === brokerEpochs.get(replica) &&
      isNoFuller(report.summary, this.end)
    )
  }
}
