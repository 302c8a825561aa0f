/** Truncation during a move between log directories. The future log must not restore truncated records. */
import { expect, it } from 'vitest'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import { testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { TestClock } from '../support/world.ts'

const OPTIONS = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const
const SENT = { producerId: 7n, producerEpoch: 0 }

/** Three durable records, and a future log that has them too. */
async function copied(): Promise<ManagedWorld> {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  const log = world.create()
  for (let baseSequence = 0; baseSequence < 3; baseSequence++)
    log.append(testBatch({ ...SENT, baseSequence }), OPTIONS)
  log.whenDurable(() => {})
  world.settle()
  await world.checkpoint()
  const created = world.manager.createFuture('t', 0, '/b')
  if (!created.ok) throw new Error(created.message)
  created.log.append(world.read(log, 0), { ...OPTIONS, origin: 'replica' })
  created.log.whenDurable(() => {})
  world.settle()
  return world
}

it('a future log is not promoted during a truncation', async () => {
  const world = await copied()
  world.log().truncateTo(1, () => {})
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.clock.advance(100)
  expect([world.log().directoryPath, world.log().logEndOffset]).toEqual(['/b', 1])
})

it('a future log drops its producer state when the source is fully truncated', async () => {
  const world = await copied()
  world.log().truncateFullyAndStartAt(2, () => {})
  world.settle()
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.clock.advance(100)
  expect([world.log().directoryPath, world.log().logStartOffset, world.log().logEndOffset]).toEqual([
    '/b',
    2,
    2,
  ])
  expect(world.log().activeProducers()).toEqual([])
})

it('records deleted during a move stay deleted across crashes before and after the promotion', async () => {
  const world = await copied()
  world.log().setHighWatermark(3)
  world.log().deleteRecordsBefore(2)
  await world.checkpoint()
  const copy = world.manager.futureLog('t', 0)
  copy?.setLogStart(2)
  copy?.state.environment.saveLogStarts(() => {})
  world.clock.advance(10)
  world.kill()
  await world.start()
  expect(world.log().logStartOffset).toBe(2)
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  for (let ms = 0; ms < 2_000 && world.log().directoryPath !== '/b'; ms++) world.clock.advance(1)
  expect([world.log().directoryPath, world.log().logStartOffset]).toEqual(['/b', 2])
  world.kill()
  await world.start()
  expect([world.log().directoryPath, world.log().logStartOffset]).toEqual(['/b', 2])
})

it('the future log of a topic with a very long name is found after a restart', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  const topic = 't'.repeat(249)
  expect(world.manager.create(topic, 0, 'AAAAAAAAAAAAAAAAAAAAAQ').ok).toBe(true)
  expect(world.manager.createFuture(topic, 0, '/b').ok).toBe(true)
  world.kill()
  await world.start()
  expect(world.manager.futureLog(topic, 0)?.directoryPath).toBe('/b')
})

it('a move restores no deleted records after a power loss left only the future directory', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  for (let i = 0; i < 5; i++) (world.manager.log('t', 0) ?? world.create()).append(testBatch(), OPTIONS)
  world.log().whenDurable(() => {})
  world.settle()
  world.manager.createFuture('t', 0, '/b')
  world.disk.syncDirectorySync('/b')
  world.kill(() => 0)
  await world.start()
  expect(world.manager.futureLog('t', 0)?.logEndOffset).toBe(0)
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.log().setHighWatermark(5)
  while (world.manager.futureLog('t', 0)?.logEndOffset === 0) world.clock.advance(1)
  world.log().deleteRecordsBefore(3)
  while (world.log().directoryPath === '/a') world.clock.advance(1)
  world.kill()
  await world.start()
  expect([world.log().directoryPath, world.log().logStartOffset]).toEqual(['/b', 3])
})

it('a move backs off while its source is partly truncated', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  for (let i = 0; i < 3; i++) (world.manager.log('t', 0) ?? world.create()).append(testBatch(), OPTIONS)
  world.log().whenDurable(() => {})
  world.settle()
  expect(world.manager.createFuture('t', 0, '/b').ok).toBe(true)
  world.disk.fault = (operation, path) =>
    operation === 'open' && path.startsWith('/a/t-0/') ? 'EMFILE' : null
  world.log().truncateFullyAndStartAt(9, () => {})
  world.clock.advance(20)
  expect([world.log().isTruncating, world.log().logEndOffset]).toEqual([true, 3])
  let steps = 0
  const clock = Object.assign(new TestClock(), {
    schedule: (delayMs: number, callback: () => void) => {
      steps++
      return world.clock.schedule(Math.max(1, delayMs), callback)
    },
  })
  new ReplicaMove(world.manager, clock, 't', 0, () => {}).start()
  world.clock.advance(50)
  expect(steps).toBeLessThan(10)
  world.disk.fault = () => null
  world.clock.advance(5_000)
  expect([world.log().directoryPath, world.log().logStartOffset]).toEqual(['/b', 9])
})

it('deleting a partition while a move reads it fails no directory', async () => {
  const world = await ManagedWorld.started({ fileDeleteDelayMs: 5 }, ['/a', '/b'])
  world.create().append(testBatch({ ...SENT, baseSequence: 0 }), OPTIONS)
  world.log().whenDurable(() => {})
  world.settle()
  await world.stop()
  await world.start()
  expect(world.manager.createFuture('t', 0, '/b').ok).toBe(true)
  world.later = (callback, operation) => world.clock.schedule(operation === 'read' ? 50 : 1, callback)
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.manager.delete('t', 0)
  world.clock.advance(1_000)
  expect(world.manager.directories.map(({ isOffline }) => isOffline)).toEqual([false, false])
})

it('a move away from a failing disk keeps the target directory online', async () => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  world.create().append(testBatch({ ...SENT, baseSequence: 0 }), OPTIONS)
  world.log().roll(world.clock.nowMs)
  world.log().append(testBatch({ ...SENT, baseSequence: 1 }), OPTIONS)
  world.log().whenDurable(() => {})
  world.settle()
  world.log().setHighWatermark(2)
  world.log().deleteRecordsBefore(1)
  expect(world.manager.createFuture('t', 0, '/b').ok).toBe(true)
  world.disk.fault = (operation, path) =>
    operation === 'read' && path.startsWith('/a/') && path.endsWith('.snapshot') ? 'EIO' : null
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.clock.advance(1_000)
  expect(world.manager.directories.map(({ isOffline }) => isOffline)).toEqual([true, false])
})
