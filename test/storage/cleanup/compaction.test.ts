import { describe, expect, it } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { markerBatch, testBatch, wrapBatch } from '../support/batches.ts'
import { clean, retain, settle } from '../support/cleaning.ts'
import { consume, Model } from '../support/compacted-model.ts'
import { dice, ManagedWorld } from '../support/managed-world.ts'
import { corruptOffsets, TestWorld } from '../support/world.ts'

/** The size of a value that is written asynchronously. */
const ASYNC_BYTES = limits.syncWriteBytesMax
const CONFIG = {
  compacts: true,
  deletes: false,
  segmentBytes: 1_500,
  indexIntervalBytes: 300,
  minCleanableDirtyRatio: 0,
  deleteRetentionMs: 10_000,
  fileDeleteDelayMs: 500,
}

function checkAgainstModel(
  world: ManagedWorld,
  log: Log,
  model: Model,
  cleanedTo: number,
  note: string,
): void {
  const seen = consume(world, log)
  const stable = log.lastStableOffset
  const committed = new Map(model.committedBelow(stable).map((record) => [record.offset, record]))
  // Every record read was appended at that offset.
  for (const record of seen) {
    const appended = committed.get(record.offset)
    expect(appended, `${note}: offset ${record.offset}`).toBeDefined()
    expect([record.key, record.value], note).toEqual([appended?.key, appended?.value])
  }
  // Each key has its latest value. If its tombstone is gone, so are all older records.
  const last = new Map(seen.map((record) => [record.key, record]))
  for (const [key, record] of model.latestBelow(stable)) {
    if (record.value !== null) expect(last.get(key)?.offset, `${note}: ${key}`).toBe(record.offset)
    else expect(last.get(key)?.value ?? null, `${note}: ${key}`).toBeNull()
  }
  // The dirty range is unchanged.
  const unclean = [...committed.values()].filter((record) => record.offset >= cleanedTo)
  const seenOffsets = new Set(seen.map((record) => record.offset))
  for (const record of unclean)
    expect(seenOffsets.has(record.offset), `${note}: unclean ${record.offset}`).toBe(true)
}

async function history(seed: number): Promise<void> {
  const roll = dice(seed)
  const world = await ManagedWorld.started(CONFIG, ['/data'], seed)
  let log = world.create()
  const model = new Model()
  let cleanedTo = 0
  for (let round = 0; round < 6; round++) {
    for (let i = 0; i <= roll(25); i++) {
      if (roll(6) === 0) model.end(world, log, BigInt(roll(3)), roll(2) === 0)
      else model.append(world, log, roll, 6)
      if (roll(4) === 0) world.clock.advance(roll(4_000))
    }
    if (roll(3) === 0) model.endAll(world, log, roll)
    settle(world, log)
    const endBefore = log.logEndOffset
    const result = await clean(world, log)
    cleanedTo = Math.max(cleanedTo, result?.cleanedOffset ?? 0)
    expect(log.corruption).toBeNull()
    expect(log.logEndOffset).toBe(endBefore)
    checkAgainstModel(world, log, model, cleanedTo, `seed ${seed} round ${round}`)
    const sequences = new Map(
      log.activeProducers().map((producer) => [producer.producerId, producer.lastSequence]),
    )
    await world.checkpoint()
    if (roll(3) === 0) await world.stop()
    else world.kill(roll(2) === 0 ? undefined : roll)
    await world.start()
    log = world.log()
    log.setHighWatermark(log.logEndOffset)
    expect([log.corruption, log.logEndOffset]).toEqual([null, endBefore])
    checkAgainstModel(world, log, model, cleanedTo, `seed ${seed} round ${round} after a restart`)
    for (const producer of log.activeProducers()) {
      expect(producer.lastSequence).toBe(sequences.get(producer.producerId))
    }
    expect(world.manager.directoryOf(log)?.cleanerOffsets.get('t-0') ?? 0).toBeLessThanOrEqual(cleanedTo)
  }
  world.kill()
}

