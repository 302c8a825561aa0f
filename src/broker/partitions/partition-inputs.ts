/** What a partition receives from the registry that creates it and from its followers, and what it shows to its own parts. */

import type { Hosts } from '../../common/hosts.ts'
import type { Impairments } from '../../coordination/health/impairments.ts'
import type { LeaderPartition, LeaderSettings } from '../../coordination/replication/partition-leader.ts'
import type { TierState } from '../../coordination/tiering/tier-state.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { Candidacy } from './candidacy.ts'
import type { DueClock } from './due-timer.ts'
import type { SyncedEpochStore } from './epoch-sync.ts'
import type { PartitionController } from './partition-controller.ts'
import type { RemoteRecords, TieredLog } from './tiered-log.ts'

export interface PartitionOptions<Self> {
  readonly nodeId: number
  readonly topicId: string
  readonly assigned: LeaderPartition
  readonly settings: LeaderSettings
  /** Active brokers and their epochs. */
  readonly brokerEpochs: ReadonlyMap<number, bigint>
  readonly controller: PartitionController
  readonly nowMs: number
  readonly dueClock: DueClock
  /** Set for a log that existed before this process. */
  readonly candidacy?: Candidacy | null
  readonly syncedEpochs: SyncedEpochStore
  /** Keeps the log as a stray directory and replaces this partition with an empty one. */
  readonly moveToStray?: (partition: Self, hasCommitted: boolean) => void
  /** The impairments in the current metadata. */
  readonly impairments?: () => Impairments
  /** The hosts in the current metadata. */
  readonly hosts?: () => Hosts
  /** Whether the topic is being filled from a restore point. */
  readonly isRestoring?: () => boolean
  /** Whether the cluster was restored or recovered, and takes no writes yet. */
  readonly awaitsVoters?: () => boolean
  /** Without it, the partition is never tiered. */
  readonly tier?: {
    readonly state: TierState | null
    readonly clock: Pick<Clock, 'monotonicMs'>
    readonly events: Log
    remote(): RemoteRecords | null
  }
}

/** The position that a follower reported in one fetch. */
export interface FollowerFetched {
  readonly replica: number
  readonly brokerEpoch: bigint
  /** The follower has persisted everything below this offset. */
  readonly persistedOffset: number
  /** The follower had not synced this leader's epoch when it sent the fetch. */
  readonly awaitsEpochSync?: boolean
  readonly logEndOffset: number
  /** -1 if not reported. */
  readonly logStartOffset: number
  readonly nowMs: number
  /** The follower's fetch sequence number, or 0 if not reported. */
  readonly sequence: number
}

/** The current state of a partition on this broker. */
export interface Replica {
  readonly log: PartitionLog
  readonly records: TieredLog
  readonly assigned: LeaderPartition
  readonly settings: LeaderSettings
  readonly isLeader: boolean
}
