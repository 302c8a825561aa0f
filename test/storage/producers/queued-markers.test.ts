/** A follower with a slow disk learns the high watermark of a transaction marker before it has written that marker. */
import { expect, it } from 'vitest'
import { markerBatch, testBatch } from '../support/batches.ts'
import { clean, settle } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const producer = { producerId: 1n, producerEpoch: 0 }

/** Offset 0 is committed. Offset 1 has the same key, and its abort marker at offset 2 waits for the disk. */
async function followerWithQueuedAbort() {
  const world = await ManagedWorld.started({ compacts: true, deletes: false, minCleanableDirtyRatio: 0 })
  const log = world.create()
  const replicate = (batch) => {
    batch.writeBigInt64BE(BigInt(log.logEndOffset), 0)
    batch.writeInt32BE(0, 12)
    expect(log.append(batch, { origin: 'replica', leaderEpoch: 0, nowMs: 1 }).ok).toBe(true)
  }
  replicate(testBatch({ records: [{ key: 'k', value: 'committed' }] }))
  replicate(
    testBatch({ ...producer, baseSequence: 0, attributes: 0x10, records: [{ key: 'k', value: 'aborted' }] }),
  )
  log.roll(world.clock.nowMs)
  settle(world, log)

  // Only a disk that was slow before gets small writes through the thread pool.
  log.state.environment.writeLatency.onAsyncWrite(world.clock.monotonicMs() - 10_000)
  const { later } = world
  const held = []
  world.later = (callback) => held.push(callback)
  replicate(markerBatch({ ...producer, commits: false }))
  world.settle()
  world.later = later
  log.setHighWatermark(3)
  expect([log.writtenOffset, log.highWatermark]).toEqual([2, 3])

  function finishWrite() {
    for (const callback of held) callback()
    world.settle()
  }
  return { world, log, finishWrite }
}

it('holds the last stable offset until readers can find the abort in the index', async () => {
  const { log, finishWrite } = await followerWithQueuedAbort()
  expect([log.lastStableOffset, log.abortedTransactions(0, 2)]).toEqual([1, []])

  finishWrite()
  expect([log.lastStableOffset, log.abortedTransactions(0, 2)]).toEqual([
    3,
    [{ producerId: 1n, firstOffset: 1 }],
  ])
})

it('does not let the aborted record supersede the committed one', async () => {
  const { world, log, finishWrite } = await followerWithQueuedAbort()
  const values = () => ['committed', 'aborted'].filter((value) => world.read(log, 0).includes(value))
  expect(await clean(world, log)).not.toBeNull()
  expect(values()).toEqual(['committed', 'aborted'])

  finishWrite()
  await clean(world, log)
  expect(values()).toEqual(['committed'])
})
