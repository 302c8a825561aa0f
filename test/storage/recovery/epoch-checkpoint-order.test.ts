/** Power cuts and kills alone must never make an intact log look corrupt or lost. */
import { expect, it } from 'vitest'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { corruptOffsets, TestWorld, withoutTailMark } from '../support/world.ts'

const replicated = (leaderEpoch: number) => ({ origin: 'replica', leaderEpoch, nowMs: 0 }) as const

async function cutDuringTruncation(epochs: number[], prepare = (log) => log) {
  const world = await ManagedWorld.started()
  const log = prepare(world.create())
  for (const [baseOffset, leaderEpoch] of epochs.entries())
    log.append(sizedBatch(300, { leaderEpoch, baseOffset }), replicated(leaderEpoch))
  log.requestDurable()
  world.settle()
  await world.checkpoint()

  // The segment's sync is the slower of the two that the truncation starts.
  log.state.segments.active.log.sync = () => {}
  log.truncateTo(2, () => {})
  world.settle()
  world.kill(() => 0)
  await world.start()
  return { corrupt: corruptOffsets(world.log()), unusable: world.log().corruption?.reason ?? null }
}

it('a power cut undoes a truncation, but not its epoch checkpoint', async () => {
  expect(await cutDuringTruncation([0, 0, 1])).toEqual({ corrupt: [], unusable: null })
})

it('the same power cut does no harm without the tail mark', async () => {
  expect(await cutDuringTruncation([0, 0, 1], withoutTailMark)).toEqual({ corrupt: [], unusable: null })
})

it('the first start after an upgrade stores an epoch that recovery has removed, before it sets the mark', () => {
  const world = new TestWorld()
  const log = withoutTailMark(world.create())
  world.append(log, sizedBatch(300, { leaderEpoch: 0, baseOffset: 0 }), replicated(0))
  log.requestDurable()
  world.settle()
  // The node leads epoch 1 without a write, and then follows a leader that has another batch of epoch 0.
  log.state.epochs.begin(1, 1)
  log.recoveryTracker.advance(() => {})
  world.settle()
  log.truncateTo(1, () => {})
  world.settle()
  world.append(log, sizedBatch(300, { leaderEpoch: 0, baseOffset: 1 }), replicated(2))
  log.requestDurable()
  world.settle()

  for (const start of [1, 2]) {
    world.die()
    expect({ start, corrupt: corruptOffsets(world.open({ recoveryPoint: 1 })) }).toEqual({
      start,
      corrupt: [],
    })
  }
})

it('bounds the epoch checkpoints that are written at once', async () => {
  const world = await ManagedWorld.started()
  const logs = Array.from({ length: 500 }, (_, partition) => world.create(partition))
  let openCount = 0
  world.disk.fault = (operation, path) => {
    if (operation === 'open' && path.endsWith('leader-epoch-checkpoint.tmp')) openCount++
    return null
  }
  for (const log of logs) log.append(sizedBatch(300), { origin: 'client', leaderEpoch: 1, nowMs: 0 })
  world.clock.turn()
  // No write has completed, so all of these files are open. The manager's limit is 100.
  expect(openCount).toBeLessThanOrEqual(100)
})

it('a torn first batch of a segment does not make a compacted log count as another one', async () => {
  const world = await ManagedWorld.started({ compacts: true })
  const log = world.create()
  const records = ['a', 'b'].map((value) => ({ key: 'key', value }))
  world.append(testBatch({ records }))
  log.requestDurable()
  world.settle()
  log.setHighWatermark(2)
  // As after the truncation of a segment's first batch.
  log.roll(world.clock.nowMs)
  world.settle()
  let isCleaned = false
  void log.cleanup.clean(log.cleanup.planCleaning(null)).then((result) => (isCleaned = result !== null))
  for (let step = 0; step < 200 && !isCleaned; step++) {
    world.clock.advance(1)
    await new Promise((resolve) => setImmediate(resolve))
  }
  expect(isCleaned).toBe(true)
  world.clock.advance(1_000)

  world.kill()
  const torn = testBatch({ records, baseOffset: 2 }).subarray(0, 30)
  world.disk.open(`/data/t-0/${'2'.padStart(20, '0')}.log`, 'create').writeSync([torn], 0)
  await world.start()
  expect({ hasLoss: world.log().hasLoss, highWatermark: world.log().highWatermark }).toEqual({
    hasLoss: false,
    highWatermark: 2,
  })
})

async function withBatches(epochs: number[]) {
  const world = await ManagedWorld.started()
  const log = world.create()
  for (const [baseOffset, leaderEpoch] of epochs.entries())
    log.append(sizedBatch(300, { leaderEpoch, baseOffset }), replicated(leaderEpoch))
  log.requestDurable()
  world.settle()
  await world.checkpoint()
  return { world, log }
}

it('a power cut undoes a truncation within an epoch, but not the checkpoint of the next epoch', async () => {
  const { world, log } = await withBatches([0, 0, 0])
  // The process is killed before the truncation is synced.
  log.state.segments.active.log.sync = () => {}
  log.truncateTo(2, () => {})
  world.settle()
  world.kill()
  await world.start()
  world.settle()

  // The power fails before the first batch of epoch 1 is synced.
  world.log().state.segments.active.log.sync = () => {}
  world.log().append(sizedBatch(300, { leaderEpoch: 1, baseOffset: 2 }), replicated(1))
  world.log().requestDurable()
  world.settle()
  world.kill(() => 0)
  await world.start()
  expect({ corrupt: corruptOffsets(world.log()), unusable: world.log().corruption?.reason ?? null }).toEqual({
    corrupt: [],
    unusable: null,
  })
})

it('the sync before an epoch checkpoint does not hide its failure from the next sync of the log', async () => {
  const { world, log } = await withBatches([0, 0, 0])
  log.truncateTo(2, () => {})
  world.settle()
  log.append(sizedBatch(300, { leaderEpoch: 0, baseOffset: 2 }), replicated(0))
  world.settle()
  // Two elections without a write remove an epoch.
  log.state.epochs.begin(1, 3)
  log.state.epochs.begin(2, 3)

  // The segment's sync fails once, and the directory's is slower.
  world.disk.syncDirectory = () => {}
  world.disk.fault = (operation, path) => (operation === 'sync' && path.endsWith('.log') ? 'EIO' : null)
  log.append(sizedBatch(300, { leaderEpoch: 2, baseOffset: 3 }), replicated(2))
  world.clock.advance(2)
  world.disk.fault = () => null
  const before = log.durableOffset
  log.requestDurable()
  world.clock.advance(2)
  expect({ before, after: log.durableOffset }).toEqual({ before: 2, after: 2 })
})

it('survives a full disk while many logs wait to write their epoch checkpoints', async () => {
  const world = await ManagedWorld.started()
  const logs = Array.from({ length: 2_000 }, (_, partition) => world.create(partition))
  for (const log of logs) log.append(sizedBatch(300), { origin: 'client', leaderEpoch: 1, nowMs: 0 })
  world.clock.turn()
  // The deletion of the logs has the same effect.
  world.disk.fault = (operation, path) =>
    operation === 'open' && path.endsWith('checkpoint.tmp') ? 'ENOSPC' : null
  expect(() => world.clock.advance(5)).not.toThrow()
})
