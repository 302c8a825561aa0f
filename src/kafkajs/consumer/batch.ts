/** Fetched records in kafkajs's shape. */
import type { ConsumerRecord, RecordHeaders } from '../../client/index.ts'
import type { BatchSummary, PartitionState, ReadBatch } from '../../client/internal.ts'
import type { IHeaders } from '../types.ts'
import type { Batch, KafkaMessage } from './types.ts'

function headersOf(list: RecordHeaders): IHeaders {
  const headers: Record<string, unknown> = {}
  for (const { key, value } of list) {
    if (Object.hasOwn(headers, key)) {
      const earlier = headers[key]
      if (Array.isArray(earlier)) earlier.push(value)
      else headers[key] = [earlier, value]
    } else if (key === '__proto__')
      Object.defineProperty(headers, key, { value, enumerable: true, writable: true, configurable: true })
    else headers[key] = value
  }
  return headers as IHeaders
}

function contextOf({ header, magic }: BatchSummary): object | undefined {
  if (header === null) return undefined
  return {
    firstOffset: String(header.baseOffset),
    firstTimestamp: String(header.baseTimestampMs),
    partitionLeaderEpoch: header.leaderEpoch,
    inTransaction: header.isTransactional,
    isControlBatch: false,
    lastOffsetDelta: header.lastOffsetDelta,
    producerId: String(header.producerId),
    producerEpoch: header.producerEpoch,
    firstSequence: header.baseSequence,
    maxTimestamp: String(header.maxTimestampMs),
    timestampType: header.hasLogAppendTime ? 1 : 0,
    magicByte: magic,
  }
}

/** All fields are own properties, because frameworks spread messages. */
function messagesOf({ records, summaries }: ReadBatch): KafkaMessage[] {
  const messages: KafkaMessage[] = []
  for (const summary of summaries) {
    const batchContext = contextOf(summary)
    for (let left = summary.deliveredCount; left > 0; left--) {
      const { timestampMs, offset, key, value, headers } = records[messages.length] as ConsumerRecord
      const message = {
        magicByte: summary.magic,
        attributes: 0,
        timestamp: String(timestampMs),
        offset: String(offset),
        key,
        value,
        headers: headers.length === 0 ? {} : headersOf(headers),
        isControlRecord: false,
        batchContext,
      }
      messages.push(message)
    }
  }
  return messages
}

export class FetchedBatch implements Batch {
  readonly fetchedOffset: string
  readonly topic: string
  readonly partition: number
  readonly highWatermark: string
  readonly messages: KafkaMessage[]
  readonly #first: number
  readonly #last: number

  constructor({ topic, partition, highWatermark }: PartitionState, read: ReadBatch) {
    const { fromOffset, nextOffset, records, summaries } = read
    this.fetchedOffset = String(fromOffset)
    this.topic = topic
    this.partition = partition
    this.highWatermark = String(highWatermark)
    this.messages = messagesOf(read)

    const firstOmitted = Math.max(fromOffset, summaries[0]?.header?.baseOffset ?? 0)
    this.#first = summaries[0]?.deliveredCount ? (records[0] as ConsumerRecord).offset : firstOmitted
    this.#last = summaries.at(-1)?.deliveredCount ? (records.at(-1) as ConsumerRecord).offset : nextOffset - 1
  }

  isEmpty(): boolean {
    return this.messages.length === 0
  }

  firstOffset(): string {
    return String(this.#first)
  }

  lastOffset(): string {
    return String(this.#last)
  }

  offsetLag(): string {
    return String(Number(this.highWatermark) - 1 - this.#last)
  }

  offsetLagLow(): string {
    return String(Number(this.highWatermark) - 1 - this.#first)
  }
}
