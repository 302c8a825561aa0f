import { describe, expect, it } from 'vitest'
import { totalBytes } from '../../../src/common/collections/total-bytes.ts'
import { baseOffset, setBaseOffset, setLeaderEpoch } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { markPurged } from '../../../src/storage/cleanup/purge-mark.ts'
import { RangeReplacement } from '../../../src/storage/scrub/range-replacement.ts'
import { markerBatch } from '../support/batches.ts'
import { retain } from '../support/cleaning.ts'
import { corruptOffsets } from '../support/world.ts'
import { batchAt, Replica } from './support.ts'

const BATCHES = Array.from({ length: 40 }, (_, offset) => batchAt(offset, 1, {}, 58))
const SIZE = BATCHES[0].length
const SHOW = { execute: false, ignoresUnreachable: false }
const EXECUTE = { execute: true, ignoresUnreachable: false }
const COMPACTED = { compacts: true }
const WHOLE = Buffer.concat(BATCHES)

function corruptAt(indexes: number[], config = {}, batches = BATCHES): Replica {
  const replica = new Replica(batches, config)
  for (const index of indexes) replica.flip(totalBytes(batches.slice(0, index + 1)) - 2)
  return replica
}

function placed(batch: Buffer, offset: number): Buffer {
  setBaseOffset(batch, 0, offset)
  setLeaderEpoch(batch, 0, 1)
  return batch
}

const inTransaction = (baseSequence: number) => ({
  attributes: 0x10,
  producerId: 7n,
  producerEpoch: 0,
  baseSequence,
})
const marker = (offset: number, commits: boolean) =>
  placed(markerBatch({ producerId: 7n, producerEpoch: 0, commits }), offset)

describe('a check', () => {
  it('leaves the log writable, and remembers its ranges through a restart', async () => {
    const replica = corruptAt([3], { segmentBytes: 1_000 })
    expect(replica.read(3)).toBeNull()
    replica.append(batchAt(40))
    replica.restart('clean')
    replica.world.settle()
    expect([corruptOffsets(replica.log), replica.read(4), replica.read(40)]).toEqual([
      [[3, 4]],
      BATCHES[4],
      batchAt(40),
    ])

    await replica.repair([new Replica(BATCHES)])
    expect(replica.world.files()).not.toContain('corrupt-segments')
  })

  it('does not follow a wrong length that leads to a later batch', async () => {
    const replica = new Replica(BATCHES)
    const length = Buffer.alloc(4)
    length.writeInt32BE(3 * SIZE - 12)
    replica.corrupt(5 * SIZE + 8, length)
    await replica.check()
    expect(corruptOffsets(replica.log)).toEqual([[5, 6]])
  })

  it.each([
    [
      'keeps them if the index knows one',
      300,
      [
        [4, 8],
        [20, 24],
      ],
    ],
    ['distrusts them otherwise', 1e6, [[4, 24]]],
  ])('finds batches between two zeroed sectors, and %s', async (_, indexIntervalBytes, expected) => {
    const replica = new Replica(BATCHES, { indexIntervalBytes })
    for (const index of [4, 20]) replica.corrupt(index * SIZE, Buffer.alloc(4 * SIZE))
    await replica.check()
    expect(corruptOffsets(replica.log)).toEqual(expected)
    await replica.repair([new Replica(BATCHES)])
    expect(replica.bytes).toEqual(WHOLE)
  })

  it.each([8, 30, 61])(
    "never takes a record's value for batches, with %i bytes of its header zeroed",
    async (zeroed) => {
      const value = Buffer.concat([batchAt(1), batchAt(2)])
      const records = [value, null, null].map((one) => ({ key: null, value: one, timestampMs: 1 }))
      const replica = new Replica([batchAt(0), placed(buildBatch(records), 1), batchAt(4), batchAt(5)])
      replica.corrupt(batchAt(0).length, Buffer.alloc(zeroed))
      await replica.check()
      expect(corruptOffsets(replica.log)).toEqual([[1, 4]])
    },
  )

  it.each([false, true])(
    'does not trust a base offset in which a zeroed page ends, compacted: %s',
    async (compacts) => {
      const replica = new Replica(BATCHES, { compacts })
      replica.corrupt(0, Buffer.alloc(8 * SIZE + 8))
      await replica.check()
      expect(corruptOffsets(replica.log)).toEqual([[0, 9]])
    },
  )

  it('does not trust a shifted batch next to a corrupt one', async () => {
    const batches = [batchAt(0), batchAt(1), batchAt(2), batchAt(3, 5), batchAt(8), batchAt(9)]
    const replica = corruptAt([3], {}, batches)
    replica.flip(2 * batches[0].length + 7)
    expect([replica.read(2), corruptOffsets(replica.log)]).toEqual([null, [[2, 8]]])
  })

  it('reads the right batch whichever bit of the offset index is wrong', () => {
    for (let bit = 0; bit < 8 * 8 * 2; bit++) {
      const replica = new Replica(BATCHES.slice(0, 12), { indexIntervalBytes: 300, segmentBytes: 10 * SIZE })
      replica.world.disk.flipBit('/data/t-0/00000000000000000000.index', bit >> 3, bit % 8)
      for (let offset = 11; offset >= 0; offset--)
        expect(replica.read(offset)?.equals(BATCHES[offset]), `bit ${bit}`).toBe(true)
    }
  })
})

