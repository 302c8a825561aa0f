/** Stores and directories that last for one test. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { MemoryStore } from '../../../../src/runtime/objects/memory-store.ts'
import { SeededRandom } from '../../../../src/runtime/seeded-random.ts'
import { PooledBuffer } from '../../../../src/storage/object-store/block-pool.ts'
import { TierStore } from '../../../../src/storage/tiering/tier-store.ts'

export function scratchDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), 'sluice-store-'))
  onTestFinished(() => rmSync(path, { recursive: true }))
  return path
}

/** Its calls take no time. `borrowed` holds the pooled buffers that are in use, and a released one is overwritten at once. */
export function instantStore() {
  const clock = { schedule: (_, callback) => void queueMicrotask(callback) }
  const memory = new MemoryStore(clock, new SeededRandom(1))
  const store = new TierStore({ objects: memory.connect(clock), cipher: null })
  const borrowed = new Set<Buffer>()
  store.transfers.pool.acquire = (sizeBytes) => {
    const bytes = Buffer.alloc(sizeBytes, 0xee)
    borrowed.add(bytes)
    return new PooledBuffer(bytes, () => borrowed.delete(bytes.fill(0xee)))
  }
  return { memory, store, borrowed }
}
