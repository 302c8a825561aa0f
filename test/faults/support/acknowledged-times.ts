/** Records acknowledgement times and finds the longest gap between them. */
export class AcknowledgedTimes {
  readonly #atMs: number[]

  constructor(of: readonly AcknowledgedTimes[] = []) {
    this.#atMs = of.flatMap((times) => times.#atMs).sort((a, b) => a - b)
  }

  /** Records an acknowledgement now. */
  note(): void {
    this.#atMs.push(performance.now())
  }

  /** The longest time without an acknowledgement from `fromMs` to `toMs`. */
  gapMs(fromMs: number, toMs: number): number {
    let last = this.#atMs.findLast((atMs) => atMs <= fromMs) ?? fromMs
    let longest = 0
    for (const atMs of this.#atMs) {
      if (atMs < fromMs || atMs > toMs) continue
      longest = Math.max(longest, atMs - last)
      last = atMs
    }
    return Math.max(longest, toMs - last)
  }
}
