import { describe, expect, it } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { corruptOffsets, withoutTailMark } from '../support/world.ts'

const OPTIONS = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const

describe('the log manager', () => {
  it('formats directories once and reloads logs after a clean shutdown', async () => {
    const world = new ManagedWorld({}, ['/a', '/b'])
    expect(world.manager.openDirectories()).toEqual([
      { path: '/a', properties: null, failure: null, isLocked: false },
      { path: '/b', properties: null, failure: null, isLocked: false },
    ])
    expect(world.manager.format(3, 'cluster').length).toBe(2)
    world.manager.abandon()
    expect(await world.start()).toEqual({
      logCount: 0,
      wasClean: false,
      brokerEpochAtStop: -1,
      duplicates: [],
    })
    for (let partition = 0; partition < 5; partition++) world.create(partition)
    expect(world.manager.create('t', 0, null)).toMatchObject({ ok: false, reason: 'exists' })
    expect(world.manager.directories.map((directory) => directory.logs.size)).toEqual([3, 2])
    world.log(4).append(testBatch(), OPTIONS)
    const [first] = world.manager.directories
    const chosen = world.manager.create('u', 0, null, first?.properties?.directoryId ?? null)
    expect(chosen).toMatchObject({ ok: true, log: { directoryPath: '/a' } })
    await world.stop()
    expect(await world.start()).toEqual({ logCount: 6, wasClean: true, brokerEpochAtStop: 5, duplicates: [] })
    expect([world.log(4).logEndOffset, world.log(4).topicId]).toEqual([1, 'AAAAAAAAAAAAAAAAAAAAAQ'])
    expect(world.disk.status('/a/.kafka_cleanshutdown')).toBeNull()
    world.kill()
    expect((await world.start()).wasClean).toBe(false)
  })

  it('rejects a second broker on the same directory', async () => {
    const world = await ManagedWorld.started()
    expect(world.another().openDirectories()).toMatchObject([
      { isLocked: true, failure: 'another process uses it' },
    ])
    world.manager.abandon()
    expect(world.another().openDirectories()).toMatchObject([{ isLocked: false, failure: null }])
  })

  it('removes the clean shutdown marker before loading, and writes it after closing everything', async () => {
    const world = await ManagedWorld.started()
    world.create().append(testBatch(), OPTIONS)
    await world.stop()
    expect(world.disk.status('/data/.kafka_cleanshutdown')).not.toBeNull()
    await world.start()
    world.kill(() => 0)
    expect((await world.start()).wasClean).toBe(false)
    world.log().append(testBatch(), OPTIONS)
    world.disk.fault = (operation) => (operation === 'sync' ? 'EIO' : null)
    await world.stop()
    world.disk.fault = () => null
    expect(world.disk.status('/data/.kafka_cleanshutdown')).toBeNull()
  })

  it('ignores the checkpoints of a log that was emptied after a clean shutdown, also after a crash', async () => {
    const world = await ManagedWorld.started()
    world.create().append(testBatch(), OPTIONS)
    await world.stop()
    world.disk.removeDirectory('/data/t-0')
    world.disk.makeDirectory('/data/t-0')
    await world.start()
    world.kill()
    await world.start()
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 0])
  })

  it('syncs a directory whose creator crashed immediately', async () => {
    const world = new ManagedWorld({}, ['/var/lib/data'])
    world.disk.makeDirectory('/var/lib/data')
    await world.start()
    world.kill(() => 0)
    expect(world.disk.status('/var/lib/data/meta.properties')).not.toBeNull()
  })

  it('syncs what a killed process wrote above a new log start offset before it counts as durable', async () => {
    const world = await ManagedWorld.started()
    world.create().truncateFullyAndStartAt(100, () => {})
    world.settle()
    // The recovery point is below the first segment, and no sync is requested for these appends.
    for (let i = 0; i < 3; i++) world.log().append(testBatch(), OPTIONS)
    world.clock.advance(10)
    world.kill()
    await world.start()
    let isDurable = false
    world.log().whenDurable((durable) => {
      isDurable = durable
    })
    world.settle()
    expect([isDurable, world.log().logEndOffset]).toEqual([true, 103])
    world.kill(() => 0)
    await world.start()
    expect(world.log().logEndOffset).toBe(103)
  })

  it('detects corruption again at the next startup, even after a graceful shutdown', async () => {
    const world = await ManagedWorld.started({ segmentBytes: 1_000 })
    const log = world.create()
    const appended = (count: number): void => {
      for (let i = 0; i < count; i++) log.append(sizedBatch(400), OPTIONS)
      log.whenDurable(() => {})
      world.clock.advance(10)
    }
    appended(2)
    await world.checkpoint()
    appended(4)
    world.kill()
    world.disk.corrupt('/data/t-0/00000000000000000000.log', 100, Buffer.alloc(20))
    await world.start()
    expect(corruptOffsets(world.log())).toEqual([[0, 1]])
    await world.checkpoint()
    await world.stop()
    await world.start()
    world.settle()
    expect(corruptOffsets(world.log())).toEqual([[0, 1]])
  })

  it('never mistakes corruption at the end of durable data for a torn tail on later startups', async () => {
    const world = await ManagedWorld.started()
    for (let i = 0; i < 3; i++) world.create(i)
    for (let i = 0; i < 3; i++) world.log().append(sizedBatch(400), OPTIONS)
    world.log().whenDurable(() => {})
    world.settle()
    await world.checkpoint()
    world.kill()
    const path = '/data/t-0/00000000000000000000.log'
    world.disk.corrupt(path, (2 * (world.disk.status(path)?.sizeBytes ?? 0)) / 3 + 8, Buffer.alloc(4))
    await world.start()
    const found = world.log().corruption
    expect(found?.offset).toBe(2)
    // An append to another log triggers a checkpoint.
    world.log(1).append(testBatch(), OPTIONS)
    world.log(1).whenDurable(() => {})
    world.settle()
    await world.checkpoint()
    world.kill()
    await world.start()
    expect(world.log().corruption?.offset).toBe(2)
  })

  it('retries the leader epoch checkpoint once disk space is available', async () => {
    const world = await ManagedWorld.started()
    withoutTailMark(world.create()).append(testBatch(), OPTIONS)
    world.log().whenDurable(() => {})
    world.settle()
    world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : null)
    await world.checkpoint()
    world.disk.fault = () => null
    expect(world.disk.status('/data/t-0/leader-epoch-checkpoint')).toBeNull()
    await world.stop()
    expect(world.disk.status('/data/t-0/leader-epoch-checkpoint')).not.toBeNull()
  })

  it('rate-limits rollback warnings on a full disk', async () => {
    const world = await ManagedWorld.started()
    withoutTailMark(world.create())
    world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : null)
    for (let i = 0; i < 100; i++) {
      world.append(testBatch())
      world.clock.turn()
    }
    expect(world.log().logEndOffset).toBe(0)
    expect(world.warnings).toEqual(
      Array(limits.warningsPerSecondMax).fill('Rolled back appends after a failed write'),
    )
  })

  describe('a segment whose indexes do not fit on the disk', () => {
    /** Rolls while the disk is too full for the first segment's last index entries. */
    async function rolledOnFullDisk(): Promise<ManagedWorld> {
      const world = await ManagedWorld.started({ segmentBytes: 1_000, indexIntervalBytes: 100 })
      const log = world.create()
      const append = (baseTimestamp: number): void => {
        log.append(sizedBatch(300, { baseTimestamp }), OPTIONS)
        log.whenDurable(() => {})
        world.settle()
      }
      append(world.clock.nowMs)
      await world.checkpoint()
      world.disk.fault = (operation, path) =>
        operation === 'write' && /index$/.test(path) && path.includes('/t-0/') ? 'ENOSPC' : null
      for (let i = 1; i < 5; i++) append(world.clock.nowMs + i)
      expect(log.segmentCount).toBe(2)
      await world.checkpoint()
      return world
    }
    const youngestFile = '/data/t-0/00000000000000000000.timeindex'

    it('holds back the recovery point until the indexes are written', async () => {
      const world = await rolledOnFullDisk()
      const { active } = world.log().state.segments
      expect(world.log().recoveryTracker.recoveryPoint).toBeLessThan(active.baseOffset)
      world.disk.fault = () => null
      await world.checkpoint()
      expect(world.log().recoveryTracker.recoveryPoint).toBe(5)
      expect(world.disk.status(youngestFile)?.sizeBytes).toBeGreaterThan(0)
    })

    it('is recovered at the next startup, even after a graceful shutdown', async () => {
      const world = await rolledOnFullDisk()
      const youngest = world.log().state.segments.first.maxTimestampMs
      await world.stop()
      world.disk.fault = () => null
      expect((await world.start()).wasClean).toBe(false)
      expect(world.log().state.segments.first.maxTimestampMs).toBe(youngest)
      await world.stop()
      expect((await world.start()).wasClean).toBe(true)
      expect(world.log().state.segments.first.maxTimestampMs).toBe(youngest)
    })
  })

  it('does not trust the page cache after a failed sync in an earlier incarnation', async () => {
    const world = await ManagedWorld.started()
    world.create().append(testBatch(), OPTIONS)
    world.log().whenDurable(() => {})
    world.settle()
    world.disk.fault = (operation, path) => (operation === 'sync' && path.endsWith('.log') ? 'EIO' : null)
    world.log().append(testBatch(), OPTIONS)
    world.log().requestDurable()
    world.settle()
    expect(world.log().isOffline).toBe(true)
    world.disk.fault = () => null
    world.kill()
    await world.start()
    expect(world.log().logEndOffset).toBe(2)
    world.log().append(testBatch(), OPTIONS)
    world.log().whenDurable(() => {})
    world.settle()
    expect(world.log().durableOffset).toBe(3)
    expect(world.disk.status('/data/.sync-failed')).toBeNull()
    world.kill(() => 0)
    await world.start()
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 3])
  })

  it.each([
    ['in the same segment', false],
    ['in the next one', true],
  ])('keeps a truncation whose sync failed, when the log continues %s', async (_, rolls) => {
    const world = await ManagedWorld.started()
    world.create()
    const append = async (baseTimestamp: number): Promise<Buffer> => {
      const batch = testBatch({ baseTimestamp })
      world.log().append(batch, OPTIONS)
      world.log().whenDurable(() => {})
      world.settle()
      await world.checkpoint()
      return batch
    }
    const kept = await append(1)
    for (let i = 0; i < 2; i++) await append(2)
    world.disk.fault = (operation, path) => (operation === 'sync' && path.endsWith('.log') ? 'EIO' : null)
    world.log().truncateTo(1, () => {})
    world.settle()
    expect(world.log().isOffline).toBe(true)
    world.disk.fault = () => null
    world.kill()
    await world.start()
    if (rolls) world.log().roll(world.clock.nowMs)
    const next = await append(3)
    world.kill(() => 0)
    await world.start()
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 2])
    expect(world.read(world.log(), 0)).toEqual(Buffer.concat([kept, next]))
  })

  it('takes only the partitions of a failed directory offline', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const logs = [0, 1, 2, 3].map((partition) => world.create(partition))
    const failed: string[] = []
    world.manager.onDirectoryFailed = (directory) => failed.push(directory.path)
    const offline: number[] = []
    for (const log of logs) {
      log.setListener({
        onWritten() {},
        onDurable() {},
        onFailed() {},
        onLogStartOffsetMoved() {},
        onOffline: () => offline.push(log.partition),
      })
      log.append(testBatch(), OPTIONS)
      log.requestDurable()
    }
    world.disk.fault = (operation, path) => (operation === 'sync' && path.startsWith('/b') ? 'EIO' : null)
    world.settle()
    world.disk.fault = () => null
    expect(failed).toEqual(['/b'])
    const broken = logs.filter((log) => log.directoryPath === '/b').map((log) => log.partition)
    expect(offline.sort()).toEqual(broken)
    for (const log of logs) {
      expect(log.append(testBatch(), OPTIONS).ok).toBe(log.directoryPath === '/a')
    }
    expect(world.manager.create('u', 0, null)).toMatchObject({ ok: true, log: { directoryPath: '/a' } })
    expect(world.manager.describe().map((directory) => [directory.path, directory.isOffline])).toEqual([
      ['/a', false],
      ['/b', true],
    ])
    await world.stop()
    expect(world.disk.status('/a/.kafka_cleanshutdown')).not.toBeNull()
    expect(world.disk.status('/b/.kafka_cleanshutdown')).toBeNull()
  })

  it('starts the other directories if one cannot be opened', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    for (let partition = 0; partition < 4; partition++) world.create(partition)
    await world.stop()
    world.disk.fault = (operation, path) => (path.startsWith('/b') && operation === 'list' ? 'EIO' : null)
    const loaded = await world.start()
    expect(loaded.logCount).toBe(2)
    expect(world.manager.directories.map((directory) => directory.isOffline)).toEqual([false, true])
  })

  it('deletes a partition at once and its files later, and allows a new log with its name', async () => {
    const world = await ManagedWorld.started({ fileDeleteDelayMs: 1_000 })
    const old = world.create()
    old.append(testBatch(), OPTIONS)
    old.requestDurable()
    expect(world.manager.delete('t', 0)).toBe(true)
    expect(world.manager.delete('t', 0)).toBe(false)
    expect(old.append(testBatch(), OPTIONS)).toMatchObject({ ok: false })
    const fresh = world.create()
    fresh.append(testBatch(), OPTIONS)
    world.settle()
    expect([fresh.logEndOffset, fresh.writtenOffset]).toEqual([1, 1])
    const names = (): string[] =>
      world.disk
        .list('/data')
        .map((entry) => entry.name)
        .filter((name) => name.startsWith('t-'))
    expect(names().sort()).toEqual(['t-0', expect.stringMatching(/^t-0\.[0-9a-f]{32}-delete$/)])
    world.clock.advance(2_000)
    expect(names()).toEqual(['t-0'])
    expect(world.manager.directories[0]?.failure).toBeNull()
    world.manager.delete('t', 0)
    world.kill()
    await world.start()
    expect(names()).toEqual([])
  })

  it.each([
    ['created in the same incarnation', false],
    ['created in the next incarnation', true],
  ])("does not apply a deleted log's checkpoints to a new log %s", async (_when, dies) => {
    const world = await ManagedWorld.started({ segmentBytes: 1_000 })
    const old = world.create()
    for (let i = 0; i < 9; i++) old.append(sizedBatch(400), OPTIONS)
    old.whenDurable(() => {})
    world.settle()
    old.setHighWatermark(9)
    old.deleteRecordsBefore(5)
    await world.checkpoint()
    world.manager.delete('t', 0)
    if (dies) {
      world.kill()
      await world.start()
    }
    const fresh = world.create()
    for (let i = 0; i < 3; i++) fresh.append(testBatch(), OPTIONS)
    let isDurable = false
    fresh.whenDurable(() => {
      isDurable = true
    })
    while (!isDurable) world.clock.advance(1)
    world.kill(() => 0)
    await world.start()
    const { logStartOffset, logEndOffset, highWatermark, corruption } = world.log()
    expect([logStartOffset, logEndOffset, highWatermark, corruption]).toEqual([0, 3, 0, null])
    world.log().setHighWatermark(2)
    await world.checkpoint()
    world.clock.advance(1)
    expect(world.disk.status('/data/t-0/.new')).toBeNull()
    world.kill(() => 0)
    await world.start()
    expect(world.log().highWatermark).toBe(2)
  })

  it('keeps the directory online when a log is deleted while its marker is being removed', async () => {
    const world = await ManagedWorld.started()
    world.create().append(testBatch(), OPTIONS)
    await world.checkpoint()
    world.manager.delete('t', 0)
    const fresh = world.create()
    fresh.append(testBatch(), OPTIONS)
    const held: (() => void)[] = []
    world.later = (callback, operation) => {
      if (operation === 'syncDirectory' && world.disk.status('/data/t-0/.new') === null) held.push(callback)
      else world.clock.schedule(1, callback)
    }
    world.manager.directories[0]?.checkpoint()
    world.settle()
    world.manager.delete('t', 0)
    expect(held).toHaveLength(1)
    for (const callback of held) callback()
    expect(world.manager.directories[0]?.isOffline).toBe(false)
  })

  it('ignores unrelated entries and a partition that exists in two directories', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    world.create()
    await world.stop()
    world.disk.makeDirectory('/b/t-0')
    world.disk.makeDirectory('/a/lost+found')
    const loaded = await world.start()
    expect(loaded).toMatchObject({ logCount: 1, duplicates: ['/b/t-0'] })
    expect(world.log().directoryPath).toBe('/a')
    world.manager.remove(world.log(), 'stray')
    expect(world.disk.list('/a').some((entry) => entry.name.endsWith('-stray'))).toBe(true)
  })

  it('never writes into an unknown directory', async () => {
    const world = await ManagedWorld.started()
    world.disk.makeDirectory('/data/t-0')
    const foreign = world.disk.open('/data/t-0/00000000000000000000.log', 'create')
    foreign.writeSync([Buffer.from('somebody else’s')], 0)
    const log = world.create()
    log.append(testBatch(), OPTIONS)
    world.settle()
    expect(log.writtenOffset).toBe(1)
    expect(world.disk.list('/data').some((entry) => entry.name.endsWith('-stray'))).toBe(true)
  })

  it('keeps an unknown directory if the disk is too full to rename it', async () => {
    const world = await ManagedWorld.started()
    world.disk.makeDirectory('/data/t-0')
    world.disk.fault = (operation) => (operation === 'rename' ? 'ENOSPC' : null)
    expect(world.manager.create('t', 0, null).ok).toBe(false)
    expect(world.disk.status('/data/t-0')).not.toBeNull()
  })

  it('checkpoints high watermarks and recovery points only when they change', async () => {
    const world = await ManagedWorld.started()
    const log = world.create()
    log.append(testBatch(), OPTIONS)
    log.requestDurable()
    world.settle()
    log.setHighWatermark(1)
    world.clock.advance(300)
    const renames = world.disk.counts.get('rename')
    world.clock.advance(1_000)
    expect(world.disk.counts.get('rename')).toBe(renames)
    world.kill(() => 0)
    await world.start()
    expect([world.log().highWatermark, world.log().durableOffset]).toEqual([1, 1])
  })
})
