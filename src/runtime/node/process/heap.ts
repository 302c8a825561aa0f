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
 * V8 starts a full collection when its heap's headroom, less the buffers allocated since the last one, is smaller than the
 * young generation. By default, a broker's small heap gets so little headroom that this happens every second under load.
 */
export function spaceOutFullCollections(): void {
  setFlagsFromString('--heap-growing-percent=100')
}
