/** A replica of a tiered partition drops a segment only after the metadata says that it is uploaded. */
import { tierStateOf } from '../../../coordination/tiering/tier-state.ts'
import type { History } from '../../history.ts'
import { metadataAt } from '../lookups.ts'

export function dropsFollowUploads({ observations, topics, metadataStates }: History): string[] {
  const violations = new Map<string, string>()
  const stateAt = metadataAt(metadataStates)
  for (const { atMs, replicas } of observations) {
    const image = stateAt(atMs)?.image
    for (const { topic, partition, node, startOffset } of replicas) {
      const { isTiered, hasShortRetention } = topics.get(topic) ?? {}
      if (image === undefined || startOffset === 0 || !isTiered || hasShortRetention) continue
      const uploadedOffset = tierStateOf(image, image.topicIds.get(topic) ?? '-', partition)?.endOffset ?? 0
      const replica = `${topic}-${partition} on node ${node}`
      if (startOffset > uploadedOffset && !violations.has(replica))
        violations.set(
          replica,
          `${replica} began at ${startOffset} at ${atMs} ms, with ${uploadedOffset} uploaded`,
        )
    }
  }
  return [...violations.values()]
}
