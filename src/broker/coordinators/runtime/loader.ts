/**
 * Replays a partition of an internal topic from its start to rebuild a coordinator's state.
 *
 * An unreadable record aborts the load, and so does corruption that hides records: serving from part of the log would
 * roll back acknowledged writes.
 */
import {
  baseOffset,
  batchSizeBytes,
  isControl,
  isTransactional,
  producerId,
  recordCount,
} from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/record.ts'
import { batchPayload } from '../../../protocol/records/record-set.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import type { Replayer } from './state-machine.ts'

export type LoadResult<State> =
  | { readonly ok: true; readonly state: State; readonly skippedTypes: ReadonlySet<string> }
  | { readonly ok: false; readonly reason: string; readonly isRetriable: boolean }

const NO_PRODUCER_ID = -1n
const COMMIT_MARKER = 1

class Loader<State> {
  readonly #log: PartitionLog
  readonly #clock: Clock
  readonly #replayer: Replayer<State>
  readonly #done: (result: LoadResult<State>) => void
  readonly #skippedTypes = new Set<string>()
  #state: State
  #offset: number

  constructor(
    log: PartitionLog,
    clock: Clock,
    replayer: Replayer<State>,
    done: (result: LoadResult<State>) => void,
  ) {
    this.#log = log
    this.#clock = clock
    this.#replayer = replayer
    this.#done = done
    this.#state = replayer.emptyState
    this.#offset = log.logStartOffset
  }

  step(): void {
    const { corruption, isOffline } = this.#log
    if (corruption !== null || isOffline) {
      const reason = corruption?.reason ?? 'the log directory is offline'
      this.#done({ ok: false, reason, isRetriable: false })
      return
    }
    if (this.#offset >= this.#log.writtenOffset) {
      // Records that this broker appended as a follower may not be written yet. The callback also runs if the log is
      // closed, so continue on a later turn: by then the partition knows whether another log has replaced this one.
      if (this.#log.writtenOffset < this.#log.logEndOffset)
        this.#log.whenDurable(() => this.#clock.schedule(0, () => this.step()))
      else this.#done({ ok: true, state: this.#state, skippedTypes: this.#skippedTypes })
      return
    }
    const options = {
      sizeBytesMax: limits.readChunkBytes,
      upperBoundOffset: this.#log.writtenOffset,
      atLeastOneBatch: true,
      skipsEmptyBatches: false,
    }
    this.#log.read(this.#offset, options, (outcome) => {
      if (!outcome.ok) {
        // If the failure is permanent, the retry finds the log corrupt or offline.
        this.#done({ ok: false, reason: outcome.message, isRetriable: true })
        return
      }
      const error =
        outcome.sizeBytes === 0
          ? 'the log has no data before its end offset'
          : this.#replayBatches(Buffer.concat(outcome.buffers))
      this.#offset = outcome.nextOffset
      outcome.release()
      if (error !== null) this.#done({ ok: false, reason: error, isRetriable: false })
      // Yield between chunks so that a long log does not block the event loop.
      else this.#clock.schedule(0, () => this.step())
    })
  }

  /** Returns an error message, or null. */
  #replayBatches(batches: Buffer): string | null {
    for (let position = 0; position < batches.length; position += batchSizeBytes(batches, position)) {
      const error = this.#replayBatch(batches, position)
      if (error !== null) return `${error} in the batch at offset ${baseOffset(batches, position)}`
    }
    return null
  }

  #replayBatch(batches: Buffer, position: number): string | null {
    const payload = batchPayload(batches, position, limits.decompressedBatchBytesMax)
    if (!payload.ok) return payload.error.message
    const records = decodeRecords(payload.value, recordCount(batches, position))
    if (!records.ok) return records.error.message
    if (isControl(batches, position)) {
      const committed = records.value[0]?.key?.readInt16BE(2) === COMMIT_MARKER
      this.#state = this.#replayer.replayTransactionEnd(this.#state, producerId(batches, position), committed)
      return null
    }
    const writer = isTransactional(batches, position) ? producerId(batches, position) : NO_PRODUCER_ID
    const base = baseOffset(batches, position)
    for (const { key, value, offsetDelta } of records.value) {
      if (key === null) return 'a record without a key'
      const offset = BigInt(base + offsetDelta)
      const result = this.#replayer.replay(this.#state, { key, value, offset, producerId: writer })
      if (!result.ok) return result.reason
      this.#state = result.state
      if (result.skipped !== null) this.#skippedTypes.add(result.skipped)
    }
    return null
  }
}

/** Replays the whole log and calls `done` once. */
export function loadState<State>(
  log: PartitionLog,
  clock: Clock,
  replayer: Replayer<State>,
  done: (result: LoadResult<State>) => void,
): void {
  new Loader(log, clock, replayer, done).step()
}
