/** The scheduled callbacks of one clock. */

interface Punctuation {
  readonly intervalMs: number
  readonly callback: (timeMs: number) => void
  dueMs: number
}

export class Punctuations {
  readonly #scheduled = new Set<Punctuation>()

  add(firstMs: number, intervalMs: number, callback: (timeMs: number) => void): { cancel(): void } {
    const punctuation = { intervalMs, callback, dueMs: firstMs }
    this.#scheduled.add(punctuation)
    return { cancel: () => void this.#scheduled.delete(punctuation) }
  }

  /** Each due callback runs once, however many of its intervals have passed. */
  fire(timeMs: number): void {
    if (this.#scheduled.size === 0) return
    const due = [...this.#scheduled].filter(({ dueMs }) => dueMs <= timeMs).sort((a, b) => a.dueMs - b.dueMs)
    for (const punctuation of due) {
      const { dueMs, intervalMs } = punctuation
      punctuation.dueMs += (Math.floor((timeMs - dueMs) / intervalMs) + 1) * intervalMs
      if (this.#scheduled.has(punctuation)) punctuation.callback(timeMs)
    }
  }
}
