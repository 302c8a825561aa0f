/**
 * Replays a metadata log and returns the image after each batch.
 *
 * It uses the broker's own decoder and `apply`, so it does not check them. The log must start at offset 0,
 * because snapshots are not read.
 */
import { metadataRecordsOf } from '../../broker/quorum/log/metadata-batches.ts'
import { apply } from '../../coordination/metadata/image/apply.ts'
import { emptyImage } from '../../coordination/metadata/image/image.ts'
import { batchSizeBytes } from '../../protocol/records/batch.ts'
import type { MetadataState } from '../history.ts'
import { validBatches } from './replica-tracker.ts'

/** `seenMs` returns the time at which a batch was first observed. Throws if the log cannot be applied. */
export function metadataStates(
  bytes: Buffer,
  seenMs: (baseOffset: number, epoch: number) => number,
): MetadataState[] {
  let image = emptyImage
  const states: MetadataState[] = []
  for (const { position, baseOffset, lastOffset, leaderEpoch } of validBatches(bytes)) {
    if (states.length === 0 && baseOffset !== 0)
      throw new Error(`Cannot replay the metadata log: it starts at offset ${baseOffset}, not 0`)
    const batch = bytes.subarray(position, position + batchSizeBytes(bytes, position))
    const applied = apply(image, metadataRecordsOf(batch, 0))
    if (!applied.ok)
      throw new Error(`${applied.problem.type} at offset ${baseOffset}: ${applied.problem.reason}`)
    image = applied.image
    const endOffset = lastOffset + 1
    states.push({ endOffset, epoch: leaderEpoch, seenMs: seenMs(baseOffset, leaderEpoch), image })
  }
  return states
}
