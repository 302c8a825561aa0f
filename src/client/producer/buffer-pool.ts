/** Reuses batch buffers. A new one costs page faults, and its garbage triggers full collections. */

const SIZE_BYTES_MIN = 1_024
const SIZE_BYTES_MAX = 1_024 * 1_024

export class BufferPool {
  /** By size, which is a power of two. */
  readonly #free = new Map<number, Buffer[]>()
  readonly #freeBytesMax: number
  #freeBytes = 0

  constructor(freeBytesMax: number) {
    this.#freeBytesMax = freeBytesMax
  }

  take(sizeBytesMin: number): Buffer {
    if (sizeBytesMin > SIZE_BYTES_MAX) return Buffer.allocUnsafeSlow(sizeBytesMin)
    const sizeBytes = Math.max(SIZE_BYTES_MIN, 1 << (32 - Math.clz32(sizeBytesMin - 1)))
    const buffer = this.#free.get(sizeBytes)?.pop()
    if (buffer === undefined) return Buffer.allocUnsafeSlow(sizeBytes)
    this.#freeBytes -= sizeBytes
    return buffer
  }

  /** No socket or codec may still be reading the buffer. */
  release(buffer: Buffer): void {
    if (buffer.length > SIZE_BYTES_MAX || this.#freeBytes + buffer.length > this.#freeBytesMax) return
    this.#freeBytes += buffer.length
    const free = this.#free.get(buffer.length)
    if (free === undefined) this.#free.set(buffer.length, [buffer])
    else free.push(buffer)
  }

  clear(): void {
    this.#free.clear()
    this.#freeBytes = 0
  }
}
