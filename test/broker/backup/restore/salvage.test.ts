import { describe, expect, it } from 'vitest'
import { Verification } from '../../../../src/broker/backup/restore/verification.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'
import {
  baseOffset,
  isControl,
  lastOffset,
  leaderEpoch,
  maxTimestamp,
  recordCount,
} from '../../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../../src/protocol/records/builder.ts'
import { nodeRandom } from '../../../../src/runtime/node/random.ts'
import { ObjectCipher } from '../../../../src/security/object-cipher.ts'
import { BackupStore, backupKeys } from '../../../../src/storage/backup/backup-store.ts'
import { batchesIn, ExtentReader } from '../../../../src/storage/backup/extent-reader.ts'
import { salvageExtent } from '../../../../src/storage/backup/extent-salvage.ts'
import { markerBatch } from '../../../../src/storage/backup/log-filling.ts'
import { LogRebuilder, mergeRanges, rangesOutside } from '../../../../src/storage/backup/log-rebuilder.ts'
import { sealBlock, UnreadableObject } from '../../../../src/storage/object-store/blocks.ts'
import { readTransactionMarker } from '../../../../src/storage/producers/transaction-marker.ts'

const span = (fromOffset: number, toOffset: number) => ({ fromOffset, toOffset })
const gap = (from: number, to: number) => ({
  ...span(from, to),
  cause: 'missing',
  objectKey: 'k',
  reason: '',
})
const data = (offset: number, producerId?: bigint) =>
  buildBatch([{ key: null, value: Buffer.from('SLOB'), timestampMs: 1 }], {
    baseOffset: offset,
    leaderEpoch: 4,
    ...(producerId && { producerId, producerEpoch: 2, baseSequence: 0, isTransactional: true }),
  })
const marker = (offset: number, producerId: bigint, isAbort = false) =>
  markerBatch({ producerId, producerEpoch: 2, coordinatorEpoch: 0, isAbort, timestampMs: 1 }, offset, 4)

function batchText(batch: Buffer) {
  const offset = baseOffset(batch, 0)
  if (recordCount(batch, 0) === 0) return `${offset}..${lastOffset(batch, 0) + 1} empty`
  if (!isControl(batch, 0)) return String(offset)
  const { isAbort, producerId } = readTransactionMarker(batch, 0)
  return `${offset} ${isAbort ? 'abort' : 'commit'} ${producerId}`
}

const textOf = (pieces) =>
  pieces
    .flatMap((one) =>
      Buffer.isBuffer(one)
        ? Array.from(batchesIn(one), batchText)
        : `${one.fromOffset}..${one.toOffset} ${one.cause}`,
    )
    .join(', ')

