/** A log's producer snapshots are bounded by its segments. */

import { expect, it } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import { writeInPlace } from '../../../src/storage/log/metadata-files.ts'
import { snapshotOffsets } from '../../../src/storage/producers/producer-replay.ts'
import { encodeProducerSnapshot } from '../../../src/storage/producers/producer-snapshot.ts'
import { lowerLimits } from '../../services/limits.ts'
import { testBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'

async function start() {
  const world = await ManagedWorld.started({ indexIntervalBytes: 1, retentionMs: -1 })
  world.create()
  const send = async (count = 1) => {
    for (let sent = 0; sent < count; sent++) {
      const log = world.log()
      world.append(testBatch({ producerId: 7n, producerEpoch: 0, baseSequence: log.logEndOffset }))
      log.requestDurable()
      world.settle()
      log.setHighWatermark(log.logEndOffset)
      await world.checkpoint()
    }
  }
  const restart = async () => {
    await world.stop()
    await world.start()
  }
  return { world, send, restart, snapshots: () => snapshotOffsets(world.log().state).reverse() }
}

function snapshotAtEachCheckpoint() {
  lowerLimits(limits, { bytesBetweenProducerSnapshotsMax: 1 })
}

it("keeps the snapshots at the segments' base offsets, and the two newest", async () => {
  snapshotAtEachCheckpoint()
  const { world, send, snapshots } = await start()
  await send(5)
  world.log().roll(world.clock.nowMs)
  await send(5)
  expect(snapshots()).toEqual([5, 9, 10])
})

it('removes all snapshots of the segments that retention deletes', async () => {
  snapshotAtEachCheckpoint()
  const { world, send, snapshots } = await start()
  await send(5)
  world.log().roll(world.clock.nowMs)
  world.log().deleteRecordsBefore(5)
  world.settle()
  expect(snapshots()).toEqual([4, 5])
  expect(retain(world, world.log())).toBeGreaterThan(0)
  expect(snapshots()).toEqual([5])
})

it('does not collect a snapshot for each restart', async () => {
  const { world, send, restart, snapshots } = await start()
  for (let restarts = 0; restarts < 6; restarts++) {
    await send(3)
    await restart()
  }
  expect(snapshots()).toEqual([15, 18])
  expect(world.log().producerEntry(7n).batches).toHaveLength(5)
})

it('removes at startup what earlier releases have left below the first segment', async () => {
  const { world, send, restart, snapshots } = await start()
  await send(3)
  world.log().roll(world.clock.nowMs)
  world.log().deleteRecordsBefore(3)
  world.settle()
  retain(world, world.log())
  for (const offset of ['1', '2'])
    writeInPlace(world.disk, `/data/t-0/${offset.padStart(20, '0')}.snapshot`, encodeProducerSnapshot([]))
  await restart()
  expect(snapshots()).toEqual([3])
})

it('keeps the snapshot that shows a missing segment', async () => {
  const { world, send, snapshots } = await start()
  for (let segments = 0; segments < 4; segments++) {
    await send(2)
    world.log().roll(world.clock.nowMs)
  }
  await send()
  await world.stop()
  world.disk.remove('/data/t-0/00000000000000000002.log')
  await world.start()
  expect(snapshots()).toEqual([2, 4, 6, 8, 9])
})
