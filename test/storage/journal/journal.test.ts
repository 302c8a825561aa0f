/** What the journal syncs, and when. `test/simulation/crash-points` interrupts each of its operations. */
import { describe, expect, it } from 'vitest'
import { decodeMetaProperties } from '../../../src/storage/directories/meta-properties.ts'
import { OpenFiles, PooledFile } from '../../../src/storage/segment/open-files.ts'
import { testBatch } from '../support/batches.ts'
import { JOURNAL, JournalWorld, SEGMENT } from './support.ts'

const LARGE = 'x'.repeat(40_000)
const numbers = (count: number) => Array.from({ length: count }, (_, index) => String(index))

describe('appends', () => {
  it.each([
    ['small', 1],
    ['x'.repeat(10_000), 4],
  ])('of 24 partitions share their syncs, and survive a power loss (%#)', async (value, frames) => {
    const world = await JournalWorld.open(24)
    const syncs = world.syncsOf(() => {
      for (let partition = 0; partition < 24; partition++) world.send(value, partition)
      world.clock.advance(1)
    })
    expect(syncs).toEqual([JOURNAL])
    const durable = () => [...world.manager.logs()].filter((log) => log.durableOffset === 2)
    expect(durable()).toHaveLength(24 / frames)

    world.settle()
    expect(durable()).toHaveLength(24)
    world.losePower()
    expect(await world.valuesAfterStart(23)).toEqual(['first', value])
    expect([...world.manager.logs()].map((log) => log.logEndOffset)).toEqual(Array(24).fill(2))
  })

  it('bypass the journal if they are large or start a segment, and return to it', async () => {
    const world = await JournalWorld.open()
    expect(world.syncsOf(() => world.store('a', LARGE, 'b'))).toEqual([JOURNAL, SEGMENT, JOURNAL])
    world.log().roll(0)
    expect(world.syncsOf(() => world.store('c', 'd'))).toEqual([
      SEGMENT.replace('0.log', '4.log'),
      SEGMENT,
      JOURNAL,
    ])
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['first', 'a', LARGE, 'b', 'c', 'd'])
    expect(world.errors).toEqual([])
  })

  it.each(['small', LARGE])('are not durable by a frame that was written before them (%#)', async (value) => {
    const world = await JournalWorld.open()
    world.send('a')
    world.clock.turn()
    world.send(value)
    world.send('c')
    world.clock.advance(1)
    expect(world.log().durableOffset).toBe(2)
    world.clock.advance(5)
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['first', 'a', value, 'c'])
  })

  it('to a segment that is rolled while a frame is synced survive a power loss', async () => {
    const world = await JournalWorld.open()
    world.send('a')
    world.clock.turn()
    world.log().roll(0)
    world.store(LARGE)
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['first', 'a', LARGE])
  })

  it.each([
    [1, JOURNAL],
    [2, SEGMENT],
  ])('with flush.messages=%i sync %s', async (flushMessages, path) => {
    const world = await JournalWorld.open()
    world.log().updateConfig({
      ...world.config,
      durability: { kind: 'operating-system', flushMessages, flushMs: Infinity },
    })
    expect(world.syncsOf(() => world.store('a'))).toEqual([path])
  })

  it('to a slow disk use the journal only when all parallel syncs are taken', async () => {
    const world = await JournalWorld.open(12)
    world.log().state.environment.volume.isSlow = true
    const syncs = world.syncsOf(() => {
      for (let partition = 0; partition < 12; partition++) world.send('a', partition)
      world.settle()
    })
    expect(syncs.filter((path) => path !== JOURNAL)).toHaveLength(8)
    expect([...world.manager.logs()].map((log) => log.durableOffset)).toEqual(Array(12).fill(2))
  })

  it('to the metadata log are never journaled', async () => {
    const world = await JournalWorld.open()
    const { log } = world.manager.create('__cluster_metadata', 0, 'AAAAAAAAAAAAAAAAAAAAAQ')
    for (const value of numbers(3)) {
      log.append(testBatch({ records: [{ value }] }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
      log.requestDurable()
      world.settle()
    }
    expect([log.durableOffset, world.journaledPaths]).toEqual([3, []])
  })
})

