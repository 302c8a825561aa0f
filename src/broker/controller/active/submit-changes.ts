/** For the controller's periodic decisions. Most have nothing to write, and need not queue behind other commands. */
import type { MetadataDecision } from '../../../coordination/metadata/decision.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'

/** Calls `decide` once more, in its turn, if it has records for the current image. */
export async function submitChanges<Reply>(
  quorum: ClusterQuorum,
  decide: (image: MetadataImage) => MetadataDecision<Reply>,
): Promise<Reply> {
  const preview = decide(quorum.image)
  return preview.records.length === 0 ? preview.reply : await quorum.submit(decide)
}
