/**
 * Writes queued appends to the segment files in order, with one write per turn of the event loop.
 *
 * Small writes are synchronous while the disk is fast. Other writes are asynchronous, one at a time. On a full
 * disk, the writer removes the partial write and rolls back every queued append, and the next append tries
 * again. Any other error fails the log directory.
 */
import { assert } from '../../../common/assert.ts'
import type { DiskError } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import { isTransient, toDiskError } from '../../disk-errors.ts'
import type { ProducerChange } from '../../producers/producer-state.ts'
import type { BatchInfo } from '../../segment/batch-info.ts'
import type { Segment } from '../../segment/segment.ts'
import type { LogEnvironment } from '../log-environment.ts'
import type { RecordsMemory } from './append-outcome.ts'
import { mayWriteSynchronously } from './write-latency.ts'

export interface QueuedAppend {
  readonly segment: Segment
  /** The position in the segment file. */
  readonly position: number
  readonly bytes: Buffer
  readonly batches: readonly BatchInfo[]
  /** The previous log end offset. It is below `baseOffset` if compaction on the leader left a gap. */
  readonly endOffsetBefore: number
  readonly baseOffset: number
  readonly endOffset: number
  /** Oldest first. They are undone if the write fails. */
  readonly producerChanges: readonly ProducerChange[]
  readonly released: (() => void) | undefined
  readonly memory: RecordsMemory | undefined
}

export interface WriterOwner {
  /** Returns true if `appends` must wait for another file. `done` then runs later. Throws `DiskError`. */
  prepare(appends: readonly QueuedAppend[], done: (error: DiskError | null) => void): boolean
  /** `appends` were written, in order. */
  written(appends: readonly QueuedAppend[]): void
  /** `appends`, oldest first, will never be written. */
  rolledBack(appends: readonly QueuedAppend[], error: DiskError): void
  diskFailed(error: DiskError): void
}

export class LogWriter {
  readonly #environment: LogEnvironment
  readonly #owner: WriterOwner
  #queue: QueuedAppend[] = []
  #queuedBytes = 0
  #isScheduled = false
  #isWriting = false
  #idleWaiters: Array<() => void> = []

  constructor(environment: LogEnvironment, owner: WriterOwner) {
    this.#environment = environment
    this.#owner = owner
  }

  /** Includes the write in flight. */
  get queuedBytes(): number {
    return this.#queuedBytes
  }

  enqueue(append: QueuedAppend): void {
    this.#queue.push(append)
    this.#queuedBytes += append.bytes.length
    if (this.#isScheduled || this.#isWriting) return
    this.#isScheduled = true
    this.#environment.clock.endOfTurn(this.#drain)
  }

  /** Runs `callback` when nothing is queued or in flight. That may be before this call returns. */
  whenIdle(callback: () => void): void {
    this.#drain()
    if (this.#queue.length === 0 && !this.#isWriting) callback()
    else this.#idleWaiters.push(callback)
  }

  /** Rolls back all queued appends after the log directory failed. */
  abandon(error: DiskError): void {
    this.#rollBackAll([], error)
  }

  readonly #drain = (): void => {
    this.#isScheduled = false
    while (this.#queue.length > 0 && !this.#isWriting) this.#writeNext()
    if (this.#queue.length > 0 || this.#isWriting || this.#idleWaiters.length === 0) return
    const waiters = this.#idleWaiters
    this.#idleWaiters = []
    for (const waiter of waiters) waiter()
  }

  /** Dequeues the appends that fit into one write to one segment. */
  #nextRun(): QueuedAppend[] {
    const segment = this.#queue[0]?.segment
    let count = 0
    let bytes = 0
    for (const append of this.#queue) {
      if (append.segment !== segment || (count > 0 && bytes + append.bytes.length > limits.writeBytesMax))
        break
      bytes += append.bytes.length
      count++
    }

    if (count === this.#queue.length) {
      const all = this.#queue
      this.#queue = []
      return all
    }
    return this.#queue.splice(0, count)
  }

  readonly #onPrepared = (error: DiskError | null): void => {
    this.#isWriting = false
    if (error !== null) this.#fail([], error)
    this.#drain()
  }

  #writeNext(): void {
    try {
      this.#isWriting = this.#owner.prepare(this.#queue, this.#onPrepared)
      if (this.#isWriting) return
    } catch (error) {
      this.#fail([], toDiskError(error))
    }

    const run = this.#nextRun()
    const first = run[0]
    if (first === undefined) return
    const last = run.at(-1) ?? first
    const { segment, position } = first
    const sizeBytes = last.position + last.bytes.length - position
    const buffers = run.map((append) => append.bytes)
    assert(position === segment.writtenBytes, 'a write continues its segment without a gap')

    const { clock, writeLatency } = this.#environment
    const startedMs = clock.monotonicMs()
    try {
      if (!segment.hasLog) segment.createFile()
      const file = segment.log.use()
      if (mayWriteSynchronously(this.#environment, sizeBytes, startedMs)) {
        file.writeSync(buffers, position)
        writeLatency.onSyncWrite(startedMs)
        this.#succeed(run, sizeBytes)
        return
      }
      this.#isWriting = true
      segment.log.pin().write(buffers, position, (error) => {
        segment.log.unpin()
        writeLatency.onAsyncWrite(startedMs)
        this.#isWriting = false
        if (error === null) this.#succeed(run, sizeBytes)
        else this.#fail(run, error)
        this.#drain()
      })
    } catch (error) {
      this.#isWriting = false
      this.#fail(run, toDiskError(error))
    }
  }

  #succeed(run: readonly QueuedAppend[], sizeBytes: number): void {
    this.#queuedBytes -= sizeBytes
    const segment = run[0]?.segment
    if (segment !== undefined) segment.writtenBytes += sizeBytes
    this.#owner.written(run)
  }

  #fail(run: QueuedAppend[], error: DiskError): void {
    const segment = run[0]?.segment
    let cause = error
    if (isTransient(error)) {
      try {
        // Remove what a short write left, or it would corrupt the segment. If the file could not be opened,
        // nothing was written, and there is no descriptor to check with.
        const wasOpen = error.code !== 'EMFILE' && error.code !== 'ENFILE'
        if (wasOpen && segment?.hasLog && segment.writtenBytes < segment.log.use().sizeBytes()) {
          segment.log.use().truncateSync(segment.writtenBytes)
        }
        this.#rollBackAll(run, error)
        return
      } catch (truncateError) {
        cause = toDiskError(truncateError)
      }
    }

    this.#rollBackAll(run, cause)
    this.#owner.diskFailed(cause)
  }

  #rollBackAll(run: readonly QueuedAppend[], error: DiskError): void {
    const all = [...run, ...this.#queue]
    this.#queue = []
    this.#queuedBytes = 0
    if (all.length > 0) this.#owner.rolledBack(all, error)
  }
}
