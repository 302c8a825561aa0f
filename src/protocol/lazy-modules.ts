/** Loads packages on first use, and synchronously: a top-level `await import()` would make `require` of Sluice fail. */
import { createRequire } from 'node:module'

const load = createRequire(import.meta.url)

/**
 * Null on a platform for which the package has no binary.
 *
 * The version is pinned: the x64 binary of 1.10.8 calls a function for every eight bytes, and is four times slower.
 */
export function loadNativeCrc32(): typeof import('@node-rs/crc32') | null {
  try {
    return load('@node-rs/crc32')
  } catch {
    return null
  }
}

/** The zstd codec for Node.js 20, whose `node:zlib` has none. */
export function loadZstdFallback(): typeof import('@toondepauw/node-zstd') {
  return load('@toondepauw/node-zstd')
}

export function loadRe2(): typeof import('re2js') {
  return load('re2js')
}
