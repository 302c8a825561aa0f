/** The events that a log reports to its owner. A listener may append and read, and must not throw. */
export interface LogListener {
  /** Everything below `endOffset` is written, but not necessarily synced. */
  written(endOffset: number): void
  /** Everything below `endOffset` survives a power loss. */
  durable(endOffset: number): void
  /**
   * All appends from `fromOffset` on were rolled back, because the disk is full or the directory failed.
   * Pending requests should fail with `errorCode`.
   */
  failed(fromOffset: number, errorCode: number): void
  /** Retention, DeleteRecords or a truncation changed the log start offset. */
  logStartOffsetMoved(logStartOffset: number): void
  /** The log directory failed. All further appends and reads fail. */
  offline(reason: string): void
}

export const noopListener: LogListener = {
  written() {},
  durable() {},
  failed() {},
  logStartOffsetMoved() {},
  offline() {},
}
