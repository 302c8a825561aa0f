/** The synced offset outlasts its evidence, and never outlasts its records. */
import { describe, expect, it } from 'vitest'
import {
  lowerSyncedOffset,
  raiseSyncedOffset,
  sealedBelow,
  syncedBelow,
  syncedOffsetIn,
  wasSynced,
} from '../../../src/storage/recovery/synced-offset.ts'
import { JournalWorld, SEGMENT } from '../journal/support.ts'
import { batchAt, Replica } from '../scrub/support.ts'
import { corruptOffsets, TestWorld } from '../support/world.ts'

const DIR = '/data/t-0'
const LARGE = 'x'.repeat(40_000)

const filesOf = ({ disk }) => disk.list(DIR).flatMap(({ name }) => (name.startsWith('synced') ? [name] : []))
const stateOf = (world) => [corruptOffsets(world.log()), world.log().logEndOffset]
const blankSector = (world) => world.disk.corrupt(SEGMENT, 1024, Buffer.alloc(512))

/** Only the journal shows that the large record at offset 1 was synced. */
async function afterPowerLoss(): Promise<JournalWorld> {
  const world = await JournalWorld.open()
  world.store(LARGE, 'a', 'b', 'c')
  world.losePower()
  return world
}

/** Kills the process at a disk call of `start`, after which nothing changes the disk. Returns false if `start` needs fewer. */
async function dieAtCall(disk, index: number, start: () => unknown): Promise<boolean> {
  const death = new Error('killed')
  let count = 0
  disk.fault = () => {
    if (count++ >= index) throw death
    return null
  }
  try {
    await start()
  } catch (error) {
    if (error !== death) throw error
  }
  disk.fault = () => null
  return count > index
}

it.each([
  [syncedBelow(100), 99, null, true],
  [syncedBelow(100), 100, null, false],
  // The bytes of an append that was rolled back may follow the last batch of a segment.
  [syncedBelow(100), 100, 100, false],
  [syncedBelow(100), 120, 99, true],
  [sealedBelow(100), 120, 100, true],
  [sealedBelow(100), 100, 101, false],
  [sealedBelow(100), 100, null, false],
])('with %o, damage at %i before segment %s is corruption: %s', (synced, offset, next, expected) => {
  expect(wasSynced(synced, offset, next)).toBe(expected)
})

it('is one file, which only rises until a truncation lowers it', () => {
  const world = new TestWorld()
  world.create()
  raiseSyncedOffset(world.environment, DIR, sealedBelow(5))
  raiseSyncedOffset(world.environment, DIR, syncedBelow(3))
  lowerSyncedOffset(world.disk, DIR, 6, () => {})
  expect(filesOf(world)).toEqual(['synced-5-5.deleted'])
  lowerSyncedOffset(world.disk, DIR, 5, () => {})
  expect(syncedOffsetIn(world.disk.list(DIR))).toEqual(syncedBelow(5))
  lowerSyncedOffset(world.disk, DIR, 0, () => {})
  expect(filesOf(world)).toEqual([])
})

describe('after a replay of the journal', () => {
  it.each(['kill', 'power loss'])(
    'gives the same answer after a %s at any point of the replay, or after it',
    async (how) => {
      for (let call = 0, hasDied = true; hasDied; call++) {
        const world = await afterPowerLoss()
        blankSector(world)
        const [directory] = world.another().directories
        hasDied = await dieAtCall(world.disk, call, () => {
          directory.open()
          directory.beginLoading()
        })
        directory.release()
        if (how === 'kill') world.kill()
        else world.losePower()
        await world.start()
        expect(stateOf(world), `call ${call}`).toEqual([[[1, 2]], 5])
      }
    },
  )

  it('reports records that are missing below it', async () => {
    const world = await afterPowerLoss()
    await world.start()
    world.kill()
    world.disk.open(SEGMENT, 'read-write').truncateSync(world.content(SEGMENT).length - 69)
    await world.start()
    expect(stateOf(world)).toEqual([[[4, 5]], 5])
  })

  it('is lowered by a truncation', async () => {
    const world = await afterPowerLoss()
    await world.start()
    world.log().truncateTo(1, () => {})
    world.settle()
    world.store(LARGE)
    world.losePower()
    blankSector(world)
    await world.start()
    expect(stateOf(world)).toEqual([[], 1])
  })

  it('is removed by Kafka and earlier releases, which may then truncate', async () => {
    const world = await afterPowerLoss()
    await world.start()
    world.kill()
    expect(filesOf(world)).toEqual([expect.stringMatching(/\.deleted$/)])
    for (const name of filesOf(world)) world.disk.remove(`${DIR}/${name}`)
    blankSector(world)
    await world.start()
    expect(stateOf(world)).toEqual([[], 1])
  })

  it('does not pass to a recreated topic', async () => {
    const world = await afterPowerLoss()
    await world.start()
    world.manager.delete('t', 0)
    world.create()
    world.store(LARGE)
    world.losePower(true)
    blankSector(world)
    await world.start()
    expect(stateOf(world)).toEqual([[], 0])
  })

  it('does not keep a node with a full disk from starting', async () => {
    const world = await afterPowerLoss()
    world.disk.fault = (_, path) => (path.startsWith(`${DIR}/synced-`) ? 'ENOSPC' : null)
    expect(await world.valuesAfterStart()).toEqual(['first', LARGE, 'a', 'b', 'c'])
    expect(world.warnings).toEqual([expect.stringContaining('synced up to offset 5: ENOSPC')])
  })

  it('fails the directory, and keeps the journal, after any other error', async () => {
    const world = await afterPowerLoss()
    world.disk.fault = (_, path) => (path.startsWith(`${DIR}/synced-`) ? 'EIO' : null)
    await world.start()
    expect([world.manager.directories[0].isOffline, world.journaledPaths.length]).toEqual([true, 1])
  })

  it('goes with the next clean shutdown', async () => {
    const world = await afterPowerLoss()
    await world.start()
    world.log().whenDurable(() => {})
    await world.stop()
    await world.start()
    expect(filesOf(world)).toEqual([])
  })
})

