import { describe, expect, it } from 'vitest'
import { OffsetMap } from '../../../../src/services/connect/mirror/offset-map.ts'

function memoryStore() {
  const pages = []
  return {
    pages,
    write: async (added) => added.map((page) => pages.push(page) - 1),
    read: async (address) => pages[address] ?? null,
  }
}

/** Copies records with gaps on both sides, and restarts from the stored text after every transaction. */
async function fill(store, transactions: number) {
  const copies = []
  let text = OffsetMap.startingAt(7).toString()
  let [source, target, seed, longest] = [0, 7, 1, 0]
  const below = (limit: number) => (seed = (seed * 48_271) % 2_147_483_647) % limit
  for (let transaction = 0; transaction < transactions; transaction++) {
    const map = new OffsetMap(text)
    for (let left = transaction === 0 ? 1_000 : below(6); left > 0; left--) {
      source += below(3) === 0 ? below(4) : 0
      copies.push([source++, target++])
      map.add(...copies.at(-1))
    }
    target += 1 + below(2)
    await map.spill(store)
    // Every tenth transaction is preceded by an aborted one, which leaves a page behind.
    if (transaction % 10 === 0) await store.write(['1,1,1'])
    text = map.toString()
    longest = Math.max(longest, text.length)
  }
  return { map: new OffsetMap(text), copies, longest }
}

describe('the offset map', () => {
  it('translates every offset exactly, and keeps its open pages small', async () => {
    const store = memoryStore()
    const { map, copies, longest } = await fill(store, 1_000)
    expect(map.toString().split(';').length).toBeGreaterThan(2)
    expect(longest).toBeLessThan(600)
    const wrong = []
    for (let offset = 0, copied = 0; offset < copies.at(-1)[0] + 3; offset++) {
      while (copies[copied]?.[0] < offset) copied++
      const expected = copied === 0 ? 7 : copies[copied - 1][1] + 1
      if ((await map.translate(offset, store)) !== expected) wrong.push(offset)
    }
    expect(wrong).toEqual([])
  })

  it('translates the newest offset without a page, since retention deletes those of a quiet partition', async () => {
    const store = { ...memoryStore(), read: async () => null }
    let map = OffsetMap.startingAt(0)
    for (let offset = 0; offset < 300; offset++) {
      map.add(offset, 2 * offset)
      await map.spill(store)
      map = new OffsetMap(map.toString())
      expect(await map.translate(offset + 1, store)).toBe(2 * offset + 1)
    }
  })

  it('does not guess if a page is gone or was replaced', async () => {
    const store = memoryStore()
    const { map, copies } = await fill(store, 100)
    store.pages[0] = null
    store.pages[1] = store.pages[2]
    expect(await map.translate(5, store)).toBeNull()
    expect(await map.translate(Number(store.pages[2].split(',')[0]) - 1, store)).toBeNull()
    expect(await map.translate(copies.at(-1)[0] + 1, store)).toBe(copies.at(-1)[1] + 1)
  })
})
