/**
 * Ends the process if it takes too much memory.
 *
 * V8's limit covers only the heap, and not bytes, large decoded strings or the stack of a regular expression. Another thread
 * must watch, because a filter does not yield while it allocates.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'

const INTERVAL_MS = 10

const WATCHER = `
  const { workerData: bytesMax } = require('node:worker_threads')
  const never = new Int32Array(new SharedArrayBuffer(4))
  while (process.memoryUsage.rss() <= bytesMax) Atomics.wait(never, 0, 0, ${INTERVAL_MS})
  process.kill(process.pid, 'SIGKILL')`

/** Resolves when the limit applies. */
export async function limitResidentMemory(bytesMax: number): Promise<void> {
  const watcher = new Worker(WATCHER, { eval: true, workerData: bytesMax })
  await once(watcher, 'online')
  watcher.unref()
}