describe('after an interrupted swap', () => {
  const BATCHES = Array.from({ length: 10 }, (_, offset) => batchAt(offset))
  const SIZE = BATCHES[0].length
  const CONFIG = { compacts: true, segmentBytes: 2 * SIZE }

  function interruptSwap(baseOffset: number, batches: readonly Buffer[]): TestWorld {
    const { world } = new Replica(BATCHES, CONFIG)
    world.die()
    world.disk.open(`${DIR}/${String(baseOffset).padStart(20, '0')}.log.swap`, 'create').writeSync(batches, 0)
    return world
  }

  it.each([
    ['inside', [BATCHES[0], Buffer.alloc(SIZE)]],
    ['at the end', [BATCHES[0], BATCHES[1], Buffer.alloc(SIZE)]],
  ])(
    'keeps the later segments after a crash at any point of recovery, with blank bytes %s',
    async (_, swap) => {
      for (let call = 0, hasDied = true; hasDied; call++) {
        const world = interruptSwap(0, swap)
        hasDied = await dieAtCall(world.disk, call, () => world.open({ recoveryPoint: 0 }, CONFIG))
        world.die()
        expect(world.open({ recoveryPoint: 0 }, CONFIG).logEndOffset, `call ${call}`).toBe(10)
      }
    },
  )

  it("accepts the gap that Kafka's cleaner leaves at the end of the new segment, and truncates nothing after another crash", () => {
    const world = interruptSwap(0, [BATCHES[0]])
    const log = world.open({ recoveryPoint: 0 }, CONFIG)
    expect([log.logEndOffset, log.corruption]).toEqual([10, null])
    world.die()
    expect(world.open({ recoveryPoint: 0 }, CONFIG).logEndOffset).toBe(10)
  })

  it('still truncates a torn write in the next segment', () => {
    const world = interruptSwap(0, BATCHES.slice(0, 2))
    world.disk.corrupt(`${DIR}/00000000000000000002.log`, 0, Buffer.alloc(2 * SIZE))
    const log = world.open({ recoveryPoint: 0 }, CONFIG)
    expect([log.logEndOffset, log.corruption]).toEqual([2, null])
  })

  it('truncates a torn write in the new segment if that is the last one', () => {
    const world = interruptSwap(8, [BATCHES[8], BATCHES[9].subarray(0, 20)])
    const log = world.open({ recoveryPoint: 0 }, CONFIG)
    expect([log.logEndOffset, log.corruption]).toEqual([9, null])
  })
})

it('covers a range that a check finds above the recovery point, without the file of corrupt segments', async () => {
  const replica = new Replica([batchAt(0), batchAt(1, 1, {}, 2_000), batchAt(2)])
  replica.corrupt(1024, Buffer.alloc(512))
  await replica.check()
  replica.restart('crashed', () => replica.world.disk.remove(`${DIR}/corrupt-segments`))
  expect([corruptOffsets(replica.log), replica.log.logEndOffset]).toEqual([[[1, 2]], 3])
})

it('is the start of the last segment without a recovery point', () => {
  const size = batchAt(0).length
  const endAfterBlank = (position: number) => {
    const replica = new Replica(
      [0, 1, 2, 3].map((offset) => batchAt(offset)),
      { segmentBytes: 2 * size },
    )
    replica.world.die()
    replica.corrupt(position, Buffer.alloc(size))
    return replica.world.open({ recoveryPoint: null }).logEndOffset
  }
  expect([endAfterBlank(size), endAfterBlank(3 * size)]).toEqual([4, 3])
})
