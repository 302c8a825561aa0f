/** Calls the C library of 64-bit Linux through `node:ffi`, for system calls that Node.js lacks. */
import { createRequire } from 'node:module'

type NativeType = 'i32' | 'i64' | 'pointer'
type NativeFunction = (...values: (number | bigint | Buffer)[]) => number | bigint

interface NodeFfi {
  dlopen(library: string, signatures: object): { readonly functions: Record<string, NativeFunction> }
}

/** The loader of musl resolves this name to itself. */
const C_LIBRARY = 'libc.so.6'

/** The callers' signatures and structures assume Linux, 64-bit sizes and little-endian integers. */
export function hasCLibrary(): boolean {
  return process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch)
}

/** Loading it prints an ExperimentalWarning, on which an operator cannot act. */
function requireFfi(): NodeFfi {
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    return createRequire(import.meta.url)('node:ffi')
  } finally {
    process.emitWarning = emitWarning
  }
}

/** Throws if the function is missing, or if a flag or the permission model has turned `node:ffi` off. */
export function bind(name: string, result: NativeType, parameters: readonly NativeType[]): NativeFunction {
  const { functions } = requireFfi().dlopen(C_LIBRARY, { [name]: { arguments: parameters, return: result } })
  return functions[name] as NativeFunction
}