describe('the ring', () => {
  it.each([14, 20, 45])(
    'zeroes %i freed frames, and keeps the needed ones through a power loss at each step',
    async (count) => {
      const freed = numbers(count).map((index) => `freed ${'x'.repeat((Number(index) * 7_000) % 25_000)}`)
      const needed = ['a', 'y'.repeat(20_000), 'b']
      for (let hasFreed = true, steps = 0; hasFreed; steps++) {
        const world = await JournalWorld.open()
        world.store(...freed)
        const hasWiped = () => world.syncsOf(() => world.clock.advance(1)).length > 0
        // The second wipe comes before the checkpoint that would free the needed frames.
        world.clock.advance(235_000)
        world.store(...needed)
        let syncCount = 0
        for (let ms = 0; syncCount < steps && ms < 9_000; ms++) if (hasWiped()) syncCount++
        hasFreed = world.content(JOURNAL).includes('freed')
        expect(syncCount).toBe(steps)

        world.losePower()
        expect(await world.valuesAfterStart()).toEqual(['first', ...freed, ...needed])
        expect(world.errors).toEqual([])
      }
    },
  )

  it.each([30, 31, 47, 48, 49, 200])(
    'is reused, and has what a replay needs after %i frames',
    async (count) => {
      const world = await JournalWorld.open()
      const syncs = world.syncsOf(() => world.store(...numbers(count)))
      expect(syncs.filter((path) => path === SEGMENT).length).toBeLessThan(count / 15)
      expect(world.content(JOURNAL)).toHaveLength(world.journalBytes)
      world.losePower()
      expect(await world.valuesAfterStart()).toEqual(['first', ...numbers(count)])
      expect(world.errors).toEqual([])
    },
  )

  it('is not overwritten while a checkpoint hangs', async () => {
    const world = await JournalWorld.open(2)
    world.send('held', 1)
    world.log(1).state.segments.active.log.sync = () => {}
    world.store(...numbers(100))
    world.losePower()
    expect(await world.valuesAfterStart(1)).toEqual(['first', 'held'])
    expect(world.log().logEndOffset).toBe(101)
  })

  it('is emptied after ten seconds, and then left alone', async () => {
    const world = await JournalWorld.open()
    for (const value of ['a', 'b']) {
      world.store(value)
      expect(world.syncsOf(() => world.clock.advance(9_900))).toEqual([])
      expect(world.syncsOf(() => world.clock.advance(30_000))).toEqual([SEGMENT, JOURNAL, JOURNAL])
      expect([world.journaledPaths, world.log().syncer.journalTail.heldSegments]).toEqual([[], []])
    }
  })

  it('is not used while its size is configured as 0', async () => {
    const world = await JournalWorld.open()
    world.journalBytes = 0
    expect(world.syncsOf(() => world.store('a'))).toEqual([SEGMENT])
  })

  it('is not used once a checkpoint has found its file deleted', async () => {
    const world = await JournalWorld.open()
    world.store('a')
    world.disk.remove(JOURNAL)
    world.clock.advance(11_000)
    expect(world.errors).toEqual([expect.stringContaining('was deleted')])
    world.store('b')
    world.losePower(true)
    expect(await world.valuesAfterStart()).toEqual(['first', 'a', 'b'])
  })

  it('is created only after enough small syncs', async () => {
    const world = await JournalWorld.open(1, 1024 * 1024)
    world.store('a', 'b', LARGE)
    world.settle()
    expect(world.disk.status(JOURNAL)).toBeNull()
    world.store('c')
    world.settle()
    expect(world.disk.status(JOURNAL)?.sizeBytes).toBe(1024 * 1024)
  })
})