describe.each([null, new ObjectCipher(Buffer.alloc(32), nodeRandom)])(
  'the salvage of an extent (%#)',
  (cipher) => {
    const key = backupKeys.pack('b', 'p')
    const packOf = (contents) =>
      contents.reduce(
        (body, batches) => Buffer.concat([body, sealBlock(cipher, key, body.length, batches)]),
        Buffer.alloc(7),
      )
    const pack = packOf([10, 12, 14].map((offset) => [data(offset), data(offset + 1)]))
    const blockBytes = (pack.length - 7) / 3
    const extent = { packId: 'p', position: 7, sizeBytes: 3 * blockBytes, baseOffset: 10, endOffset: 16 }
    const flipped = (position: number) =>
      Buffer.from(pack.map((byte, at) => (at === position ? ~byte : byte)))
    async function salvage(bodyOf, readCipher = cipher) {
      const get = async (_, { position, sizeBytes }) =>
        Buffer.from(bodyOf().subarray(position, position + sizeBytes))
      return textOf(await salvageExtent(new BackupStore({ get }, readCipher), 'b', extent, true))
    }

    it('loses only the block of a changed byte, whichever byte it is', async () => {
      const expected = [
        '10..12 corrupt, 12, 13, 14, 15',
        '10, 11, 12..14 corrupt, 14, 15',
        '10, 11, 12, 13, 14..16 corrupt',
      ]
      for (let at = 0; at < extent.sizeBytes; at++)
        expect(await salvage(() => flipped(7 + at))).toBe(expected[Math.floor(at / blockBytes)])
    })

    it.each([0, 5, 40])('keeps the first block of an object that ends %i bytes after it', async (extra) => {
      expect(await salvage(() => pack.subarray(0, 7 + blockBytes + extra))).toBe('10, 11, 12..16 corrupt')
    })

    it.each([
      ['a bad checksum', data(13).fill(9, 65, 66)],
      ['a repeated offset', data(12)],
      ['an offset beyond the extent', data(16)],
    ])('loses a valid block that has a batch with %s', async (_, batch) => {
      const body = packOf([
        [data(10), data(11)],
        [data(12), batch],
        [data(14), data(15)],
      ])
      expect(await salvage(() => body)).toBe('10, 11, 12..14 corrupt, 14, 15')
    })

    it('takes neither a bad transfer, a failing store nor a wrong key for a loss', async () => {
      const bodies = [flipped(30), pack]
      expect(await salvage(() => bodies.shift())).toBe('10, 11, 12, 13, 14, 15')
      await expect(
        salvage(() => {
          throw new Error('down')
        }),
      ).rejects.toThrow('down')
      for (const body of [pack, flipped(30)])
        await expect(salvage(() => body, new ObjectCipher(Buffer.alloc(32, 1), nodeRandom))).rejects.toThrow(
          'key',
        )
      expect(
        await salvage(() => {
          throw new UnreadableObject(key, 'is archived', 'archived')
        }),
      ).toBe('10..16 archived')
    })
  },
)

describe('a rebuilt log', () => {
  it.each([
    [
      'aborts and lists exactly the records of a transaction that is open before a loss',
      {},
      [data(0, 7n), data(1, 7n), data(2), data(3, 7n), gap(4, 7), data(7, 7n), marker(8, 7n)],
      '0, 1, 2, 3, 4 abort 7, 5..7 empty, 7, 8 commit 7',
      '4..7 missing, 0..2 undecided, 3..4 undecided',
    ],
    [
      'leaves an ended transaction alone',
      {},
      [data(0, 7n), marker(1, 7n), gap(2, 3)],
      '0, 1 commit 7, 2..3 empty',
      '2..3 missing',
    ],
    [
      'turns the next commit into an abort if the loss has too few offsets',
      {},
      [data(0, 7n), data(1, 8n), gap(2, 3), data(3, 8n), marker(4, 8n), data(5, 8n), marker(6, 8n)],
      '0, 1, 2 abort 7, 3, 4 abort 8, 5, 6 commit 8',
      '2..3 missing, 0..1 undecided, 1..2 undecided, 3..4 undecided',
    ],
    [
      'does not list records that their own marker aborts',
      {},
      [data(0, 7n), data(1, 8n), gap(2, 3), data(3, 8n), marker(4, 8n, true)],
      '0, 1, 2 abort 7, 3, 4 abort 8',
      '2..3 missing, 0..1 undecided, 1..2 undecided',
    ],
    [
      'writes the outcomes that are known, while there is room',
      { fetchOutcome: async ({ producerId }) => (producerId === '8' ? 'abort' : 'commit') },
      [data(0, 7n), data(1, 8n), data(2, 9n), gap(3, 5), data(5, 9n), gap(6, 7)],
      '0, 1, 2, 3 commit 7, 4 abort 8, 5, 6 abort 9',
      '3..5 missing, 2..3 undecided, 6..7 missing, 5..6 undecided',
    ],
    [
      'ignores deleted offsets',
      { nextOffset: 3 },
      [gap(0, 1), data(1, 7n), gap(2, 4), data(4)],
      '3..4 empty, 4',
      '3..4 missing',
    ],
    ['ignores a loss without offsets', {}, [data(0, 7n), gap(1, 1), marker(1, 7n)], '0, 1 commit 7', ''],
    [
      'neither restores nor lists what was given up',
      { givenUp: [span(1, 3), span(5, 6)] },
      [Buffer.concat([data(0), data(1), data(2), data(3)]), gap(4, 7)],
      '0, 1..3 empty, 3, 4..7 empty',
      '4..5 missing, 6..7 missing',
    ],
  ])('%s', async (_, options, pieces, batches, losses) => {
    const { buffers, lost } = await new LogRebuilder({ nextOffset: 0, ...options }).add(pieces)
    expect([textOf(buffers), textOf(lost)]).toEqual([batches, losses])
  })

  it('keeps an intact block in one buffer, and gives new batches its epochs and no timestamp', async () => {
    const block = Buffer.concat([data(0), data(1, 7n)])
    const { buffers } = await new LogRebuilder({ nextOffset: 0 }).add([block, gap(2, 4)])
    expect(buffers[0]).toBe(block)
    expect(buffers.slice(1).map((one) => [leaderEpoch(one, 0), maxTimestamp(one, 0)])).toEqual([
      [4, -1],
      [4, -1],
    ])
    expect(readTransactionMarker(buffers[1], 0).producerEpoch).toBe(2)
  })

  it('continues from a snapshot that later batches do not change', async () => {
    const first = new LogRebuilder({ nextOffset: 0 })
    await first.add([data(0, 8n), data(1, 7n)])
    const open = first.open.reverse()
    await first.add([data(2, 7n)])
    const { buffers, lost } = await new LogRebuilder({ nextOffset: 2, open }).add([gap(2, 4)])
    expect(textOf([...buffers, ...lost])).toBe(
      '2 abort 8, 3 abort 7, 2..4 missing, 0..1 undecided, 1..2 undecided',
    )
  })
})

