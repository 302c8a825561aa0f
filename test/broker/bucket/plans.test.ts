/** The pure rules about what is this cluster's, what may be deleted, and what a repair accepts. */
import { describe, expect, it } from 'vitest'
import { isDense } from '../../../src/broker/object-store/replica-copies.ts'
import {
  catalogName,
  isLastCatalog,
  isOwnCatalog,
  noCatalogs,
  ownCatalogsOf,
  withConfirmed,
  withReserved,
} from '../../../src/coordination/backup/own-catalogs.ts'
import { includesPoint, pointRuns } from '../../../src/coordination/object-store/point-runs.ts'
import {
  classifyMarks,
  continuesFrom,
  initialWriters,
  newestMarkKey,
  parseMarks,
  withNextMark,
} from '../../../src/coordination/object-store/writer-marks.ts'
import {
  coveringStates,
  needsSegment,
  withLostRanges,
  withoutLostRange,
} from '../../../src/coordination/tiering/segment-needs.ts'
import { isExactCover, isPinned, judgeObject } from '../../../src/coordination/tiering/sweep-plan.ts'
import { BatchField } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { openBlocks, sealBlock } from '../../../src/storage/object-store/blocks.ts'
import { joinPack, rebuildSegment, sealRange } from '../../../src/storage/object-store/object-rewrite.ts'
import { agreesWith, isPlaceholder, spliceSegments } from '../../../src/storage/tiering/manifest-rebuild.ts'
import { range } from '../tiering/support/archive.ts'

const idOf = (name) => String(name).padStart(22, '_')

describe('a listed object', () => {
  const state = { generation: 7, revision: 5, startOffset: 20, endOffset: 50, manifestKey: 'd/m' }
  const segment = (baseOffset, endOffset, fields = {}) => ({
    directory: 'd/',
    generation: 7,
    revision: 5,
    baseOffset,
    endOffset,
    ...fields,
  })
  const manifest = (key, revision) => segment(-1, -1, { isManifest: true, key, revision })

  it.each([
    ['expired', segment(10, 20), state, undefined],
    ['retained', segment(10, 21), state, undefined],
    ['retained', manifest('d/m', 5), state, undefined],
    ['expired', manifest('d/other', 5), state, undefined],
    ['pending', segment(10, 20, { revision: 6 }), state, undefined],
    ['foreign', segment(10, 20, { revision: 7 }), state, undefined],
    ['pending', segment(10, 20), { ...state, isUnsure: true }, undefined],
    ['unknown', segment(10, 20, { generation: 6 }), state, undefined],
    ['unknown', segment(10, 20), null, undefined],
    ['expired', segment(10, 20), null, 4],
    ['foreign', segment(10, 20), null, 3],
    ['retained', segment(20, 30), state, 5],
  ])('is %s (%#)', (verdict, ...facts) => expect(judgeObject(...facts)).toBe(verdict))

  it.each([
    [true, segment(10, 21)],
    [false, segment(10, 20)],
    [true, segment(49, 60)],
    [false, segment(50, 60)],
    [false, segment(20, 30, { revision: 6 })],
    [false, segment(20, 30, { directory: 'other/' })],
    [true, segment(20, 30, { directory: 'source/' })],
    [false, segment(30, 40, { directory: 'source/' })],
    [true, manifest('d/m', 5)],
    [false, manifest('d/other', 4)],
  ])('is pinned by a point: %s (%#)', (expected, object) =>
    expect(isPinned(object, { ...state, inherited: { 'source/': 30 } })).toBe(expected),
  )

  it('is no leftover if the segments cover the offsets once', () => {
    const covers = (...ranges) =>
      isExactCover(
        ranges.map((offsets) => segment(...offsets)),
        state,
      )
    expect([
      covers([30, 50], [10, 30]),
      covers([21, 50]),
      covers([20, 40]),
      covers([20, 50], [20, 50]),
    ]).toEqual([true, false, false, false])
  })

  it('is needed unless its retained offsets were given up', () => {
    const needs = (from, to) => needsSegment({ ...state, lostRanges: [[20, 30]] }, segment(from, to))
    expect([needs(10, 20), needs(10, 30), needs(20, 31), needs(40, 50), needs(50, 60)]).toEqual([
      false,
      false,
      true,
      true,
      false,
    ])
    expect(
      withLostRanges(
        {
          ...state,
          lostRanges: [
            [5, 20],
            [30, 40],
          ],
        },
        [
          [45, 50],
          [25, 30],
          [31, 32],
        ],
      ),
    ).toEqual([
      [25, 40],
      [45, 50],
    ])
  })

  it('is found in few manifests', () => {
    const states = [
      [0, 10],
      [0, 30],
      [10, 40],
      [30, 50],
      [35, 50],
      [51, 60],
      [55, 70],
    ].map(([startOffset, endOffset]) => ({ startOffset, endOffset }))
    expect(coveringStates(states.toReversed()).map(Object.values)).toEqual([
      [0, 30],
      [30, 50],
      [51, 60],
      [55, 70],
    ])
  })
})

