/** Confluent's wire format: a magic byte, the schema's id or guid, and the payload. */
import { SerdeError } from './schema.ts'

const MAGIC_ID = 0
const MAGIC_GUID = 1
const ID_FRAME_BYTES = 5
const GUID_FRAME_BYTES = 17

export interface Frame {
  /** A string is a guid. */
  readonly id: number | string
  /** What a `Codec` decodes. */
  readonly payload: Buffer
}

/** Prefixes the payload with Confluent's magic byte and the schema id. */
export function writeFrame(id: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(ID_FRAME_BYTES + payload.length)
  bytes[0] = MAGIC_ID
  bytes.writeInt32BE(id, 1)
  bytes.set(payload, ID_FRAME_BYTES)
  return bytes
}

/** Whether the bytes could be a frame. Other data can look like one. */
export function isFramed(bytes: Buffer): boolean {
  return (
    (bytes[0] === MAGIC_ID && bytes.length >= ID_FRAME_BYTES) ||
    (bytes[0] === MAGIC_GUID && bytes.length >= GUID_FRAME_BYTES)
  )
}

/** Splits bytes into the schema's id or guid and the payload, which is not copied. Throws a `SerdeError` if they have no frame. */
export function readFrame(bytes: Buffer): Frame {
  if (!isFramed(bytes))
    throw new SerdeError(
      'The data does not start with a magic byte and a schema id, so no registry serializer wrote it',
    )
  if (bytes[0] === MAGIC_ID) return { id: bytes.readInt32BE(1), payload: bytes.subarray(ID_FRAME_BYTES) }
  const guid = bytes.toString('hex', 1, GUID_FRAME_BYTES).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  return { id: guid, payload: bytes.subarray(GUID_FRAME_BYTES) }
}
