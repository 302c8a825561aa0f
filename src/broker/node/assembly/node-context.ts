/** What a node has opened before it assembles its services. */
import type { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { World } from '../../../runtime/world.ts'
import type { Volumes } from '../../../storage/volumes/volumes.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Settings } from '../../config/settings.ts'
import type { ClusterClock } from '../../quorum/cluster-clock.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import type { AuditLog } from '../../security/audit-log.ts'
import type { Authorizer } from '../../security/authorizer.ts'
import type { BrokerStorage } from '../broker-storage.ts'
import type { NodeSecurity } from './node-security.ts'

export interface NodeContext {
  readonly config: BrokerConfig
  readonly world: World
  readonly metrics: MetricsRegistry
  readonly audit: AuditLog
  readonly authorizer: Authorizer
  readonly security: NodeSecurity
  readonly settings: Settings
  readonly storage: BrokerStorage
  readonly volumes: Volumes
  readonly quorum: ClusterQuorum
  readonly clusterClock: Pick<ClusterClock, 'problem' | 'nearestWallMs'>
}
