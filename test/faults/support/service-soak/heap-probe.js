/** Preloaded with `--expose-gc`. On SIGUSR2, the process collects its garbage and prints its memory usage. */
import { isMainThread } from 'node:worker_threads'

if (isMainThread)
  process.on('SIGUSR2', async () => {
    await globalThis.gc({ type: 'major', execution: 'async' })
    // The second collection frees what the finalizers of the first have released.
    globalThis.gc()
    process.stdout.write(`memory ${JSON.stringify(process.memoryUsage())}\n`)
  })
