/** One partition of a fetch response, after kafkajs's filter of aborted records. */
import { entriesOf } from '../../transactions/final-state.ts'

export interface Message {
  readonly partition: number
  readonly offset: number
  readonly label: string
}

export interface Batch {
  readonly partition: number
  readonly messages: readonly Message[]
  /** The last offset that was fetched, including markers and aborted records. Null if there was none. */
  readonly lastOffset: number | null
}

interface FetchedPartition {
  readonly partitionIndex: number
  readonly records: Buffer | null
  readonly abortedTransactions:
    | readonly { readonly producerId: bigint; readonly firstOffset: bigint }[]
    | null
}

/** kafkajs takes the aborted transactions in the response's order, and at most one at each record. */
export function toBatch(fetched: FetchedPartition, fetchOffset: number): Batch {
  const { partitionIndex: partition, records, abortedTransactions } = fetched
  const all = records === null ? [] : entriesOf(records)
  const entries = all.filter(({ offset }) => offset >= fetchOffset)
  const upcoming = [...(abortedTransactions ?? [])]
  const abortedProducers = new Set<bigint>()

  const messages: Message[] = []
  for (const { offset, kind, producerId, label } of entries) {
    const [next] = upcoming
    if (next !== undefined && offset >= next.firstOffset) {
      abortedProducers.add(next.producerId)
      upcoming.shift()
    }
    if (kind === 'abort') abortedProducers.delete(producerId)
    if (kind === 'record' && !abortedProducers.has(producerId)) messages.push({ partition, offset, label })
  }
  return {
    partition,
    messages,
    lastOffset: all.length === 0 ? null : (entries.at(-1)?.offset ?? fetchOffset),
  }
}
