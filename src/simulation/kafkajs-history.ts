/** What the producers with the retry rules of kafkajs sent, and the results. */

/** One call of `send`, which becomes one request per leader. */
export interface KafkajsSend {
  readonly labels: readonly string[]
  /** If the send resolves, its records must be stored: only once, */
  readonly isExact: boolean
  /** and after those of the sends that its producer began earlier. */
  readonly isOrdered: boolean
  /** In `steady`, no node stops. In `planned moves`, nodes also restart. */
  readonly phase: 'steady' | 'planned moves' | 'faults' | 'recovered'
  error: string | null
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

export interface KafkajsTransaction {
  /** Also the transactional id, and the group whose offset it commits. */
  readonly application: string
  /** Counts the application's transactions. */
  readonly serial: number
  readonly labels: string[]
  /** It has sent `serial` as its group's offset. */
  hasOffset: boolean
  /** If it commits, each record must be stored only once. */
  readonly isExact: boolean
  /** It is `aborted` until the application requests the commit, and `unknown` until that resolves. */
  outcome: 'committed' | 'aborted' | 'unknown'
  /** `faults` if it overlaps that phase. */
  phase: KafkajsSend['phase']
  /** The first one. */
  error: string | null
}

export class KafkajsHistory {
  /** In the order in which they began. */
  readonly sends: KafkajsSend[] = []
  readonly sentBatches: SentBatch[] = []
  readonly batches: AcknowledgedBatch[] = []
  /** The labels in each partition at the end, by offset. */
  logs: readonly (readonly string[])[] = []
  /** In the order in which they began. */
  readonly transactions: KafkajsTransaction[] = []
  /** What read_committed returns from the transactions' topic at the end. */
  readonly committedLabels: string[] = []
  /** By application, at the end. -1 if it has none. */
  readonly committedOffsets = new Map<string, number>()
}
