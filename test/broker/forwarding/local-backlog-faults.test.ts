/** A consumer does not notice a fault of its gateway's replica. Node 2 leads the partition, and node 1 is the gateway. */
import { expect, it, vi } from 'vitest'
import { FORWARDED_READ_WAIT_MS } from '../../../src/broker/forwarding/leader-fetch.ts'
import { RemotePartition } from '../../../src/broker/forwarding/remote-partition.ts'
import { OversizedBatches } from '../../../src/storage/log/read/oversized-batches.ts'
import { BufferPool } from '../../../src/storage/segment/buffer-pool.ts'
import { forwardingCluster, TOPIC, TUNNEL_CLIENT_ID } from './support.ts'

const SEGMENT = `/data/${TOPIC}-0/${'0'.repeat(20)}.log`
const VALUE_BYTES = 10_000
/** Two records fit. */
const LIMITS = { maxBytes: 25_000, maxWaitMs: 100 }

/** The log has the records `a` to `h`. The gateway has restarted, so it reads them in the thread pool. */
async function coldCluster() {
  const cluster = await forwardingCluster({ replicas: [[2, 3, 1]] })
  const { connect, run, simulation, until, partitions } = cluster
  const write = (value: string) => run(connect(2).send(`<${value}>`.padEnd(VALUE_BYTES)))
  for (const value of 'abcdefgh') await write(value)
  await simulation.pass(1_000)
  await run(Promise.resolve(simulation.node(1).stop()))
  await simulation.start()
  await until('node 1 is in the ISR', 20_000, () => partitions(TOPIC)[0].isr.includes(1))
  await simulation.pass(3_000)

  const consumer = connect(1, TUNNEL_CLIENT_ID)
  const poll = async (offset: number, request = {}) =>
    (await run(consumer.poll({ 0: offset }, { ...LIMITS, ...request })))[0]
  /** Gives up after ten fetches. */
  async function readAll() {
    const values: string[] = []
    for (let count = 0; count < 10 && values.length < 8; count++) values.push(...(await poll(values.length)))
    return values.join('')
  }
  return { ...cluster, consumer, gateway: simulation.node(1), write, poll, readAll }
}

it('reads the leader while a read of its own disk hangs, and its own replica afterwards', async () => {
  const { gateway, readAll, poll, simulation } = await coldCluster()
  using acquire = vi.spyOn(BufferPool.prototype, 'acquire')
  gateway.hangDisk(['read'])
  const startMs = simulation.queue.nowMs
  expect(await readAll()).toBe('abcdefgh')
  expect(simulation.queue.nowMs - startMs).toBeLessThan(2 * FORWARDED_READ_WAIT_MS)

  gateway.resumeDisk()
  await simulation.pass(100)
  expect(new Set(acquire.mock.contexts.map(({ inUseCount }) => inUseCount))).toEqual(new Set([0]))
  simulation.links.cut('node-2', 'node-1')
  expect(await poll(0)).toEqual(['a', 'b'])
})

it('claims no memory for a late read of a batch above the limit', async () => {
  const { gateway, poll, simulation } = await coldCluster()
  using claim = vi.spyOn(OversizedBatches.prototype, 'claim')
  gateway.hangDisk(['read'])
  expect(await poll(0, { maxBytes: 500 })).toEqual(['a'])
  claim.mockClear()
  gateway.resumeDisk()
  await simulation.pass(100)
  expect(claim).not.toHaveBeenCalled()
})

it.each([0, 1, 2])('reads batch %i from the leader if its own copy is corrupt', async (index) => {
  const { gateway, readAll } = await coldCluster()
  gateway.disk.flipBit(SEGMENT, index * VALUE_BYTES + 5_000, 0)
  expect(await readAll()).toBe('abcdefgh')
})

