/**
 * The durability guarantee as a property. After any operations and a power loss at any moment, all durable
 * data is present, nothing appears that was never appended, and derived data matches the batches.
 */
import { describe, expect, it } from 'vitest'
import type { Log } from '../../src/storage/log/log.ts'
import { markerBatch, sizedBatch, testBatch } from './support/batches.ts'
import { batchesIn } from './support/golden.ts'
import { dice, ManagedWorld } from './support/managed-world.ts'
import { withoutTailMark } from './support/world.ts'

interface Appended {
  readonly offset: number
  readonly epoch: number
  readonly crc: number
}

/** An external model of the log. */
class LogModel {
  /** The identity of every batch that was ever accepted. */
  readonly everAppended = new Set<string>()
  /** The expected content of the log if no fault occurs. */
  live: Appended[] = []
  durableOffset = 0
  sequence = 0
  epoch = 1

  append(log: Log, roll: (limit: number) => number): void {
    const hasProducer = roll(2) === 0
    const producer = { producerId: 7n, producerEpoch: this.epoch, baseSequence: this.sequence }
    const batch = sizedBatch(80 + roll(900), {
      ...(hasProducer ? producer : {}),
      baseTimestamp: 1_000 + roll(1_000),
    })
    const outcome = log.append(batch, { origin: 'coordinator', leaderEpoch: this.epoch, nowMs: 1_000 })
    if (!outcome.ok) throw new Error(outcome.message)
    if (hasProducer) this.sequence++
    const appended = { offset: outcome.baseOffset, epoch: this.epoch, crc: batch.readUInt32BE(17) }
    this.everAppended.add(`${appended.offset} ${appended.epoch} ${appended.crc}`)
    this.live.push(appended)
  }

  truncate(offset: number): void {
    this.live = this.live.filter((appended) => appended.offset < offset)
    this.durableOffset = Math.min(this.durableOffset, offset)
    // After a truncation, the producer restarts with a new epoch, as the broker would require.
    this.epoch++
    this.sequence = 0
  }
}

function step(world: ManagedWorld, log: Log, model: LogModel, roll: (limit: number) => number): void {
  switch (roll(12)) {
    case 0:
    case 1:
    case 2:
    case 3:
    case 4:
      for (let i = 0; i <= roll(4); i++) model.append(log, roll)
      break
    case 5:
      log.requestDurable()
      break
    case 6:
      world.clock.turn()
      break
    case 7:
      world.clock.advance(roll(5))
      break
    case 8:
      world.clock.advance(110)
      break
    case 9:
      log.roll(world.clock.nowMs)
      break
    case 10: {
      world.clock.advance(200)
      const offset = Math.max(log.logStartOffset, log.logEndOffset - roll(6))
      let isDone = false
      log.truncateTo(offset, () => {
        isDone = true
      })
      world.clock.advance(200)
      expect(isDone).toBe(true)
      model.truncate(log.logEndOffset)
      break
    }
    default:
      log.setHighWatermark(log.durableOffset)
      if (roll(4) === 0) log.deleteRecordsBefore(Math.max(0, log.highWatermark - roll(10)))
  }
}

function checkDerived(log: Log, found: ReturnType<typeof batchesIn>): void {
  let latest = -1
  for (const batch of found) {
    if (batch.leaderEpoch > latest) {
      latest = batch.leaderEpoch
      expect(log.leaderEpochOf(batch.baseOffset)).toBe(latest)
    }
  }
  if (found.length > 0) expect(log.leaderEpochOf(log.logEndOffset - 1)).toBe(latest)
  const last = found.findLast((batch) => batch.producerId === 7)
  const [producer] = log.activeProducers()
  if (last !== undefined) expect(producer?.producerEpoch).toBe(last.producerEpoch)
}

async function runSeed(seed: number): Promise<void> {
  const roll = dice(seed)
  const world = new ManagedWorld(
    { segmentBytes: 2_500 + roll(3_000), indexIntervalBytes: 500 },
    ['/data'],
    seed,
  )
  await world.start()
  world.create()
  const model = new LogModel()
  for (let incarnation = 0; incarnation < 3; incarnation++) {
    const log = world.log()
    expect(log.corruption).toBeNull()
    log.setListener({
      onWritten() {},
      onDurable: (end) => {
        model.durableOffset = Math.max(model.durableOffset, end)
      },
      onFailed: () => {
        throw new Error('nothing may fail here')
      },
      onLogStartOffsetMoved() {},
      onOffline: (reason) => {
        throw new Error(reason)
      },
    })
    for (let i = 0; i <= roll(40); i++) step(world, log, model, roll)
    if (roll(4) === 0) await world.stop()
    else world.kill(roll(3) === 0 ? undefined : roll)
    await world.start()
    const after = world.manager.log('t', 0)
    if (after === null) {
      // A directory that was never synced may be lost, but then nothing was reported durable.
      expect(model.durableOffset).toBe(0)
      world.create()
      model.truncate(0)
      continue
    }
    expect(after.corruption, `seed ${seed} incarnation ${incarnation}`).toBeNull()
    const found = batchesIn(world.read(after, after.logStartOffset))
    for (const batch of found) {
      expect(model.everAppended.has(`${batch.baseOffset} ${batch.leaderEpoch} ${batch.crc}`)).toBe(true)
    }
    const kept = new Set(found.map((batch) => `${batch.baseOffset} ${batch.crc}`))
    for (const promised of model.live) {
      if (promised.offset >= model.durableOffset || promised.offset < after.logStartOffset) continue
      expect(
        kept.has(`${promised.offset} ${promised.crc}`),
        `seed ${seed} incarnation ${incarnation} offset ${promised.offset}`,
      ).toBe(true)
    }
    expect(after.logEndOffset).toBeGreaterThanOrEqual(model.durableOffset)
    checkDerived(after, found)
    model.live = found.map((batch) => ({
      offset: batch.baseOffset,
      epoch: batch.leaderEpoch,
      crc: batch.crc,
    }))
    model.epoch = Math.max(model.epoch, after.latestLeaderEpoch) + 1
    model.sequence = 0
  }
  world.kill()
}