describe('a repair', () => {
  it('takes each batch from a replica that has it', async () => {
    const replicas = [corruptAt([10, 11, 39]), corruptAt([10, 12]), corruptAt([11, 12, 0])]
    const first = await replicas[0].repair(replicas.slice(1))
    expect([first.repairedRanges, first.repairedBytes, replicas[0].bytes]).toEqual([2, 3 * SIZE, WHOLE])
  })

  it('leaves no unsynced batch that a check would take for repaired', async () => {
    const replica = corruptAt([10])
    replica.world.disk.fault = (operation) => (operation === 'syncDirectory' ? 'EMFILE' : null)
    await replica.repair([new Replica(BATCHES)])
    await replica.check()
    expect(corruptOffsets(replica.log)).toEqual([[10, 11]])
  })

  it('changes nothing without a copy', async () => {
    const replica = corruptAt([10])
    const before = replica.bytes
    const diverged = new Replica([...BATCHES.slice(0, 10), batchAt(10, 1, { leaderEpoch: 2 }, 58)])
    const round = await replica.repair([corruptAt([10]), diverged, new Replica(BATCHES.slice(0, 10))])
    expect([[...round.obstacles], replica.bytes]).toEqual([[[10, 'no-copy']], before])
  })

  it.each([3, 7, 11, 15, 16])(
    'needs no other replica for byte %i, which the checksum does not cover',
    async (at) => {
      const replica = new Replica(BATCHES)
      replica.flip(10 * SIZE + at)
      await replica.repair([])
      expect(replica.bytes).toEqual(WHOLE)
    },
  )

  it.each([
    [0, 'clean', false],
    [0, 'checkpointed', true],
    [1, 'clean', false],
    [2, 'clean', true],
    [3, 'checkpointed', false],
  ])('brings back the missing segment %i', async (index, how, compacts) => {
    const replica = new Replica(BATCHES, { segmentBytes: 10 * SIZE, compacts })
    replica.restart(how, () => replica.world.disk.remove(`/data/t-0/${replica.segmentNames[index]}`))
    expect(replica.read(10 * index + 1)).toBeNull()
    await replica.repair([new Replica(BATCHES)])
    expect([replica.bytes, replica.log.corruption, replica.read(10 * index + 1)]).toEqual([
      WHOLE,
      null,
      BATCHES[10 * index + 1],
    ])
  })

  it('restores the timestamp that a rebuilt index lacked', async () => {
    const batches = BATCHES.with(5, batchAt(5, 1, { baseTimestamp: 9_000 }, 58))
    const replica = corruptAt([5], { segmentBytes: 10 * SIZE }, batches)
    replica.restart('clean', () => replica.world.disk.remove('/data/t-0/00000000000000000000.timeindex'))
    const lookup = new Promise((resolve) =>
      replica.log.offsetForTimestamp(9_000, (_, error) => resolve(error)),
    )
    expect(await replica.settled(lookup)).toMatch(/corrupt at offset 5/)
    await replica.repair([new Replica(batches)])
    expect(replica.log.state.segments.first.maxTimestampMs).toBe(9_000)
  })

  it.each([9_000, 1_007])('moves the indexed timestamp %i back to its first batch', async (baseTimestamp) => {
    const batches = BATCHES.map((batch, offset) =>
      offset === 5 || offset === 6 ? batchAt(offset, 1, { baseTimestamp }, 58) : batch,
    )
    const config = { segmentBytes: 10 * SIZE, indexIntervalBytes: 1 }
    const replica = new Replica(batches, config)
    replica.restart('crashed', () => replica.flip(6 * SIZE - 2))
    const round = replica.round([new Replica(batches)])
    await replica.settled(round.run())
    expect(replica.log.state.segments.first.timeIndex.lastBefore(baseTimestamp + 1)?.offset).toBe(5)
  })

  it.each([1, 4])('does not adopt %i batches that a write for another log has left', async (count) => {
    const replica = new Replica(BATCHES)
    replica.corrupt(8 * SIZE, Buffer.concat(BATCHES.slice(20, 20 + count)))
    if (count > 1) expect([...(await replica.repair([])).obstacles]).toEqual([[8, 'no-copy']])
    await replica.repair([corruptAt([8]), new Replica(BATCHES)])
    expect(replica.bytes).toEqual(WHOLE)
  })

  it('misses no segment that retention or an earlier release has deleted', () => {
    const replica = new Replica(BATCHES, { segmentBytes: 10 * SIZE, retentionMs: -1 })
    replica.log.deleteRecordsBefore(10)
    retain(replica.world, replica.log, 0)
    replica.restart('crashed')
    expect([replica.log.logStartOffset, replica.world.files().includes('first-segment-10')]).toEqual([
      10,
      true,
    ])

    replica.world.die()
    replica.world.disk.remove(`/data/t-0/${replica.segmentNames[0]}`)
    replica.log = replica.world.open({ hasCurrentMarks: false })
    replica.restart('clean')
    expect([replica.log.logStartOffset, corruptOffsets(replica.log)]).toEqual([20, []])
  })

  it('brings back the aborts of a missing segment', async () => {
    const batches = BATCHES.with(12, batchAt(12, 1, inTransaction(0), 58)).with(13, marker(13, false))
    const replica = new Replica(batches, { segmentBytes: 10 * SIZE })
    replica.restart('clean', () => replica.world.disk.remove(`/data/t-0/${replica.segmentNames[1]}`))
    await replica.repair([new Replica(batches)])
    expect(replica.log.abortedTransactions(0, 40)).toEqual([{ producerId: 7n, firstOffset: 12 }])
  })

  it('brings back the end of a compacted segment in pieces, up to one without a copy', async () => {
    const replica = new Replica(BATCHES, { segmentBytes: 20 * SIZE, compacts: true })
    replica.restart('clean', () =>
      replica.world.disk.open(`/data/t-0/${replica.segmentNames[0]}`, 'read-write').truncateSync(5 * SIZE),
    )
    replica.log.setHighWatermark(40)
    await replica.settled(replica.log.cleanup.clean(replica.log.cleanup.planCleaning(null)))
    expect(replica.read(5)).toBeNull()
    replica.pieceOffsetsMax = 3
    await replica.repair([corruptAt([15])])
    expect(corruptOffsets(replica.log)).toEqual([[14, 20]])
    await replica.repair([new Replica(BATCHES)])
    expect(replica.bytes).toEqual(WHOLE)
  })

  it.each([0, 70])(
    'keeps what follows garbage at byte %i of a batch above the recovery point',
    async (at) => {
      const replica = new Replica(BATCHES)
      replica.restart('crashed', () => {
        replica.corrupt(10 * SIZE + at, Buffer.alloc(30, 'garbage'))
        replica.corrupt(39 * SIZE + 70, Buffer.alloc(30, 'garbage'))
      })
      await replica.repair([new Replica(BATCHES)])
      expect([replica.bytes.equals(WHOLE), replica.log.corruption]).toEqual([true, null])
    },
  )

  it.each(['unreadable', 'removed'])(
    'replaces a file that is %s, and keeps the directory online',
    async (how) => {
      const replica = new Replica(BATCHES, { segmentBytes: 10 * SIZE })
      const { disk, failures } = replica.world
      const path = `/data/t-0/${replica.segmentNames[1]}`
      replica.log.closeFiles()
      if (how === 'removed') disk.remove(path)
      else disk.fault = (operation, file) => (operation === 'read' && file === path ? 'EIO' : null)
      expect([replica.read(12), corruptOffsets(replica.log)]).toEqual([null, [[10, 20]]])
      await replica.repair([new Replica(BATCHES)])
      disk.fault = () => null
      expect([replica.bytes.equals(WHOLE), failures]).toEqual([true, []])
    },
  )

  it('writes nothing over the batches that have replaced a truncated range', async () => {
    const replica = corruptAt([10])
    await replica.check()
    const { log, world } = replica
    const replacement = new RangeReplacement(log, log.state.segments.first, log.integrity.corruptRanges[0])
    log.truncateTo(10, () => {})
    world.settle()
    const other = batchAt(10, 1, { leaderEpoch: 2 }, 200)
    replica.append(other)
    expect([await replica.settled(replacement.overwrite([BATCHES[10]])), replica.read(10)]).toEqual([
      false,
      other,
    ])
  })

  it('needs no copy of deleted records', async () => {
    const replica = corruptAt([3])
    replica.log.deleteRecordsBefore(4)
    await replica.repair([])
    await replica.check()
    expect([corruptOffsets(replica.log), replica.read(4)]).toEqual([[], BATCHES[4]])
  })

  it.each([
    ['in place', BATCHES],
    ['by a copy of the segment', BATCHES.toSpliced(10, 1)],
  ])(
    'loses no other batch to a power failure at any moment, %s',
    async (_, copied) => {
      const peer = new Replica(copied, COMPACTED)
      for (let steps = 0, isDone = false; !isDone; steps++)
        for (const dice of [() => 0, (limit) => limit - 1, (limit) => limit >> 1]) {
          const replica = corruptAt([10, 20], COMPACTED)
          replica.restart('clean')
          isDone = (await replica.settled(replica.round([peer]).run(), steps)) !== null
          replica.log.isClosing = true
          replica.world.die(dice)
          replica.log = replica.world.open({ recoveryPoint: 40 }, COMPACTED)
          await replica.check()
          expect(
            isDone
              ? []
              : [
                  [10, 11],
                  [20, 21],
                ],
          ).toEqual(expect.arrayContaining(corruptOffsets(replica.log)))
          await replica.repair([peer])
          expect(replica.bytes.equals(peer.bytes), `after ${steps} ms`).toBe(true)
        }
    },
    60_000,
  )
})

