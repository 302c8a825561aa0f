/** Sends the records of `produce` in batches, and tracks which of them failed, so that the user can resume. */
import { failuresOfSend, type SendFailure } from '../../admin-tools/records/import.ts'
import type { InputRecord } from '../../formats/record-json.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'

const BATCH_RECORDS_MAX = 1_000
const BATCHES_IN_FLIGHT_MAX = 4
/** Slightly below the default of `max.message.bytes`. */
const BATCH_BYTES_MAX = 1_000_000
/** The longest that a record waits for its batch to fill. */
const LINGER_MS = 100

export class BatchSender {
  /** Counts only acknowledged records. */
  sentCount = 0
  /** Of the record that was added last. */
  lastPosition = 0
  readonly failures: SendFailure[] = []
  readonly #clock: Clock
  readonly #send: (records: readonly InputRecord[]) => Promise<unknown>
  readonly #onFailure: () => void
  /** With the positions of their records. */
  readonly #inFlight = new Map<Promise<void>, readonly number[]>()
  #records: InputRecord[] = []
  #positions: number[] = []
  #sizeBytes = 0
  #linger: Timer | null = null

  constructor(
    clock: Clock,
    send: (records: readonly InputRecord[]) => Promise<unknown>,
    onFailure: () => void,
  ) {
    this.#clock = clock
    this.#send = send
    this.#onFailure = onFailure
  }

  /** Of the records that have no outcome yet. */
  get pendingPositions(): number[] {
    return [...this.#inFlight.values(), this.#positions].flat()
  }

  /** Resolves when the caller may add the next record. */
  async add(record: InputRecord, position: number): Promise<void> {
    const sizeBytes = (record.key?.length ?? 0) + (record.value?.length ?? 0)
    this.#records.push(record)
    this.#positions.push(position)
    this.lastPosition = position
    this.#sizeBytes += sizeBytes
    // The broker may refuse this record for its size. Later records must not get ahead of it.
    if (sizeBytes > BATCH_BYTES_MAX) return this.drain()
    // The writer may pause indefinitely and then be killed, so do not wait for a full batch.
    this.#linger ??= this.#clock.schedule(LINGER_MS, () => this.#flush())
    if (this.#records.length >= BATCH_RECORDS_MAX || this.#sizeBytes >= BATCH_BYTES_MAX) this.#flush()
    while (this.#inFlight.size >= BATCHES_IN_FLIGHT_MAX) await Promise.race(this.#inFlight.keys())
  }

  /** Resolves when every record that was added has its outcome. */
  async drain(): Promise<void> {
    this.#flush()
    await Promise.all(this.#inFlight.keys())
  }

  #flush(): void {
    const records = this.#records
    const positions = this.#positions
    this.#linger?.cancel()
    this.#linger = null
    this.#records = []
    this.#positions = []
    this.#sizeBytes = 0
    if (records.length === 0) return
    const sending: Promise<void> = this.#send(records)
      .then(
        () => {
          this.sentCount += records.length
        },
        (error: unknown) => this.#onBatchFailed(error, positions),
      )
      .finally(() => this.#inFlight.delete(sending))
    this.#inFlight.set(sending, positions)
  }

  #onBatchFailed(batchError: unknown, positions: readonly number[]): void {
    const failures = failuresOfSend(batchError, positions)
    this.failures.push(...failures)
    this.sentCount += positions.length - failures.length
    this.#onFailure()
  }
}
