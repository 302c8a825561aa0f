/** The caches that spare window stores, session stores and queues their scans change no result, whatever they evict. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { encodeNumber } from '../../src/streams/encoding/bytes.ts'
import { MemoryBackend } from '../../src/streams/state/backend.ts'
import { BufferedStore } from '../../src/streams/state/buffered-store.ts'
import { QueueHead } from '../../src/streams/state/queue-head.ts'
import { SessionStore } from '../../src/streams/state/session-store.ts'
import { TimeQueue } from '../../src/streams/state/time-queue.ts'
import { TimelineCache } from '../../src/streams/state/timeline-cache.ts'
import { WindowStore } from '../../src/streams/state/window-store.ts'
import { IS_FULL } from '../support/counts.ts'

const RUNS = { numRuns: IS_FULL ? 3_000 : 150, endOnFailure: true }
const TICK_MS = 1_000
const RETENTION_MS = 40 * TICK_MS
const checkpoint = { topicId: 't', offset: 0, wallMs: 0 }
const identity = { encode: (text) => text, decode: (bytes) => bytes }
const codecs = { key: identity, value: identity }
const limits = {
  checkEntry(_key, value) {
    if (value.endsWith('refused')) throw new RangeError('refused')
  },
}

function diskBackend() {
  const backend = Object.assign(new MemoryBackend(), { isOnDisk: true, scans: 0 })
  const scan = backend.scan.bind(backend)
  backend.scan = (range, limit) => {
    backend.scans++
    return scan(range, limit)
  }
  return backend
}

const weighted = (weights) =>
  fc.constantFrom(...Object.entries(weights).flatMap(([name, count]) => Array(count).fill(name)))
const steps = fc.array(
  fc.record({
    action: weighted({ put: 30, read: 20, get: 6, readFirst: 2, readAndDelete: 2, commit: 3, abort: 1 }),
    key: fc.constantFrom('a', 'a', 'a', 'a\0', '', 'b', 'c', 'd', 'e', 'f'),
    value: fc.constantFrom(null, null, 'x', 'y', 'z', 'v'.repeat(300), 'w'.repeat(900), 'refused'),
    advance: fc.constantFrom(0, 0, 0, 1, 2),
    back: fc.oneof(fc.nat(3), fc.nat(50)),
    span: fc.oneof(fc.nat(3), fc.nat(60)),
    nudgeMs: fc.constantFrom(0, 0, 0, 1, -1),
    reverse: fc.constantFrom(false, false, true),
  }),
  { minLength: 300, maxLength: 400 },
)

/** Returns every result and every write to the changelog. An abort opens the store again, as a restore does. */
function run({ open, apply }, list, cacheBytes: number): unknown[] {
  const backend = diskBackend()
  let bytes = new BufferedStore(backend, cacheBytes, limits)
  let store = open(bytes)
  let nowMs = 0
  return list.map((step) => {
    nowMs += step.advance * TICK_MS
    if (step.action === 'abort') {
      bytes = new BufferedStore(backend, cacheBytes, limits)
      store = open(bytes)
      return null
    }
    if (step.action === 'commit') {
      const writes = bytes.pendingWrites()
      bytes.commit(checkpoint)
      return writes
    }
    try {
      const timeMs = Math.max(0, nowMs - step.back * TICK_MS + step.nudgeMs)
      return apply(store, { ...step, timeMs, spanMs: step.span * TICK_MS })
    } catch (error) {
      if (error.message !== 'refused') throw error
      return 'refused'
    }
  })
}

function consume(rows, action: string, remove): unknown[] {
  const seen = []
  for (const row of rows) {
    seen.push(row)
    if (action === 'readFirst') break
    if (action === 'readAndDelete') remove(row)
  }
  return seen
}

const windows = (keepsDuplicates: boolean) => ({
  open: (bytes) => new WindowStore(bytes, codecs, { sizeMs: 1, retentionMs: RETENTION_MS, keepsDuplicates }),
  apply(store, { action, key, value, timeMs, spanMs, reverse }) {
    if (action === 'put') return store.put(key, timeMs, value)
    if (action === 'get') return store.get(key, timeMs)
    const rows = store.fetch(key, { fromMs: timeMs, toMs: timeMs + spanMs, reverse })
    return consume(rows, action, (row) => store.put(key, row.key.startMs, null))
  },
})

const SUBJECTS = {
  'a window store': windows(false),
  'a window store with duplicates': windows(true),
  'a session store': {
    open: (bytes) => new SessionStore(bytes, codecs, RETENTION_MS),
    apply(store, { action, key, value, timeMs, spanMs }) {
      const session = { key, startMs: Math.max(0, timeMs - (spanMs % 2_000)), endMs: timeMs }
      if (action === 'put') return store.put(session, value)
      if (action === 'get') return store.get(session)
      return consume(store.fetch(key, { fromMs: timeMs, toMs: timeMs + spanMs }), action, (row) =>
        store.put(row.key, null),
      )
    },
  },
  'a queue': {
    open: (bytes) => new TimeQueue(bytes),
    apply(queue, { action, key, value, timeMs, spanMs }) {
      if (action === 'put') return queue.put(timeMs, key, value)
      if (action === 'get') return queue.get(timeMs, key)
      const due = queue.due((entryMs) => entryMs <= timeMs - spanMs)
      return [consume(due, action, (entry) => queue.put(entry.timeMs, entry.id, null)), queue.hasDue(timeMs)]
    },
  },
}