describe('a repair between logs that are compacted differently', () => {
  const full = [batchAt(0), batchAt(1), batchAt(2, 3), batchAt(5), batchAt(6)]
  const sparse = [batchAt(0), batchAt(2, 1, { lastOffsetDelta: 2 }), batchAt(6)]

  it('takes only the same batch from a fuller log, also after a purge', async () => {
    const own = [full[0], full[2], full[4]]
    const replica = corruptAt([1], COMPACTED, own)
    markPurged(replica.log.state, 6, () => {})
    await replica.repair([new Replica(full, COMPACTED)])
    expect(replica.bytes).toEqual(Buffer.concat(own))
  })

  it('takes the same bytes for a zeroed page, also after a purge', async () => {
    const batches = BATCHES.filter((_, offset) => offset % 3 !== 1)
    const replica = new Replica(batches, COMPACTED)
    markPurged(replica.log.state, 39, () => {})
    replica.corrupt(500, Buffer.alloc(1_000))
    await replica.repair([new Replica(batches, COMPACTED)])
    expect(replica.bytes).toEqual(Buffer.concat(batches))
  })

  it('takes older records, and has them compacted again', async () => {
    const replica = corruptAt([1], COMPACTED, sparse)
    const lowered = []
    replica.world.environment.lowerCleanedOffset = (_topic, _partition, offset, done) =>
      done(lowered.push(offset))
    await replica.repair([new Replica(full, COMPACTED)])
    replica.append(batchAt(7))
    expect([replica.bytes, lowered]).toEqual([Buffer.concat([...full, batchAt(7)]), [1]])
  })

  it.each(['here', 'there'])('is refused if tombstones were purged %s', async (where) => {
    const replica = corruptAt([1], COMPACTED, sparse)
    const peer = new Replica(full, COMPACTED)
    markPurged((where === 'here' ? replica : peer).log.state, 2, () => {})
    expect([...(await replica.repair([peer])).obstacles]).toEqual([[1, 'needs-full-copy']])
  })

  it('is refused if aborted records could return', async () => {
    const replica = corruptAt([1], COMPACTED, sparse)
    const peer = new Replica(full.with(1, batchAt(1, 1, inTransaction(0))), COMPACTED)
    expect([...(await replica.repair([peer])).obstacles]).toEqual([[1, 'needs-full-copy']])
  })

  it('does not believe the gap of a diverged log', async () => {
    const diverged = new Replica(
      [batchAt(0, 1, { leaderEpoch: 2 }), batchAt(6, 1, { leaderEpoch: 2 })],
      COMPACTED,
    )
    expect([...(await corruptAt([2], COMPACTED, full).repair([diverged])).obstacles]).toEqual([
      [2, 'no-copy'],
    ])
  })
})