/** A durable log of several segments, with one key per batch. */
async function withSixtyKeys(): Promise<{ readonly world: ManagedWorld; readonly log: Log }> {
  const world = await ManagedWorld.started(CONFIG)
  const log = world.create()
  for (let i = 0; i < 60; i++) {
    const records = [{ key: `k${i}`, value: 'v' }]
    log.append(testBatch({ records }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  }
  settle(world, log)
  return { world, log }
}

describe('compaction', () => {
  it('keeps the last committed value of each key across restarts and power losses', async () => {
    for (let seed = 1; seed <= 60; seed++) await history(seed)
  })

  it('survives a crash at every disk operation', async () => {
    for (let failAt = 1; failAt < 400; failAt++) {
      const world = await ManagedWorld.started(CONFIG, ['/data'], 9)
      const log = world.create()
      const model = new Model()
      const roll = dice(11)
      for (let i = 0; i < 60; i++) {
        if (i % 9 === 8) model.endAll(world, log, roll)
        else model.append(world, log, roll, 5)
      }
      model.endAll(world, log, roll)
      log.roll(world.clock.nowMs)
      settle(world, log)
      await world.checkpoint()
      let operations = 0
      class Crash extends Error {}
      world.disk.fault = () => {
        operations++
        if (operations >= failAt) throw new Crash('the process died')
        return null
      }
      const cleaning = clean(world, log).catch((error: unknown) => {
        if (!(error instanceof Crash)) throw error
      })
      await cleaning.catch(() => {})
      world.disk.fault = () => null
      world.kill(failAt % 2 === 0 ? roll : undefined)
      // The next startup may also crash at any operation.
      let steps = roll(120)
      world.disk.fault = () => {
        if (steps-- <= 0) throw new Crash('the process died again')
        return null
      }
      await world.start().catch((error: unknown) => {
        if (!(error instanceof Crash)) throw error
      })
      world.disk.fault = () => null
      world.kill(failAt % 3 === 0 ? roll : undefined)
      await world.start()
      const after = world.log()
      after.setHighWatermark(after.logEndOffset)
      expect([after.corruption, after.logEndOffset], `operation ${failAt}`).toEqual([null, log.logEndOffset])
      checkAgainstModel(world, after, model, log.logEndOffset, `crash at operation ${failAt}`)
      const leftovers = world.disk.list('/data/t-0').filter(({ name }) => /cleaned|swap/.test(name))
      expect(leftovers).toEqual([])
      world.kill()
      if (operations < failAt) return
    }
    throw new Error('the compaction never finished')
  })

  it('reports corruption from the last valid offset, ignoring the offset in a corrupt batch', async () => {
    const { world, log } = await withSixtyKeys()
    const second = log.state.segments.at(1)
    if (second === undefined) throw new Error('there is one segment only')
    // A misdirected write: part of a batch from another partition's segment.
    const stray = testBatch({
      baseOffset: second.baseOffset + 5,
      records: [{ key: 'x'.repeat(600), value: 'v' }],
    })
    world.disk.corrupt(second.log.path, 0, stray.subarray(0, 512))
    expect(await clean(world, log)).toBeNull()
    world.settle()
    expect(corruptOffsets(log)).toEqual([[second.baseOffset, second.baseOffset + 8]])
    world.kill()
  })

  it('detects a corrupt base offset, which has no checksum, and does not copy the batch', async () => {
    const { world, log } = await withSixtyKeys()
    const [first, second] = log.state.segments.all
    if (first === undefined || second === undefined) throw new Error('there is one segment only')
    // Corrupt the last batch of a segment, where no following batch reveals it.
    const last = first.writtenBytes - testBatch({ records: [{ key: 'k10', value: 'v' }] }).length
    const offset = Buffer.alloc(8)
    offset.writeBigInt64BE(BigInt(second.baseOffset - 1 + 2 ** 20))
    world.disk.corrupt(first.log.path, last, offset)
    expect(await clean(world, log)).toBeNull()
    world.settle()
    expect(corruptOffsets(log)).toEqual([[second.baseOffset - 1, second.baseOffset]])
    expect(log.cleanup.planCleaning(null)).toBeNull()
    world.kill()
  })

  it('keeps serving a log with a malformed batch that an older leader accepted', async () => {
    const world = await ManagedWorld.started({ ...CONFIG, compacts: false })
    const log = world.create()
    const append = (batch: Buffer): boolean =>
      log.append(batch, { origin: 'client', leaderEpoch: 0, nowMs: 1 }).ok
    const gzip = 1
    const malformed = wrapBatch({ attributes: gzip, leaderEpoch: 0 }, Buffer.from('no such thing'), 1, 0)
    expect(log.append(malformed, { origin: 'replica', leaderEpoch: 0, nowMs: 1 }).ok).toBe(true)
    expect(append(testBatch())).toBe(true)
    log.roll(world.clock.nowMs)
    settle(world, log)
    log.updateConfig({ ...log.config, compacts: true })
    expect(await clean(world, log)).toBeNull()
    expect(log.corruption).toBeNull()
    expect(append(testBatch())).toBe(true)
    settle(world, log)
    expect(log.cleanup.planCleaning(null)).toBeNull()
    log.deleteRecordsBefore(2)
    retain(world, log)
    expect(log.cleanup.planCleaning(null)).not.toBeNull()
  })

  it('keeps a tombstone until its horizon, then drops it', async () => {
    const world = await ManagedWorld.started(CONFIG)
    const log = world.create()
    const append = (key: string, value: string | null): void => {
      const batch = testBatch({ records: [{ key, value }], baseTimestamp: world.clock.nowMs })
      log.append(batch, { origin: 'client', leaderEpoch: 0, nowMs: world.clock.nowMs })
    }
    append('a', '1')
    append('a', null)
    append('b', '1')
    log.roll(world.clock.nowMs)
    settle(world, log)
    await clean(world, log)
    expect(consume(world, log).map((record) => [record.key, record.value])).toEqual([
      ['a', null],
      ['b', '1'],
    ])
    append('c', '1')
    log.roll(world.clock.nowMs)
    settle(world, log)
    await clean(world, log)
    expect(consume(world, log).map((record) => record.key)).toEqual(['a', 'b', 'c'])
    world.clock.advance(11_000)
    append('d', '1')
    log.roll(world.clock.nowMs)
    settle(world, log)
    await clean(world, log)
    expect(consume(world, log).map((record) => record.key)).toEqual(['b', 'c', 'd'])
  })

  it('drops aborted data at once, and its marker only after the horizon', async () => {
    const world = await ManagedWorld.started({ ...CONFIG, segmentBytes: 100_000 })
    const log = world.create()
    const model = new Model()
    const always = (value: number) => (): number => value
    // Producer 2 is transactional.
    const producerTwo = (): ((limit: number) => number) => {
      let step = 0
      return () => [1, 2, 0, 1, 1, 1][step++] ?? 1
    }
    model.append(world, log, producerTwo(), 3)
    model.end(world, log, 2n, false)
    // A later batch preserves the producer's sequence, so the aborted batch can be removed.
    model.append(world, log, producerTwo(), 3)
    model.end(world, log, 2n, true)
    log.roll(world.clock.nowMs)
    settle(world, log)
    expect(log.abortedTransactions(0, 100).length).toBe(1)
    await clean(world, log)
    const batches = (): number[] => {
      const bytes = world.read(log, 0)
      const counts: number[] = []
      for (let at = 0; at < bytes.length; at += 12 + bytes.readInt32BE(at + 8)) {
        if ((bytes.readInt16BE(at + 21) & 0x20) !== 0) counts.push(bytes.readInt32BE(at + 57))
      }
      return counts
    }
    expect(batches()).toEqual([1, 1])
    expect(consume(world, log).length).toBe(1)
    for (const wait of [0, 11_000]) {
      world.clock.advance(wait)
      model.append(world, log, always(0), 3)
      log.roll(world.clock.nowMs)
      settle(world, log)
      await clean(world, log)
    }
    // The abort marker is removed. The commit marker stays with its data.
    expect(batches()).toEqual([1])
    expect(log.abortedTransactions(0, 100)).toEqual([])
  })

  it('still reports transactions that were aborted while an older one was open', async () => {
    const world = await ManagedWorld.started({
      ...CONFIG,
      segmentBytes: 100_000,
      verifiesTransactions: false,
    })
    const log = world.create()
    const append = (batch: Buffer): void => {
      log.append(batch, { origin: 'coordinator', leaderEpoch: 0, nowMs: 1 })
    }
    const transactional = (producerId: bigint): Buffer =>
      testBatch({ producerId, producerEpoch: 0, baseSequence: 0, attributes: 0x10 })
    append(testBatch())
    append(testBatch())
    append(transactional(1n))
    append(transactional(2n))
    append(markerBatch({ producerId: 2n, producerEpoch: 0, commits: false }))
    log.roll(world.clock.nowMs)
    settle(world, log)
    world.disk.fault = (operation, path) =>
      operation === 'open' && path.endsWith('.txnindex.cleaned') ? 'ENOSPC' : null
    expect(await clean(world, log)).toBeNull()
    world.disk.fault = () => null
    expect((await clean(world, log))?.recordsDropped).toBe(1)
    append(markerBatch({ producerId: 1n, producerEpoch: 0, commits: true }))
    settle(world, log)
    expect(log.lastStableOffset).toBe(6)
    expect(log.abortedTransactions(0, 6)).toEqual([{ producerId: 2n, firstOffset: 3 }])
  })

  it('skips an empty batch for consumers and returns it to replicas', async () => {
    const world = await ManagedWorld.started(CONFIG)
    const log = world.create()
    const producer = { producerId: 5n, producerEpoch: 0 }
    const append = (sequence: number, key: string): void => {
      const batch = testBatch({
        ...producer,
        baseSequence: sequence,
        records: [{ key, value: String(sequence) }],
      })
      log.append(batch, { origin: 'client', leaderEpoch: 0, nowMs: 1 })
    }
    append(0, 'a')
    log.append(testBatch({ records: [{ key: 'a', value: 'newer' }] }), {
      origin: 'client',
      leaderEpoch: 0,
      nowMs: 1,
    })
    log.roll(world.clock.nowMs)
    settle(world, log)
    await clean(world, log)
    const read = (skipsEmptyBatches: boolean, upperBoundOffset: number): number[] => {
      const counts: number[] = []
      const options = { sizeBytesMax: 1_000, upperBoundOffset, atLeastOneBatch: true, skipsEmptyBatches }
      log.read(0, options, (outcome) => {
        if (!outcome.ok) throw new Error(outcome.message)
        for (const buffer of outcome.buffers) {
          for (let at = 0; at < buffer.length; at += 12 + buffer.readInt32BE(at + 8))
            counts.push(buffer.readInt32BE(at + 57))
        }
        outcome.release()
      })
      world.settle()
      return counts
    }
    expect(read(false, 100)).toEqual([0, 1])
    expect(read(true, 100)).toEqual([1])
    // With no later batch, the empty batch is returned so that the consumer can advance.
    expect(read(true, 1)).toEqual([0])
    expect(log.activeProducers()).toMatchObject([{ producerId: 5n, lastSequence: 0 }])
  })

  it('aborts on a full disk and leaves the log unchanged', async () => {
    const world = await ManagedWorld.started(CONFIG)
    const log = world.create()
    const model = new Model()
    for (let i = 0; i < 60; i++) model.append(world, log, dice(i), 4)
    model.endAll(world, log, dice(1))
    log.roll(world.clock.nowMs)
    settle(world, log)
    world.disk.capacityBytes = world.disk.usedBytes() + 100
    expect(await clean(world, log)).toBeNull()
    world.disk.capacityBytes = Number.POSITIVE_INFINITY
    checkAgainstModel(world, log, model, log.logEndOffset, 'after a full disk')
    expect(world.disk.list('/data/t-0').filter(({ name }) => name.includes('cleaned'))).toEqual([])
    expect(log.isOffline).toBe(false)
    expect((await clean(world, log))?.recordsDropped).toBeGreaterThan(0)
  })

  it('waits for appends that are queued for a rolled segment', async () => {
    const world = await ManagedWorld.started({ ...CONFIG, segmentBytes: 2.5 * ASYNC_BYTES })
    const log = world.create()
    const append = (key: string, sizeBytes: number): void => {
      const records = [{ key, value: 'v'.repeat(sizeBytes) }]
      log.append(testBatch({ records }), { origin: 'client', leaderEpoch: 0, nowMs: 1 })
    }
    append('a', 1)
    append('a', 1)
    settle(world, log)
    const { later } = world
    let finishWrite = (): void => {}
    world.later = (callback) => {
      finishWrite = callback
      world.later = later
    }
    append('b', ASYNC_BYTES)
    append('c', 2 * ASYNC_BYTES)
    world.clock.turn()
    expect([log.segmentCount, log.logEndOffset, log.writtenOffset]).toEqual([2, 4, 2])
    await clean(world, log)
    finishWrite()
    settle(world, log)
    expect(consume(world, log).map(({ key }) => key)).toEqual(['a', 'a', 'b', 'c'])
    expect((await clean(world, log))?.recordsDropped).toBe(1)
    expect(consume(world, log).map(({ key }) => key)).toEqual(['a', 'b', 'c'])
  })

  it('indexes an abort that was queued for a rolled segment when compaction started', async () => {
    const world = new ManagedWorld({
      ...CONFIG,
      segmentBytes: 2.5 * ASYNC_BYTES,
      verifiesTransactions: false,
    })
    await world.start()
    const log = world.create()
    const append = (key: string, sizeBytes: number, producer = {}): void => {
      const batch = testBatch({ records: [{ key, value: 'v'.repeat(sizeBytes) }], ...producer })
      log.append(batch, { origin: 'coordinator', leaderEpoch: 0, nowMs: 1 })
    }
    for (const key of ['a', 'a', 'b']) append(key, ASYNC_BYTES)
    settle(world, log)
    const { later } = world
    world.later = (finishWrite) => {
      // Hold the write until the compaction has written its own output.
      world.later = (callback, operation) => {
        later(callback, operation)
        if (operation !== 'write') return
        world.later = later
        finishWrite()
      }
    }
    append('c', ASYNC_BYTES, { producerId: 1n, producerEpoch: 0, baseSequence: 0, attributes: 0x10 })
    const marker = markerBatch({ producerId: 1n, producerEpoch: 0, commits: false })
    log.append(marker, { origin: 'coordinator', leaderEpoch: 0, nowMs: 1 })
    append('d', ASYNC_BYTES)
    world.clock.turn()
    expect([log.segmentCount, log.writtenOffset]).toEqual([3, 3])
    await clean(world, log)
    settle(world, log)
    expect(log.abortedTransactions(0, 6)).toEqual([{ producerId: 1n, firstOffset: 3 }])
  })

  it('aborts when the log is truncated concurrently', async () => {
    const world = await ManagedWorld.started(CONFIG)
    const log = world.create()
    const model = new Model()
    for (let i = 0; i < 60; i++) model.append(world, log, dice(i), 4)
    log.roll(world.clock.nowMs)
    settle(world, log)
    const cleaning = clean(world, log)
    await Promise.resolve()
    log.truncateTo(10, () => {})
    expect((await cleaning)?.cleanedOffset ?? null).toBeNull()
    world.settle()
    expect(log.logEndOffset).toBeLessThanOrEqual(10)
    expect(log.corruption).toBeNull()
  })

  it('keeps the epochs of removed batches after a crash before the next checkpoint', async () => {
    const world = new TestWorld()
    const log = world.create({ ...CONFIG, segmentBytes: 1_000 })
    const append = (leaderEpoch: number): void => {
      for (let i = 0; i < 4; i++)
        world.append(log, testBatch({ records: [{ key: 'k', value: 'v'.repeat(400) }] }), { leaderEpoch })
      log.requestDurable()
      world.settle()
      log.setHighWatermark(log.logEndOffset)
    }
    append(2)
    log.recoveryTracker.advance(() => {})
    world.settle()
    append(5)
    append(6)
    const plan = log.cleanup.planCleaning(null)
    if (plan === null) throw new Error('there is nothing to clean')
    let isDone = false
    const cleaning = log.cleanup.clean(plan).finally(() => {
      isDone = true
    })
    while (!isDone) {
      world.clock.advance(1)
      await Promise.resolve()
    }
    expect((await cleaning)?.recordsDropped).toBeGreaterThanOrEqual(8)
    world.die()
    const next = world.open({ recoveryPoint: 4 }, CONFIG)
    expect(next.endOffsetForLeaderEpoch(2)).toEqual({ leaderEpoch: 2, endOffset: 4 })
    expect(next.endOffsetForLeaderEpoch(5)).toEqual({ leaderEpoch: 5, endOffset: 8 })
  })
})

it.each([
  ['keeps apart what retention deletes at different times', true, [0, 3, 6, 9]],
  ['merges everything without a retention', false, [0, 9]],
])('%s', async (_, deletes, baseOffsets) => {
  const config = { ...CONFIG, deletes, segmentBytes: 100_000, segmentMs: 50_000, retentionMs: 300_000 }
  const world = await ManagedWorld.started(config)
  const log = world.create()
  for (let round = 0; round < 9; round++) {
    const nowMs = world.clock.wallMs()
    const batch = testBatch({ baseTimestamp: nowMs, records: [{ key: `key-${round}`, value: 'v' }] })
    log.append(batch, { origin: 'client', leaderEpoch: 0, nowMs })
    log.roll(nowMs)
    settle(world, log)
    await clean(world, log)
    world.clock.advance(20_000)
  }
  expect(log.state.segments.all.map(({ baseOffset }) => baseOffset)).toEqual(baseOffsets)
})
