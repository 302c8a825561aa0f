/** The ways in which compression and decompression fail. */

export type CompressionFailure = 'corrupt' | 'too-large'

/** A batch that is only too large must not be called corrupt, because other clients can read it. */
export function describeFailure(failure: CompressionFailure, sizeBytesMax: number): string {
  return failure === 'corrupt' ? 'corrupt' : `it decompresses to more than the limit of ${sizeBytesMax} bytes`
}

/** Thrown by the decoders that yield their output in chunks. */
export class CodecError extends Error {
  readonly failure: CompressionFailure

  constructor(failure: CompressionFailure) {
    super(`Decompression failed: ${failure}`)
    this.name = 'CodecError'
    this.failure = failure
  }
}

/** Runs one of our decoders. Only a `CodecError` is a verdict on the input, so other errors pass. */
export function catchCodecFailure(decode: () => Buffer): Buffer | CompressionFailure {
  try {
    return decode()
  } catch (error) {
    if (error instanceof CodecError) return error.failure
    throw error
  }
}

/** Runs a library's decoder, whose errors all mean invalid or oversized input. Load the library before the call. */
export function catchLibraryFailure(decode: () => Buffer): Buffer | CompressionFailure {
  try {
    return decode()
  } catch (error) {
    // No `instanceof Error`: under jest, errors of built-in modules come from another realm.
    return (error as { code?: unknown }).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'corrupt'
  }
}
