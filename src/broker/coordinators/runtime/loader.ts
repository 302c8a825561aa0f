/**
 * Replays a partition of an internal topic from its start to rebuild a coordinator's state.
 *
 * An unreadable record aborts the load, and so does corruption that hides records: serving from part of the log would
 * roll back acknowledged writes.
 */

import type { Clock } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import { BatchReplay } from './batch-replay.ts'
import type { Replayer } from './state-machine.ts'

export type LoadResult<State> =
  | { readonly ok: true; readonly state: State; readonly skippedTypes: ReadonlySet<string> }
  | { readonly ok: false; readonly reason: string; readonly isRetriable: boolean }

class Loader<State> {
  readonly #log: PartitionLog
  readonly #clock: Clock
  readonly #replay: BatchReplay<State>
  readonly #done: (result: LoadResult<State>) => void
  readonly #isWanted: () => boolean
  #offset: number

  constructor(
    log: PartitionLog,
    clock: Clock,
    replayer: Replayer<State>,
    done: (result: LoadResult<State>) => void,
    isWanted: () => boolean,
  ) {
    this.#log = log
    this.#clock = clock
    this.#replay = new BatchReplay(replayer)
    this.#done = done
    this.#isWanted = isWanted
    this.#offset = log.logStartOffset
  }

  step(): void {
    if (!this.#isWanted()) return
    const { corruption, isOffline } = this.#log
    if (corruption !== null || isOffline) {
      const reason = corruption?.reason ?? 'the log directory is offline'
      this.#done({ ok: false, reason, isRetriable: !isOffline })
      return
    }

    if (this.#offset >= this.#log.writtenOffset) {
      // Records that this broker appended as a follower may not be written yet. The callback also runs if the log is
      // closed, so continue on a later turn: by then the partition knows whether another log has replaced this one.
      if (this.#log.writtenOffset < this.#log.logEndOffset)
        this.#log.whenDurable(() => this.#clock.schedule(0, () => this.step()))
      else this.#done({ ok: true, state: this.#replay.state, skippedTypes: this.#replay.skippedTypes })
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
        // A corrupt batch may be repaired by the time of the retry.
        this.#done({ ok: false, reason: outcome.message, isRetriable: true })
        return
      }
      const error =
        outcome.sizeBytes === 0
          ? 'the log has no data before its end offset'
          : this.#replay.add(Buffer.concat(outcome.buffers))
      this.#offset = outcome.nextOffset
      outcome.release()
      if (error !== null) this.#done({ ok: false, reason: error, isRetriable: false })
      // Yield between chunks so that a long log does not block the event loop.
      else this.#clock.schedule(0, () => this.step())
    })
  }
}

/** Replays the whole log and calls `done` once. When `isWanted` returns false, it stops before the next chunk without a result. */
export function loadState<State>(
  log: PartitionLog,
  clock: Clock,
  replayer: Replayer<State>,
  done: (result: LoadResult<State>) => void,
  isWanted: () => boolean = () => true,
): void {
  new Loader(log, clock, replayer, done, isWanted).step()
}
