/** What faults did to stored bytes, and what consumers and brokers made of it. */
import type { ObservedBatch } from './observers/observed-batch.ts'

/** A batch that a fault altered on one replica, with its original fields. */
export interface Alteration extends ObservedBatch {
  readonly atMs: number
  readonly node: number
  /** `topic-partition` */
  readonly topicPartition: string
  /** Of the altered bytes. */
  readonly digest: number
}

/** A batch as a consumer that checks nothing received it. */
export interface ServedBatch extends ObservedBatch {
  readonly atMs: number
  readonly topicPartition: string
  /** Its length, magic and CRC are right. */
  readonly isValid: boolean
  readonly digest: number
}

/** A broker reported a corrupt range in its replica. */
export interface CorruptionReport {
  readonly atMs: number
  readonly node: number
  readonly topicPartition: string
  readonly reason: string
  /** The replica had an altered batch at that time. */
  readonly isAltered?: boolean
}

/** A flipped bit in a file other than a segment. */
export interface AlteredFile {
  readonly node: number
  readonly path: string
  readonly position: number
  /** Its value after the flip. */
  readonly byte: number | undefined
  /** When the file was first seen without the flip, or Infinity. */
  untilMs: number
}

export class CorruptionHistory {
  readonly alterations: Alteration[] = []
  readonly reports: CorruptionReport[] = []
  readonly metadataAlterations: Alteration[] = []
  readonly alteredFiles: AlteredFile[] = []
  readonly garbledSnapshots: Pick<AlteredFile, 'node' | 'path'>[] = []
  /** The partitions whose replicas the background check has reported as different. */
  readonly differences: string[] = []
  /** The partitions in which a replica keeps another log's batches, as the brokers have reported. */
  readonly withForeignBatches: string[] = []
  /** Reads that missed the page cache, and so the bytes that only the journal has synced. */
  readonly staleReads: Omit<CorruptionReport, 'reason'>[] = []
  /**
   * The replicas whose log a fault has shortened. A broker reports the missing end as corruption, and may rejoin the ISR
   * before it has repaired that range.
   */
  readonly shortenedLogs: Omit<CorruptionReport, 'reason'>[] = []
  readonly served: ServedBatch[] = []
}
