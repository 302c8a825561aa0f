/**
 * Decides when a missing id will no longer appear.
 *
 * 1. Transaction A inserts id 7. Transaction B inserts id 8 and commits.
 * 2. The source reads 8 and stores it as its offset.
 * 3. A commits. No query for ids above 8 returns its row.
 *
 * So the source stops at a gap. Every id below the highest visible one was allocated earlier. Once the timeout has passed since
 * an id was seen, the transactions of all lower ids are assumed to have ended. One wait thus settles all gaps of a large table.
 */

export class IdHorizon {
  readonly #timeoutMs: number
  /** In ascending order of both fields. */
  readonly #sightings: { readonly id: bigint; readonly atMs: number }[] = []
  #settled: bigint | null = null

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  observe(highestId: bigint, nowMs: number): void {
    const last = this.#sightings.at(-1)
    if (last === undefined || highestId > last.id) this.#sightings.push({ id: highestId, atMs: nowMs })
  }

  /** Call it before the query: a snapshot from before the timeout may lack a row that committed in time. */
  advance(nowMs: number): void {
    for (
      let first = this.#sightings[0];
      first && first.atMs + this.#timeoutMs <= nowMs;
      first = this.#sightings[0]
    ) {
      this.#settled = first.id
      this.#sightings.shift()
    }
  }

  /** Whether no row can still appear between `previous` and `id`. */
  allows(previous: bigint | null, id: bigint): boolean {
    if (this.#timeoutMs === 0 || (this.#settled !== null && id <= this.#settled)) return true
    return previous === null ? id === 1n : id <= previous + 1n
  }
}
