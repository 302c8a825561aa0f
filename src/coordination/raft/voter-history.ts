/**
 * The voter sets in the log. The latest is in effect even before it is committed (Ongaro 2014, chapter 4).
 *
 * A truncation can restore an earlier set, so sets are kept until a snapshot covers them.
 */
import { assert } from '../../common/assert.ts'
import type { Voter } from './message.ts'

interface VoterEntry {
  /** Offset of the Voters record; -1 for static config. */
  readonly offset: number
  readonly voters: readonly Voter[]
}

export class VoterHistory {
  /** Oldest first, never empty. */
  #entries: VoterEntry[]

  constructor(entries: readonly VoterEntry[]) {
    this.#entries = entries.length === 0 ? [{ offset: -1, voters: [] }] : [...entries]
  }

  get current(): readonly Voter[] {
    return this.#last().voters
  }

  /** Offset of the current set; -1 if it comes from static config. */
  get currentOffset(): number {
    return this.#last().offset
  }

  /** The latest committed set and all later ones. Any of them may end up in effect. */
  possible(highWatermark: number): readonly (readonly Voter[])[] {
    const committed = this.#entries.findLastIndex((entry) => entry.offset < highWatermark)
    return this.#entries.slice(Math.max(0, committed)).map(({ voters }) => voters)
  }

  append(offset: number, voters: readonly Voter[]): void {
    assert(offset > this.currentOffset, 'voter sets are appended in offset order')
    this.#entries.push({ offset, voters })
  }

  truncate(offset: number): void {
    const kept = this.#entries.filter((entry) => entry.offset < offset)
    assert(kept.length > 0, 'the first voter set is never truncated')
    this.#entries = kept
  }

  /** Keeps only the latest set before `offset`, which can no longer be truncated. */
  prune(offset: number): void {
    const committed = this.#entries.findLastIndex((entry) => entry.offset < offset)
    if (committed > 0) this.#entries.splice(0, committed)
  }

  /** After a snapshot is installed. A snapshot without voters leaves the static config in effect. */
  reset(endOffset: number, voters: readonly Voter[]): void {
    if (voters.length > 0) this.#entries = [{ offset: endOffset - 1, voters }]
    else this.#entries = this.#entries.slice(0, 1)
  }

  #last(): VoterEntry {
    const last = this.#entries.at(-1)
    assert(last !== undefined, 'there is always a voter set')
    return last
  }
}
