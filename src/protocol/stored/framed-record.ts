/**
 * Self-describing record values, as used in the metadata log and `__remote_log_metadata`: three unsigned
 * varints (frame version 1, type and version), then the message (KIP-631).
 */
import { compile } from '../codec/compile.ts'
import { Reader } from '../codec/reader.ts'
import { Writer } from '../codec/writer.ts'
import type { Input, Value } from '../schema/field.ts'
import { hasVersion, type Message } from '../schema/message.ts'
import { catchWireFault, type Decoded, EncodeError, wireError } from '../wire-error.ts'

const FRAME_VERSION = 1

/** The type id and schema of each record. */
export type FramedTypes = { readonly [type: string]: { readonly id: number; readonly message: Message } }

/** The union of decoded records. */
export type FramedOf<T extends FramedTypes> = {
  readonly [K in keyof T]: { readonly type: K; readonly value: Value<T[K]['message']> }
}[keyof T]

/** The union of encoder inputs. */
export type FramedInputOf<T extends FramedTypes> = {
  readonly [K in keyof T]: { readonly type: K; readonly value: Input<T[K]['message']> }
}[keyof T]

export interface FramedRecords<T extends FramedTypes> {
  /** Defaults to the newest version. Throws `EncodeError`. */
  encode(record: FramedInputOf<T>, version?: number): Buffer
  /** Fails with `unknown-type` or `unknown-version` for a record from a later Kafka release. */
  decode(buffer: Buffer): Decoded<FramedOf<T>>
}

/** Creates the codec for a set of record types. */
export function framedRecords<const T extends FramedTypes>(types: T): FramedRecords<T> {
  const byId = new Map(Object.entries(types).map(([type, { id, message }]) => [id, { type, message }]))
  return {
    encode(record, version) {
      const known = types[record.type as string]
      if (known === undefined) throw new EncodeError(`unknown record type ${String(record.type)}`)
      const wanted = version ?? known.message.versions.max
      const writer = new Writer()
      writer.uvarint(FRAME_VERSION)
      writer.uvarint(known.id)
      writer.uvarint(wanted)
      compile(known.message, wanted).encode(record.value as never, writer)
      return writer.finishFlat()
    },
    decode: (buffer) =>
      catchWireFault<FramedOf<T>>(() => {
        const reader = new Reader(buffer)
        const frameVersion = reader.uvarint()
        if (frameVersion !== FRAME_VERSION)
          return wireError('unknown-version', `unknown frame version ${frameVersion}`)
        const id = reader.uvarint()
        const known = byId.get(id)
        if (known === undefined) return wireError('unknown-type', `unknown record type ${id}`, 1)
        const version = reader.uvarint()
        if (!hasVersion(known.message, version)) {
          return wireError('unknown-version', `${known.type} version ${version}`, 2)
        }
        const read = compile(known.message, version).decode(buffer, reader.position)
        if (!read.ok) return read
        if (read.position !== buffer.length) {
          return wireError('trailing-bytes', `trailing bytes after ${known.type}`, read.position)
        }
        // The value was decoded with the schema of this type, so the cast is safe.
        return {
          ok: true,
          value: { type: known.type, value: read.value } as FramedOf<T>,
          position: read.position,
        }
      }),
  }
}
