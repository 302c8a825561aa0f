/** A replica's synced epoch, on a disk that loses what was not synced. */

import { expect, it, vi } from 'vitest'
import { PartitionLogStore } from '../../../src/broker/node/partition-log-store.ts'
import { EpochSync } from '../../../src/broker/partitions/epoch-sync.ts'
import { readLogReport, writeLogReport } from '../../../src/broker/partitions/log-report.ts'
import { Partition } from '../../../src/broker/partitions/partition.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { testBatch } from '../../storage/support/batches.ts'
import { promoteFuture } from '../../storage/support/cleaning.ts'
import { ManagedWorld } from '../../storage/support/managed-world.ts'
import { SETTINGS } from '../support/partition.ts'

const FILE = '/data/synced-epoch-checkpoint'

const storeOf = (storage: ManagedWorld) =>
  new PartitionLogStore(storage.manager, silentLog, () => []).syncedEpochs
const syncOf = (storage: ManagedWorld, index = 0) =>
  new EpochSync(storeOf(storage), storage.log(index), () => {})

/** Each log has one record per epoch, not yet written. */
async function withRecords(epochs: number[], logCount = 1) {
  const storage = await ManagedWorld.started()
  for (let index = 0; index < logCount; index++) {
    const log = storage.create(index)
    for (const leaderEpoch of epochs) log.append(testBatch(), { origin: 'client', leaderEpoch, nowMs: 0 })
  }
  return storage
}

async function positionAfterPowerLoss(storage: ManagedWorld) {
  storage.kill(() => 0)
  await storage.start()
  return syncOf(storage).position
}

function partitionOf(storage: ManagedWorld, assigned) {
  return new Partition(storage.log(), {
    nodeId: 1,
    topicId: storage.log().topicId,
    assigned: { leader: 1, leaderEpoch: 4, partitionEpoch: 0, replicas: [1, 2], isr: [1, 2], ...assigned },
    settings: SETTINGS,
    brokerEpochs: new Map([[2, 2n]]),
    controller: { proposeIsr() {}, resign() {} },
    nowMs: 0,
    dueClock: storage.clock,
    syncedEpochs: storeOf(storage),
  })
}

it('counts as synced only once the entry and the records before it survive a power loss', async () => {
  const storage = await withRecords([0, 1])
  const sync = syncOf(storage)
  sync.sync(4)
  expect(sync.hasSynced(4)).toBe(false)
  storage.settle()
  expect([sync.hasSynced(4), sync.hasSynced(5)]).toEqual([true, false])
  expect(await positionAfterPowerLoss(storage)).toEqual({ epoch: 4, offset: 2 })
})

it('stores an entry that still waited for a log that was replaced', async () => {
  const storage = await withRecords([0, 1])
  const sync = syncOf(storage)
  vi.spyOn(storage.log(), 'whenDurable').mockImplementationOnce(() => {})
  sync.sync(4)
  storage.settle()
  expect(sync.hasSynced(4)).toBe(false)
  sync.onLogReplaced(storage.log())
  storage.settle()
  expect(await positionAfterPowerLoss(storage)).toEqual({ epoch: 4, offset: 2 })
})

it('writes the entries of many logs together, and drops those of deleted logs', async () => {
  const storage = await withRecords([0], 50)
  for (let index = 0; index < 50; index++) storage.log(index).requestDurable()
  storage.settle()
  let writes = 0
  storage.disk.fault = (operation, path) => {
    if (operation === 'write' && path.startsWith(FILE)) writes++
    return null
  }
  for (let index = 0; index < 50; index++) syncOf(storage, index).sync(4)
  storage.settle()
  expect(writes).toBe(1)

  storage.manager.delete(storage.log(1).topic, 1)
  syncOf(storage).sync(5)
  storage.settle()
  expect(
    contentOf(storage.disk, FILE)
      .toString()
      .match(/ 1 0\n/g),
  ).toHaveLength(49)
})

it('retries on a full disk, and fails the directory after another error', async () => {
  const storage = await withRecords([0])
  const sync = syncOf(storage)
  let code: string | null = 'ENOSPC'
  storage.disk.fault = (operation, path) => (operation === 'write' && path.startsWith(FILE) ? code : null)
  sync.sync(4)
  storage.settle()
  expect([sync.hasSynced(4), storage.log().isOffline]).toEqual([false, false])
  code = null
  storage.clock.advance(5_000)
  expect(sync.hasSynced(4)).toBe(true)

  code = 'EIO'
  sync.sync(5)
  storage.settle()
  expect([sync.hasSynced(5), storage.log().isOffline]).toEqual([false, true])
})

