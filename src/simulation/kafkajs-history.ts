/** What the producers with the retry rules of kafkajs sent, and the results. */

/** One call of `send`, which becomes one request per leader. */
export interface KafkajsSend {
  readonly labels: readonly string[]
  /** If the send resolves, its records must be stored, */
  readonly isKept: boolean
  /** only once, */
  readonly isExact: boolean
  /** and after those of its producer's earlier sends. */
  readonly isOrdered: boolean
  readonly phase: 'planned moves' | 'faults' | 'recovered'
  readonly error: string | null
}

/** A batch in a request that was written to a connection. */
export interface SentBatch {
  readonly partition: number
  readonly labels: readonly string[]
}

/** A batch for which a broker returned no error. */
export interface AcknowledgedBatch extends SentBatch {
  readonly baseOffset: number
}

export class KafkajsHistory {
  readonly sends: KafkajsSend[] = []
  readonly sentBatches: SentBatch[] = []
  readonly batches: AcknowledgedBatch[] = []
  /** The labels in each partition at the end, by offset. */
  logs: readonly (readonly string[])[] = []
}
