/** A log that its checkpoint or its derived files do not describe gets all derived files rebuilt. */
import { expect, it } from 'vitest'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { decodePartitionOffsets, encodePartitionOffsets } from '../../../src/storage/checkpoint-format.ts'
import { writeInPlace } from '../../../src/storage/log/metadata-files.ts'
import { markerBatch, testBatch } from '../support/batches.ts'
import { dice, ManagedWorld } from '../support/managed-world.ts'
import { corruptOffsets } from '../support/world.ts'

const FIRST = `/data/t-0/${'0'.repeat(20)}`
const SECOND = `/data/t-0/${'3'.padStart(20, '0')}`
const OWN = { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 } as const
const PRODUCER = { producerId: 9n, producerEpoch: 0 }

/** An aborted transaction, and then a record in epoch 1. Returns the files of an earlier moment too. */
async function stoppedLog(lastValue = 'a', lastEpoch = 1) {
  const world = await ManagedWorld.started({ verifiesTransactions: false, indexIntervalBytes: 1 })
  world.create().append(testBatch({ ...PRODUCER, baseSequence: 0, attributes: 0x10, baseTimestamp: 1 }), OWN)
  world.settle()
  await world.stop()
  const names = world.disk.list('/data/t-0').map(({ name }) => `/data/t-0/${name}`)
  const earlier = new Map(names.map((path) => [path, contentOf(world.disk, path)]))

  await world.start()
  world.log().append(markerBatch({ ...PRODUCER, commits: false }), OWN)
  world.log().append(testBatch({ records: [{ value: lastValue }] }), { ...OWN, leaderEpoch: lastEpoch })
  world.settle()
  world.log().setHighWatermark(3)
  world.manager.directoryOf(world.log()).setCleanerOffset('t-0', 1)
  await world.stop()
  return { world, earlier }
}

async function opened(world: ManagedWorld) {
  await world.start()
  const log = world.log()
  const directory = world.manager.directoryOf(log)
  return {
    reason: world.warnings.find((text) => text.startsWith('Rebuilding'))?.split(': ')[1] ?? null,
    hasLoss: directory.lostLogs.has('t-0'),
    isCleaned: directory.cleanerOffsets.has('t-0'),
    highWatermark: log.highWatermark,
    epoch: log.latestLeaderEpoch,
    abortCount: log.abortedTransactions(0, log.logEndOffset).length,
  }
}

const UNFINISHED = 'an earlier rebuild did not finish'
const INTACT = { reason: null, hasLoss: false, isCleaned: true, highWatermark: 3, epoch: 1, abortCount: 1 }
const OTHER_LOG = {
  ...INTACT,
  reason: 'the checkpoint describes another log',
  hasLoss: true,
  isCleaned: false,
  highWatermark: 0,
}

