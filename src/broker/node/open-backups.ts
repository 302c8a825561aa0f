/** Loads the code of backups, which a broker without an object store never needs. */
import type { BrokerServices } from '../handlers/common/services.ts'
import { registerBackupMetrics } from '../monitoring/backup-metrics.ts'
import type { Backups } from '../remote/backups.ts'
import type { ClusterIdentity } from '../remote/open-ledger.ts'

export async function openBackups(services: BrokerServices, identity: ClusterIdentity): Promise<Backups> {
  const { metrics, quorum, config, world } = services
  const { Backups } = await import('../remote/backups.ts')
  registerBackupMetrics(metrics, () => quorum.image, config, world.clock)
  return new Backups(services, metrics, identity)
}
