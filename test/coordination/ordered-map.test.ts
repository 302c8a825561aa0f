/** Compares OrderedMap with Map, and checks that earlier versions never change. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { OrderedMap } from '../../src/coordination/ordered-map.ts'

describe('OrderedMap', () => {
  it('matches a sorted Map after any inserts and deletes', async () => {
    const change = fc.record({ key: fc.integer({ min: 0, max: 120 }), add: fc.boolean() })
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 600, size: 'max' }), (changes) => {
        let map = OrderedMap.empty<number, number>()
        const reference = new Map<number, number>()
        for (const [index, { key, add }] of changes.entries()) {
          if (add) {
            map = map.with(key, index)
            reference.set(key, index)
          } else {
            map = map.without(key)
            reference.delete(key)
          }
        }
        const expected = [...reference].sort(([a], [b]) => a - b)
        expect([...map]).toEqual(expected)
        expect(map.size).toBe(reference.size)
        for (let key = 0; key <= 120; key++) {
          expect(map.get(key)).toBe(reference.get(key))
          expect(map.has(key)).toBe(reference.has(key))
        }
        expect([...map.keys(60)]).toEqual(expected.map(([key]) => key).filter((key) => key >= 60))
      }),
      { numRuns: 60 },
    )
  })

  it('leaves earlier versions unchanged', () => {
    const versions = [OrderedMap.empty<string, number>()]
    for (let n = 0; n < 300; n++) {
      const last = versions[n] ?? OrderedMap.empty<string, number>()
      versions.push(last.with(`topic-${(n * 7919) % 300}`, n))
    }
    expect(versions.map((version) => version.size)).toEqual([...Array(301).keys()])
    const middle = versions[150]
    expect([...(middle?.values() ?? [])].every((value) => value < 150)).toBe(true)
  })

  it('returns the same map when nothing changes', () => {
    const map = OrderedMap.of([
      ['a', 1],
      ['b', 2],
    ])
    expect(map.with('a', 1)).toBe(map)
    expect(map.without('a').without('a').without('b').size).toBe(0)
    const numbers = OrderedMap.of([...Array(100).keys()].map((n) => [n * 2, n] as const))
    expect(numbers.without(3)).toBe(numbers)
    expect(map.with('a', 2)).not.toBe(map)
  })

  it('keeps an entry whose value is undefined', () => {
    const map = OrderedMap.empty<string, undefined>().with('a', undefined)
    expect([...map]).toEqual([['a', undefined]])
    expect(map.has('a')).toBe(true)
  })

  it('starts iterating at the lower bound of a key', () => {
    const map = OrderedMap.of([...Array(1000).keys()].map((n) => [n * 2, n] as const))
    expect([...map.keys(1995)]).toEqual([1996, 1998])
    expect([...map.keys(1996)]).toEqual([1996, 1998])
    expect([...map.keys(5000)]).toEqual([])
  })
})
