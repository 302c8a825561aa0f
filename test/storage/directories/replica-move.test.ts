/** Moves of partitions between the directories of one broker (AlterReplicaLogDirs, KIP-113). */

import { describe, expect, it } from 'vitest'
import { type MoveOutcome, ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { promoteFuture, retain } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const OPTIONS = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const

describe('a move between log directories', () => {
  it('delays the promotion while the future directory is being synced', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    world.create()
    const created = world.manager.createFuture('t', 0, '/b')
    if (!created.ok) throw new Error(created.message)
    created.log.whenDurable(() => {})
    expect(promoteFuture(world)).toBeNull()
    world.settle()
    expect(promoteFuture(world)).toBe(created.log)
    expect(world.manager.directories.map(({ isOffline }) => isOffline)).toEqual([false, false])
  })

  it('moves the partition and deletes the source log', async () => {
    const world = await ManagedWorld.started({ fileDeleteDelayMs: 1_000, segmentBytes: 1_000 }, ['/a', '/b'])
    const log = world.create()
    for (let i = 0; i < 6; i++) log.append(sizedBatch(400), OPTIONS)
    log.whenDurable(() => {})
    world.settle()
    log.setHighWatermark(6)
    expect(world.manager.createFuture('t', 0, '/nowhere')).toMatchObject({ ok: false })
    expect(world.manager.createFuture('t', 0, '/a')).toMatchObject({ ok: false, reason: 'exists' })
    const created = world.manager.createFuture('t', 0, '/b')
    if (!created.ok) throw new Error(created.message)
    expect(world.manager.describe()[1]?.replicas).toEqual([
      { topic: 't', partition: 0, sizeBytes: 0, offsetLag: 6, isFuture: true },
    ])
    const bytes = world.read(log, 0)
    created.log.append(bytes, { origin: 'replica', leaderEpoch: 0, nowMs: 0 })
    created.log.whenDurable(() => {})
    world.settle()
    const promoted = promoteFuture(world)
    expect(promoted).toBe(created.log)
    expect(world.manager.log('t', 0)).toBe(created.log)
    expect([promoted?.highWatermark, promoted?.directoryPath]).toEqual([6, '/b'])
    promoted?.append(sizedBatch(400), OPTIONS)
    world.clock.advance(2_000)
    expect(world.disk.list('/a').some((entry) => entry.name.startsWith('t-0'))).toBe(false)
    await world.stop()
    await world.start()
    expect([world.log().logEndOffset, world.log().directoryPath]).toEqual([7, '/b'])
    expect(world.read(world.log(), 0).subarray(0, bytes.length).equals(bytes)).toBe(true)
  })

  it.each([
    ['/a', 2],
    ['/a', 3],
    ['/b', 2],
    ['/b', 3],
  ])(
    'from %s keeps a deletion up to %i that comes just before a kill in the promotion',
    async (path, offset) => {
      const world = await ManagedWorld.started({}, ['/a', '/b'])
      const log = world.create()
      for (let i = 0; i < 3; i++) log.append(sizedBatch(400), OPTIONS)
      log.whenDurable(() => {})
      world.settle()
      log.setHighWatermark(3)
      const copyTo = (target: string) => {
        const { log: future } = world.manager.createFuture('t', 0, target)
        future.append(world.read(world.log(), 0), { ...OPTIONS, origin: 'replica' })
        future.whenDurable(() => {})
        world.settle()
        return future
      }
      if (path === '/b') {
        copyTo('/b')
        promoteFuture(world)
        world.manager.directories[0].checkpoint()
        world.settle()
      }

      const prepared: boolean[] = []
      world.manager.preparePromotion(copyTo(path === '/a' ? '/b' : '/a'), (result) => prepared.push(result))
      world.settle()
      expect([prepared, world.log().deleteRecordsBefore(offset)]).toEqual([[true], true])
      world.settle()
      world.kill(() => 0)
      await world.start()
      expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([offset, 3])
    },
  )

  it('keeps the start offset of an empty log across a power loss', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const { topicId } = world.create()
    world.log().truncateFullyAndStartAt(7, () => {})
    world.settle()
    world.manager.createFuture('t', 0, '/b')
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    while (world.log().directoryPath === '/a') world.clock.advance(1)
    world.kill(() => 0)
    await world.start()
    expect([world.log().logEndOffset, world.log().topicId]).toEqual([7, topicId])
  })

  it('keeps the start offset after a graceful shutdown with an empty future log', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const { topicId } = world.create()
    world.log().truncateFullyAndStartAt(7, () => {})
    world.settle()
    world.manager.createFuture('t', 0, '/b')
    await world.stop()
    await world.start()
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    while (world.log().directoryPath === '/a') world.clock.advance(1)
    world.kill(() => 0)
    await world.start()
    expect([world.log().logEndOffset, world.log().topicId]).toEqual([7, topicId])
  })

  it('does not restore the source log after a power loss', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    world.create().append(testBatch(), OPTIONS)
    world.manager.createFuture('t', 0, '/b')
    world.log().requestDurable()
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    while (world.log().directoryPath === '/a') world.clock.advance(1)
    world.log().append(testBatch(), OPTIONS)
    let isDurable = false
    world.log().whenDurable(() => {
      isDurable = true
    })
    while (!isDurable) world.clock.advance(1)
    world.kill(() => 0)
    await world.start()
    expect([world.log().directoryPath, world.log().logEndOffset]).toEqual(['/b', 2])
  })

  it('checkpoints a partition that moved away and back', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    for (let i = 0; i < 3; i++) (world.manager.log('t', 0) ?? world.create()).append(testBatch(), OPTIONS)
    world.log().whenDurable(() => {})
    await world.checkpoint()
    for (const path of ['/b', '/a']) {
      world.manager.createFuture('t', 0, path)
      new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
      while (world.log().directoryPath !== path) world.clock.advance(1)
    }
    world.log().setHighWatermark(3)
    world.log().deleteRecordsBefore(2)
    await world.checkpoint()
    world.clock.advance(1_000)
    world.kill()
    await world.start()
    expect([world.log().directoryPath, world.log().logStartOffset]).toEqual(['/a', 2])
  })

  it('keeps the source log if the rename of the future log cannot be synced', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    world.create().append(testBatch(), OPTIONS)
    world.log().whenDurable(() => {})
    world.manager.createFuture('t', 0, '/b')
    world.settle()
    const copy = world.manager.futureLog('t', 0)
    copy?.append(world.read(world.log(), 0), { origin: 'replica', leaderEpoch: 0, nowMs: 0 })
    copy?.whenDurable(() => {})
    world.settle()
    world.disk.fault = (operation, path) => (operation === 'syncDirectory' && path === '/b' ? 'EIO' : null)
    expect(promoteFuture(world)).toBeNull()
    world.disk.fault = () => null
    expect([world.log().directoryPath, world.log().isOffline]).toEqual(['/a', false])
    world.kill(() => 0)
    await world.start()
    expect([world.log().directoryPath, world.log().logEndOffset]).toEqual(['/a', 1])
  })

  it('follows concurrent appends, truncations and deletions', async () => {
    const world = await ManagedWorld.started({ fileDeleteDelayMs: 100, segmentBytes: 2_000 }, ['/a', '/b'])
    const log = world.create()
    const append = (epoch: number): void => {
      for (let i = 0; i < 5; i++) world.log().append(sizedBatch(400), { ...OPTIONS, leaderEpoch: epoch })
    }
    append(1)
    world.settle()
    const outcomes: string[] = []
    world.manager.createFuture('t', 0, '/b')
    const move = new ReplicaMove(world.manager, world.clock, 't', 0, (outcome) => outcomes.push(outcome.kind))
    move.start()
    expect(world.manager.futureLog('t', 0)?.logEndOffset).toBe(5)
    let isTruncated = false
    log.truncateTo(3, () => {
      isTruncated = true
    })
    while (!isTruncated) world.clock.advance(1)
    append(2)
    log.setHighWatermark(log.logEndOffset)
    log.deleteRecordsBefore(2)
    for (let i = 0; i < 40; i++) {
      world.clock.advance(1)
      if (i % 7 === 0) append(2)
    }
    world.clock.advance(5_000)
    expect(outcomes).toEqual(['moved'])
    const moved = world.log()
    expect([moved.directoryPath, moved.logStartOffset, moved.logEndOffset]).toEqual(['/b', 2, 38])
    expect(moved.endOffsetForLeaderEpoch(1)).toEqual({ leaderEpoch: 1, endOffset: 3 })
    expect(world.read(moved, 2).length).toBe(36 * 398)
    expect(moved.append(sizedBatch(100), OPTIONS).ok).toBe(true)
    world.manager.createFuture('t', 0, '/a')
    const second = new ReplicaMove(world.manager, world.clock, 't', 0, (outcome) =>
      outcomes.push(outcome.kind),
    )
    second.cancel()
    second.start()
    world.settle()
    expect(outcomes).toEqual(['moved', 'given-up'])
    expect(world.manager.futureLog('t', 0)).toBeNull()
  })

  it.each([[[2]], [[2, 5]]])('copies again after the source diverged with epochs %j', async (epochs) => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const log = world.create()
    const append = (leaderEpoch: number): void => {
      for (let i = 0; i < 3; i++)
        log.append(testBatch({ records: [{ value: `of ${leaderEpoch}` }] }), { ...OPTIONS, leaderEpoch })
    }
    append(2)
    append(3)
    world.settle()
    const created = world.manager.createFuture('t', 0, '/b')
    if (!created.ok) throw new Error(created.message)
    created.log.append(world.read(log, 0), { origin: 'replica', leaderEpoch: 3, nowMs: 0 })
    world.settle()
    // The next leader never saw epoch 3, and has more records of epoch 2.
    log.truncateTo(3, () => {})
    world.settle()
    for (const epoch of epochs) append(epoch)
    world.settle()
    const bytes = world.read(log, 0)
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(5_000)
    expect(world.log().directoryPath).toBe('/b')
    expect(world.read(world.log(), 0).equals(bytes)).toBe(true)
  })

  it('moves a partition that starts inside a batch', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const log = world.create()
    log.append(testBatch({ records: [{}, {}, {}] }), OPTIONS)
    log.append(testBatch(), OPTIONS)
    log.whenDurable(() => {})
    world.settle()
    log.setHighWatermark(4)
    log.deleteRecordsBefore(1)
    const bytes = world.read(log, 1)
    world.manager.createFuture('t', 0, '/b')
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(5_000)
    const moved = world.log()
    expect([moved.directoryPath, moved.logStartOffset, moved.logEndOffset]).toEqual(['/b', 1, 4])
    expect(world.read(moved, 1)).toEqual(bytes)
  })

  it('restores no records deleted during the move, even after a crash', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    for (let i = 0; i < 5; i++) (world.manager.log('t', 0) ?? world.create()).append(testBatch(), OPTIONS)
    world.log().whenDurable(() => {})
    world.settle()
    world.log().setHighWatermark(5)
    world.manager.createFuture('t', 0, '/b')
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    expect(world.manager.futureLog('t', 0)?.logEndOffset).toBe(5)
    world.log().deleteRecordsBefore(3)
    await world.checkpoint()
    while (world.log().directoryPath === '/a') world.clock.advance(1)
    world.kill()
    await world.start()
    expect([world.log().directoryPath, world.log().logStartOffset]).toEqual(['/b', 3])
  })

  it('does not hide the records of a new log that replaces an abandoned future log', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const there = world.manager.directories[1]?.properties?.directoryId ?? null
    for (let i = 0; i < 5; i++) (world.manager.log('t', 0) ?? world.create()).append(testBatch(), OPTIONS)
    world.log().whenDurable(() => {})
    world.settle()
    world.log().setHighWatermark(5)
    const copy = world.manager.createFuture('t', 0, '/b')
    if (!copy.ok) throw new Error(copy.message)
    copy.log.append(world.read(world.log(), 0), { ...OPTIONS, origin: 'replica' })
    world.settle()
    copy.log.setLogStart(3)
    await world.checkpoint()
    world.manager.delete('t', 0)
    const made = world.manager.create('t', 0, null, there)
    if (!made.ok) throw new Error(made.message)
    for (let i = 0; i < 4; i++) made.log.append(testBatch(), OPTIONS)
    made.log.whenDurable(() => {})
    world.clock.advance(10)
    world.kill()
    await world.start()
    expect([world.log().logStartOffset, world.log().logEndOffset]).toEqual([0, 4])
  })

  it('abandons a future log of an earlier topic that a power loss restored', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const log = world.create()
    const created = world.manager.createFuture('t', 0, '/b')
    if (!created.ok) throw new Error(created.message)
    created.log.append(testBatch({ leaderEpoch: 0, records: [{ value: 'old' }] }), {
      ...OPTIONS,
      origin: 'replica',
    })
    log.assignTopicId('BBBBBBBBBBBBBBBBBBBBBB')
    for (const value of ['new', 'newer']) log.append(testBatch({ records: [{ value }] }), OPTIONS)
    world.settle()
    const bytes = world.read(log, 0)
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(5_000)
    expect(world.manager.futureLog('t', 0)).toBeNull()
    expect(world.read(world.log(), 0).equals(bytes)).toBe(true)
  })

  it('sets aside the remains of a move that crashed', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    world.create().append(testBatch(), OPTIONS)
    await world.stop()
    world.disk.makeDirectory('/b/t-0')
    world.disk.open('/b/t-0/00000000000000000000.log', 'create').close()
    expect((await world.start()).duplicates).toEqual(['/b/t-0'])
    world.manager.setDuplicatesAside(world.log())
    world.manager.createFuture('t', 0, '/b')
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(5_000)
    expect(world.manager.directories.map(({ isOffline }) => isOffline)).toEqual([false, false])
    expect([world.log().directoryPath, world.log().logEndOffset]).toEqual(['/b', 1])
  })

  it('abandons a future log in the same directory as the current log', async () => {
    const world = await ManagedWorld.started({ fileDeleteDelayMs: 100 }, ['/a', '/b'])
    world.create()
    world.manager.createFuture('t', 0, '/b')
    await world.stop()
    world.disk.removeDirectory('/a/t-0')
    await world.start()
    const other = world.manager.create('other', 0, null)
    expect(other.ok && other.log.directoryPath).toBe('/a')
    expect(world.create().directoryPath).toBe('/b')
    world.log().append(testBatch(), OPTIONS)
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(5_000)
    world.log().whenDurable(() => {})
    world.settle()
    world.kill()
    await world.start()
    expect(world.log().logEndOffset).toBe(1)
  })

  it('is independent of a stalled move of an earlier topic with the same name', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const outcomes: string[] = []
    const begin = (name: string): void => {
      world.create().append(testBatch(), OPTIONS)
      world.settle()
      expect(world.manager.createFuture('t', 0, '/b').ok).toBe(true)
      const done = ({ kind }: MoveOutcome): void => void outcomes.push(`${name} ${kind}`)
      new ReplicaMove(world.manager, world.clock, 't', 0, done).start()
      world.settle()
    }
    world.disk.fault = (operation, path) =>
      operation === 'write' && path.startsWith('/b/t-0') && path.endsWith('.log') ? 'ENOSPC' : null
    begin('first')
    world.manager.delete('t', 0)
    begin('second')
    world.disk.fault = () => null
    world.clock.advance(5_000)
    expect(outcomes).toEqual(['first given-up', 'second moved'])
  })

  it('is not mistaken for an earlier log in the target directory after a power loss', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const there = world.manager.directories[1]?.properties?.directoryId ?? null
    const old = world.manager.create('t', 0, null, there)
    if (!old.ok) throw new Error(old.message)
    for (let i = 0; i < 5; i++) old.log.append(testBatch(), OPTIONS)
    old.log.whenDurable(() => {})
    world.settle()
    await world.checkpoint()
    world.manager.delete('t', 0)
    for (let i = 0; i < 2; i++) (world.manager.log('t', 0) ?? world.create()).append(testBatch(), OPTIONS)
    world.log().requestDurable()
    world.manager.createFuture('t', 0, '/b')
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    while (world.log().directoryPath === '/a') world.clock.advance(1)
    world.kill(() => 0)
    await world.start()
    expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 2])
  })

  it('does not restore a segment that the future log had deleted', async () => {
    const world = await ManagedWorld.started({ fileDeleteDelayMs: 1_000 }, ['/a', '/b'])
    world.create().append(testBatch(), OPTIONS)
    world.settle()
    const created = world.manager.createFuture('t', 0, '/b')
    if (!created.ok) throw new Error(created.message)
    created.log.truncateFullyAndStartAt(0, () => {})
    world.settle()
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(2_000)
    expect(world.log().directoryPath).toBe('/b')
    const names = world.disk.list('/b/t-0').map(({ name }) => name)
    expect(names.filter((name) => /^\d.*\.deleted$/.test(name))).toEqual([])
  })

  it('deletes the future log of a stray partition', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    const log = world.create()
    expect(world.manager.createFuture('t', 0, '/b').ok).toBe(true)
    world.manager.remove(log, 'stray')
    expect(world.manager.futureLog('t', 0) === null).toBe(true)
  })

  it('finds an unfinished future log after a restart, and can abandon it', async () => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    world.create()
    world.manager.createFuture('t', 0, '/b')
    world.manager.futureLog('t', 0)?.whenDurable(() => {})
    world.log().whenDurable(() => {})
    world.settle()
    world.kill(() => 0)
    await world.start()
    expect(world.manager.futureLog('t', 0)).not.toBeNull()
    world.manager.abandonFuture('t', 0)
    expect(world.manager.futureLog('t', 0)).toBeNull()
    expect(world.manager.log('t', 0)).not.toBeNull()
  })
})

