/**
 * Log matching: a leader epoch and an offset identify one batch on every disk, because an epoch has only one
 * leader. This covers partitions and the metadata log.
 */
import type { History } from '../../history.ts'
import { isPlaceholder } from '../exemptions.ts'

export function logMatching(history: History): string[] {
  const violations: string[] = []
  const known = new Map<string, { readonly checksum: number; readonly node: number }>()
  for (const batch of history.writtenBatches) {
    const { topic, partition, node, baseOffset, leaderEpoch, checksum } = batch
    if (isPlaceholder(history, batch)) continue
    const place = `${topic}-${partition}@${baseOffset} of epoch ${leaderEpoch}`
    const before = known.get(place)
    if (before === undefined) known.set(place, { checksum, node })
    else if (before.checksum !== checksum)
      violations.push(`${place} differs between node ${before.node} and node ${node}`)
  }
  return violations
}
