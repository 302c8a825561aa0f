/** Loads packages on first use, and synchronously: a top-level `await import()` would make `require` of Sluice fail. */
import { createRequire } from 'node:module'

const requireModule = createRequire(import.meta.url)
/** `require` has a cache too, but resolves the name first, and the codecs are loaded for every block. */
const loaded = new Map<string, unknown>()

function load<Module>(name: string): Module {
  if (!loaded.has(name)) loaded.set(name, requireModule(name))
  return loaded.get(name) as Module
}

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

export function loadSnappy(): typeof import('snappy') {
  return load('snappy')
}

export function loadLz4(): typeof import('lz4-napi') {
  return load('lz4-napi')
}

/** These two stay at version 2: version 3 is an ES module, which jest cannot load without flags. */
export function loadAsn1(): typeof import('@peculiar/asn1-schema') {
  return load('@peculiar/asn1-schema')
}

export function loadX509(): typeof import('@peculiar/asn1-x509') {
  return load('@peculiar/asn1-x509')
}
