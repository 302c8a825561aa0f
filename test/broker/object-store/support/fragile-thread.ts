/** A thread that responds with its id, or does what the call says. */
import { threadId } from 'node:worker_threads'
import { serveCalls } from '../../../../src/runtime/node/objects/thread.ts'

serveCalls(async (action) => {
  if (action === 'exit') process.exit(3)
  if (action === 'throw') throw new Error('a bug')
  return action === 'hang' ? new Promise(() => {}) : threadId
})
