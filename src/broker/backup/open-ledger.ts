/** Finds the backup that a new leader continues, or starts one. */

import { isOwnCatalog, noCatalogs, ownCatalogsOf } from '../../coordination/backup/own-catalogs.ts'
import type { ClusterHistory } from '../../coordination/cluster-history.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { randomUuid } from '../../runtime/random.ts'
import { nullIfLost, UnreadableObject } from '../../storage/object-store/blocks.ts'
import { raiseConflict } from '../object-store/bucket-commits.ts'
import { Ledger, type LedgerEnvironment, nameOfCatalog } from './ledger.ts'

/** The state is one config value. */
const EARLIER_IDS_MAX = 100
const UNENCRYPTED = 'unencrypted'

export interface ClusterIdentity {
  readonly clusterId: string
  /** A recovery starts a new one, in which the epochs of terms may repeat. */
  readonly history: ClusterHistory
}

/** Writes no object, so that it succeeds on a full bucket. */
export async function openLedger(
  env: LedgerEnvironment,
  { clusterId, history }: ClusterIdentity,
): Promise<Ledger> {
  const { services, store, term } = env
  const { clock, random, log } = services.world
  const catalogs = await store.findCatalogs()
  const { backupId: currentId, earlierIds, epoch } = term.state
  const ownIds = currentId === null ? earlierIds : [...earlierIds, currentId]
  // A cluster that has lost its disks must not bury its predecessor's points under empty ones.
  if (catalogs.size > 0 && !ownIds.some((id) => catalogs.has(id)))
    throw new Error(
      `${store.objects.url} holds the backup of another cluster. Restore that with \`sluice restore\`, or set object.store.url to another prefix`,
    )

  const key = store.cipher?.keyId.toString('hex') ?? UNENCRYPTED
  const identity = `${history.id}/${key}`
  const start = (backupId: string): Ledger => {
    const { isSuccessor = false } = term.state
    const empty = { sequence: 0, manifestId: ZERO_UUID, points: [], topicIds: [], packs: [] }
    return new Ledger(env, backupId, '', { clusterId, startedMs: clock.wallMs(), isSuccessor, ...empty }, [])
  }
  if (currentId !== null && identity === term.state.identity) {
    const keys = catalogs.get(currentId) ?? []
    if (keys.length === 0 && !term.state.hasCatalog) return start(currentId)
    const found = await readLedger(env, currentId, keys)
    if (typeof found !== 'string') return found
    log.error(`The backup ${currentId} is left as it is, and a new one begins. ${found}.`)
  }

  // A cluster whose backups already have no key must not be left without any.
  const earlierKey = term.state.identity.split('/')[1]
  if (
    key === UNENCRYPTED &&
    earlierKey !== UNENCRYPTED &&
    !services.settings.boolean('backup.unencrypted.enable')
  )
    throw new Error(
      "Without a key, the backup would show all records and Connect's passwords to anyone who can read the bucket. Set backup.key.file on every broker, or accept that with backup.unencrypted.enable=true",
    )

  const backupId = randomUuid(random)
  const hasNewKey = earlierKey !== undefined && earlierKey !== UNENCRYPTED && earlierKey !== key
  await term.commit({
    ...(hasNewKey && { keyChangedMs: clock.wallMs() }),
    backupId,
    identity,
    earlierIds: ownIds.slice(-EARLIER_IDS_MAX),
    catalogs: noCatalogs(epoch),
    isSuccessor: currentId !== null,
    hasCatalog: false,
    newestPointMs: null,
  })
  log.info(`Starting the backup ${backupId} in ${store.objects.url}`, { backupId })
  if (hasNewKey)
    log.warn('The backup key was replaced. Keep the old key: the earlier restore points need it.')
  return start(backupId)
}

/** `keys` are the backup's catalogs, newest first. Returns the reason if this cluster must not continue it. */
async function readLedger(
  env: LedgerEnvironment,
  backupId: string,
  keys: readonly string[],
): Promise<Ledger | string> {
  const { store, term } = env
  const own = ownCatalogsOf(term.state)
  const foreign = keys.find((key) => !isOwnCatalog(own, nameOfCatalog(key)))
  if (foreign !== undefined) {
    // This commit fails if the catalog is merely that of the next term.
    await term.commit({})
    await raiseConflict(env.services, { kind: 'unknown-history', key: foreign })
    return `This cluster's metadata does not know its catalog ${foreign}`
  }
  // A sweep would delete the objects that only the missing catalog refers to.
  const [key] = keys
  if (key === undefined || nameOfCatalog(key) < (own.confirmed ?? '')) return 'Its newest catalog is missing'

  try {
    const catalog = await store.readCatalog(key)
    // Without the manifest, the logs are uploaded again.
    const manifest = await store.readManifest(backupId, catalog.manifestId).catch(nullIfLost)
    return new Ledger(env, backupId, key, catalog, manifest?.partitions ?? [])
  } catch (error) {
    if (error instanceof UnreadableObject) return error.message
    throw error
  }
}
