/** What the fetches of a member, and of the consumers that resemble it, say about its position. */
import { describe, expect, it } from 'vitest'
import {
  candidateReads,
  nextStartOffset,
  provenOffset,
  shownStart,
} from '../../../src/coordination/groups/read-positions.ts'

const read = (offset: number, more = {}) => ({
  ...{
    nodeId: 1,
    isOpen: true,
    isOnDemand: true,
    ageMs: 10,
    handlingUntil: -1n,
    lookupAgeMs: -1,
    lookedUpEnd: -1n,
  },
  offset: BigInt(offset),
  ...more,
})
const PREFETCHES = { isOnDemand: false }

it.each([
  ['older than its request for the offset', [read(1, { ageMs: 101 }), read(2, { ageMs: 100 })]],
  ['at the node that its clients have left', [read(1, { nodeId: 2, ageMs: 50 }), read(2)]],
  ['of a closed connection beside an open one', [read(1, { isOpen: false }), read(2, { ageMs: 50 })]],
])('takes no read for that of the member that is %s', (_which, reads) => {
  expect(candidateReads(reads, 100, 1).map(({ offset }) => offset)).toEqual([2n])
})

it('takes the read of a closed connection if there is no other', () => {
  expect(candidateReads([read(2, { isOpen: false })], 100, 1)).toHaveLength(1)
})

it.each([
  ['none if one is missing', [read(8)], []],
  ['one at a node that has stopped', [read(5, { nodeId: 2, isOpen: false, ageMs: 50 }), read(8)], [5n, 8n]],
  ['one from before a pause', [read(5, { ageMs: 101 }), read(8)], [5n, 8n]],
  ['no old one beside two present ones', [read(5, { ageMs: 101 }), read(7), read(8)], [7n, 8n]],
])('takes of the reads of two groups %s', (_which, reads, offsets) => {
  expect(candidateReads(reads, 100, 2).map(({ offset }) => offset)).toEqual(offsets)
})

it.each([
  [
    'a lookup in the same instant',
    [read(5, { lookupAgeMs: 0, lookedUpEnd: 5n })],
    { policy: 'end', offset: 5n },
  ],
  ['no lookup', [read(5)], null],
  ['a lookup from before its request', [read(5, { lookupAgeMs: 101, lookedUpEnd: 5n })], null],
  ['the end', [read(7), read(9, { lookupAgeMs: 50, lookedUpEnd: 5n })], { policy: 'end', offset: 5n }],
  [
    'both',
    [read(5, { lookupAgeMs: 50, lookedUpEnd: 5n }), read(0, { lookupAgeMs: 50 })],
    { policy: 'unknown', offset: -1n },
  ],
])('finds the start after %s', (_lookup, reads, start) => {
  expect(shownStart(reads, 100)).toEqual(start)
})

it('proves only the lowest offset, and nothing if a client prefetches', () => {
  const reads = [[], [read(7), read(5)], [read(7), read(5, PREFETCHES)]]
  expect(reads.map(provenOffset)).toEqual([null, 5n, null])
})

describe('a start offset of 5', () => {
  it.each([
    ['stays without a read', [], {}, 5],
    ['moves to the fetch offset', [read(8)], {}, 8],
    ['ignores a consumer that starts at the beginning', [read(2), read(8)], {}, 8],
    ['stays if the member may be the one that has not moved', [read(5), read(8)], {}, 5],
    ['moves to the furthest of several that have moved', [read(6), read(8)], {}, 8],
    ['moves to the nearest in a group that commits', [read(6), read(8)], { hasCommits: true }, 6],
    ['follows a prefetch in a group without commits', [read(8, PREFETCHES)], {}, 8],
    ['follows no prefetch in a group that commits', [read(8, PREFETCHES)], { hasCommits: true }, 5],
    [
      'passes the records of a busy member that stops',
      [read(8, { handlingUntil: 11n })],
      { isStopping: true },
      11,
    ],
    ['does not pass those of one that goes on', [read(8, { handlingUntil: 11n })], {}, 8],
    ['does not pass the first records', [read(5, { handlingUntil: 11n })], { isStopping: true }, 5],
    [
      'does not pass them in a group that commits',
      [read(8, { handlingUntil: 11n })],
      { isStopping: true, hasCommits: true },
      8,
    ],
  ])('%s', (_what, reads, facts, offset) => {
    expect(nextStartOffset(reads, { startOffset: 5n, hasCommits: false, isStopping: false, ...facts })).toBe(
      BigInt(offset),
    )
  })
})
