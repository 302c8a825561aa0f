import Module from 'node:module'

const NATIVE_PACKAGES = ['@node-rs/crc32', 'snappy', 'lz4-napi']

/** For the rest of the process. Call it before Sluice first uses them. What the caller has imported keeps working. */
export function hideNativePackages(): void {
  const load = Module._load
  Module._load = (name, ...rest) => {
    if (NATIVE_PACKAGES.includes(name))
      throw new Error('Cannot find native binding. Try again.', {
        cause: new Error('GLIBC_2.99 not found\nRequire stack:'),
      })
    return load(name, ...rest)
  }
}
