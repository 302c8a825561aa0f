/** A 64-bit hash of a batch's keys, values and headers. It ignores the timestamps and the codec, and is not cryptographic. */
import { RecordScanner } from '../../protocol/records/record-scanner.ts'

export class RecordsDigest {
  readonly #scanner: RecordScanner
  #chunk: Buffer = Buffer.alloc(0)
  /** Positions in the payload. */
  #chunkStart = 0
  #recordEnd = 0
  #low = 1
  #high = 2

  /** Reads only the header of `batch`. */
  constructor(batch: Buffer) {
    this.#scanner = new RecordScanner(batch, {
      onRecordStart: ({ tailStart, end }) => {
        this.#recordEnd = end
        this.#hashRecordFrom(tailStart)
      },
      onRecord: () => true,
    })
  }

  /** Takes the next chunk of the decompressed payload. */
  push(chunk: Buffer): void {
    this.#chunk = chunk
    this.#hashRecordFrom(this.#chunkStart)
    this.#scanner.push(chunk)
    this.#chunkStart += chunk.length
  }

  get value(): bigint {
    return (BigInt(this.#high >>> 0) << 32n) | BigInt(this.#low >>> 0)
  }

  #hashRecordFrom(position: number): void {
    const chunk = this.#chunk
    const end = Math.min(chunk.length, this.#recordEnd - this.#chunkStart)
    let low = this.#low
    let high = this.#high
    for (let at = position - this.#chunkStart; at < end; at++) {
      low = Math.imul(low ^ (chunk[at] as number), 0x85ebca6b) ^ (high >>> 15)
      high = Math.imul(high ^ (low >>> 13), 0xc2b2ae35) ^ low
    }
    this.#low = low
    this.#high = high
  }
}
