/** A partition across log directory moves, rolled-back appends and leader changes. */

import { expect, it } from 'vitest'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import type { IsrProposal } from '../../../src/broker/partitions/partition-controller.ts'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import { testBatch } from '../../storage/support/batches.ts'
import { promoteFuture } from '../../storage/support/cleaning.ts'
import { ManagedWorld } from '../../storage/support/managed-world.ts'
import { partitionOn, SETTINGS } from '../support/partition.ts'

const NOT_LEADER_OR_FOLLOWER = 6
const KAFKA_STORAGE_ERROR = 56

function led(storage: ManagedWorld, leaderEpoch: number, replicas = [1]): Partition {
  return partitionOn(storage, { leaderEpoch, partitionEpoch: leaderEpoch, replicas })
}

it('applies the latest config to a log that was copied under an older one', async () => {
  const storage = await ManagedWorld.started({ retentionMs: 1_000 }, ['/data', '/other'])
  const { manager } = storage
  const partition = led(storage, 0)
  const path = partition.log.directoryPath === '/data' ? '/other' : '/data'
  expect(manager.createFuture('t', 0, path).ok).toBe(true)
  partition.log.updateConfig({ ...partition.log.config, retentionMs: -1 })
  storage.settle()
  const moved = promoteFuture(storage)
  if (moved === null) throw new Error('the copy did not take over')
  partition.replaceLog(moved)
  expect([partition.log.directoryPath, partition.log.config.retentionMs]).toEqual([path, -1])
})

it("appends nothing under its successor's epoch", async () => {
  const storage = await ManagedWorld.started({}, ['/data', '/other'])
  const partition = led(storage, 4, [1, 2])
  const produce = () => partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  produce()
  storage.settle()
  const codes: number[] = []
  partition.whenCommitted({
    endOffset: 1,
    settle: (code) => {
      codes.push(code)
      // An error response lets the client's next request start at once.
      const next = produce()
      codes.push(next.ok ? 0 : next.errorCode)
    },
  })
  const assigned = { ...partition.assigned, leader: 2, leaderEpoch: 5, partitionEpoch: 5 }
  partition.onAssignmentChanged(assigned, { insyncReplicasMin: 1, lagMsMax: 30_000 }, storage.clock.nowMs)
  expect([codes, partition.log.logEndOffset]).toEqual([[NOT_LEADER_OR_FOLLOWER, NOT_LEADER_OR_FOLLOWER], 1])
})

/** The truncation point for a follower with records of epoch 6, while epoch 7 is still empty. */
const UP_TO_EPOCH_4 = { leaderEpoch: 4, endOffset: 1 }

async function ledAnew(): Promise<{ storage: ManagedWorld; partition: Partition }> {
  const storage = await ManagedWorld.started({}, ['/data', '/other'])
  const partition = led(storage, 4)
  partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  storage.settle()
  const assigned = { ...partition.assigned, leaderEpoch: 7, partitionEpoch: 7 }
  partition.onAssignmentChanged(assigned, { insyncReplicasMin: 1, lagMsMax: 30_000 }, storage.clock.nowMs)
  expect(partition.log.endOffsetForLeaderEpoch(6)).toEqual(UP_TO_EPOCH_4)
  return { storage, partition }
}

it('keeps its leader epoch when the first append fails on a full disk', async () => {
  const { storage, partition } = await ledAnew()
  storage.disk.capacityBytes = storage.disk.usedBytes()
  partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  storage.settle()
  expect(partition.log.logEndOffset).toBe(1)
  expect(partition.log.endOffsetForLeaderEpoch(6)).toEqual(UP_TO_EPOCH_4)
})

it('keeps its leader epoch when the log moves to another directory', async () => {
  const { storage, partition } = await ledAnew()
  const path = partition.log.directoryPath === '/data' ? '/other' : '/data'
  storage.manager.createFuture('t', 0, path)
  new ReplicaMove(storage.manager, storage.clock, 't', 0, (outcome) => {
    if (outcome.kind === 'moved') partition.replaceLog(outcome.log)
  }).start()
  storage.clock.advance(1_000)
  expect([partition.log.directoryPath, partition.log.logEndOffset]).toEqual([path, 1])
  expect(partition.log.endOffsetForLeaderEpoch(6)).toEqual(UP_TO_EPOCH_4)
})

