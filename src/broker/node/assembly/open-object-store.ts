/** Loads the code of backups and tiered storage, which a broker without an object store never needs. */
import type { ClusterIdentity } from '../../backup/open-ledger.ts'
import type { BrokerServices } from '../../handlers/common/services.ts'
import type { StartupSurvey } from '../../tiering/startup-survey.ts'
import type { Tiering } from '../../tiering/tiering.ts'

export interface StoreParts {
  /** Call before the broker registers. */
  prepare(): Promise<void>
  start(): void
  close(): void
}

/** `dropUploaded` applies local retention to the tiered logs. */
export async function openObjectStore(
  services: BrokerServices,
  identity: ClusterIdentity,
  dropUploaded: () => void,
): Promise<StoreParts> {
  const code = await import('../../bucket/index.ts')
  const backups = new code.Backups(services, services.metrics, identity)
  let tiering: Tiering | null = null
  let survey: StartupSurvey | null = null
  if (services.config.tiersLogs) {
    tiering = new code.Tiering(services, services.metrics, backups, dropUploaded)
    survey = new code.StartupSurvey(services, backups.store, identity.history)
  }

  const env = { services, backups, tiering }
  const verifier = new code.Verifier(env)
  backups.onDamageFound = (faults) => verifier.onDamageFound(faults)
  services.backups = backups
  services.bucketAdmin = new code.BucketAdmin(env, verifier)
  services.partitions.remote = tiering
  return {
    prepare: async () => await survey?.run(),
    start() {
      backups.start()
      tiering?.start()
      void verifier.run()
    },
    close() {
      for (const part of [survey, verifier, tiering, backups]) part?.close()
    },
  }
}
