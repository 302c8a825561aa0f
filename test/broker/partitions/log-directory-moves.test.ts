/** Log directory moves, as AlterReplicaLogDirs requests them. */
import { beforeEach, expect, it } from 'vitest'
import { LogDirectoryMoves } from '../../../src/broker/partitions/log-directory-moves.ts'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { sizedBatch } from '../../storage/support/batches.ts'
import { ManagedWorld } from '../../storage/support/managed-world.ts'
import { partitionOn } from '../support/partition.ts'

let storage: ManagedWorld
let partition: Partition
let moves: LogDirectoryMoves

function createMoves(): LogDirectoryMoves {
  const { manager, clock } = storage
  return new LogDirectoryMoves(manager, { byName: () => partition, *all() {} }, { clock, log: silentLog })
}

beforeEach(async () => {
  storage = new ManagedWorld({}, ['/a', '/b'])
  await storage.start()
  partition = partitionOn(storage)
  partition.append(sizedBatch(400), { origin: 'client', nowMs: 0 })
  storage.settle()
  moves = createMoves()
})

it('continues instead of restarting when the request is repeated', () => {
  expect(moves.start('t', 0, '/b')).toBe(0)
  const copy = storage.manager.futureLog('t', 0)
  expect(moves.start('t', 0, '/b')).toBe(0)
  expect(storage.manager.futureLog('t', 0)).toBe(copy)
  storage.settle()
  expect(partition.log).toBe(copy)
})

it('continues after running out of file descriptors', async () => {
  await storage.stop()
  await storage.start()
  partition.replaceLog(storage.log())
  moves = createMoves()
  storage.disk.fault = (operation) => (operation === 'read' ? 'EMFILE' : null)
  expect(moves.start('t', 0, '/b')).toBe(0)
  storage.settle()
  storage.disk.fault = () => null
  storage.clock.advance(5_000)
  expect(partition.log.directoryPath).toBe('/b')
})

it('stops with the broker, because another process may take the directories', async () => {
  await storage.stop()
  await storage.start()
  partition.replaceLog(storage.log())
  moves = createMoves()
  const { disk, clock, manager } = storage
  disk.fault = (operation) => (operation === 'read' ? 'EMFILE' : null)
  expect(moves.start('t', 0, '/b')).toBe(0)
  const stopped = manager.stop(5)
  clock.advance(500)
  await stopped
  const touched: string[] = []
  disk.fault = (operation) => {
    touched.push(operation)
    return null
  }
  clock.advance(5_000)
  expect(touched).toEqual([])
})
