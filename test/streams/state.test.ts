/** The layers under every store, against simple models: codecs, the write buffer, and both backends. */

import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { Decimal, Timestamp } from '../../src/serde/values.ts'
import { delimit, readDelimited } from '../../src/streams/encoding/bytes.ts'
import { defaultKeyCodec, defaultValueCodec } from '../../src/streams/encoding/codec.ts'
import { loadRocksDb, RocksBackend } from '../../src/streams/node/rocksdb-backend.ts'
import { MemoryBackend } from '../../src/streams/state/backend.ts'
import { BufferedStore } from '../../src/streams/state/buffered-store.ts'
import { stores } from '../../src/streams/state/store-definition.ts'
import { scratch } from './support.ts'

const checkpoint = { topicId: 'id', offset: 7, wallMs: 1 }
const seeded = (numRuns: number) => ({ seed: 1, numRuns })

async function rocks(path = scratch(), onDiscard = (reason) => expect.unreachable(reason)) {
  const backend = new RocksBackend(await loadRocksDb(), path, onDiscard)
  onTestFinished(() => backend.close())
  return backend
}

describe('the default codec', () => {
  it('restores what it stores', async () => {
    const leaves = [
      fc.string({ unit: 'binary' }),
      fc.double(),
      fc.bigInt(),
      fc.date(),
      fc.boolean(),
      fc.constant(null),
      fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    ]
    const exact = fc.constantFrom(
      Decimal.from('1.10'),
      new Timestamp(1n),
      '\ud800',
      { $: ['bigint', '1'] },
      { $: 1n },
      ['$1', '$$', '$', 1n, { $: '$', $1: '$1' }],
    )
    const values = fc.anything({
      values: [...leaves, exact],
      key: fc.constantFrom('a', '$', 'é'),
      withMap: true,
      withSet: true,
      maxDepth: 3,
    })
    await fc.assert(
      fc.property(
        values,
        (value) => void expect(defaultValueCodec.decode(defaultValueCodec.encode(value))).toEqual(value),
      ),
      seeded(500),
    )
  })

  it.each([
    ['numbers', fc.double({ noNaN: true }).map((number) => number + 0)],
    ['bigints', fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)],
    ['strings', fc.string()],
  ])('keeps the order of %s as keys', async (_name, keys) => {
    const property = fc.property(keys, keys, (a, b) => {
      const [x, y] = [a, b].map((key) => defaultKeyCodec.encode(key))
      expect([x < y, delimit(x) < delimit(y)]).toEqual([a < b, a < b])
      expect(defaultKeyCodec.decode(readDelimited(`${delimit(x)}\0\0`, 0).key)).toBe(a)
    })
    await fc.assert(property, seeded(500))
  })

  it('gives equal objects one key, and refuses what it would lose', () => {
    expect(defaultKeyCodec.encode({ a: 1, b: 2 })).toBe(defaultKeyCodec.encode({ b: 2, a: 1 }))
    expect(() => defaultValueCodec.encode({ at: new URL('http://a') })).toThrow('instance of URL')
    const circular = { self: null }
    circular.self = circular
    expect(() => defaultValueCodec.encode(circular)).toThrow('circular')
  })
})

it.each([
  ['memory', async () => new MemoryBackend(), 100],
  ['RocksDB', rocks, 25],
])('reads its own and its committed writes in %s', async (_name, open, runs) => {
  const backend = await open()
  // The long keys lie around the size from which RocksDB stores a hash.
  const keys = fc
    .tuple(
      fc.constantFrom('', '', 'x'.repeat(1_021), 'x'.repeat(5_000)),
      fc.string({ unit: fc.constantFrom('\0', 'a', 'x', '\xff'), maxLength: 4 }),
    )
    .map(([head, tail]) => `d${head}${tail}`)
  const step = fc.oneof(
    {
      weight: 20,
      arbitrary: fc.record({ key: keys, value: fc.option(fc.string({ maxLength: 2 }), { freq: 3 }) }),
    },
    { weight: 2, arbitrary: fc.record({ from: keys, to: keys, reverse: fc.boolean() }) },
    { weight: 1, arbitrary: fc.constant('commit') },
  )
  const property = fc.property(fc.array(step, { minLength: 200, maxLength: 300 }), (steps) => {
    backend.clear()
    const [store, model] = [new BufferedStore(backend, 20_000), new Map()]
    for (const next of steps) {
      if (next === 'commit') store.commit(checkpoint)
      else if ('key' in next) {
        expect(store.get(next.key)).toBe(model.get(next.key) ?? null)
        store.put(next.key, next.value)
        model.set(next.key, next.value)
      } else {
        const expected = [...model]
          .filter(([key, value]) => value !== null && key >= next.from && key < next.to)
          .sort(([a], [b]) => (a < b ? -1 : 1))
        expect([...store.range(next)]).toEqual(next.reverse ? expected.reverse() : expected)
      }
    }
  })
  await fc.assert(property, { ...seeded(runs), endOnFailure: true })
})

