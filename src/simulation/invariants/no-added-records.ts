/** Brokers add no copy of a record, also when they forward or retry a write for its client. */
import type { History } from '../history.ts'

type Sources = Pick<History, 'kafkajs' | 'keyedSends' | 'keyedLogs'>

function excessCopies(
  log: string,
  stored: readonly (string | null)[],
  sent: readonly (string | null)[],
): string[] {
  const sends = Map.groupBy(sent, (label) => label)
  return [...Map.groupBy(stored, (label) => label)].flatMap(([label, copies]) => {
    // A single copy of a record that was never sent is a phantom, which has its own invariant.
    const sendCount = sends.get(label)?.length ?? 0
    return label === null || copies.length <= Math.max(1, sendCount)
      ? []
      : `${log} has ${copies.length} copies of ${label}, and its client sent ${sendCount}`
  })
}

/**
 * kafkajs producers retry, with or without idempotence, so each request that they write to a connection counts. Any other
 * producer is idempotent or does not retry, so each call counts once. `noDuplicate` checks that for uncompacted logs.
 */
export function noAddedRecords({ kafkajs, keyedSends, keyedLogs }: Sources): string[] {
  const legacy = kafkajs.logs.flatMap((labels, index) => {
    const sent = kafkajs.sentBatches.filter(({ partition }) => partition === index)
    return excessCopies(
      `partition ${index} of kafkajs`,
      labels,
      sent.flatMap((batch) => batch.labels),
    )
  })

  const compacted = keyedLogs.flatMap(({ topic, partition, node, records }) => {
    const sent = keyedSends.filter((send) => send.topic === topic && send.partition === partition)
    const stored = records.map(({ label }) => label)
    const labels = sent.flatMap((send) => send.records.map(({ label }) => label))
    return excessCopies(`${topic}-${partition} on node ${node}`, stored, labels)
  })
  return [...legacy, ...compacted]
}
