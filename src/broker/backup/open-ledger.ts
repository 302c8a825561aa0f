/** Finds the backup that a new leader continues, or starts one. */
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { randomUuid } from '../../runtime/random.ts'
import { UnreadableObject } from '../../storage/object-store/blocks.ts'
import { Ledger, type LedgerEnvironment } from './ledger.ts'

/** The state is one config value. */
const EARLIER_IDS_MAX = 100

export interface ClusterIdentity {
  readonly clusterId: string
  /** The metadata history. A recovery starts a new one, in which the epochs of terms may repeat. */
  readonly historyId: string
}

export async function openLedger(
  env: LedgerEnvironment,
  { clusterId, historyId }: ClusterIdentity,
): Promise<Ledger> {
  const { services, store, term } = env
  const catalogs = await store.findCatalogs()
  const ownIds = [...term.state.earlierIds, ...(term.state.backupId === null ? [] : [term.state.backupId])]
  // A cluster that has lost its disks must not bury its predecessor's points under empty ones.
  if (catalogs.size > 0 && !ownIds.some((id) => catalogs.has(id)))
    throw new Error(
      `${store.objects.url} holds the backup of another cluster. Restore that with \`sluice restore\`, or set object.store.url to another prefix`,
    )

  const identity = `${historyId}/${store.cipher?.keyId.toString('hex') ?? 'unencrypted'}`
  let { backupId } = term.state
  // Without its catalog, a sweep would delete all that is left of a backup.
  const isLost = term.state.hasCatalog && !catalogs.has(backupId ?? '')
  if (backupId === null || isLost || identity !== term.state.identity) {
    backupId = randomUuid(services.world.random)
    const earlierIds = ownIds.slice(-EARLIER_IDS_MAX)
    await term.commit({ backupId, identity, earlierIds, hasCatalog: false, newestPointMs: null })
    services.world.log.info(`Starting the backup ${backupId} in ${store.objects.url}`, { backupId })
  }

  const ledger = await readLedger(env, backupId, clusterId, catalogs.get(backupId)?.[0]).catch(
    async (error: unknown) => {
      if (error instanceof UnreadableObject) await term.abandonBackup(error.message)
      throw error
    },
  )
  await ledger.write(null)
  return ledger
}

async function readLedger(
  env: LedgerEnvironment,
  backupId: string,
  clusterId: string,
  catalogKey: string | undefined,
): Promise<Ledger> {
  const { services, store } = env
  if (catalogKey === undefined) {
    const startedMs = services.world.clock.wallMs()
    const empty = { sequence: 0, manifestId: ZERO_UUID, points: [], topicIds: [], packs: [] }
    return new Ledger(env, backupId, { clusterId, startedMs, ...empty }, [])
  }

  const catalog = await store.readCatalog(catalogKey)
  const { partitions } = await store.readManifest(backupId, catalog.manifestId)
  return new Ledger(env, backupId, catalog, partitions)
}
