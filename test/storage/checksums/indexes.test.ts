/** Corrupt transaction indexes, time indexes and producer snapshots. */
import { expect, it } from 'vitest'
import { TRANSACTIONAL_BIT } from '../../../src/protocol/records/batch.ts'
import { TRANSACTION_INDEX_REBUILD_RETRY_MS } from '../../../src/storage/producers/aborted-transactions.ts'
import { segmentFileName } from '../../../src/storage/segment/segment-names.ts'
import { markerBatch, testBatch } from '../support/batches.ts'
import { clean, settle } from '../support/cleaning.ts'
import { dice, ManagedWorld } from '../support/managed-world.ts'

const pathOf = (offset: number, role) => `/data/t-0/${segmentFileName(offset, role)}`
const sizeOf = (world: ManagedWorld, path: string) =>
  world.disk.status(path)?.sizeBytes ?? expect.unreachable()
const INDEX = pathOf(1, 'txnindex')
const CHECKSUMS = pathOf(1, 'txncrc')
const ABORTED = ['0-1', '4-5', '6-7']
const ENDS = ['running', 'stop', 'kill'] as const

function append(world: ManagedWorld, batch: Buffer): void {
  expect(world.log().append(batch, { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 }).ok).toBe(true)
  settle(world, world.log())
}

function transact(world: ManagedWorld, commits: boolean): void {
  const log = world.log()
  const producer = { producerId: 7n, producerEpoch: log.logEndOffset }
  const records = [{ key: `k${log.logEndOffset}`, value: commits ? 'committed' : 'aborted' }]
  append(world, testBatch({ ...producer, baseSequence: 0, attributes: TRANSACTIONAL_BIT, records }))
  if (log.logEndOffset === 1) log.roll(world.clock.nowMs)
  append(world, markerBatch({ ...producer, commits }))
}

/** The first transaction spans two segments. */
async function worldWithAborts(config = {}): Promise<ManagedWorld> {
  const world = await ManagedWorld.started(config)
  world.create()
  for (const commits of [false, true, false, false]) transact(world, commits)
  world.clock.advance(300)
  return world
}

const abortsOf = (world: ManagedWorld, fromOffset = 0) =>
  world
    .log()
    .abortedRanges(fromOffset, 100)
    ?.map(({ firstOffset, lastOffset }) => `${firstOffset}-${lastOffset}`)

async function inject(world: ManagedWorld, end: (typeof ENDS)[number], fault: () => void): Promise<void> {
  if (end !== 'running') await world[end]()
  fault()
  if (end !== 'running') await world.start()
}

it.each(ENDS)('a flipped bit in each byte of a transaction index changes no abort (%s)', async (end) => {
  const world = await worldWithAborts()
  for (const path of [INDEX, CHECKSUMS])
    for (let position = 0; position < sizeOf(world, path); position++) {
      await inject(world, end, () => world.disk.flipBit(path, position, position % 7))
      expect(abortsOf(world, 5), `${path} at ${position}`).toEqual(ABORTED.slice(1))
      expect(abortsOf(world)).toEqual(ABORTED)
    }
})

it.each(['stop', 'kill'] as const)('a missing transaction index is rebuilt after a %s', async (end) => {
  const world = await worldWithAborts()
  world.log().roll(world.clock.nowMs)
  transact(world, true)
  world.clock.advance(300)
  await inject(world, end, () => world.disk.remove(INDEX))
  expect(abortsOf(world)).toEqual(ABORTED)
})

it('a transaction index without checksums gets them, and is not rebuilt', async () => {
  const world = await worldWithAborts()
  await inject(world, 'stop', () => world.disk.remove(CHECKSUMS))
  transact(world, false)
  expect(world.warnings).toEqual([])
  world.disk.flipBit(INDEX, 17, 0)
  expect(abortsOf(world)).toEqual([...ABORTED, '8-9'])
})

it('compaction keeps a committed record that a corrupt index lists as aborted', async () => {
  const world = await worldWithAborts({ compacts: true })
  world.log().roll(world.clock.nowMs)
  transact(world, true)
  // The first offset of the second abort changes from 4 to 0.
  world.disk.flipBit(INDEX, 34 + 17, 2)
  await clean(world, world.log())
  expect(
    world
      .read(world.log(), 0)
      .toString()
      .match(/committed|aborted/g),
  ).toEqual(['committed', 'committed'])
})

it('no aborts are reported until the corrupt segment of a corrupt index is repaired', async () => {
  const world = await worldWithAborts()
  world.disk.flipBit(INDEX, 17, 0)
  world.disk.flipBit(pathOf(1, 'log'), 70, 0)
  expect(abortsOf(world)).toBeUndefined()
  world.disk.flipBit(pathOf(1, 'log'), 70, 0)
  transact(world, false)
  world.clock.advance(TRANSACTION_INDEX_REBUILD_RETRY_MS)
  expect(abortsOf(world)).toEqual([...ABORTED, '8-9'])
})

it('a power loss during the rebuild of a transaction index loses no abort', async () => {
  for (let seed = 0; seed < 200; seed++) {
    const world = await worldWithAborts()
    world.disk.flipBit(INDEX, 34 + 25, 6)
    let operations = seed % 25
    world.disk.fault = (operation) => (operation !== 'read' && operations-- <= 0 ? 'EIO' : null)
    abortsOf(world)
    world.kill(dice(seed))
    world.disk.fault = () => null
    await world.start()
    expect(abortsOf(world), `seed ${seed}`).toEqual(ABORTED)
  }
})

it('the only producer snapshot survives a flipped bit in each byte', async () => {
  const world = await worldWithAborts()
  world.log().roll(world.clock.nowMs)
  append(world, testBatch())
  world.clock.advance(300)
  world.kill()
  for (const { name } of world.disk.list('/data/t-0'))
    if (Number.parseInt(name, 10) < 8) world.disk.remove(`/data/t-0/${name}`)
  const path = pathOf(8, 'snapshot')
  for (let position = 0; position < sizeOf(world, path); position++) {
    await inject(world, 'kill', () => world.disk.flipBit(path, position, position % 8))
    expect(world.log().state.producers.entry(7n)?.producerEpoch).toBe(6)
    world.disk.flipBit(path, position, position % 8)
  }
})

it.each(ENDS)('no bit of a time index changes a lookup or the max timestamp (%s)', async (end) => {
  const timestamps = [1_000, 1_100, 1_900, 1_100, 1_900, 1_100]
  for (let bit = 0; bit < 2 * 12 * 8; bit++) {
    const world = new ManagedWorld({ indexIntervalBytes: 0 })
    const appendAt = (ms: number) =>
      append(world, testBatch({ baseTimestamp: ms, maxTimestamp: ms, records: [{}] }))
    await world.start()
    world.create()
    timestamps.forEach(appendAt)
    await world.stop()
    await world.start()
    await inject(world, end, () => world.disk.flipBit(pathOf(0, 'timeindex'), bit >> 3, bit & 7))
    for (const ms of [1_899, 1_899]) appendAt(ms)

    const found: unknown[] = []
    for (const ms of [1_000, 1_100, 1_101, 1_900, 1_901]) {
      world.log().offsetForTimestamp(ms, (record) => found.push(record?.offset))
      world.settle()
    }
    world.log().offsetOfMaxTimestamp((record) => found.push(record?.offset))
    world.settle()
    expect(found, `bit ${bit}`).toEqual([0, 1, 2, 2, undefined, 2])
    expect(world.log().retentionInput(0, true).segments[0].maxTimestampMs).toBe(1_900)
  }
})
