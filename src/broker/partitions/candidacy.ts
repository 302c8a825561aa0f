/** Collects the facts for `decideCandidacy` about one replica, from its restart until it has led or caught up. */
import { LEADER_WAIT_REMEDY, type LeaderWait, nodesText, waitText } from '../../common/reports/leader-wait.ts'
import { RECOVERING } from '../../coordination/metadata/partitions/partition-change.ts'
import {
  type CandidacyFacts,
  decideCandidacy,
  type LogReport,
  seemsToLackRecords,
  type Verdict,
} from '../../coordination/replication/leader-candidacy.ts'
import { isAhead, type LogPosition } from '../../coordination/replication/log-position.ts'
import {
  type LeaderPartition,
  type LeaderSettings,
  mayBeElected,
} from '../../coordination/replication/partition-leader.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { validEndOffset } from './epoch-sync.ts'

/**
 * Whether the broker's own files show that a log has lost records. A missing directory alone makes that only `possible`: a crash
 * may have come before the log of a new topic reached the disk.
 */
export type LogLoss = 'none' | 'possible' | 'proven'

export interface Election {
  readonly partition: LeaderPartition
  readonly settings: LeaderSettings
  readonly position: LogPosition
  readonly brokerEpochs: ReadonlyMap<number, bigint>
  readonly nowMs: number
}

/** A longer gap between two decisions was a pause of this process, in which no report could arrive. */
const STEP_MS_MAX = 2 * limits.isrTickMs

export class Candidacy {
  readonly onEnded: () => void
  readonly #nodeId: number
  readonly #loss: LogLoss
  readonly #events: Log
  readonly #reports = new Map<number, LogPosition>()
  /** The furthest that any follower has reported, in any leader epoch. */
  #committed: LogPosition = { epoch: -1, offset: 0 }
  /**
   * The broker epochs of the successors that have led. One that hands back without a restart has a loss of its own, so this replica
   * does not hand over to it again.
   */
  readonly #formerSuccessors = new Map<number, bigint | undefined>()
  #proposedSuccessor: { readonly id: number; readonly brokerEpoch: bigint | undefined } | null = null
  #decidedMs: number | null = null
  #waitedMs = 0
  #wait: LeaderWait | null = null

  constructor(nodeId: number, loss: LogLoss, events: Log, onEnded: () => void) {
    this.onEnded = onEnded
    this.#nodeId = nodeId
    this.#loss = loss
    this.#events = events
  }

  /** Null for the brief wait of an ordinary start. */
  get wait(): LeaderWait | null {
    return this.#wait
  }

  onNewEpoch(leader: number): void {
    if (leader === this.#proposedSuccessor?.id)
      this.#formerSuccessors.set(leader, this.#proposedSuccessor.brokerEpoch)
    this.#reports.clear()
    this.#decidedMs = null
    this.#waitedMs = 0
    this.#wait = null
  }

  onReport(replica: number, { position, committed }: LogReport): void {
    this.#reports.set(replica, position)
    if (isAhead(committed, this.#committed)) this.#committed = committed
  }

  /** Call only while this broker is the elected leader, and at least once per tick. */
  decide(log: PartitionLog, { partition, settings, position, brokerEpochs, nowMs }: Election): Verdict {
    this.#waitedMs += Math.min(nowMs - (this.#decidedMs ?? nowMs), STEP_MS_MAX)
    this.#decidedMs = nowMs

    const acceptsLoss = settings.allowsUnclean === true || partition.leaderRecoveryState === RECOVERING
    const fallbackMs = acceptsLoss ? limits.uncleanLeaderWaitMs : Number.POSITIVE_INFINITY
    const waitMs = settings.restartWaitMs < 0 ? fallbackMs : settings.restartWaitMs
    const hasHandedBack = (id: number): boolean =>
      this.#formerSuccessors.has(id) && this.#formerSuccessors.get(id) === brokerEpochs.get(id)
    const facts: CandidacyFacts = {
      nodeId: this.#nodeId,
      partition,
      position,
      reports: new Map(
        [...this.#reports].filter(([id]) => mayBeElected(partition, id) || !hasHandedBack(id)),
      ),
      isActive: (broker) => brokerEpochs.has(broker),
      hasLoss: this.#loss === 'proven' || validEndOffset(log) < log.logEndOffset,
      claimed: this.#committed,
      acceptsLoss,
      isWaitOver: this.#waitedMs >= waitMs,
    }
    const verdict = decideCandidacy(facts)
    const hasLoss = seemsToLackRecords(facts)

    if (verdict.kind === 'hand-over')
      this.#proposedSuccessor = { id: verdict.successor, brokerEpoch: brokerEpochs.get(verdict.successor) }

    const isLimited = Number.isFinite(waitMs) && (acceptsLoss || !hasLoss)
    if (verdict.kind === 'wait') this.#onWaiting(log, { awaited: verdict.awaited, hasLoss, isLimited })
    else this.#onDecided(log, verdict, hasLoss, partition)
    return verdict
  }

  #onWaiting({ topic, partition, logEndOffset }: PartitionLog, wait: LeaderWait): void {
    if (this.#waitedMs < limits.leaderWaitReportMs) return
    const isNews = this.#wait?.isLimited !== wait.isLimited
    this.#wait = wait
    if (!isNews) return
    const fields = { topic, partition, logEndOffset, awaited: wait.awaited.join() }
    const message = `Partition ${topic}-${partition} ${waitText(wait)}`
    if (wait.isLimited) this.#events.info(message, fields)
    else this.#events.warn(`${message}. ${LEADER_WAIT_REMEDY}`, fields)
  }

  #onDecided(log: PartitionLog, verdict: Verdict, hasLoss: boolean, assigned: LeaderPartition): void {
    const { topic, partition, logEndOffset } = log
    const name = `Partition ${topic}-${partition}`
    const fields = { topic, partition, logEndOffset }
    const awaited = this.#wait?.awaited ?? []
    this.#wait = null

    if (
      verdict.kind === 'hand-over' &&
      hasLoss &&
      awaited.length > 0 &&
      !mayBeElected(assigned, verdict.successor)
    )
      this.#events.error(
        `${name} has lost records on this broker, and continues on broker ${verdict.successor} without those that only ${nodesText(awaited)} may have`,
        fields,
      )
    else if (verdict.kind === 'hand-over')
      this.#events.info(
        `${name}: handing leadership to broker ${verdict.successor}, ${hasLoss ? 'because this log has lost records' : 'whose log is ahead'}`,
        fields,
      )
    else if (this.#loss !== 'none' && assigned.replicas.length === 1)
      this.#events.error(
        `${name} lost data on its only replica and continues at offset ${logEndOffset}`,
        fields,
      )
    else if (awaited.length > 0 && !awaited.some((id) => this.#reports.has(id))) {
      const message = `${name} continues at offset ${logEndOffset} without comparing its log with ${nodesText(awaited)}`
      if (hasLoss) this.#events.error(`${message}, although it has lost records`, fields)
      else this.#events.warn(message, fields)
    }
  }
}
