/** What a check of a segment finds. */

/** Bytes of one segment that are not its batches. The range is empty if the file lacks them. */
export interface CorruptRange {
  /** The offset after the preceding valid batch. */
  readonly fromOffset: number
  /** The base offset of the following valid batch, or the end of the segment. */
  readonly toOffset: number
  readonly startPosition: number
  readonly endPosition: number
  readonly reason: string
  /** False for one batch that plainly has no producer id, without which the producer state is still complete. */
  readonly mayHaveProducers: boolean
}

/** A reader that meets something unusual has the segment checked, and then accepts what the check has confirmed. */
export interface SegmentFindings {
  /** In file order. */
  readonly ranges: readonly CorruptRange[]
  /** Valid batches leave out offsets, as after a compaction. */
  readonly hasGaps: boolean
  /** The leader epoch cache is wrong about this segment, and is no evidence against a batch. */
  readonly contradictsEpochs: boolean
  readonly batchBytesMax: number
}

export const NO_FINDINGS: SegmentFindings = {
  ranges: [],
  hasGaps: false,
  contradictsEpochs: false,
  batchBytesMax: 0,
}

/**
 * Corruption that makes the log unusable: without the corrupt batches, the log end offset, the leader epochs or the
 * producer state are unknown.
 */
export interface LogCorruption {
  /** Reads below this offset work. Appends fail until the log is recovered again, or truncated to this offset. */
  readonly offset: number
  readonly reason: string
  /** The log may have been longer than its log end offset now shows. */
  readonly isEndUnknown: boolean
  /** The leader epoch in which the leader has verified its whole log. The follower may then copy it again. */
  readonly replaceableEpoch?: number
}
