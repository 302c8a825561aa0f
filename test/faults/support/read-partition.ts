/** Reads a partition from an offset to its current end. */
import type { Cluster } from '../../../src/client/cluster.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { LATEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'

/** Passes each value to the callback in order, and returns the end offset. */
export async function readPartition(
  cluster: Cluster,
  topic: string,
  partition: number,
  from: number,
  take: (value: Buffer | null) => void,
): Promise<number> {
  const end = await lookUpOffset(cluster, topic, partition, LATEST)
  if (end <= from) return end
  await using consumer = new Consumer(cluster, { isolation: 'read_uncommitted' })
  consumer.assign([{ topic, partition, offset: from }])
  for await (const { records, nextOffset } of consumer.batches()) {
    for (const record of records) if (record.offset < end) take(record.value)
    if (nextOffset >= end) break
  }
  return end
}
