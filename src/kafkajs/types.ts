/** The types that the producer, the consumer and the admin share. Offsets are decimal strings. */

export type TopicPartition = { topic: string; partition: number }
export type TopicPartitions = { topic: string; partitions: number[] }

export interface PartitionOffset {
  partition: number
  offset: string
}

export interface TopicOffsets {
  topic: string
  partitions: PartitionOffset[]
}

export interface Offsets {
  topics: TopicOffsets[]
}

/** An array stands for a header that repeats. */
export interface IHeaders {
  [name: string]: Buffer | string | (Buffer | string)[] | undefined
}
