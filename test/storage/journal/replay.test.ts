/** The replay of a journal that is corrupt, missing, or does not match its segments. */
import { expect, it } from 'vitest'
import { crc32c } from '../../../src/protocol/records/crc32c.ts'
import { OfflineLogReader, readJournaledEnds } from '../../../src/storage/directories/offline-log-reader.ts'
import {
  BLOCK_BYTES,
  decodeJournal,
  encodeFrame,
  RING_POSITION,
} from '../../../src/storage/journal/journal-format.ts'
import { replayJournal } from '../../../src/storage/journal/journal-replay.ts'
import { Volume } from '../../../src/storage/volumes/volume.ts'
import { testBatch } from '../support/batches.ts'
import { corruptOffsets } from '../support/world.ts'
import { JOURNAL, JournalWorld, SEGMENT } from './support.ts'

const ALL = ['first', 'a', 'b', 'c']
const PATH = SEGMENT.slice('/data/'.length)
const BATCH = testBatch({ records: [{ value: 'a' }] })
const GARBAGE = Buffer.alloc(16, 0x55)

const frame = (sequence: number, entries = [], salt = 7n) =>
  encodeFrame(Buffer.alloc(BLOCK_BYTES, 1), salt, sequence, entries)
const entry = (position: number, path = PATH, bytes = BATCH) => ({ path, position, buffers: [bytes] })
const positionsIn = (...frames: Buffer[]) =>
  decodeJournal(Buffer.concat(frames))
    .writes.get(PATH)
    ?.map(({ position }) => position)

async function afterPowerLoss(): Promise<JournalWorld> {
  const world = await JournalWorld.open()
  world.store('a', 'b', 'c')
  world.losePower()
  return world
}

it('keeps the bytes of version 1', () => {
  expect(frame(2, [entry(3, 't-0/x', Buffer.from([9]))]).toString('hex', 0, 50)).toMatchInlineSnapshot(
    `"27ce103a0000000100000000000000070000000000000002000000101c12001c00000003000000010005742d302f78090000"`,
  )
})

it('takes the frames from the later start on, in the order of their sequence numbers', () => {
  const ring = [frame(6, [entry(60)]), frame(4, [entry(40)]), frame(5, [entry(50)])]
  expect(positionsIn(frame(5), frame(4), ...ring)).toEqual([50, 60])
})

it.each([
  ["another salt, as a client's record could have", frame(1, [entry(2)], 8n)],
  ['a path outside the directory', frame(1, [entry(2), entry(3, `../${PATH}`)])],
  ['a part of a batch', frame(1, [entry(2, PATH, BATCH.subarray(0, -1))])],
  ['bytes after a batch', frame(1, [entry(2, PATH, Buffer.concat([BATCH, GARBAGE]))])],
  ['an invalid batch', frame(1, [entry(2, PATH, Buffer.from(BATCH).fill(1, 40, 44))])],
])('ignores a frame with %s', (_, last) => {
  expect(positionsIn(frame(0), frame(0), frame(0, [entry(1)]), last)).toEqual([1])
})

it('corrects a flipped bit anywhere in the last frame', () => {
  const intact = Buffer.concat([frame(0), frame(0), frame(0, [entry(1)])])
  for (let at = RING_POSITION; at < RING_POSITION + 150; at++) {
    const flipped = Buffer.from(intact)
    flipped[at] ^= 1 << (at % 8)
    expect(decodeJournal(flipped)).toEqual(decodeJournal(intact))
  }
})

