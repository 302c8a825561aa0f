/** Reads from a descriptor that was opened with `O_DIRECT`, which needs an aligned position, length and address. */
import fs from 'node:fs'

/** TypeScript has this type only in its libraries for browsers. */
declare const WebAssembly: {
  Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
}

type Done = (error: unknown, bytesRead: number) => void

/** A multiple of every common logical block size. */
const ALIGNMENT_BYTES = 4_096
/** Pages of 64 KiB. An unaligned chunk of the scrub fits. */
const BUFFER_PAGES = 5

const idleBuffers: Buffer[] = []

/** Node.js cannot align an allocation, but a WebAssembly memory starts at a page. Null if there is no address space for one. */
function acquireBuffer(): Buffer | null {
  try {
    return (
      idleBuffers.pop() ??
      Buffer.from(new WebAssembly.Memory({ initial: BUFFER_PAGES, maximum: BUFFER_PAGES }).buffer)
    )
  } catch {
    return null
  }
}

/** Fills `target`, unless the file ends first. Without an aligned buffer, the kernel fails the read with EINVAL. */
export function readDirect(descriptor: number, target: Buffer, position: number, done: Done): void {
  const aligned = acquireBuffer()
  const buffer = aligned ?? Buffer.alloc(ALIGNMENT_BYTES)
  const finish: Done = (error, bytesRead) => {
    if (aligned !== null) idleBuffers.push(aligned)
    done(error, bytesRead)
  }

  const step = (total: number): void => {
    const skipped = (position + total) % ALIGNMENT_BYTES
    const blocks = Math.ceil((skipped + target.length - total) / ALIGNMENT_BYTES)
    const length = Math.min(buffer.length, blocks * ALIGNMENT_BYTES)
    fs.read(descriptor, buffer, 0, length, position + total - skipped, (error, got) => {
      if (error !== null) return finish(error, total)
      const copied = buffer.copy(target, total, skipped, Math.max(skipped, got))
      if (copied === 0 || total + copied === target.length) finish(null, total + copied)
      else step(total + copied)
    })
  }
  step(0)
}
