/**
 * The batches that faults have altered on one node.
 *
 * Only the disk says whether an alteration is still in place: a repair removes it, and a power loss may bring it back.
 */

import { crc32c } from '../protocol/records/crc32c.ts'
import type { MemoryDisk } from '../runtime/memory/memory-disk.ts'
import type { AlteredBatch } from './observers/observed-batch.ts'
import { contentOf } from './observers/replica-tracker.ts'
import { readingSynced } from './without-faults.ts'

/** Unlike a batch's CRC, this also covers its base offset, length and leader epoch. */
export function digestOf(batch: Buffer): number {
  return crc32c(batch, 0, batch.length)
}

/** Those of the partition's alterations that the synced segments still have, at their present positions. */
export function alterationsInPlace(
  { disk, alterations }: { readonly disk: MemoryDisk; readonly alterations: readonly AlteredBatch[] },
  topicPartition: string,
): AlteredBatch[] {
  return alterations.flatMap((batch) => {
    if (batch.topicPartition !== topicPartition) return []
    const { path, position, altered } = batch
    const read = (start?: number, end?: number) =>
      readingSynced(disk, () => contentOf(disk, path, start, end))
    const found = read(position, position + altered.length)
    if (found?.equals(altered)) return [batch]
    if (found === null || found.equals(batch.original) || altered.every((byte) => byte === 0)) return []
    // The repair of another range may have rewritten the segment.
    const movedTo = read()?.indexOf(altered) ?? -1
    return movedTo < 0 ? [] : [{ ...batch, position: movedTo }]
  })
}