describe('writer marks', () => {
  const advance = (writers, terms, stored = []) =>
    terms.reduce((last, term) => withNextMark(last, idOf(term), stored), writers)
  const marksOf = (...all) => parseMarks([...all.map(newestMarkKey), 'writers/notes.txt'])
  const first = advance({ lineage: idOf('L'), terms: [] }, ['a'])
  const own = advance(first, ['a', 'b'])

  it('are foreign beyond what the metadata knows of their term, and only within the lineage', () => {
    const [original, copy] = [advance(own, ['b', 'b']), advance(own, ['c'])]
    const stranger = { ...copy, lineage: idOf('M') }
    expect(classifyMarks(own, marksOf(first, copy, own, original, stranger))).toEqual({
      own: [...marksOf(own), ...marksOf(first)],
      foreign: marksOf(original, copy),
    })
  })

  it('remember 32 terms, and those whose marks are stored', () => {
    expect(advance(own, range(0, 40)).terms).toHaveLength(32)
    expect(classifyMarks(advance(own, range(0, 40), marksOf(first)), marksOf(first)).foreign).toEqual([])
  })

  it('continue a history only if they know its last mark', () => {
    const later = [advance(own, ['c']), advance(own, ['b']), advance(own, range(0, 32))]
    expect(later.map((other) => continuesFrom(own, other))).toEqual([true, true, true])
    expect(continuesFrom(own, advance(first, range(0, 32)))).toBe(false)
    expect(continuesFrom(advance(own, ['b']), advance(own, ['c']))).toBe(false)
    expect(continuesFrom({ terms: [] }, own)).toBe(true)
  })

  it('keep their lineage through a recovery', () => {
    const lineageAfter = (previousId) =>
      initialWriters({ id: 'new', recovery: { previousId } }, marksOf(own)).lineage
    expect([lineageAfter(idOf('L')), lineageAfter('other')]).toEqual([idOf('L'), 'new'])
  })
})

describe('a catalog', () => {
  const name = (sequence) => catalogName(5, sequence)
  const confirmed = withConfirmed(noCatalogs(5), name(9))

  it('is foreign above the confirmed one, unless its name was committed', () => {
    const own = withReserved(confirmed, name(11))
    expect([8, 9, 10, 11, 12].map((sequence) => isOwnCatalog(own, name(sequence)))).toEqual([
      true,
      true,
      false,
      true,
      false,
    ])
    expect([
      isLastCatalog(confirmed, name(9)),
      isLastCatalog(own, name(9)),
      isLastCatalog(own, name(11)),
    ]).toEqual([true, false, true])
  })

  it('stays known after many failed writes', () => {
    const own = range(10, 100).map(name).reduce(withReserved, confirmed)
    expect(own.reserved).toHaveLength(64)
    expect(range(10, 101).filter((sequence) => !isOwnCatalog(own, name(sequence)))).toEqual([100])
  })

  it('is trusted up to the epoch of a leader that committed no names', () => {
    const own = ownCatalogsOf({ epoch: 6, catalogs: confirmed })
    expect([isOwnCatalog(own, catalogName(6, 99)), isOwnCatalog(own, catalogName(7, 1))]).toEqual([
      true,
      false,
    ])
  })
})

it('runs of points hold their members, and beyond the limit some more', () => {
  const points = ['a', 'b'].flatMap((backupId) => range(0, 500).map((sequence) => ({ backupId, sequence })))
  const few = [points[3], points[4], points[6], points[505]]
  const runs = pointRuns(points.toReversed(), new Set(few))
  expect(runs).toHaveLength(3)
  expect(points.filter((point) => includesPoint(runs, point))).toEqual(few)

  const many = points.slice(0, 500).filter(({ sequence }) => sequence % 2 === 0)
  const limited = pointRuns(points, new Set(many))
  expect(limited).toHaveLength(100)
  expect(many.every((point) => includesPoint(limited, point))).toBe(true)
})