it.each([
  ['the first start', [0], ALL, false],
  ['the second start', [BLOCK_BYTES], ALL, false],
  ['both starts', [0, BLOCK_BYTES], ALL, true],
  ["a frame's header", [RING_POSITION + BLOCK_BYTES], ['first', 'a'], true],
  ["a frame's body", [RING_POSITION + BLOCK_BYTES + 80], ['first', 'a'], true],
])('saves what it can if %s is destroyed', async (_, positions, values, isReported) => {
  const world = await afterPowerLoss()
  for (const position of positions) world.disk.corrupt(JOURNAL, position, GARBAGE)
  expect(await world.valuesAfterStart()).toEqual(values)
  expect(world.errors.join().includes('is corrupt')).toBe(isReported)
  expect(world.disk.status(`${JOURNAL}.unreplayed`) !== null).toBe(isReported)
})

it('warns if the body of the last frame is destroyed, which it cannot tell from a torn write', async () => {
  const world = await afterPowerLoss()
  world.disk.corrupt(JOURNAL, RING_POSITION + 2 * BLOCK_BYTES + 80, GARBAGE)
  expect(await world.valuesAfterStart()).toEqual(['first', 'a', 'b'])
  expect([world.warnings, world.errors]).toEqual([[expect.stringContaining('torn or corrupt')], []])
})

it('keeps a copy of that frame, unless the disk is full', async () => {
  for (const isFull of [false, true]) {
    const world = await afterPowerLoss()
    world.disk.corrupt(JOURNAL, RING_POSITION + 2 * BLOCK_BYTES + 80, GARBAGE)
    const journal = world.content(JOURNAL).subarray(RING_POSITION + 2 * BLOCK_BYTES)
    const frameBytes = frame(0, [entry(0)]).readUInt32BE(24) + 32
    world.disk.fault = (operation, path) =>
      isFull && operation === 'write' && path.includes('.torn') ? 'ENOSPC' : null
    expect(await world.valuesAfterStart()).toEqual(['first', 'a', 'b'])
    expect(world.content(`${JOURNAL}.torn`)).toEqual(isFull ? null : journal.subarray(0, frameBytes))
    expect(world.warnings).toEqual([expect.stringContaining(isFull ? 'ENOSPC' : `${JOURNAL}.torn`)])
  }
})

it('does not overwrite a journal that it has kept before', async () => {
  const world = await afterPowerLoss()
  world.disk.open(`${JOURNAL}.unreplayed`, 'create').writeSync([GARBAGE], 0)
  world.disk.corrupt(JOURNAL, RING_POSITION + BLOCK_BYTES, GARBAGE)
  await world.start()
  expect(world.content(`${JOURNAL}.unreplayed`)).toEqual(GARBAGE)
  expect(world.content(`${JOURNAL}.unreplayed.1`)).toHaveLength(world.journalBytes)
  expect(world.errors[0]).toContain(`kept as ${JOURNAL}.unreplayed.1.`)
})

it('takes a blank sector before replayed records for corruption, at later starts too', async () => {
  const world = await JournalWorld.open()
  world.store('x'.repeat(40_000), 'a', 'b', 'c')
  world.losePower()
  world.disk.corrupt(SEGMENT, 1024, Buffer.alloc(512))
  for (let start = 0; start < 2; start++) {
    await world.start()
    expect([corruptOffsets(world.log()), world.log().logEndOffset]).toEqual([[[1, 2]], 5])
    await world.stop()
  }
})

it('truncates a torn write that follows the replayed records', async () => {
  const world = await JournalWorld.open()
  world.store('a', 'b', 'c')
  const { length } = world.content(SEGMENT)
  world.losePower()
  const torn = testBatch({ baseOffset: 4, leaderEpoch: 0, records: [{ value: 'x'.repeat(2_000) }] }).fill(
    0,
    512 - length,
    1024 - length,
  )
  world.disk.open(SEGMENT, 'read-write').writeSync([torn], length)
  expect(await world.valuesAfterStart()).toEqual(ALL)
  expect([world.warnings, world.errors]).toEqual([[expect.stringContaining('torn log tail')], []])
})

it('reports a missing journal', async () => {
  const world = await afterPowerLoss()
  world.disk.remove(JOURNAL)
  await world.start()
  expect(world.errors).toEqual([expect.stringContaining('/data/sluice-journal is missing')])
})

