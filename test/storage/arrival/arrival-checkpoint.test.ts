/** One log keeps the arrival of records whose timestamps are far in the past. */

import { describe, expect, it } from 'vitest'
import { readSmallFile } from '../../../src/storage/atomic-file.ts'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import { writeInPlace } from '../../../src/storage/log/metadata-files.ts'
import { sizedBatch, testBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { ManagedWorld } from '../support/managed-world.ts'

const FILE = '/data/t-0/arrival-time-checkpoint'
const HOUR_MS = 3_600_000
const RETENTION_MS = 10 * HOUR_MS

async function startLog(config = {}, directories = ['/data']) {
  const world = await ManagedWorld.started(
    { retentionMs: RETENTION_MS, segmentMs: HOUR_MS, ...config },
    directories,
  )
  world.create()
  const startMs = world.clock.nowMs
  return Object.assign(world, {
    /** No timer fires in between. */
    skipTo(hours: number) {
      world.clock.nowMs = startMs + hours * HOUR_MS
    },
    write(leaderEpoch = 0, batch = sizedBatch(100, { baseTimestamp: 1 })) {
      world.log().append(batch, { origin: 'client', leaderEpoch, nowMs: world.clock.nowMs })
      world.log().whenDurable(() => {})
      world.settle()
    },
    save() {
      void world.log().checkpointArrivals()
      world.settle()
    },
    /** The log start offset after a check of retention at that time. */
    startAt(hours: number): number {
      const log = world.log()
      log.setHighWatermark(log.logEndOffset)
      retain(world, log, startMs + hours * HOUR_MS)
      return log.logStartOffset
    },
  })
}

/** Offset 0 arrives at hour 0, and offset 1 at hour 2. It is then hour 5. */
async function startWithTwo(config = {}, directories = ['/data']) {
  const world = await startLog(config, directories)
  world.write()
  world.skipTo(2)
  world.write()
  world.skipTo(5)
  return world
}

const startsOf = (world, hours = [9.9, 10.1, 11.9, 12.1]) => hours.map((hour) => world.startAt(hour))
const ON_TIME = [0, 1, 1, 2]

describe('a record expires', () => {
  it('by its arrival, in a segment that rolls although the timestamps do not advance', async () => {
    expect(startsOf(await startWithTwo())).toEqual(ON_TIME)
  })

  it('by its timestamp if that is later', async () => {
    const world = await startLog()
    world.write(0, sizedBatch(100, { baseTimestamp: world.clock.nowMs + HOUR_MS }))
    expect(startsOf(world, [10.9, 11.1])).toEqual([0, 1])
  })

  it('by its timestamp alone with retention.basis=timestamp, which also rolls as Kafka does', async () => {
    const world = await startWithTwo({ retentionBasis: 'timestamp' })
    expect(world.log().segmentCount).toBe(1)
    expect(world.startAt(10.1)).toBe(2)
  })
})

describe('the arrival survives', () => {
  it('a graceful restart', async () => {
    const world = await startWithTwo()
    await world.stop()
    await world.start()
    expect(startsOf(world)).toEqual(ON_TIME)
  })

  it('a power loss, after which the unsaved records count as new', async () => {
    const world = await startWithTwo()
    world.save()
    world.write()
    world.kill(() => 0)
    world.skipTo(8)
    await world.start()
    world.save()
    expect(startsOf(world, [9.9, 10.1, 11.9, 12.1, 17.9, 18.1])).toEqual([...ON_TIME, 2, 3])
  })

  it('a compaction, which writes a new file', async () => {
    const world = await startLog({ compacts: true, minCleanableDirtyRatio: 0 })
    for (const hour of [0, 2, 4]) {
      world.skipTo(hour)
      world.write(0, testBatch({ records: [{ key: `k${hour}`, value: 'v' }], baseTimestamp: 1 }))
    }
    world.skipTo(8)
    const log = world.log()
    log.setHighWatermark(3)
    const cleaning = log.cleanup.clean(log.cleanup.planCleaning(null))
    while (log.cleanup.isRewriting) await new Promise((resolve) => setImmediate(resolve, world.settle()))
    expect(await cleaning).toMatchObject({ cleanedOffset: 2 })
    await world.stop()
    await world.start()
    expect(startsOf(world, [11.9, 12.1, 14.1])).toEqual([1, 2, 3])
  })

  it('a move to another log directory', async () => {
    const world = await startLog({}, ['/a', '/b'])
    world.write()
    world.skipTo(5)
    world.manager.createFuture('t', 0, '/b')
    new ReplicaMove(world.manager, world.clock, 't', 0, () => {}).start()
    while (world.log().directoryPath === '/a') world.clock.advance(1)
    await world.stop()
    await world.start()
    expect(startsOf(world, [9.9, 10.1])).toEqual([0, 1])
  })

  it('a flipped bit in its file', async () => {
    const world = await startWithTwo()
    await world.stop()
    const content = readSmallFile(world.disk, FILE)
    content[5] ^= 1
    writeInPlace(world.disk, FILE, content)
    await world.start()
    expect(startsOf(world)).toEqual(ON_TIME)
  })
})

it('is saved at once for a new log, and then only after five minutes', async () => {
  const world = await startLog()
  const contents = [0, 0.05, 0.1].map((hour) => {
    world.skipTo(hour)
    world.write()
    world.save()
    return readSmallFile(world.disk, FILE).toString()
  })
  expect(new Set(contents).size).toBe(1)
  world.skipTo(0.2)
  world.save()
  expect(readSmallFile(world.disk, FILE).toString()).toMatch(/^0\n1 \d+ 0\n2 \d+ 0\n3 \d+ 0\ncrc32c \d+\n$/)
})

it('does not give the saved time of truncated records to their successors', async () => {
  const world = await startWithTwo()
  world.save()
  world.log().truncateTo(1, () => {})
  world.settle()
  world.write(1)
  world.kill()
  await world.start()
  world.save()
  expect(startsOf(world, [10.1, 14.9, 15.1])).toEqual([1, 1, 2])
})

it.each(['', '0\n2 1 0\n', '0\n2 1 0\ncrc32c 0000000000\n'])(
  'counts all records as new if the file is %j',
  async (content) => {
    const world = await startWithTwo()
    await world.stop()
    writeInPlace(world.disk, FILE, Buffer.from(content))
    await world.start()
    world.save()
    expect(world.warnings).toEqual([expect.stringContaining(`Ignored the corrupt file ${FILE}`)])
    expect(startsOf(world, [14.9, 15.1])).toEqual([0, 2])
  },
)

describe('the segments of an earlier release', () => {
  it('are dated by their files once, and then no longer depend on them', async () => {
    const world = await startWithTwo()
    await world.stop()
    world.disk.remove(FILE)
    await world.start()
    await world.stop()
    const path = '/data/t-0/00000000000000000000.log'
    writeInPlace(world.disk, path, readSmallFile(world.disk, path))
    await world.start()
    expect(startsOf(world)).toEqual(ON_TIME)
  })

  it('keep a timestamp that is later than the file', async () => {
    const world = await startLog()
    world.write(0, sizedBatch(100, { baseTimestamp: world.clock.nowMs + HOUR_MS }))
    await world.stop()
    world.disk.remove(FILE)
    await world.start()
    expect(startsOf(world, [10.9, 11.1])).toEqual([0, 1])
  })

  it('have a new active segment after a crash, whose file may have a stale time', async () => {
    const world = await startWithTwo()
    world.kill()
    await world.start()
    world.save()
    expect(startsOf(world, [9.9, 10.1, 14.9, 15.1])).toEqual(ON_TIME)
  })
})
