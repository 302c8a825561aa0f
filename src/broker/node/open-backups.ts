/** Loads the code of backups, which a broker without an object store never needs. */
import type { BrokerServices } from '../handlers/common/services.ts'
import type { Backups } from '../remote/backups.ts'
import type { ClusterIdentity } from '../remote/open-ledger.ts'

export async function openBackups(services: BrokerServices, identity: ClusterIdentity): Promise<Backups> {
  const { Backups } = await import('../remote/backups.ts')
  return new Backups(services, services.metrics, identity)
}
