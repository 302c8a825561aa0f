/** What must be on disk before the recovery point moves. `recovery-point.test.ts` searches the interleavings. */
import { expect, it } from 'vitest'
import { nothing } from '../../../src/runtime/memory/crash-survival.ts'
import { encodeEpochStarts } from '../../../src/storage/checkpoint-format.ts'
import { writeInPlace } from '../../../src/storage/log/metadata-files.ts'
import { batchAt, Replica } from '../scrub/support.ts'

const BATCHES = [0, 1, 2, 3, 4].map((offset) =>
  batchAt(offset, 1, { producerId: 1n, producerEpoch: 0, baseSequence: offset }),
)
const CONFIG = { segmentBytes: 2 * BATCHES[0].length, indexIntervalBytes: 1 }

/** Returns how often `done` ran. */
function run({ world }: Replica, work: (done: () => void) => void): number {
  let count = 0
  work(() => count++)
  world.settle()
  return count
}

const advance = (replica: Replica) => run(replica, (done) => replica.log.recoveryTracker.advance(done))
const pointOf = ({ log }: Replica) => log.recoveryTracker.recoveryPoint
const namesOf = ({ world }: Replica, suffix: string) =>
  world
    .files()
    .filter((name) => name.endsWith(suffix))
    .map((name) => Number.parseInt(name, 10))
    .sort()

it('syncs the epochs, and the indexes of the rolled segments', () => {
  const replica = new Replica(BATCHES, CONFIG)
  const { world } = replica
  expect([pointOf(replica), advance(replica), pointOf(replica)]).toEqual([0, 1, 5])
  const names = world.files().filter((name) => /[02]\.(time)?index$|epoch/.test(name))
  const contents = names.map((name) => world.content(name))
  expect(contents.filter(({ length }) => length > 0)).toHaveLength(5)

  world.disk.crashLeaving({ keepsNames: () => false, content: () => nothing })
  expect(names.map((name) => world.content(name))).toEqual(contents)
})

it('does no I/O when nothing has changed', () => {
  const replica = new Replica(BATCHES, CONFIG)
  advance(replica)
  replica.world.disk.fault = () => 'EIO'
  expect([advance(replica), replica.world.failures]).toEqual([1, []])
})

it.each([
  ['ENOSPC', 'write', 'epoch', 0],
  ['EMFILE', 'open', 'epoch', 0],
  ['EIO', 'sync', '.timeindex', 1],
])('stays after %s on the %s of the %s file', (code, failing, part, failureCount) => {
  const replica = new Replica(BATCHES, CONFIG)
  const { world } = replica
  replica.log.state.epochs.markUnsaved()
  world.disk.fault = (operation, path) => (operation === failing && path.includes(part) ? code : null)
  expect([advance(replica), pointOf(replica), Math.min(1, world.failures.length)]).toEqual([
    1,
    0,
    failureCount,
  ])
  expect(replica.log.recoveryTracker.isComplete).toBe(false)
})

it('does not pass a segment whose indexes cannot be written yet', () => {
  const replica = new Replica(BATCHES.slice(0, 1), CONFIG)
  replica.world.disk.fault = (operation, path) =>
    operation === 'open' && path.endsWith('index') ? 'EMFILE' : null
  for (const batch of BATCHES.slice(1)) replica.append(batch)
  advance(replica)
  expect([pointOf(replica), replica.world.failures]).toEqual([0, []])
  replica.world.disk.fault = () => null
  advance(replica)
  expect(pointOf(replica)).toBe(5)
})

it('writes a producer snapshot at each roll, and at a shutdown', () => {
  const replica = new Replica(BATCHES, CONFIG)
  advance(replica)
  expect(namesOf(replica, '.snapshot')).toEqual([2, 4])
  expect(run(replica, (done) => replica.log.close(done))).toBe(1)
  expect([namesOf(replica, '.snapshot'), replica.log.recoveryTracker.isComplete]).toEqual([[2, 4, 5], true])
})

it('writes no snapshot at the shutdown of a log without producers', () => {
  const replica = new Replica([batchAt(0)])
  run(replica, (done) => replica.log.close(done))
  expect(namesOf(replica, '.snapshot')).toEqual([])
})