describe('a power loss at any moment', () => {
  it('loses nothing that was reported durable, and adds nothing that was not appended', async () => {
    for (let seed = 1; seed <= 400; seed++) {
      try {
        await runSeed(seed)
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error })
      }
    }
  })
})

it.each([
  ['by this process', () => {}],
  ['by a process that crashed', (world: ManagedWorld) => world.kill()],
  ['by a process that shut down gracefully', (world: ManagedWorld) => world.stop()],
])('a log created %s keeps its topic id once a record is durable', async (_, end) => {
  const world = await ManagedWorld.started()
  const { topicId } = world.create()
  await end(world)
  if (!world.manager.isRunning) await world.start()
  world.log().append(testBatch(), { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 })
  world.log().whenDurable(() => {})
  world.clock.advance(10)
  expect(world.log().durableOffset).toBe(1)
  world.kill(() => 0)
  await world.start()
  expect([world.log().logEndOffset, world.log().topicId]).toEqual([1, topicId])
})

it('an empty log keeps its topic id and start offset once that offset is durable', async () => {
  const world = await ManagedWorld.started()
  const log = world.create()
  let isOver = false
  log.truncateFullyAndStartAt(7, () => {
    isOver = true
  })
  // No sync is requested, because no record may follow for a long time.
  while (!isOver || log.durableOffset < 7) world.clock.advance(1)
  world.kill(() => 0)
  await world.start()
  expect([world.log().logStartOffset, world.log().logEndOffset, world.log().topicId]).toEqual([
    7,
    7,
    log.topicId,
  ])
})

it('timestamp lookups work after a clean shutdown and a power loss', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const world = await ManagedWorld.started({ indexIntervalBytes: 100 })
    const log = world.create()
    for (const baseTimestamp of [1_000, 3_000, 2_000])
      log.append(sizedBatch(200, { baseTimestamp }), { origin: 'coordinator', leaderEpoch: 0, nowMs: 1_000 })
    world.settle()
    await world.stop()
    world.disk.crash(dice(seed))
    await world.start()
    const offsets: (number | undefined)[] = []
    for (const timestampMs of [1_500, 3_000])
      world.log().offsetForTimestamp(timestampMs, (found) => offsets.push(found?.offset))
    world.settle()
    expect([seed, ...offsets]).toEqual([seed, 1, 1])
  }
})

it('a timestamp lookup works after a power loss if the segment was sealed during an index sync', async () => {
  const world = await ManagedWorld.started({ verifiesTransactions: false, indexIntervalBytes: 50 })
  const log = world.create()
  const options = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
  const producer = { producerId: 7n, producerEpoch: 0 }
  log.append(testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), options)
  log.append(markerBatch({ ...producer, commits: false }), options)
  log.whenDurable(() => {})
  world.clock.advance(5)
  log.recoveryTracker.advance(() => {})
  log.append(testBatch({ baseTimestamp: 9_000 }), options)
  world.clock.turn()
  log.roll(world.clock.nowMs)
  log.append(testBatch(), options)
  log.whenDurable(() => {})
  world.settle()
  await world.checkpoint()
  await world.checkpoint()
  expect(log.recoveryTracker.recoveryPoint).toBe(4)
  world.kill(() => 0)
  await world.start()
  const found: (number | undefined)[] = []
  world.log().offsetForTimestamp(8_000, (one) => found.push(one?.offset))
  world.settle()
  expect(found).toEqual([2])
})

it('a partition survives if its creator was killed before syncing anything', async () => {
  const own = { origin: 'client', leaderEpoch: 0, nowMs: 0 } as const
  const world = await ManagedWorld.started({}, ['/data', '/other'])
  for (const partition of [0, 1]) withoutTailMark(world.create(partition)).append(testBatch(), own)
  world.clock.turn()
  world.kill()
  await world.start()
  for (const partition of [0, 1]) {
    world.log(partition).append(testBatch(), own)
    world.log(partition).requestDurable()
  }
  world.clock.advance(20)
  expect([0, 1].map((partition) => world.log(partition).durableOffset)).toEqual([2, 2])
  world.kill(() => 0)
  await world.start()
  expect([0, 1].map((partition) => world.manager.log('t', partition)?.logEndOffset)).toEqual([2, 2])
})

it('a compaction gap followed by zeros from a power loss is not corruption', async () => {
  const world = await ManagedWorld.started({ compacts: true })
  const fetched = { origin: 'replica', leaderEpoch: 0, nowMs: 0 } as const
  world.create().append(testBatch({ baseOffset: 2, leaderEpoch: 0 }), fetched)
  world.log().whenDurable(() => {})
  world.clock.advance(200)
  expect(world.log().recoveryTracker.recoveryPoint).toBe(3)
  world.log().append(sizedBatch(1_000, { baseOffset: 3, leaderEpoch: 0 }), fetched)
  world.clock.turn()
  world.kill()
  world.disk.crashLeaving({
    keepsNames: () => true,
    content: (_file, { length: keptSteps }) => ({ keptSteps, tornBytes: 0, losesSector: () => true }),
  })
  await world.start()
  expect([world.log().corruption, world.log().logEndOffset]).toEqual([null, 3])
})
