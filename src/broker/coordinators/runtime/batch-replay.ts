/** Applies the record batches of an internal topic to a coordinator's state. */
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
import { limits } from '../../../runtime/limits.ts'
import type { Replayer } from './state-machine.ts'

const NO_PRODUCER_ID = -1n
const COMMIT_MARKER = 1

export class BatchReplay<State> {
  state: State
  readonly skippedTypes = new Set<string>()
  readonly #replayer: Replayer<State>

  constructor(replayer: Replayer<State>) {
    this.#replayer = replayer
    this.state = replayer.emptyState
  }

  /** Returns an error message, or null. */
  add(batches: Buffer): string | null {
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
      this.state = this.#replayer.replayTransactionEnd(this.state, producerId(batches, position), committed)
      return null
    }

    const writer = isTransactional(batches, position) ? producerId(batches, position) : NO_PRODUCER_ID
    const base = baseOffset(batches, position)
    for (const { key, value, offsetDelta } of records.value) {
      if (key === null) return 'a record without a key'
      const offset = BigInt(base + offsetDelta)
      const result = this.#replayer.replay(this.state, { key, value, offset, producerId: writer })
      if (!result.ok) return result.reason
      this.state = result.state
      if (result.skipped !== null) this.skippedTypes.add(result.skipped)
    }
    return null
  }
}
