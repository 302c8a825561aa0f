/** The packages that are loaded on first use. The native ones are null where they do not load, and portable code takes over. */
import { optionalPackage, requirePackage } from '../common/packages.ts'

/** The version is pinned: the x64 binary of 1.10.8 calls a function for every eight bytes, and is four times slower. */
export function loadNativeCrc32(): typeof import('@node-rs/crc32') | null {
  return optionalPackage('@node-rs/crc32')
}

export function loadNativeSnappy(): typeof import('snappy') | null {
  return optionalPackage('snappy')
}

export function loadNativeLz4(): typeof import('lz4-napi') | null {
  return optionalPackage('lz4-napi')
}

export function loadRe2(): typeof import('re2js') {
  return requirePackage('re2js')
}

/** These two stay at version 2: version 3 is an ES module, which jest cannot load without flags. */
export function loadAsn1(): typeof import('@peculiar/asn1-schema') {
  return requirePackage('@peculiar/asn1-schema')
}

export function loadX509(): typeof import('@peculiar/asn1-x509') {
  return requirePackage('@peculiar/asn1-x509')
}