describe('stale entries', () => {
  it.each([0, 9_999, 10_001])('do not undo a truncation after %i ms', async (waitMs) => {
    const world = await JournalWorld.open()
    world.store('kept')
    world.clock.advance(waitMs)
    world.store('truncated')
    world.clock.advance(5)
    world.log().truncateTo(2, () => {})
    world.settle()
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['first', 'kept'])
  })

  it('are not added to a segment that waits for its release', async () => {
    const world = await JournalWorld.open()
    world.store('a')
    const { environment, segments } = world.log().state
    environment.journal.release([segments.active], () => {})
    expect(environment.journal.tryAppend(segments.active, { sizeBytes: 1 })).toBe(false)
  })

  it('do not reach a new log of the same name, even if their release cannot be written', async () => {
    const world = await JournalWorld.open()
    world.store('old')
    world.disk.fault = (operation, path) => (operation === 'write' && path === JOURNAL ? 'ENOSPC' : null)
    world.manager.delete('t', 0)
    world.create()
    world.store('again')
    world.clock.advance(1_000)
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['again'])
    expect(world.errors).toEqual([])
  })

  it('keep a new log of the same name out of the journal only until a checkpoint', async () => {
    const world = await JournalWorld.open()
    world.store('old')
    world.manager.delete('t', 0)
    world.create()
    world.store('again', 'a')
    expect(world.journaledPaths).toEqual([])
    world.clock.advance(300)
    expect(world.syncsOf(() => world.store('b'))).toEqual([JOURNAL])
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['again', 'a', 'b'])
  })

  it('leave a stray log complete', async () => {
    const world = await JournalWorld.open()
    world.store('last')
    const log = world.log()
    let isMoved = false
    world.manager.strays.keep(log, false, () => {
      world.manager.remove(log, 'stray')
      isMoved = true
    })
    while (!isMoved) world.clock.advance(1)
    world.losePower(true)
    expect(world.content(log.state.segments.active.log.path).includes('last')).toBe(true)
  })
})

describe('a stray that is restored in place of a journaled log', () => {
  /** The stray has the records `first` and `second`, in a segment each if it `rolls`. */
  async function restore({ rolls = false, beforeRestart = (_: JournalWorld) => {} } = {}) {
    const world = await JournalWorld.open()
    const { topicId } = world.log()
    if (rolls) world.log().roll(0)
    world.store('second')
    beforeRestart(world)
    world.manager.remove(world.log(), 'stray')
    await world.stop()
    await world.start()

    world.create()
    world.store('FIRST', 'SECOND')
    world.clock.advance(500)
    world.store('foreign')
    world.manager.delete('t', 0)
    world.manager.restoreStray('t', 0, topicId)
    return world
  }

  it("does not receive that log's records", async () => {
    const world = await restore()
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['first', 'second'])
  })

  it("loses nothing to that log's late release", async () => {
    const world = await restore()
    world.disk.fault = (operation, path) => (operation === 'write' && path === JOURNAL ? 'ENOSPC' : null)
    world.clock.advance(5)
    world.disk.fault = () => null
    world.store('a', 'b')
    world.clock.advance(110)
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['first', 'second', 'a', 'b'])
  })

  it('is not truncated at a corrupt batch', async () => {
    const beforeRestart = (world: JournalWorld) => world.disk.corrupt(SEGMENT, 64, Buffer.alloc(4, 0x55))
    const world = await restore({ rolls: true, beforeRestart })
    expect(world.log().logEndOffset).toBe(2)
  })
})

