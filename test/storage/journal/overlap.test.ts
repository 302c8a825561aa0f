/** Several syncs of the journal in flight: their order, their failures, and what a power loss leaves of them. */
import { describe, expect, it } from 'vitest'
import { nothing, SECTOR_BYTES } from '../../../src/runtime/memory/crash-survival.ts'
import { BLOCK_BYTES } from '../../../src/storage/journal/journal-format.ts'
import { SyncOverlap } from '../../../src/storage/journal/sync-overlap.ts'
import { TestClock } from '../support/world.ts'
import { JOURNAL, JournalWorld } from './support.ts'

const WARM_UP = Array.from({ length: 25 }, (_, index) => `w${index}`)
const ORDERS = ['012', '021', '102', '120', '201', '210'].map((order) => [...order].map(Number))

/** Appends each value in a turn of its own. The test completes the syncs. */
async function withSyncsHeld(values = ['a', 'b', 'c'], prepare = (_world) => {}) {
  const world = await JournalWorld.open(1, 512 * 1024)
  world.store('creates', 'the journal')
  world.settle()
  world.store(...WARM_UP)
  prepare(world)

  const stored = world.log().logEndOffset
  const later = world.later
  const syncs: (() => void)[] = []
  const opened: string[] = []
  world.disk.fault = (operation, path) => {
    if (operation === 'open') opened.push(path)
    return null
  }
  world.later = (callback, operation) =>
    operation === 'sync' ? syncs.push(callback) : later(callback, operation)
  for (const value of values) {
    world.send(value)
    world.clock.advance(0)
  }
  world.later = later

  const complete = (index: number, fault = null) => {
    world.disk.fault = (operation) => (operation === 'sync' ? fault : null)
    syncs[index]()
    world.disk.fault = () => null
  }
  const log = world.log()
  const survivors = async () => (await world.valuesAfterStart()).slice(stored)
  return { world, syncs, opened, complete, survivors, durableCount: () => log.durableOffset - stored }
}

it('starts up to three syncs, each on its own descriptor', async () => {
  const { world, syncs, opened, complete, durableCount } = await withSyncsHeld(['a', 'b', 'c', 'd', 'e'])
  expect({ syncs: syncs.length, opened }).toEqual({ syncs: 3, opened: [JOURNAL, JOURNAL] })
  for (const index of [0, 1, 2]) complete(index)
  expect(world.syncsOf(() => world.clock.advance(2))).toEqual([JOURNAL])
  expect(durableCount()).toBe(5)
})

it('starts one sync until the cluster is upgraded', async () => {
  const { syncs } = await withSyncsHeld(undefined, ({ manager }) => {
    manager.mayOverlapJournalSyncs = () => false
  })
  expect(syncs).toHaveLength(1)
})

describe.each(ORDERS.map((order) => [order]))('syncs that end in the order %j', (order) => {
  it('make their records durable in the order of the log', async () => {
    const { complete, durableCount } = await withSyncsHeld()
    for (const [step, index] of order.entries()) {
      complete(index)
      const pending = order.slice(step + 1)
      expect(durableCount()).toBe(Math.min(3, ...pending))
    }
  })

  it.each([0, 1, 2])('acknowledge nothing from a failed sync %i on', async (failing) => {
    const { world, complete, durableCount, survivors } = await withSyncsHeld()
    for (const index of order) complete(index, index === failing ? 'EIO' : null)
    world.settle()
    const count = durableCount()
    expect(count).toBeLessThanOrEqual(failing)
    expect(world.manager.directories[0].failure?.code).toBe('EIO')

    world.losePower()
    expect((await survivors()).slice(0, count)).toEqual(['a', 'b', 'c'].slice(0, count))
  })
})

it.each([
  [[0], []],
  [[1], ['a']],
  [[2], ['a', 'b']],
  [[0, 1], []],
  [[0, 2], []],
  [[], ['a', 'b', 'c']],
])('replays no frame after the unsynced frames %j that a power loss took', async (lost, kept) => {
  const { world, survivors } = await withSyncsHeld()
  world.kill()
  world.disk.crashLeaving({
    keepsNames: () => true,
    content: (_, steps) =>
      steps[0]?.bytes?.length === BLOCK_BYTES
        ? { keptSteps: 3, tornBytes: 0, losesSector: (step) => lost.includes(step) }
        : nothing,
  })
  expect({ values: await survivors(), errors: world.errors }).toEqual({ values: kept, errors: [] })
})

it('reports a lost frame that a later one knows to be synced', async () => {
  const { world, complete, survivors } = await withSyncsHeld()
  complete(0)
  world.send('d')
  for (const index of [1, 2]) complete(index)
  world.clock.advance(2)
  world.losePower()

  const lastFrame = Math.floor(world.content(JOURNAL).findLastIndex((byte) => byte !== 0) / BLOCK_BYTES)
  world.disk.corrupt(JOURNAL, (lastFrame - 3) * BLOCK_BYTES, Buffer.alloc(SECTOR_BYTES))
  await survivors()
  expect(world.errors).toContainEqual(expect.stringContaining('is corrupt'))
})

it('syncs the segment after a write of the journal has failed beside a pending sync', async () => {
  const { world, complete, durableCount, survivors } = await withSyncsHeld(['a'])
  world.disk.fault = (operation, path) => (operation === 'write' && path === JOURNAL ? 'ENOSPC' : null)
  world.send('b')
  world.clock.advance(0)
  world.disk.fault = () => null
  world.send('c')
  world.clock.advance(5)
  expect(durableCount()).toBe(0)

  complete(0)
  world.clock.advance(5)
  expect(durableCount()).toBe(3)
  world.losePower()
  expect(await survivors()).toEqual(['a', 'b', 'c'])
})

it('waits for the pending sync if no further descriptor can be opened', async () => {
  const { world, complete, durableCount } = await withSyncsHeld(['a'])
  world.disk.fault = (operation) => (operation === 'open' ? 'EIO' : null)
  world.send('b')
  world.clock.advance(5)
  complete(0)
  expect(world.syncsOf(() => world.clock.advance(2))).toEqual([JOURNAL])
  expect(durableCount()).toBe(2)
})

describe('the number of syncs in flight', () => {
  function measure(singleMs: number, overlappingMs: number) {
    const clock = new TestClock()
    const overlap = new SyncOverlap(clock)
    for (let count = 0; count < 200; count++) overlap.onSynced(clock.monotonicMs() - singleMs, false)
    for (let count = 0; count < 200; count++) overlap.onSynced(clock.monotonicMs() - overlappingMs, true)
    return { clock, overlap }
  }

  it.each([
    ['a network volume', 2, 2.4, 3],
    ['a fast disk', 0.2, 0.2, 1],
    ['a disk that queues them', 2, 3.2, 1],
  ])('on %s', (_, singleMs, overlappingMs, syncsMax) => {
    expect(measure(singleMs, overlappingMs).overlap.syncsMax).toBe(syncsMax)
  })

  it('rises again after a pause', () => {
    const { clock, overlap } = measure(2, 6)
    clock.advance(5_000)
    expect(overlap.syncsMax).toBe(3)
  })
})
