/**
 * A pool of read buffers in a few size classes.
 *
 * Reusing a buffer halves the cost of a large read. Buffers above the largest class are not pooled. Two
 * readers must never share a buffer, so a double release throws.
 */
import { limits } from '../runtime/limits.ts'

const KiB = 1024
const CLASSES: readonly number[] = [4 * KiB, 16 * KiB, 64 * KiB, 256 * KiB, 1024 * KiB]

export class BufferPool {
  readonly #free: Buffer[][] = CLASSES.map(() => [])
  /** Every tracked buffer. Adding to and deleting from a set on each use would allocate. */
  readonly #isLent = new Map<Buffer, boolean>()
  #freeBytes = 0
  #lentCount = 0

  /** Returns an uninitialized buffer of at least `sizeBytes`. */
  lend(sizeBytes: number): Buffer {
    const index = CLASSES.findIndex((size) => size >= sizeBytes)
    const buffer = this.#free[index]?.pop()
    if (buffer !== undefined) {
      this.#freeBytes -= buffer.length
      this.#isLent.set(buffer, true)
      this.#lentCount++
      return buffer
    }
    const fresh = Buffer.allocUnsafeSlow(CLASSES[index] ?? sizeBytes)
    this.#isLent.set(fresh, true)
    this.#lentCount++
    return fresh
  }

  takeBack(buffer: Buffer): void {
    if (this.#isLent.get(buffer) !== true) throw new Error('released a read buffer that is not in use')
    this.#lentCount--
    const index = CLASSES.indexOf(buffer.length)
    if (index < 0 || this.#freeBytes + buffer.length > limits.readPoolBytesMax) {
      this.#isLent.delete(buffer)
      return
    }
    this.#isLent.set(buffer, false)
    this.#freeBytes += buffer.length
    this.#free[index]?.push(buffer)
  }

  get lentCount(): number {
    return this.#lentCount
  }
}
