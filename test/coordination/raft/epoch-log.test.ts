/** Table tests of `EpochLog`, with the logs from figure 7 of the Raft paper. */
import { describe, expect, it } from 'vitest'
import { EpochLog } from '../../../src/coordination/raft/epoch-log.ts'
import type { EntrySpan } from '../../../src/coordination/raft/message.ts'

function spans(epochs: readonly number[], baseOffset = 0): EntrySpan[] {
  return epochs.map((epoch, index) => ({
    epoch,
    baseOffset: baseOffset + index,
    endOffset: baseOffset + index + 1,
  }))
}

function logOf(epochs: readonly number[]): EpochLog {
  return new EpochLog(0, null, spans(epochs))
}

const LEADER = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6]

describe('EpochLog', () => {
  it('ends at offset 0 in epoch 0 when empty', () => {
    expect(logOf([]).end).toEqual({ endOffset: 0, epoch: 0 })
    expect(logOf([]).pointAt(0)).toEqual({ endOffset: 0, epoch: 0 })
  })

  it.each([
    [0, 0],
    [1, 1],
    [3, 1],
    [4, 4],
    [5, 4],
    [7, 5],
    [10, 6],
  ])('knows the epoch before offset %i: %i', (endOffset, epoch) => {
    expect(logOf(LEADER).pointAt(endOffset)).toEqual({ endOffset, epoch })
    expect(logOf(LEADER).matches({ endOffset, epoch })).toBe(true)
    expect(logOf(LEADER).matches({ endOffset, epoch: epoch + 1 })).toBe(false)
  })

  it('has no point beyond its end', () => {
    expect(logOf(LEADER).pointAt(11)).toBeNull()
    expect(logOf(LEADER).matches({ endOffset: 11, epoch: 6 })).toBe(false)
  })

  it.each([
    [0, 0, 0],
    [1, 3, 1],
    [3, 3, 1],
    [4, 5, 4],
    [5, 7, 5],
    [9, 10, 6],
  ])('the largest epoch not above %i ends at %i, and is %i', (epoch, endOffset, found) => {
    expect(logOf(LEADER).endOfEpoch(epoch)).toEqual({ endOffset, epoch: found })
  })

  it.each([
    ['(a)', [1, 1, 1, 4, 4, 5, 5, 6, 6], 9],
    ['(b)', [1, 1, 1, 4], 4],
    ['(e)', [1, 1, 1, 4, 4, 4, 4], 5],
    ['(f)', [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3], 3],
  ])('finds the highest possible match with figure 7 %s', (_name, epochs, agreement) => {
    const end = logOf(epochs).endOfEpoch(6)
    if (end === null) expect.unreachable()
    expect(logOf(LEADER).highestPossibleMatch(end)).toBe(agreement)
  })

  it('never matches in the middle of an epoch that the other log lacks', () => {
    // The other log has epoch 3 up to offset 2, which may be inside a batch of epoch 1 here.
    expect(logOf([1, 1, 1, 1, 4]).highestPossibleMatch({ endOffset: 2, epoch: 3 })).toBe(4)
    expect(logOf([1, 1, 1, 1, 4]).highestPossibleMatch({ endOffset: 2, epoch: 1 })).toBe(2)
  })

  it.each([
    [[1, 1, 1, 4, 4], 5],
    [[1, 1, 1, 4, 5], 4],
    [[2], 0],
    [LEADER, 10],
    [[...LEADER, 7], 10],
    [[], 0],
  ])('matches the entries %j up to %i', (epochs, agreed) => {
    expect(logOf(LEADER).matchingEndOffset(0, spans(epochs))).toBe(agreed)
  })

  it('keeps the epoch of the last deleted entry', () => {
    const log = logOf(LEADER)
    log.advanceStartOffset(5)
    expect(log.startOffset).toBe(5)
    expect(log.pointAt(5)).toEqual({ endOffset: 5, epoch: 4 })
    expect(log.pointAt(4)).toBeNull()
    expect(log.matches({ endOffset: 4, epoch: 99 })).toBe(true)
    expect(log.endOfEpoch(4)).toEqual({ endOffset: 5, epoch: 4 })
    expect(log.endOfEpoch(3)).toBeNull()
    expect(log.highestPossibleMatch({ endOffset: 7, epoch: 3 })).toBe(-1)
    expect(log.matchingEndOffset(2, spans([1, 4, 4, 5, 9], 2))).toBe(6)
    log.advanceStartOffset(3)
    expect(log.startOffset).toBe(5)
    log.advanceStartOffset(10)
    expect(log.end).toEqual({ endOffset: 10, epoch: 6 })
  })

  it('does not know the epoch before its start offset unless given it', () => {
    const log = new EpochLog(5, null, spans([4, 6], 5))
    expect(log.pointAt(5)).toBeNull()
    expect(log.matches({ endOffset: 5, epoch: 3 })).toBe(true)
    expect(log.endOfEpoch(3)).toBeNull()
    expect(log.end).toEqual({ endOffset: 7, epoch: 6 })
  })

  it('truncates and appends again', () => {
    const log = logOf(LEADER)
    log.truncate(4)
    expect(log.end).toEqual({ endOffset: 4, epoch: 4 })
    log.append({ epoch: 8, baseOffset: 4, endOffset: 6 })
    log.append({ epoch: 8, baseOffset: 6, endOffset: 7 })
    expect(log.end).toEqual({ endOffset: 7, epoch: 8 })
    expect(log.endOfEpoch(7)).toEqual({ endOffset: 4, epoch: 4 })
    log.truncate(0)
    expect(log.end).toEqual({ endOffset: 0, epoch: 0 })
  })

  it('is empty after a snapshot replaces it', () => {
    const log = logOf([1, 1])
    log.reset({ endOffset: 9, epoch: 3 })
    expect(log.end).toEqual({ endOffset: 9, epoch: 3 })
    expect(log.matches({ endOffset: 9, epoch: 3 })).toBe(true)
    expect(log.matches({ endOffset: 9, epoch: 2 })).toBe(false)
  })

  it('throws on operations that break its invariants', () => {
    expect(() => logOf([1]).append({ epoch: 1, baseOffset: 2, endOffset: 3 })).toThrow(
      'start at the log end offset',
    )
    expect(() => logOf([2]).append({ epoch: 1, baseOffset: 1, endOffset: 2 })).toThrow('never decrease')
    expect(() => logOf([1]).append({ epoch: 1, baseOffset: 1, endOffset: 1 })).toThrow(
      'start at the log end offset',
    )
    expect(() => logOf([1]).advanceStartOffset(2)).toThrow('within the log')
    expect(() => new EpochLog(5, 1, []).truncate(4)).toThrow('above the log start offset')
  })
})
