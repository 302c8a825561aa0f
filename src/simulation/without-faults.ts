/** Lets observers and faults use a disk whatever fault is active on it. */
import type { MemoryDisk } from '../runtime/memory/memory-disk.ts'

/** Runs `read` with disk faults suspended. */
export function withoutFaults<T>(disk: MemoryDisk, read: () => T): T {
  return withFault(disk, () => null, read)
}

/** Like `withoutFaults`, but reads return only synced data. */
export function readingSynced<T>(disk: MemoryDisk, read: () => T): T {
  return withFault(disk, (operation) => (operation === 'read' ? { kind: 'stale-read' } : null), read)
}

function withFault<T>(disk: MemoryDisk, wanted: MemoryDisk['fault'], read: () => T): T {
  const { fault } = disk
  disk.fault = wanted
  try {
    return read()
  } finally {
    disk.fault = fault
  }
}
