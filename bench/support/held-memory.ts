/**
 * Touches memory and releases it just before a measurement.
 *
 * A hypervisor reclaims a guest's free memory. The first touch of such pages costs about 2 CPU seconds per
 * GB, ten times the cost of writing to the page cache, so a produce benchmark would measure the hypervisor. A
 * separate process holds the memory and releases it by exiting.
 */
import { freemem } from 'node:os'
import { launch } from '../../test/support/processes.ts'

const GIB = 1024 ** 3
const HELD_BYTES_MAX = 4 * GIB
const HOLD = `
const chunks = []
for (let left = Number(process.argv[1]); left > 0; left -= 1 << 28) chunks.push(Buffer.alloc(1 << 28, 1))
process.stdout.write('held')
process.stdin.resume().on('end', () => process.exit(0))
`

/** Touches a quarter of the free memory, at most `bytesMax`. Resolves with a function that releases it. */
export async function holdMemory(bytesMax = HELD_BYTES_MAX): Promise<() => Promise<void>> {
  const bytes = Math.min(bytesMax, Math.floor(freemem() / 4))
  const holder = launch([process.execPath, '-e', HOLD, String(bytes)])
  await holder.printed(/^held/)
  return async () => {
    holder.child.stdin.end()
    await holder.exited
  }
}
