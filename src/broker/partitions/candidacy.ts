/** Collects the facts for `decideCandidacy` about one replica, from its restart until it has led or caught up. */
import { LEADER_WAIT_REMEDY, type LeaderWait, nodesText, waitText } from '../../common/reports/leader-wait.ts'
import { isCutOff } from '../../coordination/health/broken-links.ts'
import type { Impairments } from '../../coordination/health/impairments.ts'
import {
  type CandidacyFacts,
  decideCandidacy,
  isInDoubt,
  type LogReport,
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

/** A restarted leader reports its wait for another replica after this time. An ordinary start takes less. */
const LEADER_WAIT_REPORT_MS = 1_000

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
  readonly impairments: Impairments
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
  readonly #claims = new Map<number, LogPosition>()
  /** The broker epochs of the successors that have led. */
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
    this.#claims.set(replica, committed)
  }

  /** Call only while this broker is the elected leader, and at least once per tick. */
  decide(log: PartitionLog, election: Election): Verdict {
    const { partition, settings, position, brokerEpochs, impairments, nowMs } = election
    this.#waitedMs += Math.min(nowMs - (this.#decidedMs ?? nowMs), STEP_MS_MAX)
    this.#decidedMs = nowMs

    const isActive = (id: number): boolean => brokerEpochs.has(id)
    const facts: CandidacyFacts = {
      nodeId: this.#nodeId,
      partition,
      settings,
      position,
      hasLoss: this.#loss === 'proven' || validEndOffset(log) < log.logEndOffset,
      reports: this.#reports,
      claims: [...this.#claims.values()],
      formerSuccessors: [...this.#formerSuccessors]
        .filter(([id, brokerEpoch]) => brokerEpoch === brokerEpochs.get(id))
        .map(([id]) => id),
      canLead: (id) => isActive(id) && !isCutOff(impairments, partition.replicas, id, isActive),
      waitedMs: this.#waitedMs,
    }
    const verdict = decideCandidacy(facts)
    const hasLoss = isInDoubt(facts)

    if (verdict.kind === 'hand-over')
      this.#proposedSuccessor = { id: verdict.successor, brokerEpoch: brokerEpochs.get(verdict.successor) }

    if (verdict.kind === 'wait')
      this.#onWaiting(log, { awaited: verdict.awaited, hasLoss, isLimited: verdict.isLimited })
    else this.#onDecided(log, verdict, hasLoss, election)
    return verdict
  }

  #onWaiting({ topic, partition, logEndOffset }: PartitionLog, wait: LeaderWait): void {
    if (this.#waitedMs < LEADER_WAIT_REPORT_MS) return
    const isNews = this.#wait?.isLimited !== wait.isLimited
    this.#wait = wait
    if (!isNews) return
    const fields = { topic, partition, logEndOffset, awaited: wait.awaited.join() }
    const message = `Partition ${topic}-${partition} ${waitText(wait)}`
    if (wait.isLimited) this.#events.info(message, fields)
    else this.#events.warn(`${message}. ${LEADER_WAIT_REMEDY}`, fields)
  }

  #onDecided(
    log: PartitionLog,
    verdict: Verdict,
    hasLoss: boolean,
    { partition: assigned, position }: Election,
  ): void {
    const { topic, partition, logEndOffset } = log
    const name = `Partition ${topic}-${partition}`
    const fields = { topic, partition, logEndOffset }
    const awaited = this.#wait?.awaited ?? []
    const [unreachable] = awaited.flatMap((id) => {
      const report = this.#reports.get(id)
      return report !== undefined && isAhead(report, position) ? { id, offset: report.offset } : []
    })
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
        `${name}: handing leadership to broker ${verdict.successor}, ${hasLoss ? 'because this log may lack records' : 'whose log is ahead'}`,
        fields,
      )
    else if (this.#loss !== 'none' && assigned.replicas.length === 1)
      this.#events.error(
        `${name} lost data on its only replica and continues at offset ${logEndOffset}`,
        fields,
      )
    else if (unreachable !== undefined)
      this.#events.warn(
        `${name} continues at offset ${logEndOffset} without the records up to offset ${unreachable.offset} on node ${unreachable.id}, from which no replica can fetch`,
        fields,
      )
    else if (awaited.length > 0 && !awaited.some((id) => this.#reports.has(id))) {
      const message = `${name} continues at offset ${logEndOffset} without comparing its log with ${nodesText(awaited)}`
      if (hasLoss) this.#events.error(`${message}, although it has lost records`, fields)
      else this.#events.warn(message, fields)
    }
  }
}
