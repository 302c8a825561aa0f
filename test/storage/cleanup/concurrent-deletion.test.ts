/** Segment files that are removed during a read, as happens with a short `file.delete.delay.ms`. */

import { expect, it } from 'vitest'
import { testBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const LARGE = { segmentBytes: 1_500_000, fileDeleteDelayMs: 0, retentionBytes: 0 }

/** Twenty 100 kB records from an earlier process, which are read asynchronously in chunks. */
async function largeLog(compacts: boolean): Promise<ManagedWorld> {
  const world = await ManagedWorld.started({ ...LARGE, compacts, minCleanableDirtyRatio: 0 })
  const log = world.create()
  for (let i = 0; i < 20; i++) {
    const records = [{ key: `key ${i}`, value: 'x'.repeat(100_000) }]
    log.append(testBatch({ records }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  }
  await world.stop()
  await world.start()
  world.log().setHighWatermark(20)
  // The reads outlast the syncs that precede a deletion.
  world.later = (callback, operation) => world.clock.schedule(operation === 'read' ? 10 : 1, callback)
  return world
}

it('a consumer gets OFFSET_OUT_OF_RANGE, and the directory stays online', async () => {
  const world = await largeLog(false)
  const log = world.log()
  const answers: number[] = []
  const options = {
    sizeBytesMax: 5_000_000,
    upperBoundOffset: 20,
    atLeastOneBatch: true,
    skipsEmptyBatches: false,
  }
  log.read(0, options, (outcome) => answers.push(outcome.ok ? 0 : outcome.errorCode))
  retain(world, log)
  world.settle()
  expect([answers, log.isOffline, log.logStartOffset]).toEqual([[1], false, 20])
})

it('a compaction aborts, and the directory stays online', async () => {
  const world = await largeLog(true)
  const log = world.log()
  const plan = log.cleanup.planCleaning(null)
  if (plan === null) return expect.unreachable()
  let isDone = false
  const cleaning = log.cleanup.clean(plan).finally(() => {
    isDone = true
  })
  // Its first read is now in flight.
  await new Promise(setImmediate)
  retain(world, log)
  for (let i = 0; !isDone && i < 1_000; i++) {
    world.clock.advance(1)
    await Promise.resolve()
  }
  expect([isDone, log.isOffline]).toEqual([true, false])
  expect((await cleaning)?.cleanedOffset).toBeNull()
})

it('a consumer at the end of a segment misses nothing when compaction merges it with the next', async () => {
  const world = new ManagedWorld({
    compacts: true,
    deletes: false,
    minCleanableDirtyRatio: 0,
    segmentBytes: 200,
  })
  await world.start()
  const clean = async (): Promise<void> => {
    const plan = world.log().cleanup.planCleaning(null)
    if (plan === null) throw new Error('there is nothing to clean')
    let isDone = false
    const cleaning = world
      .log()
      .cleanup.clean(plan)
      .finally(() => {
        isDone = true
      })
    while (!isDone) {
      world.clock.advance(1)
      await Promise.resolve()
    }
    expect((await cleaning)?.cleanedOffset).toBe(4)
  }
  const log = world.create()
  for (const key of ['x', 'a', 'a', 'y', 'z'])
    log.append(testBatch({ records: [{ key, value: 'v' }] }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  log.whenDurable(() => {})
  world.settle()
  log.setHighWatermark(5)
  await clean()
  expect(log.segmentCount).toBe(3)
  world.config = { ...world.config, segmentBytes: 10_000 }
  await world.stop()
  await world.start()
  world.log().setHighWatermark(5)
  const { later } = world
  let finishRead = (): void => {}
  world.later = (callback) => {
    finishRead = callback
    world.later = later
  }
  const found: number[] = []
  const options = { sizeBytesMax: 1, upperBoundOffset: 5, atLeastOneBatch: true, skipsEmptyBatches: true }
  world.log().read(1, options, (outcome) => {
    if (!outcome.ok) throw new Error(outcome.message)
    found.push(outcome.baseOffset)
    outcome.release()
  })
  await clean()
  expect(world.log().segmentCount).toBe(2)
  finishRead()
  world.settle()
  expect(found).toEqual([2])
})

it('compaction stops at shutdown, because another broker may take the directory', async () => {
  const world = await largeLog(true)
  const plan = world.log().cleanup.planCleaning(null)
  if (plan === null) return expect.unreachable()
  const cleaning = world.log().cleanup.clean(plan)
  let isStopped = false
  const stopped = world.manager.stop(5).finally(() => {
    isStopped = true
  })
  while (!isStopped) {
    world.clock.advance(1)
    await Promise.resolve()
  }
  await stopped
  const touched = new Set<string>()
  world.disk.fault = (operation, path) => {
    if (operation === 'rename' || operation === 'write') touched.add(`${operation} ${path}`)
    return null
  }
  for (let i = 0; i < 1_000; i++) {
    world.clock.advance(1)
    await Promise.resolve()
  }
  expect([...touched]).toEqual([])
  expect((await cleaning)?.cleanedOffset ?? null).toBeNull()
})