it.each([
  ['corrects a flipped bit in', (content: Buffer) => content.with(10, content[10] ^ 1), 4],
  ['ignores', (content: Buffer) => Buffer.from(content.toString().replace(' 4 1 0', ' 9 1 0')), 0],
  ['ignores the start of', (content: Buffer) => content.subarray(0, content.indexOf('#')), 0],
])('%s a corrupt file', async (_, corrupt, epoch) => {
  const storage = await withRecords([0])
  syncOf(storage).sync(4)
  storage.settle()
  await storage.stop()
  const content = Buffer.from(corrupt(contentOf(storage.disk, FILE)))
  const file = storage.disk.open(FILE, 'read-write')
  file.truncateSync(0)
  file.writeSync([content], 0)
  file.close()

  await storage.start()
  expect(syncOf(storage).position).toEqual({ epoch, offset: 1 })
  expect(storage.warnings.some((warning) => warning.includes(FILE))).toBe(epoch === 0)
})

it("a leader commits earlier records only when it and its follower have synced the leader's epoch", async () => {
  const storage = await withRecords([0, 1])
  const partition = partitionOf(storage, {})
  const fetch = (awaitsEpochSync: boolean) => {
    const offsets = { persistedOffset: 2, logEndOffset: 2, logStartOffset: 0 }
    partition.onFollowerFetched({
      replica: 2,
      brokerEpoch: 2n,
      ...offsets,
      awaitsEpochSync,
      nowMs: 0,
      sequence: 0,
    })
  }
  storage.disk.fault = (operation, path) => (operation === 'write' && path.startsWith(FILE) ? 'ENOSPC' : null)
  storage.settle()
  fetch(false)
  expect(partition.log.highWatermark).toBe(0)

  fetch(true)
  storage.disk.fault = () => null
  storage.clock.advance(5_000)
  expect(partition.log.highWatermark).toBe(0)
  fetch(false)
  expect(partition.log.highWatermark).toBe(2)
})

it.each([
  ['an electable follower keeps', [1, 2], 3],
  ['another follower loses', [2], 0],
])('%s the epoch of the records that it truncates', async (_, isr, epoch) => {
  const storage = await withRecords([0, 3])
  const partition = partitionOf(storage, { leader: 2, isr })
  storage.settle()
  partition.truncate(
    1,
    (log, done) => log.truncateTo(1, done),
    () => 0,
    () => {},
  )
  storage.settle()
  expect(await positionAfterPowerLoss(storage)).toEqual({ epoch, offset: 1 })
})

it('takes the entry along to another log directory', async () => {
  const storage = await ManagedWorld.started({}, ['/data', '/other'])
  const append = (log) => log.append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  append(storage.create())
  const sync = syncOf(storage)
  sync.sync(4)
  const { topic } = storage.log()
  append(storage.manager.createFuture(topic, 0, '/other').log)
  storage.settle()
  sync.onLogReplaced(promoteFuture(storage, topic))
  storage.settle()
  expect(await positionAfterPowerLoss(storage)).toEqual({ epoch: 4, offset: 1 })
})

it('takes a checkpointed high watermark beyond the synced records for no proof of a loss', async () => {
  const storage = await withRecords([0])
  storage.log().requestDurable()
  storage.settle()
  storage.disk.fault = (operation, path) => {
    if (operation === 'write' && path.includes('recovery-point')) {
      storage.log().append(testBatch(), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
      storage.log().setHighWatermark(2)
    }
    return null
  }
  await storage.checkpoint()
  storage.kill(() => 0)
  await storage.start()
  expect(storage.log().logEndOffset).toBe(1)
  expect(new PartitionLogStore(storage.manager, silentLog, () => []).lossOf(storage.log())).toBe('none')
})

it('reports its last record while no epoch is stored, and ignores a field that is cut short', async () => {
  const storage = await withRecords([0, 0, 2, 3])
  storage.settle()
  storage.log().setHighWatermark(3)
  const { report } = syncOf(storage)
  expect(report).toEqual({ position: { epoch: 3, offset: 4 }, committed: { epoch: 2, offset: 3 } })

  const field = writeLogReport(report)
  expect(readLogReport([field])).toEqual(report)
  expect(readLogReport([{ ...field, data: field.data.subarray(1) }])).toBeNull()
})