it('names the log and its last batch in an entry at offset 0, also after a start without a write', async () => {
  const { world } = await stoppedLog()
  expect(await opened(world)).toEqual(INTACT)
  await world.stop()
  expect(decodePartitionOffsets(contentOf(world.disk, '/data/recovery-point-offset-checkpoint'))).toEqual([
    { topic: 't', partition: 0, offset: 3 },
    { topic: expect.stringMatching(/^#t:A{21}Q:2:\d+$/), partition: 0, offset: 0 },
  ])
})

it.each([
  ['the indexes do not describe the last batches', `${FIRST}.timeindex`],
  ['the leader epoch checkpoint lacks an epoch', '/data/t-0/leader-epoch-checkpoint'],
])('rebuilds the transaction index too if %s', async (reason, path) => {
  const { world, earlier } = await stoppedLog()
  await world.start()
  // One batch alone cannot overrule the epoch checkpoint.
  world.log().append(testBatch(), { ...OWN, leaderEpoch: 1 })
  world.settle()
  await world.stop()
  writeInPlace(world.disk, path, earlier.get(path))
  for (const role of ['txnindex', 'txncrc']) world.disk.remove(`${FIRST}.${role}`)
  expect(await opened(world)).toEqual({ ...INTACT, reason })
})

it('counts a shortened log as having a loss, and forgets the aborts of its lost batches', async () => {
  const { world, earlier } = await stoppedLog()
  writeInPlace(world.disk, `${FIRST}.log`, earlier.get(`${FIRST}.log`))
  expect(await opened(world)).toMatchObject({
    reason: 'the log ends below its recovery point',
    hasLoss: true,
    isCleaned: false,
    highWatermark: 1,
    abortCount: 0,
  })
})

it('rebuilds a log that has grown since its clean shutdown', async () => {
  const { world } = await stoppedLog()
  const checkpoint = '/data/recovery-point-offset-checkpoint'
  writeInPlace(world.disk, checkpoint, encodePartitionOffsets([{ topic: 't', partition: 0, offset: 1 }]))
  for (const role of ['txnindex', 'txncrc']) world.disk.remove(`${FIRST}.${role}`)
  expect(await opened(world)).toEqual({ ...INTACT, reason: 'the log has grown since its clean shutdown' })
})

it('does not rebuild a future log, which has no recovery point', async () => {
  const world = await ManagedWorld.started({}, ['/data', '/other'])
  world.create()
  const { log } = world.manager.createFuture('t', 0, '/other')
  log.append(testBatch({ baseOffset: 0, leaderEpoch: 0 }), { ...OWN, origin: 'replica' })
  world.settle()
  await world.stop()
  expect(await world.start()).toMatchObject({ wasClean: true })
  expect(world.warnings).toEqual([])
})

it('drops the high watermark of a log with another last batch', async () => {
  const { world } = await stoppedLog()
  const other = await stoppedLog('b')
  writeInPlace(world.disk, `${FIRST}.log`, contentOf(other.world.disk, `${FIRST}.log`))
  expect(await opened(world)).toEqual(OTHER_LOG)

  // The checkpoints describe the new log at once.
  world.settle()
  world.kill()
  world.warnings.length = 0
  expect(await opened(world)).toMatchObject({ reason: UNFINISHED, highWatermark: 0, isCleaned: false })
})

it("does not take another log's batch for corrupt because the epoch checkpoint contradicts it", async () => {
  const { world } = await stoppedLog()
  await world.start()
  world.log().append(testBatch({ records: [{ value: 'c' }] }), { ...OWN, leaderEpoch: 1 })
  world.settle()
  await world.stop()

  const { world: other } = await stoppedLog('b', 0)
  await other.start()
  other.log().append(testBatch({ records: [{ value: 'd' }] }), { ...OWN, leaderEpoch: 1 })
  other.settle()
  await other.stop()
  writeInPlace(world.disk, `${FIRST}.log`, contentOf(other.disk, `${FIRST}.log`))
  expect(await opened(world)).toEqual(OTHER_LOG)
  expect({ corrupt: corruptOffsets(world.log()), epoch: world.log().leaderEpochOf(2) }).toEqual({
    corrupt: [],
    epoch: 0,
  })
})

it('removes the snapshot of lost batches for good, because it would describe their replacements', async () => {
  const { world, earlier } = await stoppedLog()
  const snapshots = () =>
    world.disk.list('/data/t-0').flatMap(({ name }) => name.match(/(\d)\.snapshot$/)?.[1] ?? [])
  expect(snapshots()).toContain('3')
  writeInPlace(world.disk, `${FIRST}.log`, earlier.get(`${FIRST}.log`))
  await world.start()
  world.kill(() => 0)
  expect(snapshots()).not.toContain('3')
})

it('drops the high watermark of a log with another topic id', async () => {
  const { world } = await stoppedLog()
  writeInPlace(
    world.disk,
    '/data/t-0/partition.metadata',
    Buffer.from(`version: 0\ntopic_id: ${'B'.repeat(21)}Q`),
  )
  expect(await opened(world)).toEqual(OTHER_LOG)
})

it('does not name a batch that a truncation has replaced', async () => {
  const { world } = await stoppedLog()
  await world.start()
  world.log().truncateTo(2, () => {})
  world.settle()
  world.log().append(testBatch({ records: [{ value: 'c' }] }), { ...OWN, leaderEpoch: 2 })
  world.log().requestDurable()
  world.settle()
  world.kill()
  expect(await opened(world)).toMatchObject({ reason: null, hasLoss: false, epoch: 2 })
})

/** The log's only abort is in a sealed segment, and the active segment's time index is from an earlier moment. */
async function logWithOldIndex() {
  const { world } = await stoppedLog()
  await world.start()
  world.log().roll(0)
  world.log().append(testBatch({ baseTimestamp: 1 }), { ...OWN, leaderEpoch: 1 })
  world.settle()
  await world.stop()
  const path = `${SECOND}.timeindex`
  const earlier = contentOf(world.disk, path)

  await world.start()
  world.log().append(testBatch({ baseTimestamp: 2 }), { ...OWN, leaderEpoch: 1 })
  world.settle()
  await world.stop()
  writeInPlace(world.disk, path, earlier)
  return world
}

it('keeps the aborts and timestamps of a sealed segment if the power fails after a rebuild', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const world = await logWithOldIndex()
    await world.start()
    const { maxTimestampMs } = world.log().state.segments.first
    world.kill(dice(seed))
    const { abortCount } = await opened(world)
    const found = { seed, abortCount, maxTimestampMs: world.log().state.segments.first.maxTimestampMs }
    expect(found).toEqual({ seed, abortCount: 1, maxTimestampMs })
  }
})

