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
  readonly #onJournaled: (endOffset: number | null) => void
  /** The copy has every change of the segments since the last sync began. */
  #isComplete = false
  #segment: Segment | null = null
  #position = 0
  #buffers: Buffer[] = []
  sizeBytes = 0
  #endOffset = 0
  #takenEndOffset = 0
  /** Includes every segment of the log that the journal holds, even a deleted one. */
  #journaled: Segment[] = []

  /** `onJournaled` receives the offset below which the log is durable, or null if the journal took nothing. */
  constructor(journal: Journal, onJournaled: (endOffset: number | null) => void) {
    this.#journal = journal
    this.#onJournaled = onJournaled
  }

  /** Nothing has changed since the last sync began. */
  get isEmpty(): boolean {
    return this.#isComplete && this.sizeBytes === 0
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
    this.take()
    this.#isComplete = true
  }

  /** Returns false if the log must sync its segments. No sync of the log may be in flight. */
  trySubmit(): boolean {
    const segment = this.#segment
    if (!this.#isComplete || this.sizeBytes === 0 || segment === null) return false
    if (!this.#journaled.includes(segment)) this.#journaled = [...this.heldSegments, segment]
    return this.#journal.tryAppend(segment, this)
  }

  take(): Omit<JournalEntry, 'path'> {
    const entry = { position: this.#position, buffers: this.#buffers }
    this.#takenEndOffset = this.#endOffset
    this.#buffers = []
    this.sizeBytes = 0
    return entry
  }

  done(isDurable: boolean): void {
    this.#isComplete &&= isDurable
    this.#onJournaled(isDurable ? this.#takenEndOffset : null)
  }

  /** See `Journal.release`. The log must not append until it has changed its files. */
  release(done: () => void = () => {}): void {
    this.invalidate()
    this.#journal.release(this.heldSegments, done)
  }
}