describe('a discard', () => {
  it('shows what no replica has, and then gives up just that and keeps the bytes', async () => {
    const replica = corruptAt([10, 11, 12])
    const peer = corruptAt([11])
    const before = replica.bytes
    expect((await replica.repair([peer], SHOW)).lost).toEqual([
      { fromOffset: 11, toOffset: 12, keptAt: null },
    ])
    expect((await replica.repair([peer], EXECUTE, [3])).error).toMatch(/broker 3 may have a copy/)
    expect(replica.bytes).toEqual(before)

    const [{ keptAt }] = (await replica.repair([peer], { ...EXECUTE, ignoresUnreachable: true }, [3])).lost
    replica.restart('checkpointed')
    expect(replica.world.content(keptAt.split('/').at(-1))).toEqual(before.subarray(10 * SIZE, 13 * SIZE))
    expect([10, 11, 12, 39].map((offset) => baseOffset(replica.read(offset), 0))).toEqual([10, 12, 12, 39])
    // The empty batch is no copy.
    expect([...(await peer.repair([replica])).obstacles]).toEqual([[11, 'no-copy']])
  })

  it('keeps the sequence numbers of a lost batch', async () => {
    const replica = corruptAt(
      [1],
      {},
      [0, 1].map((offset) => batchAt(offset, 1, { ...inTransaction(offset), attributes: 0 })),
    )
    replica.restart('crashed')
    await replica.repair([], EXECUTE)
    expect(replica.log.activeProducers()).toMatchObject([{ lastSequence: 1 }])
  })

  it('warns of a transaction whose outcome is unknown', async () => {
    const replica = new Replica([batchAt(0, 1, inTransaction(0)), batchAt(1, 3), batchAt(4), batchAt(5)])
    replica.corrupt(batchAt(0).length, Buffer.alloc(78))
    expect([...(await replica.repair([], EXECUTE)).warnings]).toEqual([
      expect.stringContaining('Producer 7 had an open transaction'),
    ])
    expect(new Replica([replica.bytes]).log.hasOpenTransaction(7n, 0)).toBe(true)
  })

  it('never lets the offsets of a lost tail be assigned again', async () => {
    const replica = new Replica(BATCHES)
    replica.restart('checkpointed', () => replica.corrupt(38 * SIZE, Buffer.alloc(2 * SIZE)))
    expect(replica.log.corruption).toMatchObject({ offset: 38, isEndUnknown: true })
    await replica.repair([], EXECUTE)
    expect([replica.log.corruption, replica.log.logEndOffset]).toEqual([null, 40])
  })

  it.each([
    { commits: false, zeroed: 78, aborted: [0], warnings: 0 },
    { commits: true, zeroed: 0, aborted: [], warnings: 0 },
    { commits: false, zeroed: 0, aborted: [0], warnings: 0 },
    { commits: true, zeroed: 78, aborted: [], warnings: 0 },
  ])('writes a marker again: %o', async ({ commits, zeroed, aborted, warnings }) => {
    const batches = [batchAt(0, 1, inTransaction(0)), marker(1, commits), batchAt(2), batchAt(3)]
    const replica = corruptAt([1], {}, batches)
    replica.corrupt(batches[0].length, Buffer.alloc(zeroed))
    expect((await replica.repair([], EXECUTE)).warnings.size).toBe(warnings)

    const { log: copy } = new Replica([replica.bytes])
    for (const log of [replica.log, copy])
      expect(log.abortedTransactions(0, 4).map(({ firstOffset }) => firstOffset)).toEqual(aborted)
    expect([copy.hasOpenTransaction(7n, 0), copy.leaderEpochOf(1)]).toEqual([false, 1])
    await replica.check()
    expect(corruptOffsets(replica.log)).toEqual([])
  })
})