describe('a failing disk', () => {
  it('cannot lose a write error by the eviction of a segment that the journal holds', async () => {
    const world = await JournalWorld.open(120)
    world.store('a')
    const opened: string[] = []
    const open = world.disk.open.bind(world.disk)
    world.disk.open = (path, mode) => {
      opened.push(path)
      return open(path, mode)
    }
    const useOtherLogs = () => {
      for (const value of 'abc') {
        for (let partition = 1; partition < 120; partition++) world.send(value, partition)
        world.settle()
      }
    }

    useOtherLogs()
    expect(world.log().state.environment.files.openCount).toBeLessThanOrEqual(120)
    expect([world.log(119).durableOffset, world.journaledPaths.length <= 75]).toEqual([4, true])
    world.clock.advance(11_000)
    expect(opened).not.toContain(SEGMENT)

    useOtherLogs()
    world.store('b')
    expect(opened).toContain(SEGMENT)
  })

  it('fails the directory and acknowledges nothing if the journal cannot be synced', async () => {
    const world = await JournalWorld.open()
    world.disk.fault = (operation, path) => (operation === 'sync' && path === JOURNAL ? 'ENOSPC' : null)
    world.send('a')
    world.settle()
    expect(world.log()).toMatchObject({ isOffline: true, durableOffset: 1 })
  })

  it('keeps the journal if a segment cannot be synced, and rewrites the segment at the next start', async () => {
    const world = await JournalWorld.open()
    world.store('a')
    await world.checkpoint()
    world.disk.fault = (operation, path) => (operation === 'sync' && path === SEGMENT ? 'EIO' : null)
    await world.stop()
    world.disk.fault = () => null
    expect(await world.start()).toMatchObject({ wasClean: false })
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['first', 'a'])
  })

  it('syncs the segments while the journal cannot be overwritten, as on a full copy-on-write file system', async () => {
    const world = await JournalWorld.open()
    world.disk.fault = (operation, path) => (operation === 'write' && path === JOURNAL ? 'ENOSPC' : null)
    world.store('a', 'b')
    world.losePower()
    expect(await world.valuesAfterStart()).toEqual(['first', 'a', 'b'])
  })

  it('keeps the frames of a segment until a lack of file descriptors lets it be synced', async () => {
    const world = await JournalWorld.open()
    world.store('a')
    world.log().state.segments.active.log.close()
    world.disk.fault = (operation, path) => (operation === 'open' && path === SEGMENT ? 'EMFILE' : null)
    world.clock.advance(11_000)
    expect(world.journaledPaths).toHaveLength(1)

    expect(world.syncsOf(() => world.clock.advance(1_000))).toEqual([SEGMENT, JOURNAL, JOURNAL])
    expect(world.journaledPaths).toEqual([])
  })

  it('gets no write or sync once the journal is abandoned', async () => {
    const world = await JournalWorld.open()
    const { journal } = world.log().state.environment
    const request = { sizeBytes: 0, take: () => ({ position: 0, buffers: [] }), done() {} }
    journal.tryAppend(world.log().state.segments.active, request)
    journal.abandon()
    const syncs = world.syncsOf(() => {
      world.settle()
      journal.close(() => {})
      world.settle()
    })
    expect(syncs).toEqual([])
  })

  it('ends the requests that wait for the next frame when the directory fails', async () => {
    const world = await JournalWorld.open(2)
    world.disk.fault = (operation, path) => (operation === 'sync' && path === JOURNAL ? 'EIO' : null)
    world.send('a')
    world.clock.turn()

    const { environment, segments } = world.log(1).state
    const results = []
    environment.journal.tryAppend(segments.active, { sizeBytes: 1, done: (result) => results.push(result) })
    world.settle()
    expect(results).toEqual([false])
  })

  it('reports a failed sync to every caller that waits for the file', async () => {
    const world = await JournalWorld.open()
    const faults = ['EIO']
    world.disk.fault = (operation) => (operation === 'sync' ? (faults.pop() ?? null) : null)
    const file = new PooledFile(new OpenFiles(world.disk, 1), SEGMENT)
    const codes = []
    for (const _ of [1, 2]) file.sync((error) => codes.push(error?.code))
    world.clock.advance(5)
    expect(codes).toEqual(['EIO', 'EIO'])
  })
})

describe('meta.properties', () => {
  const nodeIdForOthers = (world: JournalWorld) =>
    [...String(world.content('/data/meta.properties')).matchAll(/^node\.id[=:](\d+)$/gm)].at(-1)?.[1]

  it.each(['stop', 'replay'])('names another node for Kafka and earlier releases until a %s', async (end) => {
    const world = await JournalWorld.open()
    world.store('a')
    expect(nodeIdForOthers(world)).toBe('2147483647')
    expect(decodeMetaProperties(world.content('/data/meta.properties'))).toMatchObject({
      nodeId: 1,
      hasJournal: true,
    })

    if (end === 'stop') await world.stop()
    else {
      world.losePower()
      await world.start()
    }
    expect([nodeIdForOthers(world), world.disk.status(JOURNAL)]).toEqual(['1', null])
    world.losePower()
    expect(world.content(SEGMENT)).toHaveLength(world.log().sizeBytes)
  })

  it.each([1, 3, 8, 9, 10])('is left clean by a stop %i ms into the creation', async (waitMs) => {
    const world = await JournalWorld.open(0)
    world.create()
    world.send('first')
    world.clock.advance(waitMs)
    await world.stop()
    expect(world.disk.list('/data').filter(({ name }) => name.includes('journal'))).toEqual([])
    expect(nodeIdForOthers(world)).toBe('1')
  })
})
