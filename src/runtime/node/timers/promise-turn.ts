/**
 * Waits until all pending promise callbacks have run, without polling for I/O. For simulated worlds only.
 *
 * Node.js drains the microtask queue between two `setImmediate` callbacks, so they are queued in batches. A
 * full event loop turn per step would take a third of a simulation's time.
 */
const BATCH = 256

let queued = 0
let waiting: (() => void)[] = []

function turn(): void {
  queued--
  if (waiting.length === 0) return
  const woken = waiting
  waiting = []
  for (const wake of woken) wake()
}

export function promiseTurn(): Promise<void> {
  return new Promise((resolve) => {
    waiting.push(resolve)
    if (queued > 0) return
    for (; queued < BATCH; queued++) setImmediate(turn)
  })
}
