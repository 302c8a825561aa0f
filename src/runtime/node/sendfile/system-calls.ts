/** The system calls of zero-copy fetches. They load on first use. Pointers that the kernel returns travel as 64-bit integers. */
import { describeLoadFailure } from '../../../common/packages.ts'
import { bind, hasCLibrary } from '../c-library.ts'

export interface SystemCalls {
  /** Whether the whole range is in the page cache. False if that is unknown. */
  isCached(file: number, position: number, length: number): boolean
  /** Returns the number of bytes that the socket took, which is 0 if it is full or the call failed. */
  sendfile(socket: number, file: number, position: number, length: number): number
}

/** `PROT_NONE` would do for Linux, but qemu 7 fails `mincore` on such a mapping. */
const PROT_READ = 1
const MAP_SHARED = 1
const MAP_FAILED = -1n

function bindSystemCalls(): SystemCalls {
  const mmap = bind('mmap', 'i64', ['i64', 'i64', 'i32', 'i32', 'i32', 'i64'])
  const mincore = bind('mincore', 'i32', ['i64', 'i64', 'pointer'])
  const munmap = bind('munmap', 'i32', ['i64', 'i64'])
  const sendfile = bind('sendfile', 'i64', ['i32', 'i32', 'pointer', 'i64'])
  const pageBytes = Number(bind('getpagesize', 'i32', [])())
  const sendPosition = Buffer.alloc(8)
  let residency = Buffer.alloc(0)

  return {
    isCached(file, position, length) {
      const start = position - (position % pageBytes)
      const pages = Math.ceil((position + length - start) / pageBytes)
      const mappedBytes = BigInt(pages * pageBytes)
      if (residency.length < pages) residency = Buffer.alloc(pages)

      // The mapping is never accessed, so it reads nothing and cannot fault.
      const address = BigInt(mmap(0n, mappedBytes, PROT_READ, MAP_SHARED, file, BigInt(start)))
      if (address === MAP_FAILED) return false
      const status = mincore(address, mappedBytes, residency)
      munmap(address, mappedBytes)
      // Only the lowest bit of each byte is defined.
      return status === 0 && residency.subarray(0, pages).every((page) => (page & 1) === 1)
    },

    sendfile(socket, file, position, length) {
      sendPosition.writeBigInt64LE(BigInt(position))
      return Math.max(0, Number(sendfile(socket, file, sendPosition, BigInt(length))))
    },
  }
}

let binding: { readonly calls: SystemCalls | null; readonly failure: string | null } | undefined

function load(): NonNullable<typeof binding> {
  if (!hasCLibrary()) return { calls: null, failure: null }
  try {
    return { calls: bindSystemCalls(), failure: null }
  } catch (error) {
    return { calls: null, failure: describeLoadFailure(error) }
  }
}

/** Null where they are unavailable. The caller then copies through buffers. */
export function systemCalls(): SystemCalls | null {
  binding ??= load()
  return binding.calls
}

export function findSendfileFailure(): string | null {
  binding ??= load()
  return binding.failure
}
