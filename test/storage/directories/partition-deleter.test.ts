/** Deleting a topic on a full disk must not take other partitions offline. */
import { describe, expect, it } from 'vitest'
import type { DiskErrorCode } from '../../../src/runtime/disk.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { nothing } from '../../../src/runtime/memory/crash-survival.ts'
import type { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { DELETED_TOPIC_ID } from '../../../src/storage/directories/deletion-marker.ts'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import { encodePartitionMetadata, saveEpochs } from '../../../src/storage/log/metadata-files.ts'
import { frozenCopy } from '../../simulation/crash-points/scene.ts'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { dice, ManagedWorld } from '../support/managed-world.ts'

const OWN = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const
const FOLDER_NAMES = /-0/

async function withTwoLogs(): Promise<ManagedWorld> {
  const world = await ManagedWorld.started()
  for (const partition of [0, 1]) world.create(partition).append(testBatch(), OWN)
  world.settle()
  return world
}

function folders(world: ManagedWorld): string[] {
  return world.disk.list('/data').flatMap(({ name, kind }) => (kind === 'directory' ? [name] : []))
}

it('renames a deleted directory once there is space, while other logs keep working', async () => {
  const world = await withTwoLogs()
  world.disk.fault = (operation, path) =>
    operation === 'rename' && FOLDER_NAMES.test(path) ? 'ENOSPC' : null
  expect(world.manager.delete('t', 0)).toBe(true)
  world.clock.advance(2_000)
  expect([world.log(1).isOffline, world.log(1).append(testBatch(), OWN).ok]).toEqual([false, true])
  world.disk.fault = () => null
  world.clock.advance(world.config.fileDeleteDelayMs + 2_000)
  expect(folders(world)).toEqual(['t-1'])
})

it('frees the space for the rename itself', async () => {
  const world = await withTwoLogs()
  const usedBytes = world.disk.usedBytes()
  world.disk.fault = (operation, path) =>
    operation === 'rename' && FOLDER_NAMES.test(path) && world.disk.usedBytes() >= usedBytes ? 'ENOSPC' : null
  world.manager.delete('t', 0)
  world.clock.advance(world.config.fileDeleteDelayMs + 2_000)
  expect(folders(world)).toEqual(['t-1'])
})

it('never restores part of a deleted log, since the partition may be assigned again', async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const world = await ManagedWorld.started({ segmentBytes: 200 })
    const log = world.create(0)
    log.requestDurable()
    for (let batch = 0; batch < 6; batch++) log.append(testBatch(), OWN)
    world.settle()
    await world.checkpoint()
    const { segmentCount, logEndOffset } = log
    expect(segmentCount).toBeGreaterThan(2)
    world.disk.fault = (operation, path) =>
      operation === 'rename' && FOLDER_NAMES.test(path) ? 'ENOSPC' : null
    world.manager.delete('t', 0)
    world.kill(dice(seed))
    await world.start()
    const back = world.manager.log('t', 0)
    if (back !== null) expect([seed, back.logStartOffset, back.logEndOffset]).toEqual([seed, 0, logEndOffset])
  }
})

it('does not touch a new log that has taken the name', async () => {
  const world = await withTwoLogs()
  let isFull = true
  world.disk.fault = (operation, path) =>
    isFull && operation === 'rename' && FOLDER_NAMES.test(path) ? 'ENOSPC' : null
  world.manager.delete('t', 0)
  isFull = false
  world.create(0).append(testBatch(), OWN)
  world.clock.advance(world.config.fileDeleteDelayMs + 2_000)
  expect(folders(world)).toContain('t-0')
  expect(world.log(0).append(testBatch(), OWN)).toMatchObject({ ok: true, baseOffset: 1 })
})

it('keeps the directory while it cannot be removed', async () => {
  for (const code of ['EMFILE', 'EOTHER'] satisfies DiskErrorCode[]) {
    const world = await withTwoLogs()
    world.manager.delete('t', 0)
    world.disk.fault = (operation) => (operation === 'remove' ? code : null)
    world.clock.advance(world.config.fileDeleteDelayMs + 2_000)
    expect([code, world.log(1).isOffline]).toEqual([code, false])
  }
})

