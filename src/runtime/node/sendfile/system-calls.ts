/**
 * Linux system calls that Node.js lacks, through `node:ffi` or else the optional package `koffi`.
 *
 * Both load on first use. Pointers that the kernel returns travel as 64-bit integers.
 */
import { createRequire } from 'node:module'

type NativeType = 'i32' | 'i64' | 'pointer'
type NativeArgument = number | bigint | Buffer
type NativeFunction = (...values: NativeArgument[]) => number | bigint
/** Looks a function up in the C library. */
type Binder = (name: string, result: NativeType, parameters: readonly NativeType[]) => NativeFunction

interface NodeFfi {
  dlopen(library: string, signatures: object): { readonly functions: Record<string, NativeFunction> }
}

interface Koffi {
  load(library: string): { func(name: string, result: string, parameters: string[]): NativeFunction }
}

export interface SystemCalls {
  /** Whether the whole range is in the page cache. False if that is unknown. */
  isCached(file: number, position: number, length: number): boolean
  /** Returns the number of bytes that the socket took, which is 0 if it is full or the call failed. */
  sendfile(socket: number, file: number, position: number, length: number): number
}

/** The loader of musl resolves this name to itself. */
const C_LIBRARY = 'libc.so.6'
const KOFFI_TYPES: Record<NativeType, string> = { i32: 'int32_t', i64: 'int64_t', pointer: 'void *' }
/** `PROT_NONE` would do for Linux, but qemu 7 fails `mincore` on such a mapping. */
const PROT_READ = 1
const MAP_SHARED = 1
const MAP_FAILED = -1n

/** Loading it prints an ExperimentalWarning, on which an operator cannot act. A failure only costs speed. */
function requireFfi(): NodeFfi {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return createRequire(import.meta.url)('node:ffi')
  } finally {
    process.emitWarning = emitWarning
  }
}

export function bindByNode(): Binder {
  const ffi = requireFfi()
  return (name, result, parameters) =>
    ffi.dlopen(C_LIBRARY, { [name]: { arguments: parameters, return: result } }).functions[
      name
    ] as NativeFunction
}

export function bindByKoffi(): Binder {
  const koffi: Koffi = createRequire(import.meta.url)('koffi')
  const library = koffi.load(C_LIBRARY)
  return (name, result, parameters) =>
    library.func(
      name,
      KOFFI_TYPES[result],
      parameters.map((type) => KOFFI_TYPES[type]),
    )
}

function bindSystemCalls(bind: Binder): SystemCalls {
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

/** Returns null if no binder works here. The caller then copies through buffers. */
export function loadSystemCalls(
  binders: readonly (() => Binder)[] = [bindByNode, bindByKoffi],
): SystemCalls | null {
  // The signatures assume 64-bit sizes and little-endian integers.
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null
  for (const load of binders) {
    try {
      return bindSystemCalls(load())
    } catch {
      // The module is absent, or has no build for this platform.
    }
  }
  return null
}

let loaded: SystemCalls | null | undefined

export function systemCalls(): SystemCalls | null {
  if (loaded === undefined) loaded = loadSystemCalls()
  return loaded
}

export function lacksSendfile(): boolean {
  return process.platform === 'linux' && systemCalls() === null
}
