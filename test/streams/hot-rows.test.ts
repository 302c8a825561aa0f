/** Rows that stay decoded until the commit. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { serializers, stores } from '../../src/streams/index.ts'
import { MemoryBackend } from '../../src/streams/state/backend.ts'
import { BufferedStore } from '../../src/streams/state/buffered-store.ts'
import { clicks, ONE_PARTITION, out, simulated, topologyOf } from './support.ts'

const CHECKPOINT = { topicId: 'id', offset: 1, wallMs: 1 }

/** A store as a task has it. An abort replaces everything above the backend. */
class Task {
  /** On disk, so that a window store starts its cache of scans. */
  readonly backend = Object.assign(new MemoryBackend(), { isOnDisk: true })

  constructor(definition) {
    this.definition = definition
    this.abort()
  }

  abort() {
    this.bytes = new BufferedStore(this.backend, 100_000)
    this.store = this.definition.open(this.bytes, this.definition.codecs, () => 0)
  }

  commit() {
    const writes = this.bytes.pendingWrites()
    this.bytes.commit(CHECKPOINT)
    return {
      writes: writes.toSorted(([a], [b]) => (a < b ? -1 : 1)),
      bufferedBytes: this.bytes.bufferedBytes,
    }
  }
}

const STORES = {
  'key-value': {
    define: (options) => stores.keyValue('s', options),
    get: (store, { key }) => store.getTimestamped(key),
    put: (store, { key, timeMs }, value) => store.put(key, value, timeMs),
    scan: (store) => [...store.range()],
    fetch: (store, { key }) => [...store.range({ from: key, reverse: true })],
  },
  window: {
    define: (options) => stores.window('s', { ...options, sizeMs: 1_000, retentionMs: 120_000 }),
    get: (store, { key, timeMs }) => store.get(key, timeMs),
    put: (store, { key, timeMs }, value) => store.put(key, timeMs, value),
    scan: (store) => [...store.fetchAll()],
    fetch: (store, { key }) => [...store.fetch(key)],
  },
}

const step = fc.record({
  action: fc.constantFrom(...Array(14).fill('append'), 'delete', 'scan', 'fetch', 'commit', 'abort'),
  key: fc.constantFrom('a', 'a', 'a', 'b'),
  timeMs: fc.constantFrom(...Array(20).fill(100_000), 60_000, 300_000),
})

it.each(Object.keys(STORES))(
  'a %s store reads and commits the same as one that encodes each write',
  async (kind) => {
    const { define, get, put, ...reads } = STORES[kind]
    const run = (task: Task, one, index: number) => {
      if (one.action === 'commit' || one.action === 'abort') return task[one.action]()
      if (one.action in reads) return reads[one.action](task.store, one)
      const row = get(task.store, one)
      return [
        row,
        put(task.store, one, one.action === 'delete' ? null : [...(row?.value ?? []), BigInt(index)]),
      ]
    }
    const property = fc.property(fc.array(step, { minLength: 40, maxLength: 80 }), (steps) => {
      const [hot, plain] = [true, false].map((isImmutable) => {
        const task = new Task(define({ isImmutable }))
        return [...steps, { action: 'commit' }].map((one, index) => run(task, one, index))
      })
      expect(hot).toEqual(plain)
    })
    await fc.assert(property, { numRuns: 150 })
  },
)

it.each(Object.keys(STORES))('a %s store encodes a few of many writes, and counts the memory', (kind) => {
  const { define, get, put } = STORES[kind]
  const json = serializers.json()
  const calls = { encoded: 0, decoded: 0 }
  const value = {
    serialize: (...values) => ++calls.encoded && json.serialize(...values),
    deserialize: (...values) => ++calls.decoded && json.deserialize(...values),
  }
  const task = new Task(define({ value, isImmutable: true }))
  const at = { key: 'a', timeMs: 0 }
  for (let count = 0; count < 1_000; count++) put(task.store, at, `${get(task.store, at)?.value ?? ''}x`)
  expect(task.bytes.bufferedBytes).toBeGreaterThan(1_000)

  task.commit()
  expect(calls).toEqual({ encoded: 11, decoded: 1 })
  expect(get(task.store, at).value).toHaveLength(1_000)
})

describe.each(['exactly-once', 'at-least-once'])('%s', (processingGuarantee) => {
  it('blames the right inputs for a row that has outgrown its changelog while it was decoded', async () => {
    const { start, send, received, until, read } = await simulated(ONE_PARTITION)
    const texts = [...Array(12).fill(100_000), 1].map((length) => ({ key: 'a', value: 'x'.repeat(length) }))
    await send(clicks, ...texts, { key: 'b', value: 'x' })
    const topology = topologyOf((builder) =>
      builder
        .stream(clicks)
        .groupByKey()
        .reduce((a, b) => a + b, { name: 'text', isImmutable: true })
        .toStream()
        .mapValues((text) => text.length)
        .to(out),
    )
    const { streams } = start(topology, { processingGuarantee, onError: { deadLetter: 'dead' } })
    await until(() => received.includes('b=1'))

    const offsets = (await read('dead')).map(({ headers }) =>
      headers.find(({ key }) => key === 'sluice.source.offset'),
    )
    expect(offsets.map(({ value }) => Number(value))).toEqual([10, 11])
    expect(streams.metrics().retries > 0).toBe(processingGuarantee === 'exactly-once')
    const lengths = Array.from({ length: 10 }, (_, index) => `a=${100_000 * (index + 1)}`)
    expect(received).toEqual([...lengths, 'a=1000001', 'b=1'])
  })
})
