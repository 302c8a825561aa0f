import { describe, expect, it } from 'vitest'
import { LeaderEpochCache } from '../../../src/storage/log/leader-epoch-cache.ts'

function epochs(...entries: Array<[epoch: number, startOffset: number]>): LeaderEpochCache {
  return new LeaderEpochCache(entries.map(([epoch, startOffset]) => ({ epoch, startOffset })))
}

function pairs(list: LeaderEpochCache): number[][] {
  return list.entries.map((entry) => [entry.epoch, entry.startOffset])
}

describe('the leader epoch cache', () => {
  it('ends an epoch at the next one, and the latest at the log end offset', () => {
    const list = epochs([2, 10], [4, 20], [7, 35])
    expect(list.endOffsetFor(7, 50)).toEqual({ leaderEpoch: 7, endOffset: 50 })
    expect(list.endOffsetFor(4, 50)).toEqual({ leaderEpoch: 4, endOffset: 35 })
    expect(list.endOffsetFor(6, 50)).toEqual({ leaderEpoch: 4, endOffset: 35 })
    expect(list.endOffsetFor(1, 50)).toEqual({ leaderEpoch: 1, endOffset: 10 })
    expect(list.endOffsetFor(8, 50)).toEqual({ leaderEpoch: -1, endOffset: -1 })
    expect(list.endOffsetFor(-1, 50)).toEqual({ leaderEpoch: -1, endOffset: -1 })
    expect(epochs().endOffsetFor(0, 50)).toEqual({ leaderEpoch: -1, endOffset: -1 })
  })

  it('finds the epoch of an offset', () => {
    const list = epochs([2, 10], [4, 20])
    expect([9, 10, 19, 20, 99].map((offset) => list.epochOf(offset))).toEqual([-1, 2, 2, 4, 4])
  })

  it('removes entries that conflict with a new one', () => {
    const list = epochs([2, 10], [4, 20], [7, 35])
    expect(list.assign(7, 40)).toBe(false)
    expect(list.assign(8, 35)).toBe(true)
    expect(pairs(list)).toEqual([
      [2, 10],
      [4, 20],
      [8, 35],
    ])
    expect(list.assign(5, 36)).toBe(true)
    expect(pairs(list)).toEqual([
      [2, 10],
      [4, 20],
      [5, 36],
    ])
    expect(list.isDirty(50)).toBe(true)
  })

  it('is truncated with the log, even if no record is removed (KAFKA-10706)', () => {
    const list = epochs([2, 10], [4, 20], [7, 35])
    list.truncateFromEnd(35)
    expect(pairs(list)).toEqual([
      [2, 10],
      [4, 20],
    ])
    list.truncateFromEnd(35)
    expect(pairs(list).length).toBe(2)
    list.truncateFromEnd(5)
    expect(pairs(list)).toEqual([])
  })

  it('tracks whether an epoch is unsaved', () => {
    const list = epochs([2, 10], [4, 20])
    list.truncateFromStart(12)
    expect([list.isDirty(50), list.hasUnsavedEpoch(50)]).toEqual([true, false])
    list.assign(7, 35)
    expect(list.hasUnsavedEpoch(50)).toBe(true)
    list.markSaved()
    expect([list.isDirty(50), list.hasUnsavedEpoch(50)]).toEqual([false, false])
    list.markUnsaved()
    expect([list.isDirty(50), list.hasUnsavedEpoch(50)]).toEqual([true, true])
    list.load([{ epoch: 2, startOffset: 10 }])
    expect([list.isDirty(50), list.hasUnsavedEpoch(50)]).toEqual([false, false])
  })

  it('follows the log start offset', () => {
    const list = epochs([2, 10], [4, 20], [7, 35])
    list.truncateFromStart(15)
    expect(pairs(list)).toEqual([
      [2, 15],
      [4, 20],
      [7, 35],
    ])
    list.truncateFromStart(35)
    expect(pairs(list)).toEqual([[7, 35]])
    list.truncateFromStart(50)
    expect(pairs(list)).toEqual([[7, 50]])
  })
})

it.each([
  [2, 7, '1@0 2@7 3@10'],
  [3, 7, '1@0 3@7'],
  [4, 12, '1@0 3@10 4@12'],
  [3, 10, null],
  [2, 10, null],
  [1, 7, null],
  [0, 0, null],
])('inserts epoch %i at offset %i only where it fits', (epoch, offset, expected) => {
  const cache = new LeaderEpochCache([
    { epoch: 1, startOffset: 0 },
    { epoch: 3, startOffset: 10 },
  ])
  const isInserted = cache.insert(epoch, offset)
  const text = cache.entries.map((entry) => `${entry.epoch}@${entry.startOffset}`).join(' ')
  expect([isInserted, cache.isDirty(20), text]).toEqual([
    expected !== null,
    expected !== null,
    expected ?? '1@0 3@10',
  ])
})
