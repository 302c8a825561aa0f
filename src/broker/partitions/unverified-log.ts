/** Runs the verification of one partition's log (`log-verification.ts`) and reports its outcome to the operator. */
import { assert } from '../../common/assert.ts'
import {
  type LogSummary,
  LogVerification,
  type Verdict,
  type VerificationFacts,
} from '../../coordination/replication/log-verification.ts'
import type { Log } from '../../runtime/log.ts'
import { lastRecordEpoch, type PartitionLog } from '../../storage/log/partition-log.ts'

type Outcome = Verdict['kind'] | 'wait-after-loss'

export class UnverifiedLog {
  readonly #nodeId: number
  readonly #lostRecords: boolean
  readonly #events: Log
  #verification: LogVerification | null = null
  #lastOutcome: Outcome | null = null
  /** This leader has committed records of its own, so no other log can replace it. */
  #hasCommitted = false
  #warnedOf: readonly number[] = []

  constructor(nodeId: number, lostRecords: boolean, events: Log) {
    this.#nodeId = nodeId
    this.#lostRecords = lostRecords
    this.#events = events
  }

  /** Discards the log summaries that followers sent in an earlier leader epoch. */
  onNewEpoch(): void {
    this.#verification = null
  }

  onSummary(replica: number, brokerEpoch: bigint, summary: LogSummary, nowMs: number): void {
    this.#verification?.onSummary(replica, brokerEpoch, summary, nowMs)
  }

  /** Called only while this broker is the elected leader. */
  decide(log: PartitionLog, facts: VerificationFacts): Verdict {
    if (this.#hasCommitted && this.#verification === null) return { kind: 'lead', isVerified: true }
    this.#verification ??= new LogVerification(
      this.#nodeId,
      { endOffset: log.logEndOffset, lastEpoch: lastRecordEpoch(log) },
      this.#lostRecords,
      facts.nowMs,
    )
    this.#hasCommitted ||= log.highWatermark > this.#verification.end.endOffset
    if (this.#hasCommitted) {
      this.#warnOfLateFollowers(log, this.#verification, facts)
      return { kind: 'lead', isVerified: this.#verification.hasAllReports(facts.partition) }
    }

    const verdict = this.#verification.decide(facts)
    assert(
      verdict.kind !== 'transfer' || (verdict.isr.length > 0 && !verdict.isr.includes(this.#nodeId)),
      'an unverified leader transfers to other replicas',
    )

    const isWaitingAfterLoss =
      verdict.kind === 'wait' && (this.#lostRecords || verdict.isForElectable === true)
    const outcome = isWaitingAfterLoss ? 'wait-after-loss' : verdict.kind
    if (outcome !== this.#lastOutcome) this.#report(log, outcome, facts.partition.replicas.length)
    this.#lastOutcome = outcome
    return verdict
  }

  /** A follower that was killed may not know that its last records were committed, and truncates them like any others. */
  #warnOfLateFollowers(
    { topic, partition }: PartitionLog,
    verification: LogVerification,
    facts: VerificationFacts,
  ): void {
    const { endOffset } = verification.end
    const followers = verification.fullerFollowers(facts.partition)
    for (const follower of followers.filter((id) => !this.#warnedOf.includes(id)))
      this.#events.warn(
        `Partition ${topic}-${partition} has continued without the records that broker ${follower} has from offset ${endOffset} on. If this broker's disk was replaced with an older copy, they may have been acknowledged, and are lost.`,
        { topic, partition, follower, endOffset },
      )
    this.#warnedOf = followers
  }

  #report({ topic, partition, logEndOffset }: PartitionLog, outcome: Outcome, replicaCount: number): void {
    const name = `Partition ${topic}-${partition}`
    const fields = { topic, partition, logEndOffset }
    if (outcome === 'transfer')
      this.#events.warn(`${name}: another replica may hold more records; transferring leadership`, fields)
    else if (outcome === 'wait-after-loss')
      this.#events.warn(
        `${name} is missing data on this broker and waits for another replica. To accept the loss, set unclean.leader.election.enable=true on the topic.`,
        fields,
      )
    else if (this.#lostRecords && replicaCount === 1)
      this.#events.error(
        `${name} lost data on its only replica and continues at offset ${logEndOffset}`,
        fields,
      )
  }
}
