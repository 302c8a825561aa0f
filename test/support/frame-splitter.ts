/** Splits a Kafka connection's bytes into frames. It shares no code with the product, whose framing the tests check. */

export const SIZE_BYTES = 4

export class FrameSplitter {
  readonly #frameBytesMax: number
  /** Joined only when a frame is complete. Joining them on arrival would take quadratic time. */
  #chunks: Buffer[] = []
  #missingBytes = SIZE_BYTES

  constructor(frameBytesMax = 2 ** 31) {
    this.#frameBytesMax = frameBytesMax
  }

  /** Returns the frames that `bytes` completes, each with its size prefix. The caller must not reuse `bytes`. */
  push(bytes: Buffer): Buffer[] {
    this.#chunks.push(bytes)
    this.#missingBytes -= bytes.length
    if (this.#missingBytes > 0) return []

    const frames: Buffer[] = []
    let rest = Buffer.concat(this.#chunks)
    for (;;) {
      const end = rest.length < SIZE_BYTES ? SIZE_BYTES : SIZE_BYTES + rest.readUInt32BE(0)
      if (end > this.#frameBytesMax) throw new Error(`The peer announced a frame of ${end} bytes`)
      if (end > rest.length) {
        this.#chunks = [rest]
        this.#missingBytes = end - rest.length
        return frames
      }
      frames.push(rest.subarray(0, end))
      rest = rest.subarray(end)
    }
  }
}
