/** Says whose each backup and each prefix of tiered storage in the bucket is, and whether anything still needs it. */

import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import { type TierState, tieredPartitions, tierOwnerOf } from '../../coordination/tiering/tier-state.ts'
import { tierKeys } from '../../protocol/stored/tier.ts'
import { backupKeys } from '../../storage/backup/backup-store.ts'
import { fetchSegments } from '../../storage/tiering/manifest-rebuild.ts'
import { TierStore } from '../../storage/tiering/tier-store.ts'
import { listMarks, readNewestMark } from '../object-store/stored-marks.ts'
import { prefixOf } from './damage-tracker.ts'
import type { BucketEnvironment } from './environment.ts'

/** Long enough for the restart of a cluster, and for clocks that differ. */
const RUNNING_INTERVALS = 10

/**
 * - `live`: this cluster writes there.
 * - `running`: another cluster has written there lately.
 * - `needed`: this cluster's topics, a restore point or the restore of a topic need its objects, or the backup that
 *   replaces it has no complete point yet.
 * - `earlier`: a backup that this cluster wrote, or was restored from.
 * - `unused`: none of these. It may still be that of a cluster that is stopped.
 */
export type Role = 'live' | 'running' | 'needed' | 'earlier' | 'unused'

export interface Prefix {
  readonly prefix: string
  readonly role: Role
  /** A backup's catalogs come first, so that none outlives what it refers to. */
  readonly keys: readonly string[]
}

async function findRunning({ services, backups: { store } }: BucketEnvironment): Promise<string[]> {
  const marks = await listMarks(store)
  const terms = bucketEntry(services.quorum.image, 'writers')?.terms ?? []
  const others = marks.filter(
    (mark) => !terms.some(({ id, sequence }) => id === mark.termId && sequence >= mark.sequence),
  )
  const prefixes: string[] = []
  for (const ofTerm of Map.groupBy(others, ({ termId }) => termId).values()) {
    const mark = await readNewestMark(store, ofTerm)
    if (mark !== null && services.world.clock.wallMs() - mark.timeMs < RUNNING_INTERVALS * mark.intervalMs)
      prefixes.push(tierKeys.owner(mark.ownerId ?? ''), backupKeys.data(mark.backupId ?? ''))
  }
  return prefixes
}

/** Also for the points of other clusters. */
async function findNeeded({
  services,
  backups: { store, holdings },
}: BucketEnvironment): Promise<Set<string>> {
  const { image } = services.quorum
  const pins = await holdings.fetchPins(await holdings.readBackups(() => true))
  const states = [...tieredPartitions(image), ...pins]
    .map(({ state }) => state)
    .filter(({ manifestKey }) => manifestKey !== null)
  const directoryOf = ({ manifestKey }: TierState): string => (manifestKey as string).replace(/[^/]+$/, '')

  const needed = new Set<string>()
  for (const [directory, related] of Map.groupBy(states, directoryOf)) {
    needed.add(prefixOf(directory))
    // Only a restored partition has the generation 0 and shared segments, which are its oldest.
    const oldest = related.reduce((a, b) => (b.startOffset < a.startOffset ? b : a))
    for (const segment of oldest.generation === 0 ? await fetchSegments(new TierStore(store), oldest) : [])
      if (segment.endOffset > oldest.startOffset) needed.add(prefixOf(segment.directory))
  }
  return needed
}

/** A backup is named by the prefix of its data. */
export async function findPrefixes(env: BucketEnvironment): Promise<Prefix[]> {
  const { services, backups } = env
  const { objects } = backups.store
  const keys = [...(await objects.list('backups/')), ...(await objects.list('tiered/'))].sort()
  const byPrefix = Map.groupBy(keys, (key) => prefixOf(key).replace('/catalogs/', '/data/'))
  byPrefix.delete('')

  const { image } = services.quorum
  const { backupId, earlierIds, restores, newestPointMs, partialPoint } = backupStateOf(image)
  const own = tierKeys.owner(tierOwnerOf(image) ?? '')
  const current = backupKeys.data(backupId ?? '')
  const hasOtherOwner = [...byPrefix.keys()].some((prefix) => prefix.startsWith('tiered/') && prefix !== own)
  const restoring = restores.map((restore) => backupKeys.data(restore.backupId))
  const isEnabled = services.settings.boolean('backup.enable')
  const earlier = earlierIds.map(backupKeys.data)
  const isUnreplaced = isEnabled && (newestPointMs === null || partialPoint !== undefined)
  const roles: [Role, string[]][] = [
    ['live', isEnabled ? [own, current] : [own]],
    ['running', await findRunning(env)],
    [
      'needed',
      [...restoring, ...(isUnreplaced ? earlier : []), ...(hasOtherOwner ? await findNeeded(env) : [])],
    ],
    ['earlier', [current, ...earlier]],
  ]
  return Array.from(byPrefix, ([prefix, listed]) => ({
    prefix,
    role: roles.find(([, prefixes]) => prefixes.includes(prefix))?.[0] ?? 'unused',
    keys: listed,
  }))
}
