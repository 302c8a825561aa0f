import { expect, it } from 'vitest'
import { markerBatch, testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'

it('a truncated abort hides nothing after a clean shutdown and a power loss', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const transact = (producerEpoch: number, commits: boolean): void => {
    const producer = { producerId: 7n, producerEpoch }
    const options = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
    world.log().append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), options)
    world.log().append(markerBatch({ ...producer, commits }), options)
    world.log().whenDurable(() => {})
    world.settle()
  }
  // The max timestamp comes first, so the other indexes do not change again and need no sync.
  world.create().append(testBatch({ baseTimestamp: 5_000 }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  await world.stop()
  await world.start()
  transact(0, false)
  await world.checkpoint()
  world.log().truncateTo(1, () => {})
  world.settle()
  transact(1, true)
  await world.stop()
  world.disk.crash(() => 0)
  await world.start()
  expect([world.log().logEndOffset, world.log().abortedTransactions(0, 3)]).toEqual([3, []])
})

it('a truncation that cannot replay the producer state marks the log as corrupt', async () => {
  const world = await ManagedWorld.started({ segmentBytes: 3 * 90 })
  const log = world.create()
  const batch = (baseSequence: number) => testBatch({ producerId: 7n, producerEpoch: 0, baseSequence })
  for (let i = 0; i < 5; i++) log.append(batch(i), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  // The length of the second batch.
  world.disk.corrupt('/data/t-0/00000000000000000000.log', batch(0).length + 8, Buffer.alloc(4))
  for (const { name } of world.disk.list('/data/t-0'))
    if (name.endsWith('.snapshot')) world.disk.remove(`/data/t-0/${name}`)
  // Committed batches have no undo records.
  log.setHighWatermark(5)
  log.truncateTo(4, () => {})
  world.settle()
  expect([log.corruption?.offset, log.logEndOffset]).toEqual([1, 4])
  log.truncateTo(1, () => {})
  world.settle()
  expect([log.corruption, log.logEndOffset]).toEqual([null, 1])
  const next = log.append(batch(1), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  expect(next).toMatchObject({ ok: true, baseOffset: 1, duplicate: false })
})

it('a truncated abort is not reported from a partial index write on a full disk', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false })
  const log = world.create()
  const transact = (producerEpoch: number, commits: boolean): void => {
    const producer = { producerId: 7n, producerEpoch }
    const own = { origin: 'coordinator', leaderEpoch: producerEpoch, nowMs: 0 } as const
    log.append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), own)
    log.append(markerBatch({ ...producer, commits }), own)
    log.whenDurable(() => {})
    world.settle()
  }
  // First there is no space, then space for one of the two entries.
  for (const writtenBytes of [0, 40]) {
    world.disk.fault = (operation, path) =>
      operation === 'write' && path.endsWith('.txnindex')
        ? { kind: 'short-write', code: 'ENOSPC', writtenBytes }
        : null
    transact(0, false)
  }
  world.disk.fault = () => null
  log.truncateTo(0, () => {})
  world.settle()
  transact(1, true)
  await world.stop()
  expect((await world.start()).wasClean).toBe(true)
  expect(world.log().abortedTransactions(0, 2)).toEqual([])
})

it('a truncation discards a snapshot that was waiting for disk space', async () => {
  const world = await ManagedWorld.started()
  const append = (batch: Buffer): void => {
    world.append(batch)
    world.log().requestDurable()
    world.settle()
  }
  world.create()
  for (const baseSequence of [0, 1]) append(testBatch({ producerId: 9n, producerEpoch: 0, baseSequence }))
  world.disk.fault = (_operation, path) => (path.endsWith('.snapshot') ? 'ENOSPC' : null)
  world.log().roll(world.clock.nowMs)
  world.disk.fault = () => null
  world.log().truncateTo(1, () => {})
  world.settle()
  append(testBatch())
  await world.stop()
  await world.start()
  expect(world.log().logEndOffset).toBe(2)
  expect(world.log().activeProducers()).toMatchObject([{ producerId: 9n, lastSequence: 0 }])
})

it('a shutdown during a truncation does not snapshot the truncated producers', async () => {
  const world = await ManagedWorld.started()
  const append = (baseSequence: number) =>
    world.append(testBatch({ producerId: 9n, producerEpoch: 0, baseSequence }))
  world.create()
  append(0)
  world.log().roll(world.clock.nowMs)
  for (let i = 1; i < 5; i++) append(i)
  world.log().whenDurable(() => {})
  world.settle()
  // The records are removed, but the producer's earlier batches cannot be read yet.
  world.disk.fault = (operation, path) =>
    operation === 'open' && path.endsWith('1.snapshot') ? 'EMFILE' : null
  world.log().truncateTo(2, () => {})
  while (world.log().logEndOffset > 2) world.clock.advance(1)
  await world.stop()
  world.disk.fault = () => null
  await world.start()
  expect(append(2)).toMatchObject({ ok: true, duplicate: false, baseOffset: 2 })
})

it.each([5, 300])(
  'truncates uncommitted batches from a log of %d batches without reading the rest',
  async (batches) => {
    const world = await ManagedWorld.started()
    const log = world.create()
    const append = (baseSequence: number) =>
      world.append(
        testBatch({
          producerId: 9n,
          producerEpoch: 0,
          baseSequence,
          records: [{ value: 'x'.repeat(20_000) }],
        }),
      )
    for (let i = 0; i < batches; i++) append(i)
    log.setHighWatermark(batches - 2)
    let reads = 0
    world.disk.fault = (operation, path) => {
      if (operation === 'read' && path.endsWith('.log')) reads++
      return null
    }
    log.truncateTo(batches - 1, () => {})
    world.settle()
    // One read finds the start of the last batch, and one the end of the batch before it.
    expect(reads).toBeLessThanOrEqual(2)
    expect(append(batches - 1)).toMatchObject({ ok: true, duplicate: false, baseOffset: batches - 1 })
    expect(append(batches - 2)).toMatchObject({ ok: true, duplicate: true, baseOffset: batches - 2 })
  },
)
