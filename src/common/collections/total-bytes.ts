/** The size of a list of buffers or file regions. */
export function totalBytes(parts: readonly { readonly length: number }[]): number {
  let sizeBytes = 0
  for (const part of parts) sizeBytes += part.length
  return sizeBytes
}
