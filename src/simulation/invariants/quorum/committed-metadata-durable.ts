/**
 * Committed metadata is never lost. A quorum leader's high watermark does not decrease, its log below the
 * high watermark is a prefix of the final log, and the final logs do not diverge.
 */
import type { History, ObservedBatch } from '../../history.ts'
import { longestLog } from './longest-log.ts'

const METADATA_TOPIC = '__cluster_metadata'

export function committedMetadataDurable(history: History): string[] {
  return [...regressions(history), ...divergences(history), ...lostBatches(history)]
}

function regressions({ leaders }: History): string[] {
  const announced = new Map<string, number>()
  return leaders.flatMap(({ epoch, leader, follower, highWatermark }) => {
    const key = `leader ${leader} of epoch ${epoch} to node ${follower}`
    const before = announced.get(key) ?? 0
    announced.set(key, highWatermark)
    return highWatermark < before
      ? [`${key}: the high watermark fell from ${before} to ${highWatermark}`]
      : []
  })
}

const keyOf = ({ baseOffset, leaderEpoch, checksum }: ObservedBatch): string =>
  `${baseOffset}@${leaderEpoch} ${checksum}`

function divergences({ metadataLogs }: History): string[] {
  const [first, ...others] = [...metadataLogs]
  if (first === undefined) return []
  return others.flatMap(([node, batches]) => {
    const length = Math.min(batches.length, first[1].length)
    const diverged = batches.slice(0, length).find((batch, index) => {
      const there = first[1][index]
      return there === undefined || keyOf(there) !== keyOf(batch)
    })
    return diverged === undefined
      ? []
      : [`the metadata logs of nodes ${first[0]} and ${node} diverge at offset ${diverged.baseOffset}`]
  })
}

/** Finds batches below a leader's high watermark that are missing from the final log. */
function lostBatches(history: History): string[] {
  const { observations, leaders } = history
  const kept = new Set(longestLog(history).map(keyOf))
  const committed = new Map<number, number>()
  const violations = new Set<string>()
  /** How many batches of each log were already checked. The committed prefix only grows. */
  const checked = new Map<readonly ObservedBatch[], number>()
  let next = 0
  for (const { atMs, replicas } of observations) {
    for (
      let announced = leaders[next];
      announced !== undefined && announced.atMs <= atMs;
      announced = leaders[++next]
    )
      committed.set(announced.leader, Math.max(committed.get(announced.leader) ?? 0, announced.highWatermark))
    for (const { topic, node, batches, count } of replicas) {
      if (topic !== METADATA_TOPIC) continue
      const limit = committed.get(node) ?? 0
      let at = checked.get(batches) ?? 0
      for (let batch = batches[at]; batch !== undefined && at < count; batch = batches[++at]) {
        if (batch.lastOffset >= limit) break
        if (!kept.has(keyOf(batch)))
          violations.add(`metadata offset ${batch.baseOffset} was committed by node ${node} and is lost`)
      }
      checked.set(batches, at)
    }
  }
  return [...violations]
}
