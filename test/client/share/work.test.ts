/** `client.work` in virtual time. */
import { expect, it } from 'vitest'
import { range, sorted } from '../processing/support.ts'
import { deliveries, QUEUE, startQueue } from './support.ts'

it('shares a partition among workers, each within its concurrency', async () => {
  const { newClient, sleep, until, settled, lag } = await startQueue({ records: 200 })
  const stop = new AbortController()
  const finished = []
  const workers = range(3).map(async () => {
    let [running, peak] = [0, 0]
    await newClient().work({ ...QUEUE, concurrency: 4, signal: stop.signal }, async ({ value }) => {
      peak = Math.max(peak, ++running)
      await sleep(50 + ((value * 7) % 23))
      running--
      finished.push(value)
    })
    return peak
  })
  await until(() => finished.length === 200)
  stop.abort()
  expect(await settled(Promise.all(workers))).toEqual([4, 4, 4])
  expect(sorted(finished)).toEqual(range(200))
  expect(await lag()).toBe(0)
})

it('retries after the delay up to the delivery limit, and honours explicit outcomes', async () => {
  const { cluster, client, lag } = await startQueue({ records: 4 })
  const [seen, errors, times] = [[], [], []]
  const options = {
    ...QUEUE,
    concurrency: 1,
    retryDelayMs: (count) => count * 1_000,
    onError: (error) => errors.push(error),
  }
  void client.work(options, (job) => {
    seen.push(job)
    if (job.value === 1) return job.reject()
    if (job.value === 2 && job.deliveryCount === 1) return job.release()
    if (job.value !== 0) return
    times.push(cluster.nowMs)
    throw new Error('always')
  })
  await cluster.advance('20s')
  expect(deliveries(seen)).toEqual(['0#1', '1#1', '2#1', '2#2', '3#1', '0#2', '0#3', '0#4', '0#5'])
  expect(times.slice(1).map((ms, index) => Math.floor((ms - times[index]) / 1_000))).toEqual([1, 2, 3, 4])
  expect(errors).toHaveLength(5)
  expect(await lag()).toBe(0)
})

it('renews the locks of running and prefetched jobs', async () => {
  const { client, sleep, until, configure } = await startQueue({ records: 2 })
  await configure({ 'share.record.lock.duration.ms': 15_000 })
  const outcomes = []
  void client.work({ ...QUEUE, concurrency: 1, prefetch: 1 }, async (job) => {
    await sleep(40_000)
    outcomes.push([job.deliveryCount, job.signal.aborted, await job.accept()])
  })
  await until(() => outcomes.length === 2)
  expect(outcomes).toEqual(Array(2).fill([1, false, true]))
})

it('releases a job after maxProcessingMs, and aborts its signal', async () => {
  const { client, until } = await startQueue({ records: 1 })
  const seen = []
  void client.work({ ...QUEUE, maxProcessingMs: 2_000 }, (job) => {
    if (seen.push(job) === 1) return new Promise((resolve) => job.signal.addEventListener('abort', resolve))
  })
  await until(() => seen.length === 2)
  expect(deliveries(seen)).toEqual(['0#1', '0#2'])
  expect(seen[0].signal.reason.message).toContain('maxProcessingMs')
})

it('drains the acquired jobs, and leaves the others their first delivery', async () => {
  const { client, newClient, sleep, until, settled } = await startQueue({ records: 20 })
  const started = []
  const done = client.work(
    { ...QUEUE, concurrency: 2, prefetch: 3 },
    (job) => started.push(job) && sleep(1_000),
  )
  await until(() => started.length > 0)
  await settled(Promise.all([client.close(), done]))
  expect(started).toHaveLength(5)
  const next = newClient()
  expect(await settled(next.admin.describeShareGroups(['g']))).toMatchObject([{ state: 'Empty' }])
  expect(deliveries(await settled(next.shareConsumer(QUEUE).poll()))).toEqual(
    range(15).map((n) => `${n + 5}#1`),
  )
})

it('releases a running job when the wait for the drain is aborted', async () => {
  const { client, newClient, until, settled } = await startQueue({ records: 1 })
  let running = null
  const done = client.work(QUEUE, (job) => new Promise(() => (running = job)))
  await until(() => running)
  await settled(Promise.all([client.close({ signal: AbortSignal.abort() }), done]))
  expect(running.signal.aborted).toBe(true)
  expect(deliveries(await settled(newClient().shareConsumer(QUEUE).poll({ timeoutMs: 5_000 })))).toEqual([
    '0#2',
  ])
})

it('finishes every job while brokers die', async () => {
  const { cluster, newClient, sleep, until, lag } = await startQueue({
    records: 150,
    partitions: 3,
    nodes: 3,
  })
  const finished = new Set()
  for (const _ of range(2))
    void newClient().work({ ...QUEUE, concurrency: 5 }, ({ value }) =>
      sleep(800).then(() => finished.add(value)),
    )
  for (const node of cluster.nodes) {
    await until(() => finished.size > node * 30)
    await cluster.kill(node)
    await cluster.advance('2s')
    await cluster.restart(node)
  }
  await until(() => finished.size === 150)
  await cluster.advance('2s')
  expect(await lag()).toBe(0)
})

it('stops with the error of onError, of a missing topic, or of a group of another type', async () => {
  const { client, settled } = await startQueue({ records: 1 })
  const fail = (error) => Promise.reject(error)
  const work = (options) => settled(client.work({ ...QUEUE, ...options }, () => fail(new Error('boom'))))
  await expect(work({ onError: fail })).rejects.toThrow('boom')
  await expect(work({ retryDelayMs: () => Number.NaN })).rejects.toThrow('retryDelayMs of work must return')
  await expect(work({ topics: ['missing'] })).rejects.toThrow('topic missing does not exist')
  await settled(client.admin.alterGroupOffsets('readers', [{ topic: 'input', partition: 0, offset: 0 }]))
  await expect(work({ groupId: 'readers' })).rejects.toThrow('use an id that no group of another type has')
  await expect(work({ topics: /input/ })).rejects.toThrow('topics of work must be a non-empty array')
  await expect(work({ attempts: 3 })).rejects.toThrow('use the group config share.delivery.count.limit')
})
