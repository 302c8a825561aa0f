/**
 * A pool of reference-counted buffers that sockets read into.
 *
 * A slab belongs to one connection. Each request that points into it, such as a Produce with a pending log
 * write, holds a reference. Reusing a slab too early would mix up the data of different clients, so a
 * reference counting error throws.
 */
import { limits } from '../../runtime/limits.ts'

export class Slab {
  readonly buffer: Buffer
  #references = 1
  readonly #pool: SlabPool

  constructor(buffer: Buffer, pool: SlabPool) {
    this.buffer = buffer
    this.#pool = pool
  }

  /** True while only the connection holds a reference. */
  get unshared(): boolean {
    return this.#references === 1
  }

  retain(): void {
    if (this.#references <= 0) throw new Error('Slab retained after its release')
    this.#references++
  }

  release(): void {
    if (this.#references <= 0) throw new Error('Slab released twice')
    this.#references--
    if (this.#references === 0) this.#pool.recycle(this.buffer)
  }
}

export class SlabPool {
  readonly #free = new Map<number, Buffer[]>()
  #freeBytes = 0
  #lentBytes = 0

  /** Returns a slab of at least `sizeBytesMin`, rounded up to a power of two. */
  lend(sizeBytesMin: number): Slab {
    const sizeBytes = 2 ** Math.ceil(Math.log2(Math.max(1_024, sizeBytesMin)))
    this.#lentBytes += sizeBytes
    const spare = this.#free.get(sizeBytes)?.pop()
    if (spare === undefined) return new Slab(Buffer.allocUnsafeSlow(sizeBytes), this)
    this.#freeBytes -= sizeBytes
    return new Slab(spare, this)
  }

  recycle(buffer: Buffer): void {
    this.#lentBytes -= buffer.length
    if (this.#freeBytes + buffer.length > limits.slabPoolBytesMax) return
    this.#freeBytes += buffer.length
    const list = this.#free.get(buffer.length)
    if (list === undefined) this.#free.set(buffer.length, [buffer])
    else list.push(buffer)
  }

  /** Total size of the slabs in use. */
  get lentBytes(): number {
    return this.#lentBytes
  }
}
