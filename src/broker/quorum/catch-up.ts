/**
 * Tracks whether this node has caught up with the metadata log since it started.
 *
 * It has caught up when it has applied an entry of the current epoch, which implies all earlier epochs, and
 * has reached the high watermark that the current leader reported. High watermarks from earlier leaders do
 * not count.
 */

export interface CatchUpView {
  readonly isActive: boolean
  readonly epoch: number
  /** Null if this node leads or no leader is known. */
  readonly otherLeaderId: number | null
  readonly appliedOffset: number
  /** The epoch of the last applied entry, or -1 if unknown. */
  readonly appliedEpoch: number
}

interface Waiter {
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

export class CatchUp {
  readonly #view: () => CatchUpView
  /** The high watermark to reach, and the epoch of the leader that reported it. */
  #target = { epoch: -1, highWatermark: 0 }
  #waiters: Waiter[] = []

  constructor(view: () => CatchUpView) {
    this.#view = view
  }

  onLeaderHighWatermark(epoch: number, highWatermark: number): void {
    const { epoch: targetEpoch, highWatermark: targetOffset } = this.#target
    const hasAdvanced = epoch === targetEpoch && highWatermark > targetOffset && !this.isDone
    if (epoch > targetEpoch || hasAdvanced) this.#target = { epoch, highWatermark }
  }

  get isDone(): boolean {
    const { isActive, epoch, otherLeaderId, appliedOffset, appliedEpoch } = this.#view()
    if (isActive) return true
    if (otherLeaderId === null || this.#target.epoch !== epoch) return false
    return appliedEpoch === epoch && appliedOffset >= this.#target.highWatermark
  }

  /** Resolves when the node has caught up. `fail` rejects it. */
  wait(): Promise<void> {
    if (this.isDone) return Promise.resolve()
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }))
  }

  maybeComplete(): void {
    if (this.#waiters.length > 0 && this.isDone) for (const { resolve } of this.#waiters.splice(0)) resolve()
  }

  fail(error: Error): void {
    for (const { reject } of this.#waiters.splice(0)) reject(error)
  }
}
