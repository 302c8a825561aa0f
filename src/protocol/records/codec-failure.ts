/** The ways in which decompression fails. */

export type CompressionFailure = 'corrupt' | 'too-large'

/** Runs a native decoder, which reports invalid or oversized input by throwing. */
export function catchCodecFailure(decode: () => Buffer): Buffer | CompressionFailure {
  try {
    return decode()
  } catch (error) {
    // No `instanceof Error`: under jest, errors of built-in modules come from another realm.
    return (error as { code?: unknown }).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'corrupt'
  }
}
