import { describe, expect, it } from 'vitest'
import { MemoryBudget } from '../../../src/broker/network/memory-budget.ts'
import { limits } from '../../../src/runtime/limits.ts'

const MiB = 1024 * 1024
const GREEDY_BYTES = 55 * MiB

describe('MemoryBudget', () => {
  it('grants shrinking shares, so that large users never exhaust it', () => {
    const memory = new MemoryBudget(64 * MiB)
    const shares: number[] = []
    for (let user = 0; user < 40; user++) {
      const share = memory.share(GREEDY_BYTES)
      memory.reserve(share)
      shares.push(share)
    }
    expect(shares[0]).toBe((64 * MiB) / limits.memoryShareDivisor)
    expect(shares).toEqual([...shares].sort((a, b) => b - a))
    expect(memory.exhausted).toBe(false)
  })

  it('always grants small amounts, and never more than requested', () => {
    const memory = new MemoryBudget(MiB)
    memory.reserve(2 * MiB)
    expect(memory.exhausted).toBe(true)
    expect(memory.share(GREEDY_BYTES)).toBe(limits.memoryShareBytesMin)
    expect(memory.share(100)).toBe(100)
  })

  it('wakes paused readers once when half is free', () => {
    const memory = new MemoryBudget(100)
    let woken = 0
    memory.reserve(101)
    memory.whenFree({ updateFlowControl: () => woken++ })
    memory.release(50)
    expect([woken, memory.exhausted]).toEqual([0, true])
    memory.release(1)
    expect([woken, memory.exhausted]).toEqual([1, false])
    memory.release(50)
    expect(woken).toBe(1)
    expect(() => memory.release(1)).toThrow('Released more memory')
  })
})
