import { describe, expect, it } from 'vitest'
import { PendingAcks } from '../../../src/broker/partitions/pending-acks.ts'

function parked(ends: readonly number[]): { acks: PendingAcks; settled: [number, number][] } {
  const acks = new PendingAcks()
  const settled: [number, number][] = []
  for (const endOffset of ends) acks.add({ endOffset, settle: (code) => settled.push([endOffset, code]) })
  return { acks, settled }
}

describe('PendingAcks', () => {
  it('completes acks in offset order, up to the given offset', () => {
    const { acks, settled } = parked([1, 3, 5, 9])
    acks.completeUpTo(5)
    expect(settled).toEqual([
      [1, 0],
      [3, 0],
      [5, 0],
    ])
    acks.completeUpTo(8)
    expect(acks.size).toBe(1)
  })

  it('completes a retried batch at its original offset', () => {
    const { acks, settled } = parked([10, 20, 4])
    acks.completeUpTo(4)
    expect(settled).toEqual([[4, 0]])
  })

  it('fails only the acks that were rolled back', () => {
    const { acks, settled } = parked([5, 8, 12])
    acks.failFrom(8, 56)
    expect(settled).toEqual([[12, 56]])
    acks.completeUpTo(100)
    expect(settled).toEqual([
      [12, 56],
      [5, 0],
      [8, 0],
    ])
  })

  it('fails every ack when the epoch ends', () => {
    const { acks, settled } = parked([1, 2])
    acks.failFrom(-1, 6)
    expect(settled).toEqual([
      [1, 6],
      [2, 6],
    ])
    expect(acks.size).toBe(0)
  })

  it('stays small while thousands of acks pass through', () => {
    const acks = new PendingAcks()
    let settled = 0
    for (let offset = 1; offset <= 10_000; offset++) {
      acks.add({ endOffset: offset, settle: () => settled++ })
      if (offset % 7 === 0) acks.completeUpTo(offset - 3)
    }
    acks.completeUpTo(10_000)
    expect(settled).toBe(10_000)
    expect(acks.size).toBe(0)
  })
})
