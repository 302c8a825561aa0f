/** The events that a log reports to its owner. A listener may append and read, and must not throw. */
export interface LogListener {
  /** Everything below `endOffset` is written, but not necessarily synced. */
  onWritten(endOffset: number): void
  /** Everything below `endOffset` survives a power loss. Also reports that `durableLogStartOffset` has moved. */
  onDurable(endOffset: number): void
  /**
   * All appends from `fromOffset` on were rolled back, because the disk is full or the directory failed.
   * Pending requests should fail with `errorCode`.
   */
  onFailed(fromOffset: number, errorCode: number): void
  /** Retention, DeleteRecords or a truncation changed the log start offset. */
  onLogStartOffsetMoved(logStartOffset: number): void
  /** The log directory failed. All further appends and reads fail. */
  onOffline(reason: string): void
}

export const noopListener: LogListener = {
  onWritten() {},
  onDurable() {},
  onFailed() {},
  onLogStartOffsetMoved() {},
  onOffline() {},
}
