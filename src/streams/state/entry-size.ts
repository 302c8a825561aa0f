/** How the write buffer and the caches count memory. */
import type { Bytes } from '../encoding/bytes.ts'

/** An estimate of what the engine adds to an entry: two string headers and a slot of a Map. */
const ENTRY_OVERHEAD_BYTES = 100

export function entrySizeOf(key: Bytes, value: Bytes | null): number {
  return ENTRY_OVERHEAD_BYTES + key.length + (value?.length ?? 0)
}
