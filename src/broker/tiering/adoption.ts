/**
 * After `sluice recover`, finds in the bucket the uploads that the surviving metadata lacks.
 *
 * The newest manifest need not have been committed. It still lists only records that were below a last stable offset.
 */
import {
  directoryOf,
  emptyTier,
  type TieredPartition,
  type TierState,
  withManifest,
  withStart,
} from '../../coordination/tiering/tier-state.ts'
import { parseTierKeys, type RemoteSegment, type TierObject, tierKeys } from '../../protocol/stored/tier.ts'
import type { TierEnvironment } from './environment.ts'

/** The state's own manifest and the later ones, grouped by revision, newest first. */
function candidateManifests(keys: readonly string[], state: TierState): Iterable<TierObject[]> {
  const isLater = ({ generation, revision }: TierObject): boolean =>
    generation > state.generation || (generation === state.generation && revision > state.revision)
  const manifests = parseTierKeys(keys)
    .filter((object) => object.isManifest && (object.key === state.manifestKey || isLater(object)))
    .sort((a, b) => b.generation - a.generation || b.revision - a.revision)
  return Map.groupBy(manifests, ({ generation, revision }) => `${generation}/${revision}`).values()
}

/** Returns the state to continue with. */
export async function adoptUploads(env: TierEnvironment, tiered: TieredPartition): Promise<TierState> {
  const { topicId, partition, state } = tiered
  const ownerId = await env.owner.check()
  const prefix = tierKeys.partition(ownerId, topicId, partition)
  const keys = await env.store.objects.list(prefix)
  const present = new Set(keys)
  const isPresent = (segment: RemoteSegment): boolean =>
    !segment.directory.startsWith(prefix) || present.has(tierKeys.segment(segment))

  const continueFrom = async ({ key, generation, revision }: TierObject): Promise<TierState | null> => {
    const segments = await env.store.readManifest(key)
    // Retention has deleted segments at the start, and one that is missing at the end belonged to a failed attempt. A gap in
    // between stays, and the sweep reports it.
    const first = segments.find(isPresent)
    if (first === undefined || !segments.slice(-1).every(isPresent)) return null
    const base = generation === state.generation ? state : { ...emptyTier(0), generation }
    return withStart({ ...withManifest(base, revision, key, segments), isUnsure: false }, first.baseOffset)
  }

  for (const attempts of candidateManifests(keys, state)) {
    // Any attempt at a revision may be the committed one, and the longest has all of its offsets.
    let longest: TierState | null = null
    for (const attempt of attempts) {
      const adopted = await continueFrom(attempt)
      if (adopted !== null && adopted.endOffset > (longest?.endOffset ?? -1)) longest = adopted
    }
    if (longest !== null) return longest
  }

  const sure = { ...state, isUnsure: false }
  const wasSwept = state.manifestKey?.startsWith(directoryOf(ownerId, tiered)) === true
  return wasSwept ? withStart(sure, state.endOffset) : sure
}