it('backs off on a full disk', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  world.create().append(testBatch(), OPTIONS)
  world.settle()
  world.manager.createFuture('t', 0, '/b')
  let tries = 0
  world.disk.fault = (operation, path) => {
    if (operation !== 'write' || !path.startsWith('/b/t-0')) return null
    tries++
    // Without a back-off, the clock would never advance here.
    return tries < 100 ? 'ENOSPC' : null
  }
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.clock.advance(5_000)
  expect(tries).toBeGreaterThan(1)
  expect(tries).toBeLessThan(10)
  world.disk.fault = () => null
  world.clock.advance(5_000)
  expect([world.log().directoryPath, world.log().logEndOffset]).toEqual(['/b', 1])
})

it('restores a topic id lost in a power loss before the promotion', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  const { topicId } = world.create()
  world.log().append(testBatch(), OPTIONS)
  world.log().requestDurable()
  world.settle()
  expect(world.manager.createFuture('t', 0, '/b').ok).toBe(true)
  world.kill()
  // Only the new directory and its segment reached the disk.
  const folder = world.disk.list('/b').find(({ name }) => name.endsWith('-future'))?.name
  world.disk.remove(`/b/${folder}/partition.metadata`)
  await world.start()
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.clock.advance(100)
  expect([world.log().directoryPath, world.log().logEndOffset]).toEqual(['/b', 1])
  world.kill()
  await world.start()
  expect([world.log().topicId, world.log().logEndOffset]).toEqual([topicId, 1])
})

