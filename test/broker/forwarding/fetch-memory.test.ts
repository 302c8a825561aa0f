/** A gateway requests from a leader only what it has memory for. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { RemotePartition } from '../../../src/broker/forwarding/remote-partition.ts'
import { FrameReceiver } from '../../../src/broker/network/frame-receiver.ts'
import { SlabPool } from '../../../src/broker/network/slab-pool.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { OversizedBatches } from '../../../src/storage/log/read/oversized-batches.ts'
import { forwardingCluster } from './support.ts'

const LARGE = '<large>'.padEnd(200_000)
/** Below the size of the large batch, which then needs the memory for oversized batches. */
const FETCH = { maxBytes: 100_000 }

function spyOn(prototype, method: string) {
  const spy = vi.spyOn(prototype, method)
  onTestFinished(() => spy.mockRestore())
  return spy
}

/** Node 4 has no replica. The consumer waits there at the end of all partitions. */
async function waitingConsumer(request = {}) {
  const cluster = await forwardingCluster({ extraBrokers: 1 })
  const responses = spyOn(RemotePartition.prototype, 'onResponse')
  const polling = cluster.connect(4).poll({ 0: 0, 1: 0, 2: 0 }, request)
  await cluster.simulation.pass(100)
  responses.mockClear()
  const receivedKiB = () =>
    responses.mock.calls.map(([{ records }]) => Math.floor((records?.length ?? 0) / 1_024))
  return { ...cluster, polling, receivedKiB }
}

it('gets a small batch with the poll that was waiting', async () => {
  const { connect, run, polling, receivedKiB } = await waitingConsumer()
  await run(connect(1).send('<small>'.padEnd(10_240)))
  expect(await run(polling)).toEqual({ 0: ['small'], 1: [], 2: [] })
  expect(receivedKiB()).toEqual([10])
})

it.each([{}, FETCH])(
  'gets only the size of a large batch with that poll, and then reads it at once: %j',
  async (request) => {
    const { connect, run, timed, polling, receivedKiB } = await waitingConsumer(request)
    await run(connect(1).send(LARGE))
    const { result, ms } = await timed(polling)
    expect({ result, isPrompt: ms < 20, receivedKiB: receivedKiB() }).toEqual({
      result: { 0: ['large'], 1: [], 2: [] },
      isPrompt: true,
      receivedKiB: [0, 195],
    })
  },
)

it('requests nothing while other consumers hold the memory, and reads as soon as they free it', async () => {
  const { connect, run, timed, simulation, polling, receivedKiB } = await waitingConsumer(FETCH)
  const { claim } = OversizedBatches.prototype
  const held = []
  const claims = spyOn(OversizedBatches.prototype, 'claim').mockImplementation(function (consumer) {
    claims.mockRestore()
    for (let sizeBytes = limits.oversizedBatchesBytesMax; sizeBytes > 1_000; sizeBytes /= 2) {
      held.push(claim.call(this, consumer))
      held.at(-1).admitsOversized(sizeBytes)
    }
    return claim.call(this, consumer)
  })
  await run(connect(1).send(LARGE))
  await simulation.pass(500)
  expect(receivedKiB()).toEqual([0])

  for (const one of held) one.release()
  const { result, ms } = await timed(polling)
  expect({ result, isPrompt: ms < 20 }).toEqual({ result: { 0: ['large'], 1: [], 2: [] }, isPrompt: true })
})

it("returns a large response's slab to the pool", () => {
  const pool = new SlabPool()
  const sizes = []
  const receiver = new FrameReceiver(pool, { frame: ({ length }) => sizes.push(length) }, () => 2 ** 30)
  receiver.returnsLargeSlabs = true
  const frame = Buffer.alloc(900_004)
  frame.writeInt32BE(900_000)
  for (let at = 0; at < frame.length;) {
    const count = frame.copy(receiver.nextBuffer(), 0, at)
    receiver.received(count)
    at += count
  }
  expect({ sizes, lentBytes: pool.lentBytes }).toEqual({
    sizes: [900_000],
    lentBytes: limits.receiveSlabBytes,
  })
})
