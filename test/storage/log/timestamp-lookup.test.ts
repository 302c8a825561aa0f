import { gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { refreshCrc } from '../../../src/protocol/records/batch.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import type { TimestampedOffset } from '../../../src/storage/log/read/read-outcome.ts'
import { testBatch, wrapBatch } from '../support/batches.ts'
import { dice } from '../support/managed-world.ts'
import { DIRECTORY, TestWorld } from '../support/world.ts'

function find(world: TestWorld, log: Log, timestampMs: number): TimestampedOffset | null {
  let answer: TimestampedOffset | null = null
  log.offsetForTimestamp(timestampMs, (found, error) => {
    expect(error).toBeNull()
    answer = found
  })
  world.settle()
  return answer
}

function findMax(world: TestWorld, log: Log): TimestampedOffset | null {
  let answer: TimestampedOffset | null = null
  log.offsetOfMaxTimestamp((found) => {
    answer = found
  })
  world.settle()
  return answer
}

describe('timestamp lookups', () => {
  it('return the first record at or after the timestamp, even inside a batch, or nothing', () => {
    const world = new TestWorld()
    const log = world.create()
    const records = [0, 10, 20].map((timestampDelta) => ({ value: 'v', timestampDelta }))
    world.append(log, testBatch({ baseTimestamp: 1_000, records }), { leaderEpoch: 4 })
    const inner = testBatch({ baseTimestamp: 2_000, records })
    const packed = wrapBatch(
      { baseTimestamp: 2_000, maxTimestamp: 2_020, attributes: 1 },
      gzipSync(inner.subarray(61)),
      3,
      2,
    )
    world.append(log, packed, { leaderEpoch: 5 })
    world.settle()
    expect(find(world, log, 0)).toEqual({ offset: 0, timestampMs: 1_000, leaderEpoch: 4 })
    expect(find(world, log, 1_001)).toEqual({ offset: 1, timestampMs: 1_010, leaderEpoch: 4 })
    expect(find(world, log, 1_021)).toEqual({ offset: 3, timestampMs: 2_000, leaderEpoch: 5 })
    expect(find(world, log, 2_015)).toEqual({ offset: 5, timestampMs: 2_020, leaderEpoch: 5 })
    expect(find(world, log, 2_021)).toBeNull()
    expect(findMax(world, log)).toEqual({ offset: 5, timestampMs: 2_020, leaderEpoch: 5 })
    log.setHighWatermark(6)
    log.deleteRecordsBefore(1)
    expect(find(world, log, 0)).toMatchObject({ offset: 1 })
    expect(world.environment.buffers.inUseCount).toBe(0)
  })

  it.each([100, 400, 1e6])(
    'find the max timestamp among the records that are not deleted, in segments of %i bytes',
    (segmentBytes) => {
      const world = new TestWorld()
      const log = world.create({ segmentBytes, indexIntervalBytes: 1 })
      const timestamps = [90, 10, 80, 20, 30, 80, 70, 5, 40, 60, 60, 7, 3, 50, 2, 1]
      for (let at = 0; at < timestamps.length; at += 2) {
        const records = timestamps.slice(at, at + 2).map((timestampDelta) => ({ value: 'v', timestampDelta }))
        world.append(log, testBatch({ baseTimestamp: 0, records }))
      }
      world.settle()
      log.setHighWatermark(timestamps.length)

      for (let start = 0; start < timestamps.length; start++) {
        log.deleteRecordsBefore(start)
        const timestampMs = Math.max(...timestamps.slice(start))
        expect(findMax(world, log)).toMatchObject({
          timestampMs,
          offset: timestamps.indexOf(timestampMs, start),
        })
      }
      log.deleteRecordsBefore(timestamps.length)
      expect(findMax(world, log)).toBeNull()
    },
  )

  it('handle the largest int64 timestamp, also after a crash', () => {
    const world = new TestWorld()
    const config = { segmentBytes: 400, indexIntervalBytes: 1 }
    const log = world.create(config)
    const latest = testBatch({ producerId: 1n, producerEpoch: 0, baseSequence: 0 })
    for (const timestamp of [27, 35]) latest.writeBigInt64BE(2n ** 63n - 1n, timestamp)
    refreshCrc(latest, 0)
    for (const batch of [testBatch(), latest, ...Array.from({ length: 10 }, () => testBatch())])
      world.append(log, batch)
    log.requestDurable()
    world.settle()
    world.die()
    const recovered = world.open({}, config)
    expect(recovered.logEndOffset).toBe(12)
    expect(find(world, recovered, 1_001)).toMatchObject({ offset: 1 })
  })

  it('agree with a full scan over random times, segments and restarts', () => {
    const roll = dice(5)
    const world = new TestWorld()
    const config = { segmentBytes: 2_000, indexIntervalBytes: 150 }
    let log = world.create(config)
    const times: number[] = []
    for (let i = 0; i < 200; i++) {
      const baseTimestamp = 1_000 + roll(5_000)
      const records = Array.from({ length: 1 + roll(3) }, () => ({ value: 'v', timestampDelta: roll(50) }))
      for (const record of records) times.push(baseTimestamp + record.timestampDelta)
      world.append(log, testBatch({ baseTimestamp, records }))
    }
    log.requestDurable()
    world.settle()
    const check = (): void => {
      for (let i = 0; i < 60; i++) {
        const wanted = 900 + roll(5_300)
        const offset = times.findIndex((time) => time >= wanted)
        const expected = offset < 0 ? null : { offset, timestampMs: times[offset] }
        const found = find(world, log, wanted)
        expect(
          found === null ? null : { offset: found.offset, timestampMs: found.timestampMs },
          `${wanted}`,
        ).toEqual(expected)
      }
      const largest = Math.max(...times)
      expect(findMax(world, log)).toMatchObject({ timestampMs: largest })
    }
    check()
    log.close(() => {})
    world.settle()
    world.die()
    log = world.open({ wasClean: true, recoveryPoint: log.logEndOffset }, config)
    check()
    world.die()
    log = world.open({ recoveryPoint: 150 }, config)
    check()
    log.truncateTo(100, () => {})
    world.settle()
    times.length = log.logEndOffset
    check()
  })

  it('agree with a full scan after recovery truncated a torn tail', () => {
    const roll = dice(9)
    const config = { indexIntervalBytes: 300 }
    for (let round = 0; round < 20; round++) {
      const world = new TestWorld()
      const log = world.create(config)
      const times = Array.from({ length: 14 }, () => 1_000 + roll(500))
      for (const baseTimestamp of times) world.append(log, testBatch({ baseTimestamp }))
      log.requestDurable()
      world.settle()
      const name = '00000000000000000000.log'
      const tornBytes = world.content(name).length - 10
      world.die()
      world.disk.open(`${DIRECTORY}/t-0/${name}`, 'read-write').truncateSync(tornBytes)
      const recovered = world.open({ recoveryPoint: 1 }, config)
      times.length = recovered.logEndOffset
      expect(times.length).toBe(13)
      for (const wanted of times)
        expect(find(world, recovered, wanted)).toMatchObject({
          offset: times.findIndex((time) => time >= wanted),
        })
      expect(findMax(world, recovered)).toMatchObject({ timestampMs: Math.max(...times) })
    }
  })

  it('agree with a full scan after a roll and a power loss, for any recovery point', () => {
    const roll = dice(3)
    const config = { segmentBytes: 2_500, indexIntervalBytes: 150 }
    for (let round = 0; round < 150; round++) {
      const world = new TestWorld()
      const log = world.create(config)
      const times: number[] = []
      const appendAll = (count: number): void => {
        for (let i = 0; i < count; i++) {
          times.push(1_000 + roll(500))
          world.append(log, testBatch({ baseTimestamp: times.at(-1) ?? 0 }))
        }
        log.requestDurable()
        world.settle()
      }
      appendAll(1 + roll(40))
      log.recoveryTracker.advance(() => {})
      world.settle()
      const { recoveryPoint } = log.recoveryTracker
      appendAll(roll(40))
      world.die(roll)
      const recovered = world.open({ recoveryPoint }, config)
      expect(recovered.logEndOffset).toBe(times.length)
      for (const wanted of times)
        expect(find(world, recovered, wanted), `round ${round}, from ${recoveryPoint}`).toMatchObject({
          offset: times.findIndex((time) => time >= wanted),
        })
    }
  })

  it('agree with a full scan after a truncation, including with buffered index entries', () => {
    const roll = dice(4)
    for (let round = 0; round < 40; round++) {
      const world = new TestWorld()
      const log = world.create({ indexIntervalBytes: 150 })
      const times = Array.from({ length: 20 }, () => 1_000 + roll(500))
      for (const baseTimestamp of times) world.append(log, testBatch({ baseTimestamp }))
      world.settle()
      log.truncateTo(1 + roll(19), () => {})
      world.settle()
      times.length = log.logEndOffset
      for (const wanted of times)
        expect(find(world, log, wanted), `round ${round}`).toMatchObject({
          offset: times.findIndex((time) => time >= wanted),
        })
    }
  })

  it('agree with a full scan for any corruption of a time index page', () => {
    const roll = dice(6)
    const config = { segmentBytes: 2_500, indexIntervalBytes: 150 }
    for (let round = 0; round < 60; round++) {
      const world = new TestWorld()
      const log = world.create(config)
      const times = Array.from({ length: 60 }, () => 1_000 + roll(500))
      for (const baseTimestamp of times) world.append(log, testBatch({ baseTimestamp }))
      log.requestDurable()
      world.settle()
      log.close(() => {})
      world.settle()
      world.die()
      const indexes = world.disk.list(`${DIRECTORY}/t-0`).filter(({ name }) => name.endsWith('.timeindex'))
      expect(indexes.length).toBeGreaterThan(1)
      const path = `${DIRECTORY}/t-0/${indexes[roll(indexes.length)]?.name}`
      const sizeBytes = world.disk.status(path)?.sizeBytes ?? 0
      const entries = sizeBytes / 12
      const from = 12 * roll(entries)
      if (round % 3 === 0) world.disk.open(path, 'read-write').truncateSync(0)
      else {
        const corrupted = Buffer.alloc(12 * (1 + roll(entries)), round % 3 === 1 ? 0 : roll(256))
        world.disk.corrupt(path, from, corrupted.subarray(0, sizeBytes - from))
      }
      const reopened = world.open({ wasClean: true, recoveryPoint: log.logEndOffset }, config)
      for (const wanted of times)
        expect(find(world, reopened, wanted), `round ${round}`).toMatchObject({
          offset: times.findIndex((time) => time >= wanted),
        })
      expect(find(world, reopened, Math.max(...times) + 1)).toBeNull()
      expect(findMax(world, reopened)).toMatchObject({ timestampMs: Math.max(...times) })
    }
  })

  it('report disk errors', () => {
    const world = new TestWorld()
    const log = world.create({ indexIntervalBytes: 150 })
    for (let i = 0; i < 9; i++) world.append(log, testBatch({ baseTimestamp: 1_000 + i }))
    log.requestDurable()
    world.settle()
    log.close(() => {})
    world.settle()
    world.die()
    const reopened = world.open({ wasClean: true, recoveryPoint: 9 })
    world.disk.fault = (operation, path) =>
      operation === 'read' && path.endsWith('.timeindex') ? 'EIO' : null
    const events: (string | null)[] = []
    reopened.offsetForTimestamp(1_003, (found, error) => events.push(found === null ? error : 'found'))
    reopened.offsetOfMaxTimestamp((found, error) => events.push(found === null ? error : 'found'))
    expect(events).toEqual([expect.stringMatching(/^EIO/), expect.stringMatching(/^EIO/)])
  })

  it('return nothing for an empty log', () => {
    const world = new TestWorld()
    const log = world.create()
    expect(find(world, log, 0)).toBeNull()
    expect(findMax(world, log)).toBeNull()
  })
})