it('keeps other logs online when a replica moves away from a full disk', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  for (const partition of [0, 1, 2]) world.create(partition).append(testBatch(), OWN)
  world.settle()
  expect([0, 2].map((partition) => world.log(partition).directoryPath)).toEqual(['/a', '/a'])
  const segment = '/a/t-0/00000000000000000000.log'
  world.disk.fault = (operation, path) =>
    operation === 'rename' && path === '/a/t-0' && world.disk.status(segment) !== null ? 'ENOSPC' : null
  world.manager.createFuture('t', 0, '/b')
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.clock.advance(5_000)
  expect([world.log(0).directoryPath, world.log(0).logEndOffset]).toEqual(['/b', 1])
  expect(world.log(2).isOffline).toBe(false)
})

it.each(['rename', 'syncDirectory'])(
  'keeps other logs online when promoting a future log fails with %s',
  async (failing) => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    for (const partition of [0, 1]) world.create(partition).append(testBatch(), OWN)
    world.settle()
    world.manager.createFuture('t', 0, '/b')
    let failures = 0
    world.disk.fault = (operation, path) => {
      const isPromoted = world.disk.status('/b/t-0') !== null
      const isStruck = failing === 'rename' ? path.startsWith('/b/t-0.') : path === '/b' && isPromoted
      if (operation !== failing || !isStruck) return null
      return ++failures <= 3 ? 'EMFILE' : null
    }
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(20_000)
    expect([world.log(0).directoryPath, world.log(0).logEndOffset]).toEqual(['/b', 1])
    expect(world.log(1).isOffline).toBe(false)
    expect(failures).toBeGreaterThan(3)
  },
)

it.each([
  ['rename', 'ENOSPC'],
  ['syncDirectory', 'EMFILE'],
] as const)(
  'keeps other logs online when the source directory cannot be renamed yet: %s, %s',
  async (failing, code) => {
    const world = await ManagedWorld.started({}, ['/a', '/b'])
    for (const partition of [0, 1, 2]) world.create(partition).append(testBatch(), OWN)
    world.settle()
    world.manager.createFuture('t', 0, '/b')
    world.disk.fault = (operation, path) => {
      const isStruck = path === (failing === 'rename' ? '/a/t-0' : '/a')
      return operation === failing && isStruck && world.disk.status('/b/t-0') !== null ? code : null
    }
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    world.clock.advance(5_000)
    expect([world.log(0).directoryPath, world.log(0).logEndOffset]).toEqual(['/b', 1])
    expect([world.log(2).directoryPath, world.log(2).isOffline]).toEqual(['/a', false])
    world.disk.fault = () => null
    world.clock.advance(100_000)
    expect(world.disk.list('/a').filter(({ name }) => name.startsWith('t-0'))).toEqual([])
  },
)

it('sends pending writes to the deleted directory, not to a new log with its name', async () => {
  const asyncBytes = limits.syncWriteBytesMax + 1
  const world = await ManagedWorld.started({ segmentBytes: asyncBytes + 1_000 })
  const producer = { producerId: 7n, producerEpoch: 0 }
  const old = world.create()
  old.append(sizedBatch(asyncBytes, { ...producer, baseSequence: 0 }), OWN)
  world.clock.turn()
  // Roll, so that a producer snapshot is due once the first segment is written.
  old.append(sizedBatch(asyncBytes, { ...producer, baseSequence: 1 }), OWN)
  world.manager.delete('t', 0)
  world.create()
  world.settle()
  const append = (producerId: bigint) =>
    world.log().append(testBatch({ producerId, producerEpoch: 0, baseSequence: 0 }), OWN)
  for (const producerId of [8n, 9n]) append(producerId)
  world.log().whenDurable(() => {})
  // Wait until the checkpoint files include the new log.
  world.clock.advance(1_000)
  world.kill()
  await world.start()
  expect(append(8n)).toMatchObject({ ok: true, duplicate: true, baseOffset: 0 })
})

it('does not remove the epoch file that a new log with the same name is writing', async () => {
  const world = await ManagedWorld.started()
  const old = world.create()
  old.append(testBatch(), OWN)
  world.settle()
  const { later } = world
  const heldBack: Array<() => void> = []
  world.later = (callback) => heldBack.push(callback)
  old.recoveryTracker.advance(() => {})
  world.later = later
  world.manager.delete('t', 0)
  world.create().truncateFullyAndStartAt(7, () => {})
  world.later = (callback) => callback()
  for (const callback of heldBack) callback()
  world.later = later
  world.settle()
  expect([world.log().isOffline, world.log().logStartOffset]).toEqual([false, 7])
})

