/**
 * Ends the process if some work takes too much memory.
 *
 * V8's limit covers only the heap, and not bytes, large decoded strings or the stack of a regular expression. Another thread
 * must watch, because a filter does not yield while it allocates.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'

const INTERVAL_MS = 10
const IDLE = 0
const WORKING = 1

const WATCHER = `
  const { state, bytesMax } = require('node:worker_threads').workerData
  while (process.memoryUsage.rss() <= bytesMax) {
    Atomics.wait(state, 0, ${IDLE})
    Atomics.wait(state, 0, ${WORKING}, ${INTERVAL_MS})
  }
  process.kill(process.pid, 'SIGKILL')`

/** Resolves to a function that runs synchronous work under a limit on the resident memory of the whole process. */
export async function startMemoryGuard(bytesMax: number): Promise<<T>(work: () => T) => T> {
  const state = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  const watcher = new Worker(WATCHER, { eval: true, workerData: { state, bytesMax } })
  await once(watcher, 'online')
  watcher.unref()

  return (work) => {
    Atomics.store(state, 0, WORKING)
    Atomics.notify(state, 0)
    try {
      return work()
    } finally {
      Atomics.store(state, 0, IDLE)
    }
  }
}