it('repeats a rebuild although the last batch is corrupt, because a truncation makes that log usable', async () => {
  const world = await logWithOldIndex()
  await world.start()
  world.kill()
  for (const role of ['txnindex', 'txncrc']) writeInPlace(world.disk, `${FIRST}.${role}`, Buffer.alloc(0))
  const path = `${SECOND}.log`
  const batches = Buffer.from(contentOf(world.disk, path))
  batches[batches.length - 2] ^= 1
  writeInPlace(world.disk, path, batches)

  await world.start()
  expect(world.log().corruption).not.toBeNull()
  world.log().truncateTo(4, () => {})
  world.settle()
  expect(world.log().abortedTransactions(0, 4)).toHaveLength(1)
})

it.each([
  ['between two batches', 0],
  ['within a batch', 20],
])(
  'rebuilds an older copy that ends %s after a crash, because its repair hides the mismatch',
  async (_, tornBytes) => {
    const { world } = await stoppedLog()
    await world.start()
    world.log().roll(0)
    world.log().append(testBatch(), { ...OWN, leaderEpoch: 1 })
    world.settle()
    const path = `${SECOND}.log`
    const copiedBytes = contentOf(world.disk, path).length + tornBytes
    for (let count = 0; count < 2; count++) world.log().append(testBatch(), { ...OWN, leaderEpoch: 1 })
    world.settle()
    await world.stop()
    await world.start()
    world.kill()

    // The copy is from before the sealed segment's indexes were synced.
    writeInPlace(world.disk, path, Buffer.from(contentOf(world.disk, path).subarray(0, copiedBytes)))
    for (const role of ['txnindex', 'txncrc', 'timeindex'])
      writeInPlace(world.disk, `${FIRST}.${role}`, Buffer.alloc(0))
    await world.start()
    expect(world.log().corruption).not.toBeNull()
    world.log().truncateTo(4, () => {})
    world.settle()
    expect(world.log().abortedTransactions(0, 4)).toHaveLength(1)
    expect(world.log().state.segments.first.timeIndex.last).not.toBeNull()
  },
)

it('does not rebuild a log for a missing end alone, so that an older corrupt batch leaves it usable', async () => {
  const world = await ManagedWorld.started({ indexIntervalBytes: 1 })
  world.create()
  for (let offset = 0; offset < 6; offset++) {
    if (offset === 3) world.log().roll(0)
    world.log().append(testBatch({ baseTimestamp: offset + 1, records: [{ value: 'a' }] }), OWN)
    world.settle()
  }
  await world.stop()
  await world.start()
  world.kill()
  const [first, second] = [FIRST, SECOND].map((path) => Buffer.from(contentOf(world.disk, `${path}.log`)))
  first[first.length / 3 - 2] ^= 1
  writeInPlace(world.disk, `${FIRST}.log`, first)
  writeInPlace(world.disk, `${SECOND}.log`, second.subarray(0, (2 * second.length) / 3))

  await world.start()
  expect(world.log().corruption).toMatchObject({ offset: 5 })
  world.log().truncateTo(5, () => {})
  world.settle()
  expect(world.log().append(testBatch(), OWN).ok).toBe(true)
})

/** Runs a checkpoint in which `operation` fails for the paths with this ending. */
const checkpointWithout = (operation: string, ending: string) => async (world) => {
  world.log().closeFiles()
  world.disk.fault = (called, path) => (called === operation && path.endsWith(ending) ? 'EMFILE' : null)
  await world.checkpoint()
  await world.checkpoint()
  world.disk.fault = () => null
}

it.each([
  ['repeats a rebuild that is not synced', () => {}, UNFINISHED],
  ['does not repeat a rebuild after a checkpoint', (world) => world.checkpoint(), null],
  ['repeats a rebuild whose indexes are not synced', checkpointWithout('open', '.txnindex'), UNFINISHED],
  [
    'repeats a rebuild whose file names are not synced',
    checkpointWithout('syncDirectory', '/t-0'),
    UNFINISHED,
  ],
])('%s', async (_, afterRebuild, reason) => {
  const world = await logWithOldIndex()
  await world.start()
  await afterRebuild(world)
  world.kill()
  world.warnings.length = 0
  expect(await opened(world)).toMatchObject({ reason, hasLoss: false, abortCount: 1 })
})

it('rebuilds without the marker on a full disk', async () => {
  const world = await logWithOldIndex()
  world.disk.fault = (_, path) => (path.endsWith('.rebuilding') ? 'ENOSPC' : null)
  expect(await opened(world)).toMatchObject({ reason: 'the indexes do not describe the last batches' })
})
