/** Decides whether a replica that the metadata names as leader may start to lead, and whether a leader must resign. */
import { NO_IMPAIRMENTS } from '../../coordination/health/impairments.ts'
import { RECOVERING } from '../../coordination/metadata/partitions/partition-change.ts'
import type { Candidacy } from './candidacy.ts'
import type { ControllerRequests } from './controller-requests.ts'
import type { EpochSync } from './epoch-sync.ts'
import type { PartitionOptions, Replica } from './partition-inputs.ts'

interface ElectedReplica extends Replica {
  readonly epochSync: EpochSync
  truncate(
    offset: number,
    truncate: (log: Replica['log'], done: () => void) => void,
    nowMs: () => number,
    done: () => void,
  ): void
}

type ReadinessOptions = Pick<PartitionOptions<unknown>, 'candidacy' | 'tier' | 'impairments'>

export class LeaderReadiness {
  readonly #replica: ElectedReplica
  readonly #requests: ControllerRequests
  readonly #tier: ReadinessOptions['tier']
  readonly #impairments: ReadinessOptions['impairments']
  #candidacy: Candidacy | null
  /** The last leader epoch in which the log was restarted at the end of tiered storage. */
  #restartedEpoch = -1

  constructor(replica: ElectedReplica, requests: ControllerRequests, options: ReadinessOptions) {
    this.#replica = replica
    this.#requests = requests
    this.#tier = options.tier
    this.#impairments = options.impairments
    this.#candidacy = options.candidacy ?? null
  }

  /** Set from a restart until this replica has led or caught up. */
  get candidacy(): Candidacy | null {
    return this.#candidacy
  }

  /**
   * A replica with an unusable log must not become the leader of other replicas. They would truncate to its log end
   * offset or by its leader epochs, and both may be wrong.
   */
  get awaitsRepair(): boolean {
    const { log, isLeader, assigned } = this.#replica
    return log.corruption !== null && !isLeader && assigned.replicas.length > 1
  }

  /** Returns whether the elected replica may lead now. If not, it may resign, hand over or restart its log. */
  prepare(brokerEpochs: ReadonlyMap<number, bigint>, nowMs: number): boolean {
    if (this.awaitsRepair) {
      this.resignIfLogUnusable(nowMs)
      return false
    }
    // A pending AlterPartition may still give the partition to another replica.
    if (this.#requests.hasPendingProposal) return false
    return this.#winsCandidacy(brokerEpochs, nowMs) && this.#alignWithTieredStorage()
  }

  endCandidacy(): void {
    this.#candidacy?.onEnded()
    this.#candidacy = null
  }

  /** An offline log counts as unusable. */
  resignIfLogUnusable(nowMs: number): void {
    const { log, assigned } = this.#replica
    const reason = log.isOffline ? 'the log directory is offline' : (log.corruption?.reason ?? null)
    if (reason === null || assigned.replicas.length === 1) return
    this.#requests.resign(assigned.leaderEpoch, reason, nowMs)
  }

  /** A restarted replica may have to wait, or hand over to another. */
  #winsCandidacy(brokerEpochs: ReadonlyMap<number, bigint>, nowMs: number): boolean {
    const { log, assigned, settings, epochSync } = this.#replica
    // A leader with a corrupt or offline log resigns in any case.
    if (this.#candidacy === null || log.corruption !== null || log.isOffline) return true

    const { position } = epochSync
    const verdict = this.#candidacy.decide(log, {
      partition: assigned,
      settings,
      position,
      brokerEpochs,
      impairments: this.#impairments?.() ?? NO_IMPAIRMENTS,
      nowMs,
    })
    if (verdict.kind === 'lead') this.endCandidacy()
    if (verdict.kind === 'hand-over') this.#requests.handOver(assigned, verdict, brokerEpochs)
    return verdict.kind === 'lead'
  }

  /**
   * Returns whether the local log continues the records in tiered storage. A log that ends below them or diverges from
   * them is emptied, and restarts at their end offset.
   */
  #alignWithTieredStorage(): boolean {
    const { log, records, assigned } = this.#replica
    if (this.#tier === undefined || log.corruption !== null || log.isOffline) return true
    if (records.state?.isUnsure) return false
    const offset = records.requiredRestartOffset(assigned.leaderRecoveryState === RECOVERING)
    if (offset === null || this.#restartedEpoch === assigned.leaderEpoch) return offset === null

    const { topic, partition } = log
    const { events, clock } = this.#tier
    events.warn(
      `The log of ${topic}-${partition} lacks uploaded records, and continues after them at offset ${offset}`,
      { topic, partition },
    )

    this.#restartedEpoch = assigned.leaderEpoch
    this.#replica.truncate(
      offset,
      (current, done) => current.truncateFullyAndStartAt(offset, done),
      () => clock.monotonicMs(),
      () => {},
    )
    return false
  }
}
