/** In a compacted log, a wrong base offset next to a corrupt batch conflicts with no valid batch. */
import { describe, expect, it } from 'vitest'
import { RepairRound } from '../../../src/broker/repair/repair-round.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { corruptOffsets } from '../support/world.ts'
import { batchAt, Replica } from './support.ts'

const CONFIG = { compacts: true }
const OFFSETS = [0, 4, 8, 12, 16, 22, 26, 30, 34, 38]
const SHIFTED = 4
const pairAt = (offset: number) => batchAt(offset, 2, {}, 2)
const BATCHES = OFFSETS.map(pairAt)
const BATCH_BYTES = BATCHES[0].length
const LAST_OFFSET_DELTA = 26
const CORRUPT = [[3], [5], [3, 5], [2, 3], [5, 6], [2, 3, 5, 6]].map((corrupt) => ({ corrupt }))

const PEERS = {
  equal: BATCHES,
  'less compacted': Array.from({ length: 20 }, (_, index) => pairAt(2 * index)),
  'more compacted': BATCHES.toSpliced(SHIFTED, 1),
}

/** The base offsets with which the shifted batch passes no valid batch. */
function wrongOffsets(corrupt: number[]): number[] {
  const from = OFFSETS[Math.min(SHIFTED, ...corrupt) - 1] + 2
  const to = OFFSETS[Math.max(SHIFTED, ...corrupt) + 1] - 1
  return Array.from({ length: to - from }, (_, index) => from + index).filter((offset) => offset !== 16)
}

function shiftedTo(offset: number): Replica {
  const replica = new Replica(BATCHES, CONFIG)
  replica.corrupt(SHIFTED * BATCH_BYTES + 7, Buffer.of(offset))
  return replica
}

/** Leaves only the length of each batch. */
function destroy(replica: Replica, indexes: number[]): Replica {
  for (const index of indexes) {
    replica.corrupt(index * BATCH_BYTES, Buffer.alloc(8, 0x55))
    replica.corrupt(index * BATCH_BYTES + 12, Buffer.alloc(BATCH_BYTES - 12, 0x55))
  }
  return replica
}

const copiesIn = ({ bytes }: Replica, batch: Buffer) =>
  bytes.toString('hex').split(batch.toString('hex', 8)).length - 1

describe('a check', () => {
  it.each(CORRUPT)('finds a batch that has moved into the corrupt batches $corrupt', async ({ corrupt }) => {
    const peer = new Replica(BATCHES, CONFIG)
    for (const offset of wrongOffsets(corrupt).filter((offset) => offset < 14 || offset > 20)) {
      const replica = shiftedTo(offset)
      for (const index of corrupt) replica.flip((index + 1) * BATCH_BYTES - 2)

      await replica.check()
      expect(replica.read(offset), `at ${offset}`).toBeNull()
      await replica.repair([peer])
      expect([corruptOffsets(replica.log), replica.bytes], `at ${offset}`).toEqual([[], peer.bytes])
    }
  })

  it.each([
    ['a flipped last offset delta', { [LAST_OFFSET_DELTA]: 5 }],
    ['a wrong last offset delta among other changes', { [LAST_OFFSET_DELTA]: 5, 70: 0x55 }],
    ['offsets that leave the next batch no space', { 7: 19, 70: 0x55 }],
    ['offsets that leave the previous batch no space', { 7: 7, 70: 0x55 }],
  ])('keeps the neighbours of a corrupt batch with %s', async (_, changes) => {
    const replica = new Replica(BATCHES, CONFIG)
    for (const [at, byte] of Object.entries(changes))
      replica.corrupt(3 * BATCH_BYTES + Number(at), Buffer.of(byte))

    await replica.check()
    expect(corruptOffsets(replica.log)).toEqual([[10, 16]])
  })
})

describe.each(Object.entries(PEERS))('a repair of destroyed batches from a log that is %s', (_, batches) => {
  it.each(CORRUPT)('neither drops nor repeats a batch around $corrupt', async ({ corrupt }) => {
    const peer = new Replica(batches, CONFIG)
    for (const offset of wrongOffsets(corrupt)) {
      const replica = destroy(shiftedTo(offset), corrupt)
      const { obstacles } = await replica.repair([peer])

      const counts = BATCHES.map((batch) => copiesIn(replica, batch))
      if (obstacles.size === 0) expect.soft(counts, `at ${offset}`).toEqual(BATCHES.map(() => 1))
      else expect.soft([...obstacles.values()], `at ${offset}`).toContain('needs-full-copy')
    }
  })

  it.each([3, 5])('needs no full copy if the neighbours of batch %i are in place', async (index) => {
    const replica = destroy(new Replica(BATCHES, CONFIG), [index])
    await replica.repair([new Replica(batches, CONFIG)])
    expect([corruptOffsets(replica.log), copiesIn(replica, BATCHES[index])]).toEqual([[], 1])
  })
})

