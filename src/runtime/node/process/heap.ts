/** Tunes V8's heap. Only for processes that Sluice starts, because the flags affect all code in a process. */
import { setFlagsFromString } from 'node:v8'

/**
 * Records outlive a minor collection while they wait for their acknowledgement. V8 would conclude that they are long-lived, and
 * allocate them in the old generation, where each one holds its key and value until a full collection.
 */
export function keepRecordsYoung(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}

/**
 * By default, V8 lets a small heap grow very little between full collections, and counts short-lived buffers as growth. A busy
 * broker would get a full collection every second.
 */
export function spaceOutFullCollections(): void {
  setFlagsFromString('--heap-growing-percent=100')
}
