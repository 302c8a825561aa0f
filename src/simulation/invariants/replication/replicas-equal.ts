/**
 * The final replicas are byte-identical. With short retention, only the range that all of them still hold is
 * compared.
 */
import type { FinalLog, History } from '../../history.ts'
import { validBatches } from '../../observers/replica-tracker.ts'

export function replicasEqual({ finalLogs, topics }: History): string[] {
  return finalLogs.flatMap((log) => {
    const { topic, partition } = log
    const isBrief = topics.get(topic)?.hasShortRetention === true
    const [first, ...others] = [...(isBrief ? ends(log) : log.replicas)]
    if (first === undefined) return [`${topic}-${partition} has no replica`]
    return others
      .filter(([, bytes]) => !bytes.equals(first[1]))
      .map(([node]) => `${topic}-${partition} differs on nodes ${first[0]} and ${node}`)
  })
}

/** Each replica's bytes from the first batch that all replicas have. */
function ends({ replicas }: FinalLog): Map<number, Buffer> {
  const starts = [...replicas.values()].map(
    (bytes) => validBatches(bytes).next().value?.baseOffset ?? Number.POSITIVE_INFINITY,
  )
  const from = Math.max(...starts)
  return new Map([...replicas].map(([node, bytes]) => [node, bytesFrom(bytes, from)]))
}

function bytesFrom(bytes: Buffer, offset: number): Buffer {
  for (const { position, lastOffset } of validBatches(bytes))
    if (lastOffset >= offset) return bytes.subarray(position)
  return Buffer.alloc(0)
}