describe('the neighbour of a destroyed batch', () => {
  const DENSE = PEERS['less compacted']
  const halfAt = (offset: number) => batchAt(offset, 1, { lastOffsetDelta: 1 }, 12)
  const obstaclesOf = async (replica: Replica, ...peers: Replica[]) => [
    ...(await replica.repair(peers)).obstacles.values(),
  ]

  it.each([
    [12, 'equal', OFFSETS.map(halfAt), ['needs-full-copy']],
    [18, 'fuller', BATCHES, ['needs-full-copy']],
    [16, 'fuller', BATCHES, []],
  ])(
    'is recognized by its records if it is partly compacted: at %i, %s peer',
    async (offset, _, copied, obstacles) => {
      const replica = new Replica(OFFSETS.map(halfAt), CONFIG)
      replica.corrupt(SHIFTED * BATCH_BYTES + 7, Buffer.of(offset))
      expect(await obstaclesOf(destroy(replica, [3]), new Replica(copied, CONFIG))).toEqual(obstacles)
    },
  )

  it.each([
    [[8], []],
    [[6, 7, 8], ['no-copy']],
  ])('is not contradicted by a peer that is corrupt there: %j', async (corrupt, obstacles) => {
    const peer = destroy(new Replica(DENSE, CONFIG), corrupt)
    await peer.check()
    expect(await obstaclesOf(destroy(shiftedTo(16), [3]), peer)).toEqual(obstacles)
  })

  it('may be an empty batch that a fuller peer has dropped', async () => {
    const replica = new Replica(BATCHES.with(SHIFTED, batchAt(16, 0, { lastOffsetDelta: 1 })), CONFIG)
    expect(await obstaclesOf(destroy(replica, [3]), new Replica(DENSE.toSpliced(8, 1), CONFIG))).toEqual([])
  })

  it.each([
    [12, ['needs-full-copy']],
    [16, []],
  ])('is recognized by its timestamp if it is empty: at %i', async (offset, obstacles) => {
    const empty = batchAt(offset, 0, { lastOffsetDelta: 1, maxTimestamp: 1_016 })
    const replica = new Replica(BATCHES.with(SHIFTED, batchAt(16, 0, { lastOffsetDelta: 1 })), CONFIG)
    replica.corrupt(SHIFTED * BATCH_BYTES, empty)
    expect(await obstaclesOf(destroy(replica, [3]), shiftedTo(16))).toEqual(obstacles)
  })

  it('is compared if it has taken the last offsets of its segment', async () => {
    const replica = new Replica([0, 4, 8, 10].map(pairAt), { ...CONFIG, segmentBytes: 3 * BATCH_BYTES })
    replica.corrupt(BATCH_BYTES + 7, Buffer.of(8))
    expect(await obstaclesOf(destroy(replica, [2]), new Replica(DENSE, CONFIG))).toEqual(['needs-full-copy'])
  })

  it('is in place if one of two peers confirms it', async () => {
    expect(await obstaclesOf(destroy(shiftedTo(16), [3]), shiftedTo(18), shiftedTo(16))).toEqual([])
  })

  it.each(['the peer', 'a local read'])(
    'postpones the repair if %s fails before it is compared',
    async (what) => {
      const replica = destroy(shiftedTo(12), [3])
      const peer = new Replica(BATCHES, CONFIG)
      await replica.check()
      const unreachable = new Set()
      const fetchCopies = async (id, wanted) => {
        if (wanted.fromOffset !== 10) unreachable.add(id)
        return { copies: unreachable.has(id) ? [] : await peer.copiesOf(wanted), toOffset: wanted.toOffset }
      }
      if (what === 'a local read') replica.log.read = (_offset, _options, done) => done({ ok: false })

      const round = new RepairRound(
        replica.log,
        { brokerIds: [0], unreachable, fetchCopies },
        silentLog,
        null,
      )
      await replica.settled(round.run())
      expect([...round.obstacles]).toEqual([[10, 'failed']])
    },
  )
})

it('warns of a misplaced neighbour before a discard, and changes nothing', async () => {
  const replica = destroy(shiftedTo(10), [3])
  const { bytes } = replica
  const { warnings } = await replica.repair([new Replica(BATCHES, CONFIG)], { execute: false })
  expect([...warnings]).toContainEqual(expect.stringContaining('can be lost or repeated'))
  expect(replica.bytes).toEqual(bytes)
})