describe('after a crash', () => {
  it('a repair that reached only the page cache is synced', () => {
    const replica = corruptAt([3], { segmentBytes: 10 * SIZE })
    replica.read(3)
    replica.restart('checkpointed', () =>
      replica.world.disk
        .open(`/data/t-0/${replica.segmentNames[0]}`, 'read-write')
        .writeSync([BATCHES[3]], 3 * SIZE),
    )
    replica.world.settle()
    replica.world.disk.crashLeaving({
      keepsNames: () => true,
      content: () => ({ keptSteps: 0, tornBytes: 0, losesSector: () => true }),
    })
    expect(replica.bytes.equals(WHOLE)).toBe(true)
  })

  it('a last batch is not taken for the zeroed one before it', () => {
    const replica = new Replica(BATCHES.slice(0, 2))
    replica.world.die()
    replica.corrupt(0, Buffer.alloc(SIZE))
    const log = replica.world.open({ recoveryPoint: 1 })
    expect([corruptOffsets(log), log.logEndOffset]).toEqual([[[0, 1]], 2])
  })

  it('the first two batches get their base offsets back, although their epoch is unknown', async () => {
    const replica = new Replica(BATCHES)
    replica.restart('crashed', () => [0, SIZE].map((position) => replica.flip(position)))
    await replica.repair([new Replica(BATCHES)])
    expect([replica.log.corruption, replica.bytes.equals(WHOLE)]).toEqual([null, true])
  })

  it('a flipped epoch in the first batch of that epoch is taken from a peer', async () => {
    const batches = [1, 1, 1, 2, 2, 2].map((leaderEpoch, offset) => batchAt(offset, 1, { leaderEpoch }, 58))
    const replica = new Replica(batches)
    replica.restart('crashed', () => replica.flip(3 * SIZE + 13))
    await replica.repair([new Replica(batches)])
    expect([replica.log.corruption, replica.bytes.equals(Buffer.concat(batches))]).toEqual([null, true])
  })

  it('a valid batch between corrupt ones is still a source', async () => {
    const replica = new Replica(BATCHES.slice(0, 4))
    replica.restart('crashed', () => {
      for (const index of [0, 1, 3]) replica.flip(index * SIZE + 80)
    })
    expect(await replica.copiesOf({ fromOffset: 2, toOffset: 3 })).toMatchObject([{ records: BATCHES[2] }])
  })

  it('a flipped length before another flipped bit is no torn tail', async () => {
    const replica = new Replica(BATCHES)
    replica.restart('crashed', () => {
      replica.flip(5 * SIZE + 10, 5)
      replica.flip(6 * SIZE + 80)
    })
    await replica.repair([new Replica(BATCHES)])
    expect(replica.bytes.equals(WHOLE)).toBe(true)
  })

  it('a batch with a flipped bit is not truncated with the torn tail after it', async () => {
    const replica = new Replica(BATCHES.slice(0, 7))
    replica.restart('crashed', () => {
      replica.flip(5 * SIZE + 80)
      replica.corrupt(6 * SIZE + 70, Buffer.alloc(SIZE))
    })
    await replica.repair([new Replica(BATCHES)])
    expect([replica.log.corruption, replica.bytes.equals(WHOLE.subarray(0, 6 * SIZE))]).toEqual([null, true])
  })

  it('a flipped length in a last batch after a gap is no torn tail', async () => {
    const batches = [0, 5].map((offset) => BATCHES[offset])
    const replica = new Replica(batches, COMPACTED)
    replica.restart('crashed', () => replica.flip(SIZE + 10))
    await replica.repair([new Replica(batches, COMPACTED)])
    expect([replica.log.corruption, replica.bytes.equals(Buffer.concat(batches))]).toEqual([null, true])
  })

  it('a single batch after a zeroed page stays if it begins at the recovery point', async () => {
    const replica = new Replica(BATCHES.slice(0, 5))
    replica.world.die()
    replica.corrupt(0, Buffer.alloc(4 * SIZE))
    replica.log = replica.world.open({ wasClean: false, recoveryPoint: 4 })
    expect(replica.log.logEndOffset).toBe(5)
    await replica.repair([new Replica(BATCHES.slice(0, 4))])
    expect(replica.bytes.subarray(4 * SIZE)).toEqual(BATCHES[4])
  })

  it('the batches between a zeroed page and a torn tail stay', async () => {
    const replica = new Replica(BATCHES.slice(0, 8))
    replica.world.die()
    replica.corrupt(0, Buffer.alloc(4 * SIZE))
    replica.corrupt(7 * SIZE, Buffer.alloc(SIZE))
    replica.log = replica.world.open({ wasClean: false, recoveryPoint: 4 })
    await replica.repair([new Replica(BATCHES.slice(0, 4))])
    expect(replica.bytes.subarray(4 * SIZE)).toEqual(Buffer.concat(BATCHES.slice(4, 7)))
  })
})
