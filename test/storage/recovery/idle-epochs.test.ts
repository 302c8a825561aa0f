/** An election writes no leader epoch checkpoint until the new epoch has a batch. */
import { describe, expect, it } from 'vitest'
import { isAhead } from '../../../src/storage/directories/duplicate-logs.ts'
import { testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'

function append(world: ManagedWorld, leaderEpoch: number): void {
  world.log().append(testBatch(), { origin: 'client', leaderEpoch, nowMs: 0 })
  world.log().whenDurable(() => {})
  world.settle()
  world.log().setHighWatermark(world.log().logEndOffset)
}

const epochsOf = (world: ManagedWorld): number[][] =>
  world.log().state.epochs.entries.map(({ epoch, startOffset }) => [epoch, startOffset])

/** One record of epoch 1, which is checkpointed. */
async function worldWithRecord(): Promise<ManagedWorld> {
  const world = await ManagedWorld.started()
  world.create().assignLeaderEpoch(1)
  append(world, 1)
  await world.checkpoint()
  return world
}

it('elections of an idle partition do not touch its epoch checkpoint', async () => {
  const world = await worldWithRecord()
  const touched: string[] = []
  world.disk.fault = (operation, path) => {
    if (path.includes('leader-epoch-checkpoint')) touched.push(operation)
    return null
  }
  for (const epoch of [2, 3]) {
    world.log().assignLeaderEpoch(epoch)
    await world.checkpoint()
  }
  expect(world.log().latestLeaderEpoch).toBe(3)
  await world.stop()
  expect(touched).toEqual([])
  expect((await world.start()).wasClean).toBe(true)
  expect(epochsOf(world)).toEqual([[1, 0]])
})

it('a log that restarted at an offset keeps its only epoch, and ranks above an older copy', async () => {
  const world = await worldWithRecord()
  world.log().truncateFullyAndStartAt(100, () => {})
  world.settle()
  world.log().assignLeaderEpoch(3)
  await world.stop()
  await world.start()
  expect(epochsOf(world)).toEqual([[3, 100]])
  expect(isAhead(world.log(), (await worldWithRecord()).log())).toBe(true)
})

it('an empty epoch does not rank a copy above one with more records', async () => {
  const shorter = await worldWithRecord()
  shorter.log().assignLeaderEpoch(2)
  const longer = await worldWithRecord()
  append(longer, 1)
  expect(isAhead(longer.log(), shorter.log())).toBe(true)
  expect(isAhead(shorter.log(), longer.log())).toBe(false)
})

const endings: [string, (world: ManagedWorld) => Promise<void>][] = [
  ['a clean shutdown', (world) => world.stop()],
  ['a power loss', async (world) => world.kill(() => 0)],
  [
    'a checkpoint and a power loss',
    async (world) => {
      await world.checkpoint()
      world.kill(() => 0)
    },
  ],
]

describe.each(endings)('after %s', (_name, end) => {
  it('an epoch that was idle at a checkpoint is known once it has a batch', async () => {
    const world = await worldWithRecord()
    world.log().assignLeaderEpoch(2)
    await world.checkpoint()
    append(world, 2)
    world.log().assignLeaderEpoch(3)
    await end(world)
    await world.start()
    expect([0, 1].map((offset) => world.log().leaderEpochOf(offset))).toEqual([1, 2])
  })

  it('an empty epoch in the file gives way to the later epoch that wrote at its offset', async () => {
    const world = await worldWithRecord()
    append(world, 2)
    world.log().assignLeaderEpoch(3)
    await world.checkpoint()
    world.log().assignLeaderEpoch(4)
    await world.checkpoint()
    append(world, 4)
    await end(world)
    await world.start()
    expect(epochsOf(world)).toEqual([
      [1, 0],
      [2, 1],
      [4, 2],
    ])
  })
})
