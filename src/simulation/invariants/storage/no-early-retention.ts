/**
 * No replica ever deletes a segment of a topic with the default retention. A run lasts seconds, so only a clock that is
 * days ahead could make a record look expired. `drops-follow-uploads.ts` covers tiered topics.
 */
import type { History } from '../../history.ts'

export function noEarlyRetention({ observations, topics }: History): string[] {
  const violations = new Map<string, string>()
  for (const { atMs, replicas } of observations)
    for (const { topic, partition, node, startOffset } of replicas) {
      const { hasShortRetention, isTiered } = topics.get(topic) ?? {}
      if (startOffset === 0 || hasShortRetention !== false || isTiered) continue
      const replica = `${topic}-${partition} on node ${node}`
      if (!violations.has(replica))
        violations.set(replica, `${replica} had deleted the records below ${startOffset} at ${atMs} ms`)
    }
  return [...violations.values()]
}
