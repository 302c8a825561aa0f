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
} from '../../../coordination/remote/tier/tier-state.ts'
import { parseTierKeys, type RemoteSegment, tierKeys } from '../../../protocol/stored/tier.ts'
import type { TierEnvironment } from './environment.ts'

/** Returns the state to continue with. */
export async function adoptUploads(env: TierEnvironment, tiered: TieredPartition): Promise<TierState> {
  const { topicId, partition, state } = tiered
  const ownerId = await env.owner.check()
  const prefix = tierKeys.partition(ownerId, topicId, partition)
  const keys = await env.store.objects.list(prefix)
  const present = new Set(keys)
  const isPresent = (segment: RemoteSegment): boolean =>
    !segment.directory.startsWith(prefix) || present.has(tierKeys.segment(segment))

  const isCandidate = ({ generation, revision }: Pick<TierState, 'generation' | 'revision'>): boolean =>
    generation > state.generation || (generation === state.generation && revision >= state.revision)
  const manifests = parseTierKeys(keys)
    .filter((object) => object.isManifest && isCandidate(object))
    .sort((a, b) => b.generation - a.generation || b.revision - a.revision)
  for (const { key, generation, revision } of manifests) {
    const segments = await env.store.readManifest(key)
    // Retention has deleted segments at the start. One that is missing at the end belonged to a failed attempt.
    const first = segments[segments.findLastIndex((segment) => !isPresent(segment)) + 1]
    if (first === undefined) continue
    const base = generation === state.generation ? state : { ...emptyTier(0), generation }
    return withStart({ ...withManifest(base, revision, key, segments), isUnsure: false }, first.baseOffset)
  }

  const sure = { ...state, isUnsure: false }
  const wasSwept = state.manifestKey?.startsWith(directoryOf(ownerId, tiered)) === true
  return wasSwept ? withStart(sure, state.endOffset) : sure
}