it('writes a tombstone only for a key that has committed', () => {
  const store = new BufferedStore(new MemoryBackend())
  store.put('old', '1')
  store.commit(checkpoint)
  for (const value of ['2', null]) for (const key of ['old', 'new']) store.put(key, value)
  expect(store.pendingWrites()).toEqual([['old', null]])
})

it('scans many keys in both directions while they are added and removed', () => {
  const store = new BufferedStore(new MemoryBackend())
  const all = { from: 'd', to: 'e' }
  expect([...store.range(all)]).toEqual([])
  const keys = Array.from({ length: 3_000 }, (_, index) => `d${(index * 7_919) % 3_000}`)
  for (const key of keys) store.put(key, '')
  store.commit(checkpoint)
  for (const [key] of store.range(all)) if (key < 'd2') store.put(key, null)
  store.commit(checkpoint)
  expect([...store.range({ ...all, reverse: true })].map(([key]) => key)).toEqual(
    keys
      .filter((key) => key >= 'd2')
      .sort()
      .reverse(),
  )
})

it('keeps entries and checkpoint across a restart, and starts empty after corruption', async () => {
  const path = scratch()
  const first = await rocks(path)
  first.write([['da', '1']], checkpoint)
  first.close()
  const second = await rocks(path)
  expect([second.get('da'), second.checkpoint]).toEqual(['1', checkpoint])
  second.close()
  for (const name of readdirSync(path).filter((file) => file.endsWith('.sst')))
    writeFileSync(join(path, name), 'garbage')
  const reasons = []
  const third = await rocks(path, (reason) => reasons.push(reason))
  expect([third.get('da'), third.checkpoint, reasons.length]).toEqual([undefined, null, 1])
})

it('opens a store again, empty, whose directory was deleted while it was in use', async () => {
  const store = join(scratch(), 'store')
  const path = join(store, '0')
  const first = await rocks(path)
  first.write([['da', '1']], checkpoint)
  rmSync(store, { recursive: true })
  first.close()
  const second = await rocks(path)
  expect([second.get('da'), second.checkpoint]).toEqual([undefined, null])
})

it.each([1, 2])('opens a store again whose directory is also deleted during %i cleanups', async (count) => {
  const store = join(scratch(), 'store')
  const path = join(store, '0')
  const binding = await loadRocksDb()
  let deletionsLeft = count
  const open = (...args) => {
    const database = binding.open(...args)
    const destroy = database.destroy.bind(database)
    database.destroy = () => {
      if (deletionsLeft-- > 0) rmSync(store, { recursive: true })
      destroy()
    }
    return database
  }
  const first = new RocksBackend({ open }, path, expect.unreachable)
  first.write([['da', '1']], checkpoint)
  rmSync(store, { recursive: true })
  first.close()
  const second = await rocks(path, () => {})
  second.write([['db', '2']], checkpoint)
  expect([second.get('da'), second.get('db')]).toEqual([undefined, '2'])
})

it.each([
  ['a TTL', stores.keyValue('s', { ttlMs: 100_000 }), (store, timeMs) => store.put(`k${timeMs}`, 1, timeMs)],
  [
    'windows',
    stores.window('s', { sizeMs: 1, retentionMs: 100_000 }),
    (store, timeMs) => store.put('k', timeMs, 1),
  ],
  [
    'sessions',
    stores.session('s', { retentionMs: 100_000 }),
    (store, timeMs) => store.put({ key: 'k', startMs: timeMs, endMs: timeMs }, 1),
  ],
  [
    'versions',
    stores.versioned('s', { historyMs: 100_000 }),
    (store, timeMs) => store.put(`k${timeMs % 7}`, 1, timeMs),
  ],
])('stays bounded with %s', (_name, definition, put) => {
  const bytes = new BufferedStore(new MemoryBackend())
  const store = definition.open(bytes, definition.codecs, () => 0)
  for (let timeMs = 0; timeMs < 5_000_000; timeMs += 1_000) put(store, timeMs)
  const count = [...bytes.range({ from: 'd', to: 'j' })].length
  expect(count).toBeGreaterThanOrEqual(100)
  expect(count).toBeLessThanOrEqual(2 * 160)
})