it('warns about the records of a partition that was moved away', async () => {
  const world = await afterPowerLoss()
  world.disk.rename('/data/t-0', '/t-0')
  await world.start()
  expect(world.warnings).toEqual([expect.stringContaining('/data/t-0, which was deleted or moved')])
})

it('takes the directory offline, and changes nothing, for a later version', async () => {
  const world = await afterPowerLoss()
  const header = world.content(JOURNAL).subarray(0, 32)
  header.writeUInt32BE(2, 4)
  header.writeUInt32BE(crc32c(header, 4, 32), 0)
  world.disk.corrupt(JOURNAL, 0, header)
  await world.start()
  expect(world.manager.directories[0].failure?.message).toContain('A later version')
  await world.stop()
  expect(world.content(JOURNAL)).toHaveLength(world.journalBytes)
})

it('overwrites garbage where the records were lost', async () => {
  const world = await afterPowerLoss()
  world.disk.open(SEGMENT, 'read-write').writeSync([Buffer.alloc(100, 0x55)], world.content(SEGMENT).length)
  expect(await world.valuesAfterStart()).toEqual(ALL)
  expect(world.errors).toEqual([])
})

it('restores a garbled tail whichever earlier byte of the segment is wrong', async () => {
  const intact = await JournalWorld.open()
  const syncedBytes = intact.content(SEGMENT).length
  intact.store('a', 'b', 'c')
  const whole = intact.content(SEGMENT)

  for (let at = 0; at < whole.length - BATCH.length; at++) {
    const world = await afterPowerLoss()
    const damaged = Buffer.from(whole).fill(0x55, whole.length - BATCH.length)
    damaged[at] ^= 1
    world.disk.open(SEGMENT, 'read-write').writeSync([damaged], 0)
    replayJournal({ ...world.another().directories[0].environment, unmarkJournalSync() {} }, true)
    expect(world.content(SEGMENT).subarray(syncedBytes), `byte ${at}`).toEqual(whole.subarray(syncedBytes))
  }
})

it.each([8, 70, 73, 100])(
  'finds other valid batches behind %i corrupt bytes, at other positions',
  async (count) => {
    const world = await afterPowerLoss()
    const other = testBatch({ baseOffset: 1, records: [{ value: 'X'.repeat(300) }] })
    const replaced = Buffer.concat([Buffer.alloc(count, 2), other])
    world.disk.open(SEGMENT, 'read-write').writeSync([replaced], 0)
    replayJournal({ ...world.another().directories[0].environment, unmarkJournalSync() {} }, true)
    expect(world.content(SEGMENT)).toEqual(replaced)
  },
)

it("keeps the same records under a later epoch, as after a producer's retry", async () => {
  const world = await afterPowerLoss()
  const retried = testBatch({ baseOffset: 1, leaderEpoch: 7, records: [{ value: 'a' }] })
  const { length } = world.content(SEGMENT)
  world.disk.open(SEGMENT, 'read-write').writeSync([retried], length)
  replayJournal({ ...world.another().directories[0].environment, unmarkJournalSync() {} }, true)
  expect(world.content(SEGMENT).subarray(length, length + retried.length)).toEqual(retried)
})

it('never overwrites other valid batches, as in a segment that an operator has replaced', async () => {
  const other = await JournalWorld.open()
  other.store('X', 'Y', 'Z')
  const world = await afterPowerLoss()
  world.disk.open(SEGMENT, 'read-write').writeSync([other.content(SEGMENT)], 0)
  expect(await world.valuesAfterStart()).toEqual(['first', 'X', 'Y', 'Z'])
  expect(world.errors).toEqual([expect.stringContaining(`does not match ${PATH}`)])
})

