/** A log directory fails after a partition moved away from it, and returns with the old log. */
import { expect, it } from 'vitest'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import { testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const OPTIONS = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const

it.each(['EIO', 'ENOSPC'] as const)('the promoted log stays current after %s', async (code) => {
  const world = await ManagedWorld.started({}, ['/a', '/b'])
  world.create().append(testBatch(), OPTIONS)
  world.settle()
  world.disk.fault = (operation, path) => (operation === 'rename' && path === '/a/t-0' ? code : null)
  world.manager.createFuture('t', 0, '/b')
  new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
  world.clock.advance(5_000)
  expect(world.log().directoryPath).toBe('/b')
  world.log().append(testBatch(), OPTIONS)
  world.log().whenDurable(() => {})
  world.settle()
  expect(world.log().durableOffset).toBe(2)
  world.disk.fault = () => null
  world.kill()
  await world.start()
  expect([world.log().directoryPath, world.log().logEndOffset]).toEqual(['/b', 2])
})
