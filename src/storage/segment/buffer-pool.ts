/**
 * A pool of read buffers in a few size classes.
 *
 * Reusing a buffer halves the cost of a large read. Buffers above the largest class are not pooled. Two
 * readers must never share a buffer, so a double release throws.
 */
import { limits } from '../../runtime/limits.ts'

const KiB = 1024
const SIZE_CLASSES: readonly number[] = [4 * KiB, 16 * KiB, 64 * KiB, 256 * KiB, 1024 * KiB]

export class BufferPool {
  readonly #free: Buffer[][] = SIZE_CLASSES.map(() => [])
  /** Every tracked buffer. Adding to and deleting from a set on each use would allocate. */
  readonly #isInUse = new Map<Buffer, boolean>()
  #freeBytes = 0
  #inUseCount = 0

  /** Returns an uninitialized buffer of at least `sizeBytes`. */
  acquire(sizeBytes: number): Buffer {
    const index = SIZE_CLASSES.findIndex((size) => size >= sizeBytes)
    const buffer = this.#free[index]?.pop()
    if (buffer !== undefined) {
      this.#freeBytes -= buffer.length
      this.#isInUse.set(buffer, true)
      this.#inUseCount++
      return buffer
    }

    const fresh = Buffer.allocUnsafeSlow(SIZE_CLASSES[index] ?? sizeBytes)
    this.#isInUse.set(fresh, true)
    this.#inUseCount++
    return fresh
  }

  release(buffer: Buffer): void {
    if (this.#isInUse.get(buffer) !== true) throw new Error('released a read buffer that is not in use')
    this.#inUseCount--
    const index = SIZE_CLASSES.indexOf(buffer.length)
    if (index < 0 || this.#freeBytes + buffer.length > limits.readPoolBytesMax) {
      this.#isInUse.delete(buffer)
      return
    }
    this.#isInUse.set(buffer, false)
    this.#freeBytes += buffer.length
    this.#free[index]?.push(buffer)
  }

  get inUseCount(): number {
    return this.#inUseCount
  }
}