it('never restores part of a deleted log after a crash before its marker was synced', async () => {
  const world = await ManagedWorld.started({ segmentBytes: 100 })
  const log = world.create()
  for (let batch = 0; batch < 5; batch++) log.append(testBatch(), OWN)
  log.whenDurable(() => {})
  world.settle()
  world.kill()
  const mark = world.disk.open('/data/t-0/partition.metadata', 'read-write')
  mark.writeSync([encodePartitionMetadata(DELETED_TOPIC_ID)], 0)
  // Cut the power at each disk call of the next startup, which removes the remains. No unsynced content
  // survives.
  const left: MemoryDisk[] = []
  world.disk.fault = () => {
    const disk = frozenCopy(world.disk)
    disk.crashLeaving({ keepsNames: () => true, content: () => nothing })
    left.push(disk)
    return null
  }
  await world.start()
  expect(world.manager.log('t', 0)).toBeNull()
  for (const disk of left) {
    const next = await ManagedWorld.started({}, ['/data'], 1, undefined, disk)
    const back = next.manager.log('t', 0)
    if (back !== null && back.logEndOffset > 0)
      expect([back.logStartOffset, back.logEndOffset]).toEqual([0, 5])
  }
})

it('does not hide a new log of which a power loss left only the directory', async () => {
  const world = await ManagedWorld.started()
  for (let batch = 0; batch < 5; batch++)
    (world.manager.log('t', 0) ?? world.create()).append(testBatch(), OWN)
  world.log().whenDurable(() => {})
  world.settle()
  await world.checkpoint()
  world.manager.delete('t', 0)
  // The creation gets no further than this.
  world.disk.makeDirectory('/data/t-0')
  world.disk.syncDirectorySync('/data')
  world.kill(() => 0)
  expect(world.disk.list('/data/t-0')).toEqual([])
  // The same holds if the next process dies before rewriting the checkpoints.
  for (let incarnation = 0; incarnation < 2; incarnation++) {
    await world.start()
    expect([incarnation, world.log().corruption, world.log().logEndOffset]).toEqual([
      incarnation,
      null,
      incarnation,
    ])
    world.log().append(testBatch(), OWN)
    world.log().whenDurable(() => {})
    world.clock.advance(10)
    world.kill(() => 0)
  }
})

describe('a deleted log whose directory could not be renamed', () => {
  function replaceOnFullDisk(world: ManagedWorld): void {
    world.disk.fault = (operation) => (operation === 'rename' ? 'ENOSPC' : null)
    world.manager.delete('t', 0)
    world.disk.fault = () => null
    world.create()
  }

  it('passes no epochs to the next log with its name', async () => {
    const world = await ManagedWorld.started()
    const { state } = world.create()
    for (const epoch of [5, 7]) {
      world.log().assignLeaderEpoch(epoch)
      saveEpochs(state, () => {})
    }
    replaceOnFullDisk(world)
    world.clock.advance(20)
    expect(world.disk.status('/data/t-0/leader-epoch-checkpoint')).toBeNull()
  })

  it('does not remove the marker of the next log with its name', async () => {
    const world = await ManagedWorld.started()
    world.create()
    await world.checkpoint()
    world.manager.delete('t', 0)
    world.create()
    const checkpoint = world.checkpoint()
    replaceOnFullDisk(world)
    await checkpoint
    expect(world.disk.status('/data/t-0/.new')).not.toBeNull()
  })
})

it('does not harm the next log with its name after a crash while its creation was failing', async () => {
  const world = await withTwoLogs()
  world.log().whenDurable(() => {})
  world.clock.advance(250)
  world.manager.delete('t', 0)
  const left: MemoryDisk[] = []
  world.disk.fault = (operation, path) => {
    if (operation === 'remove') left.push(frozenCopy(world.disk))
    return operation === 'open' && /^\/data\/t-0\/.*\.log$/.test(path) ? 'ENOSPC' : null
  }
  const topicId = 'BBBBBBBBBBBBBBBBBBBBBQ'
  expect(world.manager.create('t', 0, topicId).ok).toBe(false)
  world.disk.fault = () => null
  expect(left.length).toBeGreaterThan(1)
  for (const disk of left) {
    const next = await ManagedWorld.started({}, ['/data'], 1, world.clock, disk)
    expect(next.manager.log('t', 0)?.corruption ?? null).toBeNull()
    next.kill()
  }
})
