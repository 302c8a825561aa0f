/**
 * Decoding errors, as values.
 *
 * Decoders never throw. Internally, a `WireFault` unwinds to the entry point, which returns its `WireError`.
 * `message` is for logs, and `reason` is for code.
 */
export type WireErrorReason =
  | 'truncated'
  | 'length'
  | 'count'
  | 'null'
  | 'varint'
  | 'tag'
  | 'limit'
  | 'marker'
  | 'crc'
  | 'magic'
  | 'records'
  | 'compression'
  | 'unknown-api'
  | 'unknown-version'
  | 'unknown-type'
  | 'trailing-bytes'
  | 'json'

export interface WireError {
  readonly reason: WireErrorReason
  readonly message: string
  /** The byte position at which decoding stopped. */
  readonly position: number
}

/** The decoded value and its end position, or an error. */
export type Decoded<T> =
  | { readonly ok: true; readonly value: T; readonly position: number }
  | { readonly ok: false; readonly error: WireError }

/** Unwinds a decoder. It is not an `Error`, so that malformed frames cannot force costly stack traces. */
export class WireFault {
  readonly error: WireError
  constructor(reason: WireErrorReason, message: string, position: number) {
    this.error = { reason, message, position }
  }
}

/** Creates a failed result without throwing. */
export function wireError(reason: WireErrorReason, message: string, position = 0): Decoded<never> {
  return { ok: false, error: { reason, message, position } }
}

/** Turns a `WireFault` into a failed result. Any other exception is a bug and propagates. */
export function catchWireFault<T>(decode: () => Decoded<T>): Decoded<T> {
  try {
    return decode()
  } catch (fault) {
    if (fault instanceof WireFault) return { ok: false, error: fault.error }
    throw fault
  }
}

/** The value cannot be encoded in the requested version, which indicates a bug in the caller. */
export class EncodeError extends Error {
  override readonly name = 'EncodeError'
}