it('keeps the newest snapshot queued while the disk is full', () => {
  const replica = new Replica([], CONFIG)
  replica.world.disk.fault = (operation, path) =>
    operation === 'open' && path.endsWith('.snapshot') ? 'ENOSPC' : null
  for (const batch of BATCHES) replica.append(batch)
  replica.world.disk.fault = () => null
  replica.append(batchAt(5))
  expect(namesOf(replica, '.snapshot')).toEqual([4])
})

it.each([
  [3, [3]],
  [5, []],
])('is rewritten before a truncation to %i only if it is higher', (offset, loweredTo) => {
  const replica = new Replica(BATCHES, CONFIG)
  advance(replica)
  replica.append(batchAt(5))
  run(replica, (done) => replica.log.truncateTo(offset, done))
  expect([replica.world.loweredTo, pointOf(replica)]).toEqual([loweredTo, offset])
})

it('does not take the target of an advance that a truncation overtook', () => {
  const replica = new Replica(BATCHES, CONFIG)
  replica.log.recoveryTracker.advance(() => {})
  run(replica, (done) => replica.log.truncateTo(1, done))
  expect(pointOf(replica)).toBe(0)
})

it('stands still after a truncation that has failed halfway', () => {
  const replica = new Replica(BATCHES, CONFIG)
  const tracker = replica.log.recoveryTracker
  replica.world.disk.fault = (operation) => (operation === 'truncate' ? 'ENOSPC' : null)
  run(replica, (done) => replica.log.truncateTo(1, done))
  expect([advance(replica), run(replica, (done) => tracker.finish(done))]).toEqual([1, 1])
  expect([pointOf(replica), tracker.isComplete]).toEqual([0, false])
})

it('syncs a rolled segment whatever the flush policy, and otherwise leaves a write alone', () => {
  const replica = new Replica([], CONFIG)
  const { world, log } = replica
  let changeCount = 0
  world.environment.checkpointsChanged = () => changeCount++
  const write = (batch: Buffer) => {
    world.append(log, Buffer.from(batch), { origin: 'replica', leaderEpoch: 1 })
    world.settle()
    return [log.durableOffset > 0, changeCount > 0]
  }
  expect(BATCHES.slice(0, 3).map(write)).toEqual([
    [false, false],
    [false, false],
    [true, true],
  ])
})

it('keeps few files open while it syncs the indexes of many recovered segments', () => {
  const batches = Array.from({ length: 150 }, (_, offset) => batchAt(offset))
  const replica = new Replica(batches, { segmentBytes: batches[0].length })
  replica.restart('crashed')
  replica.log.requestDurable()
  replica.world.clock.advance(1_000)

  let isDone = false
  replica.log.recoveryTracker.advance(() => {
    isDone = true
  })
  for (; !isDone; replica.world.clock.advance(1))
    expect(replica.world.environment.files.openCount).toBeLessThanOrEqual(100)
  expect(pointOf(replica)).toBe(150)
})

it.each(['clean', 'checkpointed'])(
  'saves the epochs that a lagging checkpoint lacks below the recovery point: %s',
  (how) => {
    const batches = [1, 1, 2, 2, 2, 2].map((leaderEpoch, offset) => batchAt(offset, 1, { leaderEpoch }))
    const replica = new Replica(batches, { segmentBytes: 2 * batches[0].length })
    const { world } = replica
    const lagging = encodeEpochStarts([{ epoch: 1, startOffset: 0 }])
    replica.restart(how, () => writeInPlace(world.disk, '/data/t-0/leader-epoch-checkpoint', lagging))

    world.die()
    expect(world.open({ recoveryPoint: 6 }).state.epochs.entries).toEqual([
      { epoch: 1, startOffset: 0 },
      { epoch: 2, startOffset: 2 },
    ])
  },
)

it('keeps the epoch of a log whose records were all deleted before a crash', () => {
  const replica = new Replica(BATCHES)
  replica.log.roll(replica.world.clock.nowMs)
  replica.log.state.segments.active.createFile()
  replica.log.deleteRecordsBefore(5)
  advance(replica)
  replica.world.die()
  const log = replica.world.open({ recoveryPoint: 5, logStartOffset: 5 })
  expect(log.state.epochs.entries).toEqual([{ epoch: 1, startOffset: 5 }])
})
