/** The native checksum and codecs, which are loaded on first use. They are null where they do not load, and portable code takes over. */
import { optionalPackage } from '../common/packages.ts'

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
