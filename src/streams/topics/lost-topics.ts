/** Finds internal topics that were deleted under the application. Creating them anew would replace its state with nothing (KIP-698). */
import type { Admin, Cluster } from '../../client/internal.ts'
import { RESET_ADVICE, TopologyError } from '../errors.ts'
import { changelogKey, decodeCommitMetadata } from '../runtime/commit-metadata.ts'
import type { StreamsConfig } from '../runtime/options.ts'
import { describeExisting, isGone } from './catalog.ts'
import type { Manifest, ManifestEntry } from './manifest.ts'

/** Returns the entries of `next` whose topics held data that is gone. Throws unless the user has agreed to lose it. */
export async function findLostTopics(
  cluster: Cluster,
  admin: Admin,
  { applicationId, discardState }: StreamsConfig,
  previous: Manifest | null,
  next: Manifest,
): Promise<ManifestEntry[]> {
  const realName = ({ topic }: ManifestEntry): string => `${applicationId}-${topic}`
  const kept = next.entries.flatMap((entry) =>
    previous === null
      ? entry
      : previous.entries.filter(({ topic, layout }) => topic === entry.topic && layout === entry.layout),
  )
  const existing = await describeExisting(admin, kept.map(realName))

  // Release 0.1.0 recorded no ids, and the manifest itself may be gone. Then the commits show which changelogs were in use.
  const hasIds = kept.every(({ topicId }) => topicId !== undefined)
  const offsets = hasIds ? [] : await admin.listGroupOffsets(applicationId)
  const { changelogs } = decodeCommitMetadata(offsets.map(({ metadata }) => metadata ?? ''))
  const keys = [...existing.values()].map(({ id }) => changelogKey(id))
  const isOneMissing = Object.entries(changelogs).some(([key, end]) => end > 0 && !keys.includes(key))

  const isLost = async (entry: ManifestEntry): Promise<boolean> => {
    const id = existing.get(realName(entry))?.id
    if (entry.topicId === null || (id === undefined && !(await isGone(cluster, realName(entry)))))
      return false
    if (entry.topicId !== undefined) return id !== entry.topicId
    if (id === undefined && previous !== null) return offsets.length > 0
    return entry.layout !== 'repartition' && isOneMissing && !(changelogKey(id ?? '') in changelogs)
  }
  const verdicts = await Promise.all(kept.map(isLost))
  const lost = kept.filter((_, index) => verdicts[index])

  const refused = lost.filter(({ name }) => !discardState.includes(name))
  if (refused.length === 0) return lost
  throw new TopologyError(
    `Internal topic ${refused.map(realName).join(', ')} was deleted, so the results would be wrong. The local state is untouched, and may be the last copy: save it first. Then continue without that data with discardState: ${JSON.stringify(refused.map(({ name }) => name))}, or ${RESET_ADVICE}.`,
  )
}