it.each([0, 3])(
  'detects duplicates of batches that retention deleted, after %i failures on a full disk',
  async (refusals) => {
    const world = await ManagedWorld.started({ segmentBytes: 500, retentionBytes: 100 }, ['/a', '/b'])
    world.create()
    const sent = { producerId: 7n, producerEpoch: 0, baseSequence: 0 }
    world.log().append(testBatch(sent), OPTIONS)
    for (let count = 0; count < 2; count++) world.log().append(sizedBatch(450), OPTIONS)
    world.log().requestDurable()
    world.settle()
    world.log().setHighWatermark(3)
    retain(world, world.log())
    expect(world.log().logStartOffset).toBeGreaterThan(0)
    expect(world.manager.createFuture('t', 0, '/b').ok).toBe(true)
    let refused = 0
    world.disk.fault = (operation, path) =>
      operation === 'write' && path.endsWith('.snapshot') && refused++ < refusals ? 'ENOSPC' : null
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(10_000)
    expect(world.log().directoryPath).toBe('/b')
    expect(world.log().append(testBatch(sent), OPTIONS)).toMatchObject({ duplicate: true, baseOffset: 0 })
    world.kill(() => 0)
    await world.start()
    expect(world.log().append(testBatch(sent), OPTIONS)).toMatchObject({ duplicate: true, baseOffset: 0 })
  },
)
