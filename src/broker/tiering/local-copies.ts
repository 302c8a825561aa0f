/** A log that ends below the uploads that it adopts is emptied. First, this saves the records whose only good copy it has. */
import { type TierState, withManifest } from '../../coordination/tiering/tier-state.ts'
import { type RemoteSegment, type TierObject, tierKeys } from '../../protocol/stored/tier.ts'
import { randomUuid } from '../../runtime/random.ts'
import { checkObject, nullIfLost } from '../../storage/object-store/blocks.ts'
import { spliceSegments } from '../../storage/tiering/manifest-rebuild.ts'
import { rewriteSegment } from '../object-store/replica-copies.ts'
import type { Partition } from '../partitions/partition.ts'
import type { TierEnvironment } from './environment.ts'
import { SegmentUpload } from './segment-upload.ts'

/** The partition has no leader meanwhile. Older segments are the likeliest to have been verified. */
const READ_SEGMENTS_MAX = 64

/** `listed` are the objects of the state's directory. Returns the state to continue with. */
export async function saveLocalCopies(
  env: TierEnvironment,
  partition: Partition,
  { state, segments }: { readonly state: TierState; readonly segments: readonly RemoteSegment[] },
  listed: readonly TierObject[],
): Promise<TierState> {
  const { services, store } = env
  const { topicId, index, log, leaderEpoch } = partition
  if (log.logEndOffset >= state.endOffset) return state

  // An upload must know the outcomes of its transactions.
  const endOffset = log.openTransactions()[0]?.currentTransactionStartOffset ?? log.logEndOffset
  const local = segments.filter(
    (one) => Math.max(one.baseOffset, log.logStartOffset) < Math.min(one.endOffset, endOffset),
  )
  const present = new Set(listed.map(({ key }) => key))
  const { directory } = listed[0] as TierObject
  const revision = 1 + listed.reduce((max, object) => Math.max(max, object.revision), 0)

  let spliced = segments
  for (const [age, segment] of local.reverse().entries()) {
    const key = tierKeys.segment(segment)
    const isValid =
      present.has(key) &&
      (age >= READ_SEGMENTS_MAX || (await checkObject(store, key).catch(nullIfLost)) !== null)
    if (isValid || (await rewriteSegment(services, store, { topicId, partition: index }, segment))) continue

    const range = { directory, revision, leaderEpoch, boundOffset: Math.min(segment.endOffset, endOffset) }
    for (let fromOffset = Math.max(segment.baseOffset, log.logStartOffset); fromOffset < range.boundOffset;) {
      const added = await new SegmentUpload(env, partition, { ...range, fromOffset }).run()
      spliced = spliceSegments(spliced, added)
      fromOffset = (added.at(-1) as RemoteSegment).endOffset
    }
  }
  if (spliced === segments) return state

  const key = tierKeys.manifest(directory, revision, randomUuid(services.world.random))
  await store.writeManifest(key, spliced)
  return { ...withManifest(state, revision, key, spliced), spliceCount: (state.spliceCount ?? 0) + 1 }
}
