/** Loads the code of backups and tiered storage, which a broker without an object store never needs. */

import type { ClusterIdentity } from '../backup/open-ledger.ts'
import type { BrokerServices } from '../handlers/common/services.ts'

export interface StoreParts {
  start(): void
  close(): void
}

/** `dropUploaded` applies local retention to the tiered logs. */
export async function openObjectStore(
  services: BrokerServices,
  identity: ClusterIdentity,
  dropUploaded: () => void,
): Promise<StoreParts> {
  const { Backups } = await import('../backup/backups.ts')
  const backups = new Backups(services, services.metrics, identity)
  services.backups = backups
  if (!services.config.tiersLogs) return backups

  const { Tiering } = await import('../tiering/tiering.ts')
  const tiering = new Tiering(services, services.metrics, backups, dropUploaded)
  services.partitions.remote = tiering
  return {
    start() {
      backups.start()
      tiering.start()
    },
    close() {
      tiering.close()
      backups.close()
    },
  }
}