it('frees the memory of a read whose consumer has disconnected', async () => {
  const { gateway, consumer, simulation, run } = await coldCluster()
  using acquire = vi.spyOn(BufferPool.prototype, 'acquire')
  gateway.hangDisk(['read'])
  const polling = consumer.poll({ 0: 0 }, LIMITS).catch(String)
  await simulation.pass(100)
  consumer.disconnect()
  await run(polling)
  await simulation.pass(100)
  gateway.resumeDisk()
  await simulation.pass(100)
  expect(new Set(acquire.mock.contexts.map(({ inUseCount }) => inUseCount))).toEqual(new Set([0]))
})

it('reads on while its replica is reassigned away', async () => {
  const { gateway, consumer, admin, run, simulation, poll } = await coldCluster()
  gateway.hangDisk(['read'])
  const polling = consumer.poll({ 0: 0 }, LIMITS)
  await run(admin.alterReassignments([{ topic: TOPIC, partition: 0, replicas: [2, 3] }]))
  await simulation.pass(300)
  gateway.resumeDisk()
  expect(await run(polling)).toEqual({ 0: ['a', 'b'] })
  expect(await poll(2)).toEqual(['c', 'd'])
})

it('serves no record of a deleted topic with the same name', async () => {
  const { admin, run, createTopic, write, poll, simulation } = await coldCluster()
  expect(await poll(0)).toEqual(['a', 'b'])
  await run(admin.deleteTopics([TOPIC]))
  await createTopic()
  await simulation.pass(500)
  for (const value of 'stuvwxyz') await write(value)
  expect(await poll(2)).toEqual(['u', 'v'])
})

it('returns a batch above the limit, and waits no longer than a leader for more than the limit', async () => {
  const { poll, consumer, timed } = await coldCluster()
  expect(await poll(0, { maxBytes: 500 })).toEqual(['a'])
  const { result, ms } = await timed(consumer.poll({ 0: 1 }, { ...LIMITS, minBytes: 1_000_000 }))
  expect(result).toEqual({ 0: ['b', 'c'] })
  expect(ms).toBeLessThan(2 * LIMITS.maxWaitMs)
})

it('reads the leader if a read of its own disk fails', async () => {
  const { gateway, readAll } = await coldCluster()
  gateway.disk.fault = (operation, path) => (operation === 'read' && path === SEGMENT ? 'EIO' : null)
  expect(await readAll()).toBe('abcdefgh')
})

it('lists interleaved aborted transactions as the leader does', async () => {
  const { connect, run, simulation, transactional } = await forwardingCluster({ replicas: [[2, 3, 1]] })
  const producers = []
  for (const id of ['one', 'two', 'three'])
    producers.push({ ...(await transactional(id)), sequence: 0, isOpen: false })
  const writer = connect(2)
  // A digit is a write of that producer. A small letter aborts its transaction, and a capital commits it.
  for (const step of '012210b1202aC2101cB0a1221bc012') {
    const producer = producers[/\d/.test(step) ? Number(step) : 'abc'.indexOf(step.toLowerCase())]
    if (/\d/.test(step)) {
      if (!producer.isOpen) expect(await run(producer.begin())).toBe('NONE')
      await run(writer.send('x'.repeat(3_000), { ...producer.batch, baseSequence: producer.sequence++ }))
    } else expect(await run(producer.end(step < 'a'))).toBe('NONE')
    producer.isOpen = /\d/.test(step)
    await simulation.pass(100)
  }
  await simulation.pass(1_000)

  using onReadLocally = vi.spyOn(RemotePartition.prototype, 'onReadLocally')
  const gateway = connect(1)
  for (let offset = 0; offset <= 30; offset++) {
    const request = { isolationLevel: 1, maxBytes: 14_000, maxWaitMs: 0 }
    for (const connection of [gateway, writer]) await run(connection.poll({ 0: offset }, request))
    expect(gateway.lastFetch.responses, `offset ${offset}`).toEqual(writer.lastFetch.responses)
  }
  expect(onReadLocally.mock.calls.length).toBeGreaterThan(15)
})
