/** Instances in the worker threads of one process share the tasks, the RocksDB binding and `stateDir`. */
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { expect, it, onTestFinished } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { startCluster } from '../../src/embedded/testing.ts'
import { testDirectory } from '../support/test-directory.ts'
import { expectedOf, followOutputs, inputOf, TOPICS } from './faults/workload.ts'

const POLL = { timeout: 40_000 }

function startThread(workerData) {
  const worker = new Worker(join(import.meta.dirname, 'faults/instance.ts'), { workerData, execArgv: [] })
  const exited = once(worker, 'exit')
  onTestFinished(() => worker.terminate())
  const thread = {
    activeCount: 0,
    stop() {
      worker.postMessage('stop')
      return exited
    },
  }
  worker.on('message', ({ type, active }) => {
    if (type === 'assigned') thread.activeCount = active.length
  })
  return thread
}

it('shares tasks between threads, and goes on when one of them ends', async () => {
  const directory = testDirectory()
  await using cluster = await startCluster({ topics: TOPICS })
  const { bootstrap } = cluster
  await using client = new Client({ bootstrap })
  const options = { applicationId: 'app', client: { bootstrap }, stateDir: directory }
  const [first, second] = [startThread(options), startThread(options)]
  const input = inputOf(200, (limit) => randomInt(limit))
  const producer = client.producer()
  const send = (records) => Promise.all(records.map(({ to, ...record }) => producer.send(to, record)))
  const results = followOutputs(client)
  await expect.poll(() => Math.min(first.activeCount, second.activeCount), POLL).toBeGreaterThan(0)
  expect(readdirSync(join(directory, 'app'))).toEqual(['0', '1'])

  await send(input.slice(0, 100))
  await expect.poll(() => results().counts, POLL).toEqual((await expectedOf(input.slice(0, 100))).counts)
  expect(await first.stop()).toEqual([0])
  await send(input.slice(100))
  await expect.poll(results, POLL).toEqual(await expectedOf(input))
  expect(await second.stop()).toEqual([0])
})