describe('a repair', () => {
  const batchAt = (baseOffset) =>
    buildBatch([{ key: null, value: Buffer.alloc(50), timestampMs: baseOffset }], { baseOffset })
  const batches = [10, 11, 12].map(batchAt)
  const recordBytes = Buffer.concat(batches).length
  const envelopeBytes = sealBlock(null, 'k', 0, []).length

  it('takes only batches from which compaction has removed nothing', () => {
    const thinned = batchAt(11)
    thinned.writeInt32BE(1, BatchField.LAST_OFFSET_DELTA)
    const lists = [
      batches,
      batches.slice(1),
      batches.slice(0, 2),
      [batches[0], batches[2]],
      [batches[0], thinned],
    ]
    expect(lists.map((list) => isDense(list, { baseOffset: 10, endOffset: 13 }))).toEqual([
      true,
      false,
      false,
      false,
      false,
    ])
  })

  it('replaces only the offsets that were uploaded again', () => {
    const segmentsOf = (...all) => all.map(([baseOffset, endOffset]) => ({ baseOffset, endOffset, id: 'x' }))
    const splice = (added) =>
      spliceSegments(segmentsOf([0, 10], [10, 40], [40, 50]), segmentsOf(added)).map(
        (one) => `${one.baseOffset}-${one.endOffset}${isPlaceholder(one) ? ' lost' : ''}`,
      )
    expect(splice([20, 30])).toEqual(['0-10', '10-20 lost', '20-30', '30-40 lost', '40-50'])
    expect(splice([10, 40])).toEqual(['0-10', '10-40', '40-50'])
    expect(
      withoutLostRange(
        {
          lostRanges: [
            [0, 5],
            [10, 40],
          ],
        },
        [10, 30],
      ),
    ).toEqual([
      [0, 5],
      [30, 40],
    ])
  })

  it('fills the old range exactly, or not at all', () => {
    const seal = (count) =>
      sealRange(null, 'k', { position: 100, sizeBytes: recordBytes + count * envelopeBytes }, batches)
    expect([0, 1, 1.5, 2, 3, 4].map((count) => seal(count)?.length ?? null)).toEqual([
      null,
      1,
      null,
      2,
      3,
      null,
    ])
    const [gap, ...blocks] = openBlocks(null, 'k', 0, joinPack(null, 'k', seal(2).reverse(), 0))
    expect(joinPack(null, 'k', seal(2), 5_000).length).toBeGreaterThanOrEqual(5_000)
    expect(gap).toEqual(Buffer.alloc(100 - envelopeBytes))
    expect(Buffer.concat(blocks)).toEqual(Buffer.concat(batches))
  })

  it('refuses a segment with other timestamps or aborted transactions', () => {
    const segment = {
      indexPosition: recordBytes + envelopeBytes,
      indexBytes: envelopeBytes + 28,
      maxTimestampMs: 12,
    }
    expect(rebuildSegment(null, segment, batches, [])).toHaveLength(
      segment.indexPosition + segment.indexBytes,
    )
    expect(rebuildSegment(null, { ...segment, maxTimestampMs: 11 }, batches, [])).toBe(null)
    expect(
      rebuildSegment(null, segment, batches, [{ producerId: 1n, firstOffset: 10, lastOffset: 11 }]),
    ).toBe(null)
  })

  it.each([
    [
      true,
      [
        [60, 5],
        [40, 9],
      ],
    ],
    [
      false,
      [
        [60, 5],
        [39, 9],
      ],
    ],
    [
      false,
      [
        [60, 5],
        [40, 8],
      ],
    ],
    [true, [[100, 9]]],
    [false, [[101, 9]]],
    [false, [[40, 10]]],
  ])('takes segments for those of a state: %s for %j', (expected, all) => {
    const segments = all.map(([bytes, maxTimestampMs]) => ({ recordBytes: bytes, maxTimestampMs }))
    expect(agreesWith({ segmentCount: 2, sizeBytes: 100, maxTimestampMs: 9 }, segments)).toBe(expected)
  })
})
