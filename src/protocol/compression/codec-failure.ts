/** The ways in which decompression fails. */

export type CompressionFailure = 'corrupt' | 'too-large'

/** Thrown by the decoders that yield their output in chunks. */
export class CodecError extends Error {
  readonly failure: CompressionFailure

  constructor(failure: CompressionFailure) {
    super(`Decompression failed: ${failure}`)
    this.name = 'CodecError'
    this.failure = failure
  }
}

/** Runs a decoder that reports invalid or oversized input by throwing. */
export function catchCodecFailure(decode: () => Buffer): Buffer | CompressionFailure {
  try {
    return decode()
  } catch (error) {
    if (error instanceof CodecError) return error.failure
    // No `instanceof Error`: under jest, errors of built-in modules come from another realm.
    return (error as { code?: unknown }).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'corrupt'
  }
}