it('acknowledges nothing early after a rollback below the high watermark that it had followed', async () => {
  const storage = await ManagedWorld.started()
  const partition = led(storage, 4)
  partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  storage.settle()
  const settings = { insyncReplicasMin: 1, lagMsMax: 30_000 }
  const follows = { leader: 2, leaderEpoch: 5, partitionEpoch: 5, replicas: [1, 2], isr: [2] }
  partition.onAssignmentChanged(follows, settings, 0)
  storage.disk.capacityBytes = storage.disk.usedBytes()
  partition.asFollower.append(testBatch({ baseOffset: 1, leaderEpoch: 5 }), 5, 0)
  partition.asFollower.followHighWatermark(2)
  storage.settle()
  expect(partition.log.logEndOffset).toBe(1)
  storage.disk.capacityBytes = Number.POSITIVE_INFINITY
  // The leader is gone permanently, and there is no other replica.
  partition.onAssignmentChanged(
    { ...follows, leader: 1, leaderEpoch: 6, partitionEpoch: 6, isr: [1] },
    settings,
    0,
  )
  partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  const codes: number[] = []
  partition.whenCommitted({ endOffset: 2, settle: (code) => codes.push(code) })
  expect(codes).toEqual([])
  storage.settle()
  expect([partition.log.durableOffset, codes]).toEqual([2, [0]])
})

it('lets followers join the ISR at the log end when replicated records roll back after its election', async () => {
  const storage = await ManagedWorld.started()
  const proposed: number[][] = []
  const controller = {
    proposeIsr: ({ isr }: IsrProposal) => proposed.push(isr.map(({ brokerId }) => brokerId)),
    resign() {},
  }
  const assigned = { leader: 1, leaderEpoch: 4, partitionEpoch: 4, replicas: [1, 2], isr: [1] }
  const partition = partitionOn(storage, assigned, SETTINGS, controller)
  partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  storage.settle()
  const follows = { ...assigned, leader: 2, leaderEpoch: 5, partitionEpoch: 5, isr: [1, 2] }
  partition.onAssignmentChanged(follows, SETTINGS, 0)
  storage.disk.capacityBytes = storage.disk.usedBytes()
  partition.asFollower.append(testBatch({ baseOffset: 1, leaderEpoch: 5 }), 5, 0)
  // The leader dies while that write is in flight.
  partition.onAssignmentChanged({ ...assigned, leaderEpoch: 6, partitionEpoch: 6 }, SETTINGS, 0)
  storage.settle()
  expect([partition.isLeader, partition.log.logEndOffset]).toEqual([true, 1])
  const fetched = { replica: 2, brokerEpoch: 2n, logStartOffset: 0, nowMs: 0, sequence: 1 }
  partition.onFollowerFetched({ ...fetched, persistedOffset: 1, logEndOffset: 1 })
  expect(proposed).toEqual([[1, 2]])
  expect(partition.isHighWatermarkBehind).toBe(false)
})

it('syncs pending records as soon as flushing is no longer relaxed', async () => {
  const relaxed = {
    kind: 'operating-system',
    flushMessages: Number.POSITIVE_INFINITY,
    flushMs: Number.POSITIVE_INFINITY,
  } as const
  const storage = await ManagedWorld.started({ durability: relaxed })
  const partition = led(storage, 0)
  partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  storage.settle()
  expect([partition.log.persistedOffset, partition.log.durableOffset]).toEqual([1, 0])
  partition.log.updateConfig({ ...partition.log.config, durability: { kind: 'group-commit' } })
  partition.onSettingsChanged({ insyncReplicasMin: 1, lagMsMax: 30_000 })
  storage.settle()
  expect(partition.log.persistedOffset).toBe(1)
})

it('keeps the log start offset at or below the log end after a rollback', async () => {
  const storage = await ManagedWorld.started()
  const partition = led(storage, 4)
  partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  storage.settle()
  const settings = { insyncReplicasMin: 1, lagMsMax: 30_000 }
  const follows = { leader: 2, leaderEpoch: 5, partitionEpoch: 5, replicas: [1, 2], isr: [2] }
  partition.onAssignmentChanged(follows, settings, 0)
  storage.disk.capacityBytes = storage.disk.usedBytes()
  partition.asFollower.append(testBatch({ baseOffset: 1, leaderEpoch: 5 }), 5, 0)
  partition.asFollower.followHighWatermark(2)
  partition.asFollower.followLogStart(2)
  storage.settle()
  expect([partition.log.logStartOffset, partition.log.logEndOffset]).toEqual([1, 1])
})

it('does not fail an append that follows a rollback', async () => {
  const storage = await ManagedWorld.started()
  const partition = led(storage, 0)
  const produce = () => partition.append(testBatch(), { origin: 'client', nowMs: 0 })
  storage.disk.capacityBytes = storage.disk.usedBytes()
  produce()
  const codes: number[] = []
  partition.whenWritten({
    endOffset: 1,
    settle: (code) => {
      codes.push(code)
      // An error response lets the client's next request start at once, possibly with different acks.
      storage.disk.capacityBytes = Number.POSITIVE_INFINITY
      produce()
      partition.whenCommitted({ endOffset: 1, settle: (next) => codes.push(next) })
    },
  })
  storage.settle()
  expect([partition.log.durableOffset, codes]).toEqual([1, [KAFKA_STORAGE_ERROR, 0]])
})