it.each(Object.entries(SUBJECTS))('%s behaves as it does without a cache', async (_name, subject) => {
  const property = fc.property(steps, (list) => {
    const expected = JSON.stringify(run(subject, list, 0))
    for (const cacheBytes of [1_000, 6_000, 20_000, 1_000_000])
      expect(JSON.stringify(run(subject, list, cacheBytes))).toBe(expected)
  })
  await fc.assert(property, RUNS)
})

it.each([0, 1_000_000])('includes both ends of a fetch, with a cache of %i bytes', (cacheBytes) => {
  const store = windows(false).open(new BufferedStore(diskBackend(), cacheBytes))
  for (const timeMs of [4, 5, 6]) store.put('a', timeMs, `${timeMs}`)
  const valuesBetween = (fromMs, toMs) => [...store.fetch('a', { fromMs, toMs })].map(({ value }) => value)

  expect(valuesBetween(5, 5)).toEqual(['5'])
  expect(valuesBetween(4, 6)).toEqual(['4', '5', '6'])
  expect(valuesBetween(6, 5)).toEqual([])
})

describe('scans', () => {
  const layout = { sizeMs: 0, retentionMs: RETENTION_MS, keepsDuplicates: true }

  it('are not needed for new keys, and once for a key from before a restart', () => {
    const backend = diskBackend()
    const bytes = new BufferedStore(backend, 1_000_000)
    const store = new WindowStore(bytes, codecs, layout)
    for (let timeMs = 0; timeMs < 1_000; timeMs++) {
      expect([...store.fetch(`${timeMs % 100}`)]).toHaveLength(Math.floor(timeMs / 100))
      store.put(`${timeMs % 100}`, timeMs, 'x')
    }
    // One scan finds the store's last segment.
    expect(backend.scans).toBe(1)

    bytes.pendingWrites()
    bytes.commit(checkpoint)
    const restarted = new WindowStore(new BufferedStore(backend, 1_000_000), codecs, layout)
    for (let count = 0; count < 5; count++) expect([...restarted.fetch('7')]).toHaveLength(10)
    expect(backend.scans).toBe(3)
  })

  it('are shared by many entries of a queue', () => {
    const backend = diskBackend()
    const queue = new TimeQueue(new BufferedStore(backend, 1_000_000))
    for (let timeMs = 0; timeMs < 1_000; timeMs++) queue.put(timeMs, 'id', 'x')
    for (let nowMs = 0; nowMs < 1_000; nowMs++) {
      const due = consume(
        queue.due((timeMs) => timeMs <= nowMs),
        'readAndDelete',
        () => queue.put(nowMs, 'id', null),
      )
      expect(due).toEqual([{ timeMs: nowMs, id: 'id', value: 'x' }])
    }
    expect(backend.scans).toBeLessThan(20)
  })
})

it('keeps the timelines within their budget, with hot keys, many keys and large values', () => {
  const cache = new TimelineCache(50_000, 0)
  let peakBytes = 0
  for (let timeMs = 0; timeMs < 5_000; timeMs++) {
    const value = 'x'.repeat(timeMs % 97 === 0 ? 60_000 : timeMs % 500)
    cache.put(timeMs % 2 === 0 ? 'hot' : `${timeMs}`, timeMs, encodeNumber(timeMs), value)
    cache.get(`${timeMs - 31}`, timeMs)
    peakBytes = Math.max(peakBytes, cache.sizeBytes)
  }
  expect(peakBytes).toBeGreaterThan(25_000)
  expect(peakBytes).toBeLessThanOrEqual(50_000)
})

it('counts the values of the timelines against their budget', () => {
  const cache = new TimelineCache(50_000, 0)
  const keys = Array.from({ length: 100 }, (_, index) => `${index}`)
  for (const [timeMs, key] of keys.entries()) cache.put(key, timeMs, encodeNumber(timeMs), 'x'.repeat(5_000))

  const cached = keys.filter((key, timeMs) => cache.knownFromMs(key) <= timeMs)
  expect(cached).toContain('99')
  expect(cached.length * 5_000).toBeLessThanOrEqual(50_000)
})

it.each([
  ['large entries by their size', 300_000, 3],
  ['small entries by their number', 1, 335],
])('limits the read-ahead of a queue for %s', (_name, valueBytes, expected) => {
  const head = new QueueHead(1_000_000)
  const value = 'x'.repeat(valueBytes)
  const entries = Array.from({ length: 1_000 }, (_, index) => [encodeNumber(index), value])
  head.fill(entries, encodeNumber(1_000))

  expect(entries.filter(([key]) => head.ceiling(key) !== undefined)).toHaveLength(expected)
  expect(head.end).toBe(encodeNumber(expected))
})
