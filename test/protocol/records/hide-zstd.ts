import zlib from 'node:zlib'

/** Removes zstd from `node:zlib`, as on Node.js 20. Returns the function that restores it. */
export function hideBuiltInZstd(): () => void {
  const hidden = Object.entries(Object.getOwnPropertyDescriptors(zlib)).filter(([name]) => /zstd/i.test(name))
  for (const [name] of hidden) Reflect.deleteProperty(zlib, name)
  return () => void Object.defineProperties(zlib, Object.fromEntries(hidden))
}
