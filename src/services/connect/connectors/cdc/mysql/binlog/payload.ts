/** Unpacks a transaction that MySQL has compressed into one event (`binlog_transaction_compression`). */

import zlib from 'node:zlib'
import { decompressZstd } from '../../../../../../protocol/compression/zstd.ts'
import { ByteReader } from './bytes.ts'
import { type BinlogEvent, EventParser, HEADER_BYTES } from './events.ts'

const FIELD = { end: 0, compression: 2, unpackedBytes: 3 } as const
const UNCOMPRESSED = 255
const EVENT_SIZE_AT = 9
const MIB = 1024 * 1024

export class PayloadError extends Error {}

const corrupt = (): Error => new PayloadError('a compressed transaction is corrupt')

async function* decompress(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  if (size > MIB) {
    try {
      return yield* zlib.createZstdDecompress({ chunkSize: MIB }).end(bytes)
    } catch {
      throw corrupt()
    }
  }

  const whole = decompressZstd(bytes, size)
  if (typeof whole === 'string') throw corrupt()
  yield whole
}

function readFields(reader: ByteReader): Map<number, number> {
  const fields = new Map<number, number>()
  for (let field = reader.packed(); field !== FIELD.end; field = reader.packed())
    fields.set(field, new ByteReader(reader.bytes(reader.packed())).packed())
  return fields
}

/** Splits pieces of any size into events. A large event is copied only once. */
class EventSplitter {
  #pieces: Buffer[] = []
  #bytes = 0
  #bytesNeeded = HEADER_BYTES;

  *add(piece: Buffer): Generator<Buffer> {
    this.#pieces.push(piece)
    this.#bytes += piece.length
    if (this.#bytes < this.#bytesNeeded) return

    let rest = this.#pieces.length === 1 ? piece : Buffer.concat(this.#pieces)
    for (;;) {
      this.#bytesNeeded = rest.length < HEADER_BYTES ? HEADER_BYTES : rest.readUInt32LE(EVENT_SIZE_AT)
      if (this.#bytesNeeded < HEADER_BYTES) throw corrupt()
      if (rest.length < this.#bytesNeeded) break
      yield rest.subarray(0, this.#bytesNeeded)
      rest = rest.subarray(this.#bytesNeeded)
    }
    this.#pieces = [rest]
    this.#bytes = rest.length
  }
}

/** The inner events have no positions. The last one gets that of `outer`, so a reader passes the payload when it commits. */
export async function* unpackEvents(outer: BinlogEvent, payload: Buffer): AsyncGenerator<BinlogEvent> {
  const reader = new ByteReader(payload)
  const fields = readFields(reader)
  const packed = reader.bytes()
  const isPlain = fields.get(FIELD.compression) === UNCOMPRESSED
  let remaining = isPlain ? packed.length : (fields.get(FIELD.unpackedBytes) ?? 0)

  // A new parser expects no checksums. That of `outer` covers them all.
  const parser = new EventParser()
  const splitter = new EventSplitter()
  for await (const piece of isPlain ? [packed] : decompress(packed, remaining))
    for (const bytes of splitter.add(piece)) {
      remaining -= bytes.length
      const place = remaining === 0 ? { endPos: outer.endPos, size: outer.size } : { endPos: 0 }
      yield { ...parser.parse(bytes), ...place, isUnpacked: true }
    }
  if (remaining !== 0) throw corrupt()
}
