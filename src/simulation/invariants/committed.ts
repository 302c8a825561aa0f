/** The offsets that clients knew to be committed over time, from durable acknowledgements, reads and ListOffsets. */
import { binarySearch } from '../../common/collections/binary-search.ts'
import { type History, isDurable } from '../history.ts'

export interface Committed {
  readonly atMs: number
  /** One past the last offset known to be committed. */
  readonly endOffset: number
}

/** Returns a timeline for each partition, ascending in time and offset. */
export function committedByPartition(
  sends: History['sends'],
  reads: History['reads'],
  keyedSends: History['keyedSends'] = [],
  highWatermarks: History['highWatermarks'] = [],
): Map<string, Committed[]> {
  const known = new Map<string, Committed[]>()
  const add = (topic: string, partition: number, atMs: number, endOffset: number): void => {
    const list = known.get(`${topic}-${partition}`) ?? []
    known.set(`${topic}-${partition}`, list)
    list.push({ atMs, endOffset })
  }
  for (const { topic, partition, endedMs, baseOffset, labels } of sends.filter(isDurable))
    if (baseOffset >= 0) add(topic, partition, endedMs, baseOffset + labels.length)
  for (const { topic, partition, records, baseOffset, endedMs } of keyedSends)
    if (baseOffset >= 0) add(topic, partition, endedMs, baseOffset + records.length)
  for (const { topic, partition, atMs, offset } of reads) add(topic, partition, atMs, offset + 1)
  for (const { topic, partition, atMs, endOffset } of highWatermarks) add(topic, partition, atMs, endOffset)
  return new Map([...known].map(([key, list]) => [key, ascending(list)]))
}

function ascending(list: readonly Committed[]): Committed[] {
  const result: Committed[] = []
  let highest = 0
  for (const one of [...list].sort((a, b) => a.atMs - b.atMs)) {
    if (one.endOffset <= highest) continue
    highest = one.endOffset
    result.push(one)
  }
  return result
}

/** The end offset known to be committed at `atMs`, or 0. */
export function committedAt(known: readonly Committed[], atMs: number): number {
  const firstLater = binarySearch(known.length, (index) => (known[index] as Committed).atMs > atMs)
  return known[firstLater - 1]?.endOffset ?? 0
}
