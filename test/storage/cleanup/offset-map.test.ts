import { describe, expect, it } from 'vitest'
import { OffsetMap } from '../../../src/storage/cleanup/offset-map.ts'
import { dice } from '../support/managed-world.ts'

describe('the offset map', () => {
  it('agrees with a Map for keys of any length', () => {
    const roll = dice(3)
    const keys = new OffsetMap(5_000)
    const model = new Map<string, number>()
    for (let offset = 0; offset < 20_000; offset++) {
      const key = Buffer.alloc(roll(40), roll(60))
      expect(keys.put(key, offset)).toBe(true)
      model.set(key.toString('latin1'), offset)
    }
    expect(keys.count).toBe(model.size)
    for (const [key, offset] of model) expect(keys.get(Buffer.from(key, 'latin1'))).toBe(offset)
    expect(keys.get(Buffer.from('never'))).toBe(-1)
  })

  it('reports when it is full, and still updates existing keys', () => {
    const keys = new OffsetMap(1_000_000, 20 * 60)
    let stored = 0
    while (keys.put(Buffer.from(`key ${stored}`), stored)) stored++
    expect(stored).toBe(48)
    expect(keys.put(Buffer.from('key 0'), 99)).toBe(true)
    expect(keys.get(Buffer.from('key 0'))).toBe(99)
  })

  it('stores offsets beyond 2^32, and is full once they are that far apart', () => {
    const keys = new OffsetMap(10)
    const [a, b] = [Buffer.from('a'), Buffer.from('b')]
    const last = 2 ** 40 + 2 ** 32 - 2
    expect([keys.put(a, 2 ** 40), keys.put(b, last), keys.put(a, last + 1)]).toEqual([true, true, false])
    expect([keys.get(a), keys.get(b)]).toEqual([2 ** 40, last])
  })

  it('has no collisions among many similar keys', () => {
    const keys = new OffsetMap(200_000)
    for (let i = 0; i < 200_000; i++) keys.put(Buffer.from(String(i)), i)
    expect(keys.count).toBe(200_000)
    for (let i = 0; i < 200_000; i += 997) expect(keys.get(Buffer.from(String(i)))).toBe(i)
  })
})