it('merges and subtracts ranges', () => {
  expect(mergeRanges([span(7, 8), span(0, 5), span(1, 2), span(5, 6)])).toEqual([span(0, 6), span(7, 8)])
  expect(rangesOutside(span(2, 9), [span(0, 3), span(5, 6), span(11, 12)])).toEqual([span(3, 5), span(6, 9)])
})

it.each([
  [1, 16],
  [8 * 2 ** 20, 4],
])('reads ahead in extents of %i bytes by %i', async (sizeBytes, count) => {
  let readCount = 0
  const reader = new ExtentReader(Array(20).fill({ sizeBytes }), async () => readCount++)
  expect([await reader.next(), readCount, await reader.next(), readCount]).toEqual([0, count, 1, count + 1])
})

it("carries open transactions into a verification's next step, but not into the next partition", async () => {
  const copyOf = (partition: number, pieces) => ({
    ...{ topicId: 't', partition, startOffset: 0 },
    extents: pieces.map((piece, index) => ({ piece, endOffset: index + 1, sizeBytes: 32 * 2 ** 20 })),
  })
  const partitions = [copyOf(0, [data(0), data(1, 7n), gap(2, 3), data(3, 8n)]), copyOf(1, [gap(0, 1)])]
  const reader = {
    fetchTieredCopy: () => ({ extents: [] }),
    read: async ({ piece }) => [piece],
    fetchOutcome: () => null,
  }
  const steps = []
  for (
    let step = { nextCursor: 0 };
    step.nextCursor >= 0;
    steps.push([step.nextCursor, textOf(step.losses)])
  ) {
    const verification = await Verification.open(
      reader,
      { image: emptyImage, manifest: { partitions } },
      'cluster',
    )
    step = await verification.step(step.nextCursor, step.openTransactions)
  }
  expect(steps).toEqual([
    [2, ''],
    [4, '2..3 missing, 1..2 undecided'],
    [-1, '0..1 missing'],
  ])
})