it('takes the reserved space of a full disk', async () => {
  const world = await afterPowerLoss()
  const reserve = world.disk.open('/data/reserved-space', 'create')
  reserve.writeSync([Buffer.alloc(BLOCK_BYTES)], 0)
  world.disk.fault = (operation) => (operation === 'write' && reserve.sizeBytes() > 0 ? 'ENOSPC' : null)
  const volume = new Volume('/data', world, {
    reserveBytes: () => -1,
    stallTimeoutMs: () => 5_000,
    isInternalTopic: () => false,
  })
  replayJournal({ ...world.another().directories[0].environment, volume, unmarkJournalSync() {} }, true)
  expect(await world.valuesAfterStart()).toEqual(ALL)
})

it('counts towards the end offset that sluice recover lists, unless the log is marked as new', async () => {
  const { disk } = await afterPowerLoss()
  const endOffset = () => new OfflineLogReader(disk, '/data/t-0').endOffset(readJournaledEnds(disk, '/data'))
  expect(endOffset()).toBe(ALL.length)
  disk.open('/data/t-0/.new', 'create').close()
  expect(endOffset()).toBe(1)
})

it("ignores another program's directory named journal", async () => {
  const world = await afterPowerLoss()
  world.disk.makeDirectory('/data/journal')
  expect(await world.valuesAfterStart()).toEqual(ALL)
})

it('reports a journal that another program has emptied', async () => {
  const world = await afterPowerLoss()
  world.disk.open(JOURNAL, 'read-write').truncateSync(0)
  await world.start()
  expect(world.errors).toEqual([expect.stringContaining('is corrupt')])
})

it('reads around a bad sector, and reports it', async () => {
  const world = await afterPowerLoss()
  const faults = ['EIO', 'EIO']
  world.disk.fault = (operation, path) =>
    operation === 'read' && path === JOURNAL ? (faults.pop() ?? null) : null
  expect(await world.valuesAfterStart()).toEqual(ALL)
  expect(world.errors).toEqual([expect.stringContaining('is corrupt')])
})

it('keeps the journal for later if nothing can be read', async () => {
  const world = await afterPowerLoss()
  world.disk.fault = (operation, path) => (operation === 'read' && path === JOURNAL ? 'EIO' : null)
  await world.start()
  expect(world.manager.directories[0].isOffline).toBe(true)
  world.kill()
  world.disk.fault = () => null
  expect(await world.valuesAfterStart()).toEqual(ALL)
})

it.each(['was deleted', 'has the marker of a new log'])('skips a segment that %s', async (state) => {
  const world = await afterPowerLoss()
  const before = world.content(SEGMENT)
  if (state === 'was deleted') world.disk.remove(SEGMENT)
  else world.disk.open('/data/t-0/.new', 'create').close()
  replayJournal({ ...world.another().directories[0].environment, unmarkJournalSync() {} }, true)
  // A power loss must not undo what the decision rested on.
  world.losePower()
  expect(world.content(SEGMENT)).toEqual(state === 'was deleted' ? null : before)
  expect([world.warnings, world.errors]).toEqual([[], []])
})

it('keeps the other entries of a frame that has a release', () => {
  const other = 't-1/00000000000000000000.log'
  const release = { path: other, position: 0, buffers: [] }
  const { writes } = decodeJournal(
    Buffer.concat([frame(0), frame(0), frame(0, [entry(1), entry(2, other), release])]),
  )
  expect([...writes.keys()]).toEqual([PATH])
})

it.each([
  [4, false],
  [5, true],
])('with %i unreadable blocks, takes the directory offline: %s', async (count, isOffline) => {
  const world = await afterPowerLoss()
  // The first read is that of the whole file.
  let reads = 0
  world.disk.fault = (operation, path) => {
    if (operation !== 'read' || path !== JOURNAL) return null
    return reads++ === 0 || (reads > 20 && reads <= 20 + count) ? 'EIO' : null
  }
  await world.start()
  expect(world.manager.directories[0].isOffline).toBe(isOffline)
})
