/**
 * Decides when a missing id will no longer appear. Every id below the highest visible one was allocated earlier, so one wait settles
 * all gaps of a large table. The timeout covers the time from an id's allocation until the database shows its transaction.
 */
import type { Session } from '../database/dialect.ts'
import { CommitHorizon } from './commit-horizon.ts'
import type { ScanTarget } from './scan.ts'

export class IdHorizon {
  readonly #target: ScanTarget
  readonly #timeoutMs: number
  readonly #commits: CommitHorizon
  /** In ascending order of both fields. */
  #sightings: { readonly id: bigint; readonly atMs: number }[] = []
  #settled: bigint | null = null

  constructor(target: ScanTarget, timeoutMs: number) {
    this.#target = target
    this.#timeoutMs = timeoutMs
    this.#commits = new CommitHorizon(target)
  }

  observe(highestId: bigint): void {
    const last = this.#sightings.at(-1)
    if (last === undefined || highestId > last.id)
      this.#sightings.push({ id: highestId, atMs: this.#target.clock.monotonicMs() })
  }

  /** Call it before the query: an earlier snapshot may lack a row that committed in time. */
  async advance(session: Session, lastId: bigint | null): Promise<void> {
    const { clock, transactions, table } = this.#target
    const nowMs = clock.monotonicMs()
    this.#sightings = this.#sightings.filter(({ id }) => lastId === null || id > lastId)
    const mark = this.#sightings.findLast(({ atMs }) => atMs + this.#timeoutMs <= nowMs)
    if (mark === undefined) return this.#commits.onCaughtUp()

    this.#sightings = this.#sightings.filter(({ id }) => id >= mark.id)
    const { open, atMs } = await transactions.survey(session, table, mark.atMs + this.#timeoutMs)
    this.#settled = this.#commits.advance(mark.id, {
      open: open?.filter(({ isWriter }) => isWriter) ?? null,
      atMs,
    })
  }

  /** Whether no row can still appear between `previous` and `id`. */
  allows(previous: bigint | null, id: bigint): boolean {
    if (this.#settled !== null && id <= this.#settled) return true
    return previous === null ? id === 1n : id <= previous + 1n
  }
}
