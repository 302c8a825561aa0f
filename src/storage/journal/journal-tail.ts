/** One log's side of the journal: a copy of the bytes that the log has written since its last sync began, up to a size limit. */
import { assert } from '../../common/assert.ts'
import type { Segment } from '../segment/segment.ts'
import type { Journal, JournalRequest } from './journal.ts'
import type { JournalEntry } from './journal-format.ts'

interface WrittenAppend {
  readonly segment: Segment
  readonly position: number
  readonly bytes: Buffer
  readonly endOffset: number
}

export class JournalTail implements JournalRequest {
  readonly #journal: Journal
  readonly #onWritten: () => void
  readonly #onJournaled: (endOffset: number | null) => void
  /** The copy has every change of the segments since the last sync began. */
  #isComplete = false
  #segment: Segment | null = null
  #position = 0
  #buffers: Buffer[] = []
  sizeBytes = 0
  #endOffset = 0
  /** A request waits for its frame, or for the write of that frame. */
  #isSubmitted = false
  /** The requests that are not done yet. */
  #pendingCount = 0
  /** The end offsets of the taken requests, oldest first. They succeed in that order, and a failure voids them all. */
  #takenEndOffsets: number[] = []
  /** Includes every segment of the log that the journal holds, even a deleted one. */
  #journaled: Segment[] = []

  /** `onJournaled` receives the offset below which the log is durable, or null if the journal took nothing. */
  constructor(journal: Journal, onWritten: () => void, onJournaled: (endOffset: number | null) => void) {
    this.#journal = journal
    this.#onWritten = onWritten
    this.#onJournaled = onJournaled
  }

  get isPending(): boolean {
    return this.#pendingCount > 0
  }

  /** The journal has made every change since the last sync of the segments durable. */
  get isDurable(): boolean {
    return this.#isComplete && this.sizeBytes === 0 && !this.isPending
  }

  get heldSegments(): Segment[] {
    return this.#journaled.filter((segment) => this.#journal.holds(segment))
  }

  add({ segment, position, bytes, endOffset }: WrittenAppend): void {
    if (this.sizeBytes === 0) {
      this.#segment = segment
      this.#position = position
    }
    this.#isComplete &&=
      segment === this.#segment && this.sizeBytes + bytes.length <= this.#journal.appendBytesMax
    if (!this.#isComplete) return

    assert(position === this.#position + this.sizeBytes, 'a journal entry has no gap')
    this.#buffers.push(Buffer.from(bytes))
    this.sizeBytes += bytes.length
    this.#endOffset = endOffset
  }

  /** Keeps the log out of the journal until it has synced its segments. */
  invalidate(): void {
    this.#isComplete = false
  }

  onSegmentSyncStarted(): void {
    assert(!this.isPending, 'a log syncs its segments only after its requests to the journal')
    this.#clear()
    this.#isComplete = true
  }

  /** Returns false if the log must wait for its pending requests, or else sync its segments. No such sync may be in flight. */
  trySubmit(): boolean {
    const segment = this.#segment
    if (this.#isSubmitted || !this.#isComplete || this.sizeBytes === 0 || segment === null) return false
    if (!this.#journaled.includes(segment)) this.#journaled = [...this.heldSegments, segment]
    this.#isSubmitted = this.#journal.tryAppend(segment, this)
    if (this.#isSubmitted) this.#pendingCount++
    return this.#isSubmitted
  }

  take(): Omit<JournalEntry, 'path'> {
    const entry = { position: this.#position, buffers: this.#buffers }
    this.#takenEndOffsets.push(this.#endOffset)
    this.#clear()
    return entry
  }

  #clear(): void {
    this.#buffers = []
    this.sizeBytes = 0
  }

  written(): void {
    this.#isSubmitted = false
    this.#onWritten()
  }

  done(isDurable: boolean): void {
    this.#isComplete &&= isDurable
    if (!isDurable) this.#takenEndOffsets = []
    if (--this.#pendingCount === 0) this.#isSubmitted = false
    this.#onJournaled(this.#takenEndOffsets.shift() ?? null)
  }

  /** See `Journal.release`. The log must not append until it has changed its files. */
  release(done: () => void = () => {}): void {
    this.invalidate()
    this.#journal.release(this.heldSegments, done)
  }
}
