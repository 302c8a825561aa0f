/** Tunes V8's heap for a process that runs tasks. */
import { setFlagsFromString } from 'node:v8'

/**
 * Records outlive a minor collection while they wait for their acknowledgement. V8 would conclude that they are long-lived, and
 * allocate them in the old generation, where each one holds its key and value until a full collection.
 */
export function keepRecordsYoung(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}
