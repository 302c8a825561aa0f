/**
 * The log start offsets that followers last reported. DeleteRecords completes when every live replica has
 * passed the requested offset (KIP-107).
 */
export class FollowerLogStarts {
  readonly #logStarts = new Map<number, number>()

  /** Ignores -1, which means unknown. */
  update(replica: number, logStartOffset: number): void {
    if (logStartOffset >= 0) this.#logStarts.set(replica, logStartOffset)
  }

  retainOnly(replicas: readonly number[]): void {
    for (const replica of this.#logStarts.keys()) {
      if (!replicas.includes(replica)) this.#logStarts.delete(replica)
    }
  }

  /** The minimum of `own` and the offsets of `replicas`. A replica that has not reported counts as 0. */
  lowest(replicas: readonly number[], own: number): number {
    let lowest = own
    for (const replica of replicas) lowest = Math.min(lowest, this.#logStarts.get(replica) ?? 0)
    return lowest
  }
}
