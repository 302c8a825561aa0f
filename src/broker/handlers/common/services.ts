/** The parts of the broker that handlers use, assembled once at startup. */

import type { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { RateLimitedWarning } from '../../../runtime/rate-limited-warning.ts'
import type { World } from '../../../runtime/world.ts'
import type { LogManager } from '../../../storage/directories/log-manager.ts'
import type { Semaphore } from '../../../storage/semaphore.ts'
import type { Backups } from '../../backup/backups.ts'
import type { BucketAdmin } from '../../bucket/bucket-admin.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Settings } from '../../config/settings.ts'
import type { ControllerLease } from '../../controller/broker-side/controller-lease.ts'
import type { IsrChangeLog } from '../../controller/broker-side/isr-change-log.ts'
import type { ProducerIdManager } from '../../controller/broker-side/producer-id-manager.ts'
import type { WorkReporter } from '../../controller/broker-side/work-reporter.ts'
import type { ClusterHealth } from '../../controller/cluster-health.ts'
import type { Controller } from '../../controller/controller.ts'
import type { AbsentMembers } from '../../coordinators/groups/absent-member-lists.ts'
import type { GroupCoordinators } from '../../coordinators/groups/group-coordinators.ts'
import type { ShareCoordinators } from '../../coordinators/share/share-coordinators.ts'
import type { TransactionCoordinators } from '../../coordinators/transactions/transaction-coordinators.ts'
import type { FetchSessions } from '../../fetch/fetch-sessions.ts'
import type { MissedRecords } from '../../fetch/missed-records.ts'
import type { Refetches } from '../../fetch/refetches.ts'
import type { Gateway } from '../../forwarding/gateway.ts'
import type { LateCopies } from '../../forwarding/late-copies.ts'
import type { ProducerConnections } from '../../forwarding/producer-connections.ts'
import type { Router } from '../../forwarding/router.ts'
import type { TopicTraffic } from '../../monitoring/topic-traffic.ts'
import type { LogDirectoryMoves } from '../../partitions/log-directory-moves.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import type { ProducerAdmission } from '../../partitions/producer-admission.ts'
import type { ChannelServices } from '../../peers/broker-channel.ts'
import type { ReusedConnections } from '../../peers/reused-connections.ts'
import type { ClusterClock } from '../../quorum/cluster-clock.ts'
import type { MetadataQuorum } from '../../quorum/metadata-quorum.ts'
import type { LogRepairs } from '../../repair/log-repairs.ts'
import type { SuspectedLeaders } from '../../replication/suspected-leaders.ts'
import type { SupportedApi } from '../../requests/call.ts'
import type { SchemaValidation } from '../../schemas/schema-validation.ts'
import type { LeaderComparison } from '../../scrub/leader-comparison.ts'
import type { AuditLog } from '../../security/audit-log.ts'
import type { Authorizer } from '../../security/authorizer.ts'
import type { OpenLogins } from '../../security/open-logins.ts'
import type { BrokerTls } from '../../security/tls/broker-tls.ts'
import type { ShareLeaders } from '../../share/share-leaders.ts'
import type { ShareSessions } from '../../share/share-sessions.ts'
import type { UsageMetering } from '../../usage/usage-metering.ts'
import type { CommitlessProofs } from '../consumers/commitless-proofs.ts'
import type { LogStartResets } from '../consumers/log-start-resets.ts'
import type { MemberRedirect } from '../consumers/member-redirect.ts'
import type { StartTickets } from '../consumers/start-tickets.ts'
import type { LoopbackHint } from './loopback-hint.ts'

export interface BrokerServices {
  readonly logs: LogManager
  readonly world: World
  readonly config: BrokerConfig
  readonly metrics: MetricsRegistry
  readonly audit: AuditLog
  readonly authorizer: Authorizer
  readonly logins: Pick<OpenLogins, 'describe' | 'recordedMs' | 'brokerUser'>
  readonly tls: Pick<BrokerTls, 'validate' | 'expiringCertificates' | 'refusals'>
  readonly settings: Settings
  readonly handlers: readonly SupportedApi[]
  readonly quorum: MetadataQuorum
  readonly controller: Controller
  readonly controllerLease: ControllerLease
  readonly health: ClusterHealth
  readonly clusterClock: Pick<ClusterClock, 'nearestWallMs' | 'problem'>
  readonly isrChanges: Pick<IsrChangeLog, 'historyOf'>
  readonly partitions: PartitionRegistry
  readonly logDirectoryMoves: LogDirectoryMoves
  readonly producerIds: ProducerIdManager
  readonly producerAdmission: ProducerAdmission
  readonly connectToBroker: ChannelServices['connectToBroker']
  readonly router: Router
  readonly lateCopies: LateCopies
  readonly gateway: Gateway
  readonly producerConnections: ProducerConnections
  readonly repairs: LogRepairs
  readonly groups: GroupCoordinators
  readonly absentMembers: AbsentMembers
  readonly memberRedirect: MemberRedirect
  readonly work: WorkReporter
  readonly boundsConnections: ReusedConnections
  readonly commitlessProofs: CommitlessProofs
  readonly logStartResets: LogStartResets
  readonly startTickets: StartTickets
  readonly transactions: TransactionCoordinators
  readonly shares: ShareCoordinators
  readonly shareLeaders: ShareLeaders
  readonly shareSessions: ShareSessions
  readonly schemas: SchemaValidation
  readonly usage: UsageMetering
  /** Null without an object store. Set before the listeners open. */
  backups: Backups | null
  bucketAdmin: BucketAdmin | null
  readonly traffic: TopicTraffic
  readonly missedRecords: MissedRecords
  readonly refetches: Refetches
  readonly rejectedBatches: RateLimitedWarning
  readonly loopbackHint: LoopbackHint
  readonly comparison: LeaderComparison
  readonly verificationSlots: Semaphore
  readonly fetchSessions: FetchSessions
  readonly suspectedLeaders: SuspectedLeaders
}
