/** A batch as observed on a disk. */
export interface ObservedBatch {
  readonly baseOffset: number
  readonly lastOffset: number
  readonly leaderEpoch: number
  readonly checksum: number
}

/** A stored batch with its bytes before and after a fault. */
export interface AlteredBatch extends ObservedBatch {
  /** `topic-partition` */
  readonly topicPartition: string
  readonly path: string
  readonly position: number
  readonly original: Buffer
  readonly altered: Buffer
}
