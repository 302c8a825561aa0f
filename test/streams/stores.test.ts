import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Decimal, Timestamp } from '../../src/serde/values.ts'
import { encodeNumber, prefixEnd } from '../../src/streams/encoding/bytes.ts'
import { defaultKeyCodec, defaultValueCodec } from '../../src/streams/encoding/codec.ts'
import { serializers, stores } from '../../src/streams/index.ts'
import { MemoryBackend } from '../../src/streams/state/backend.ts'
import { BufferedStore } from '../../src/streams/state/buffered-store.ts'
import { SortedMap } from '../../src/streams/state/sorted-map.ts'
import { TimeQueue } from '../../src/streams/state/time-queue.ts'

const checkpoint = { topicId: 'id', offset: 7, wallMs: 1 }
const RETENTION_MS = 120_000

function open(definition, bytes = new BufferedStore(new MemoryBackend()), recordTimeMs = () => 0) {
  return { bytes, store: definition.open(bytes, definition.codecs, recordTimeMs) }
}

const countOf = (bytes, keyspace) => [...bytes.range({ from: keyspace, to: prefixEnd(keyspace) })].length

describe('a store agrees with its model', () => {
  // Segments have 60 s, so these times lie on and beside the boundaries of segments and of the retention.
  const times = fc
    .tuple(fc.nat(5), fc.constantFrom(-1, 0, 0, 1))
    .map(([minute, ms]) => Math.max(0, minute * 60_000 + ms))
  const step = fc.record({
    key: fc.constantFrom('a', 'a\0', 'b'),
    value: fc.option(fc.nat(9), { freq: 4 }),
    timeMs: times,
    fromMs: times,
    toMs: times,
  })
  const check = (run) =>
    fc.assert(fc.property(fc.array(step, { minLength: 8, maxLength: 16 }), run), {
      seed: 1,
      numRuns: 120,
      endOnFailure: true,
    })
  const sorted = (rows) => Array.from(rows, (row) => JSON.stringify(row)).sort()

  it.each([false, true])('with windows, keeping duplicates: %s', (keepsDuplicates) =>
    check((steps) => {
      const { store } = open(stores.window('s', { sizeMs: 5, retentionMs: RETENTION_MS, keepsDuplicates }))
      let rows = []
      let latestMs = 0
      for (const { key, value, timeMs, fromMs, toMs } of steps) {
        const isIgnored = keepsDuplicates && value === null
        if (!isIgnored) latestMs = Math.max(latestMs, timeMs)
        expect(store.put(key, timeMs, value, timeMs + 2)).toBe(isIgnored || timeMs > latestMs - RETENTION_MS)
        if (!keepsDuplicates) rows = rows.filter((row) => row.key.key !== key || row.key.startMs !== timeMs)
        if (value !== null)
          rows.push({ key: { key, startMs: timeMs, endMs: timeMs + 5 }, value, timestampMs: timeMs + 2 })
        rows = rows
          .filter((row) => row.key.startMs > latestMs - RETENTION_MS)
          .sort((a, b) => a.key.startMs - b.key.startMs)

        const inRange = rows.filter((row) => row.key.startMs >= fromMs && row.key.startMs <= toMs)
        const own = inRange.filter((row) => row.key.key === key)
        const exact = keepsDuplicates
          ? undefined
          : rows.find((row) => row.key.key === key && row.key.startMs === fromMs)
        expect([...store.fetch(key, { fromMs, toMs })]).toEqual(own)
        expect([...store.fetch(key, { fromMs, toMs, reverse: true })]).toEqual(own.toReversed())
        expect([sorted(store.fetchAll({ fromMs, toMs })), sorted(store.fetchAll())]).toEqual([
          sorted(inRange),
          sorted(rows),
        ])
        expect(store.get(key, fromMs)).toEqual(exact ? { value: exact.value, timestampMs: fromMs + 2 } : null)
      }
    }),
  )

  it('with sessions', () =>
    check((steps) => {
      const { store, bytes } = open(stores.session('s', { retentionMs: RETENTION_MS }))
      const sessionOf = (key, endMs) => ({ key, startMs: Math.max(0, endMs - 60_000), endMs })
      let rows = []
      let latestMs = 0
      for (const { key, value, timeMs, fromMs, toMs } of steps) {
        latestMs = Math.max(latestMs, timeMs)
        const countBefore = countOf(bytes, 'd')
        store.put(sessionOf(key, timeMs), value)
        if (timeMs <= latestMs - RETENTION_MS) expect(countOf(bytes, 'd')).toBe(countBefore)
        rows = rows.filter((row) => row.key.key !== key || row.key.endMs !== timeMs)
        if (value !== null) rows.push({ key: sessionOf(key, timeMs), value, timestampMs: timeMs })
        rows = rows
          .filter((row) => row.key.endMs > latestMs - RETENTION_MS)
          .sort((a, b) => a.key.endMs - b.key.endMs)

        const overlapping = rows.filter((row) => row.key.endMs >= fromMs && row.key.startMs <= toMs)
        const exact = rows.find((row) => row.key.key === key && row.key.endMs === fromMs)
        expect([...store.fetch(key, { fromMs, toMs })]).toEqual(
          overlapping.filter((row) => row.key.key === key),
        )
        expect([sorted(store.fetchAll({ fromMs, toMs })), sorted(store.fetchAll())]).toEqual([
          sorted(overlapping),
          sorted(rows),
        ])
        expect(store.get(sessionOf(key, fromMs))).toEqual(
          exact ? { value: exact.value, timestampMs: fromMs } : null,
        )
      }
    }))

  it('with versions', () =>
    check((steps) => {
      const { store } = open(stores.versioned('s', { historyMs: RETENTION_MS }))
      const versions = []
      let latestMs = 0
      const latestOf = (key, asOfMs = Number.POSITIVE_INFINITY) =>
        versions
          .filter((one) => one.key === key && one.timeMs <= asOfMs)
          .sort((a, b) => a.timeMs - b.timeMs)
          .at(-1)
      for (const { key, value, timeMs, fromMs: asOfMs } of steps) {
        const outcome = store.put(key, value, timeMs)
        if (timeMs < latestMs - RETENTION_MS) expect(outcome).toBe('expired')
        else {
          expect(outcome).toBe(latestOf(key)?.timeMs > timeMs ? 'superseded' : 'latest')
          versions.push({ key, value, timeMs })
          latestMs = Math.max(latestMs, timeMs)
        }

        const rowOf = (found) =>
          found && found.value !== null ? { value: found.value, timestampMs: found.timeMs } : null
        const found = asOfMs < latestMs - RETENTION_MS ? latestOf(key) : latestOf(key, asOfMs)
        expect(store.get(key, asOfMs)).toEqual(found?.timeMs > asOfMs ? null : rowOf(found))
        expect(store.get(key)).toEqual(rowOf(latestOf(key)))
      }
    }))

  it('with a TTL, whose time also advances with reads', () =>
    check((steps) => {
      let recordTimeMs = 0
      const { store } = open(stores.keyValue('s', { ttlMs: RETENTION_MS }), undefined, () => recordTimeMs)
      const rows = new Map()
      let latestMs = 0
      for (const [index, { key, value, timeMs, fromMs }] of steps.entries()) {
        store.put(key, value, timeMs)
        rows.set(key, { key, value, timestampMs: timeMs })
        recordTimeMs = Math.min(fromMs, timeMs + 60_000)
        latestMs = Math.max(latestMs, timeMs, recordTimeMs)

        const live = ['a', 'a\0', 'b']
          .flatMap((one) => rows.get(one) ?? [])
          .filter((row) => row.value !== null && row.timestampMs > latestMs - RETENTION_MS)
        if (index % 2 === 0) expect([...store.range()]).toEqual(live)
        else expect(store.get('a')).toBe(live.find((row) => row.key === 'a')?.value ?? null)
      }
    }))
})

it('includes both ends of a range of keys, in both directions', () => {
  const { store } = open(stores.keyValue('s'))
  for (const key of ['a', 'b', 'b\0', 'c', 'd']) store.put(key, 0)
  store.delete('c')
  const keys = (range) => Array.from(store.range(range), ({ key }) => key)
  expect([keys({ from: 'b', to: 'd' }), keys({ to: 'b', reverse: true }), keys({ from: 'd' })]).toEqual([
    ['b', 'b\0', 'd'],
    ['b', 'a'],
    ['d'],
  ])
})

it('deletes with undefined as with null', () => {
  const session = { key: 'k', startMs: 0, endMs: 0 }
  const { store: values } = open(stores.keyValue('s'))
  const { store: sessions } = open(stores.session('s', { retentionMs: 0 }))
  const { store: versions } = open(stores.versioned('s', { historyMs: 0 }))
  const read = () => [values.get('k'), sessions.get(session)?.value ?? null, versions.get('k')?.value ?? null]
  for (const value of [1, undefined]) {
    values.put('k', value)
    sessions.put(session, value)
    versions.put('k', value, 0)
    expect(read()).toEqual(Array(3).fill(value ?? null))
  }
  expect([values.getTimestamped('k'), sessions.get(session), versions.get('k')]).toEqual([null, null, null])
})

it.each([-1, 1.5, Number.NaN])('refuses the timestamp %s', (timeMs) => {
  const sessions = open(stores.session('s', { retentionMs: 1 })).store
  const windows = open(stores.window('s', { sizeMs: 1, retentionMs: 1 })).store
  for (const put of [
    () => open(stores.keyValue('s')).store.put('k', 1, timeMs),
    () => windows.put('k', timeMs, 1, 0),
    () => windows.put('k', 0, 1, timeMs),
    () => sessions.put({ key: 'k', startMs: timeMs, endMs: 2 }, 1),
    () => sessions.put({ key: 'k', startMs: 0, endMs: timeMs }, 1),
    () => open(stores.versioned('s', { historyMs: 1 })).store.put('k', 1, timeMs),
  ])
    expect(put).toThrow(`a timestamp must be an integer of at least 0, not ${timeMs}`)
})

describe('expiry', () => {
  it('deletes at most 64 entries per write, with tombstones for the changelog', () => {
    const { store, bytes } = open(stores.window('s', { sizeMs: 1, retentionMs: 1 }))
    for (let index = 0; index < 150; index++) store.put(index, 0, 1)
    bytes.commit(checkpoint)
    const tombstones = [1, 2, 3, 4].map(
      () => store.put('k', 60_000, 1) && bytes.pendingWrites().filter(([, value]) => value === null).length,
    )
    expect(tombstones).toEqual([64, 128, 150, 150])
  })

  it('finds the windows of an earlier run with another retention', () => {
    const backend = new MemoryBackend()
    const first = open(stores.window('s', { sizeMs: 1, retentionMs: 1_000_000 }), new BufferedStore(backend))
    first.store.put('k', 700_000, 'kept')
    first.bytes.pendingWrites()
    first.bytes.commit(checkpoint)
    const { store } = open(stores.window('s', { sizeMs: 1, retentionMs: 10 }), new BufferedStore(backend))
    expect([store.get('k', 700_000)?.value, store.put('k', 699_990, 'late')]).toEqual(['kept', false])
  })

  it('removes an expired row and its index, but not a row that was written since', () => {
    const { store, bytes } = open(stores.keyValue('s', { ttlMs: 60_000 }))
    for (const key of ['old', 'renewed']) store.put(key, 1, 0)
    store.put('renewed', 2, 100_000)
    store.put('new', 3, 150_000)
    store.put('late', 4, 0)
    expect([countOf(bytes, 'd'), countOf(bytes, 'i'), store.get('renewed')]).toEqual([2, 2, 2])
  })

  it('keeps only the version that is valid when the history starts, unless it is a deletion', () => {
    const { store, bytes } = open(stores.versioned('s', { historyMs: 10 }))
    for (const [key, value, timeMs] of [
      ['k', 1, 0],
      ['k', 2, 1],
      ['gone', 1, 2],
      ['gone', null, 3],
      ['new', 1, 200_000],
    ])
      store.put(key, value, timeMs)
    expect([countOf(bytes, 'd'), store.get('k', 199_995)]).toEqual([2, { value: 2, timestampMs: 1 }])
  })
})

describe('the write buffer', () => {
  function counted(cacheBytes, isOnDisk = true) {
    const backend = Object.assign(new MemoryBackend(), { isOnDisk })
    const get = backend.get.bind(backend)
    const reads = []
    backend.get = (key) => reads.push(key) && get(key)
    return { store: new BufferedStore(backend, cacheBytes), backend, reads }
  }

  it('counts each key once, and writes the backend only in a commit', () => {
    const { store, backend } = counted(0)
    const sizes = [
      ['a', 'xxxx'],
      ['a', 'x'],
      ['b', null],
      ['a', null],
    ].map(([key, value]) => store.put(key, value) ?? store.bufferedBytes)
    expect(sizes).toEqual([105, 102, 203, 101])
    store.put('c', '1')
    expect([backend.get('c'), backend.checkpoint]).toEqual([undefined, null])
    store.commit(checkpoint)
    expect([backend.get('c'), backend.checkpoint, store.bufferedBytes, store.pendingWrites()]).toEqual([
      '1',
      checkpoint,
      0,
      [],
    ])
  })

  it('commits a mark only when it has changed', () => {
    const { store, backend } = counted(0)
    const mark = store.mark('time')
    expect([mark.value, store.pendingWrites()]).toEqual([-1, []])
    store.mark('time').value = 0
    expect([mark.value, store.pendingWrites()]).toEqual([0, [['mtime', encodeNumber(1)]]])
    store.commit(checkpoint)
    expect([store.pendingWrites(), new BufferedStore(backend).mark('time').value]).toEqual([[], 0])
  })

  it.each([
    ['caches reads from a disk, absences included', 1_000, true, 'a'],
    ['caches nothing without room', 0, true, 'aa'],
    ['caches nothing of a store in memory', 1_000, false, 'aa'],
  ])('%s', (_title, cacheBytes, isOnDisk, expected) => {
    const { store, reads } = counted(cacheBytes, isOnDisk)
    for (const key of 'aa') store.get(key)
    expect(reads.join('')).toBe(expected)
  })

  it('evicts the keys that were not read for two generations', () => {
    // A generation is full with two entries of 101 bytes, and ends with the third.
    const { store, reads } = counted(404)
    for (const key of 'abc' + 'ade' + 'abd') store.get(key)
    expect(reads.join('')).toBe('abcdeb')
  })

  it('updates cached keys in a commit, and adds no others', () => {
    const { store, reads } = counted(410)
    for (const key of 'abcd') store.get(key)
    for (const key of 'dax') store.put(key, '1')
    store.commit(checkpoint)
    expect([[...'badx'].map((key) => store.get(key)), reads.join('')]).toEqual([
      [null, '1', '1', '1'],
      'abcdx',
    ])
  })
})

it('scans a sorted map across chunks that split and empty', () => {
  const map = new SortedMap()
  const keys = Array.from({ length: 1_500 }, (_, index) => String(1_000 + index))
  const scan = (from, to, limit, reverse = false) =>
    map.scan({ from, to, reverse }, limit).map(([key]) => key)
  expect(scan('0', '9', 1)).toEqual([])
  for (const key of [...keys.toReversed(), keys[0]]) map.set(key, 0)
  for (const key of [...keys.slice(300, 1_200), 'absent', '1100x']) map.delete(key)
  const left = [...keys.slice(0, 300), ...keys.slice(1_200)]
  expect([map.size, scan('0', '9', 1_000), scan('0', '9', 1_000, true)]).toEqual([
    600,
    left,
    left.toReversed(),
  ])
  expect([scan('1298', '2201', 9), scan('1298', '2201', 2, true)]).toEqual([
    ['1298', '1299', '2200'],
    ['2200', '1299'],
  ])
})

it('yields the due entries of a queue by time and id, and remembers the earliest that stays', () => {
  const queue = new TimeQueue(new BufferedStore(new MemoryBackend()))
  for (const [timeMs, id] of [
    [5, 'b'],
    [9, 'c'],
    [5, 'a'],
    [3, 'z'],
    [12, 'd'],
  ])
    queue.put(timeMs, id, '')
  const take = (dueMs, kept = '') =>
    Array.from(
      queue.due((timeMs) => timeMs <= dueMs),
      ({ timeMs, id }) => {
        if (id !== kept) queue.put(timeMs, id, null)
        return id
      },
    ).join('')
  expect([take(5, 'b'), queue.hasDue(4), queue.hasDue(5)]).toEqual(['zab', false, true])
  expect([take(5), queue.hasDue(8), queue.hasDue(9)]).toEqual(['b', false, true])
  queue.put(2, 'absent', null)
  expect(queue.hasDue(8)).toBe(false)
  queue.put(1, 'e', '')
  expect([queue.hasDue(1), take(99), queue.hasDue(1e15)]).toEqual([true, 'ecd', false])
})

describe('the stored format', () => {
  const readable = (bytes) =>
    bytes.replace(/[^ -~]/g, (byte) => `<${byte.charCodeAt(0).toString(16)}>`).replaceAll('<0>', '.')

  it('of values and keys stays the same', () => {
    const values = [
      'é',
      '\ud800',
      1.5,
      -0,
      true,
      null,
      { b: [1], a: undefined },
      { a: '$1', b: 2n },
      Buffer.from([1]),
      new Date(1),
      new Map([[1, 2]]),
      new Set([1]),
      Decimal.from('1.10'),
      new Timestamp(1n),
      Object.create(null),
    ]
    const keys = [0, -0, -1, Number.NaN, 1n, 2n ** 63n, true, Buffer.from([1]), { b: 1, a: [undefined] }]
    expect(values.map((value) => readable(defaultValueCodec.encode(value)))).toMatchInlineSnapshot(`
      [
        "<c3><a9>",
        "<ff>j"\\ud800"",
        "<ff>j1.5",
        "<ff>t{"$":["number","-0"]}",
        "<ff>jtrue",
        "<ff>jnull",
        "<ff>j{"b":[1]}",
        "<ff>t{"a":"$$1","b":"$2"}",
        "<ff>b<1>",
        "<ff>t{"$":["date",1]}",
        "<ff>t{"$":["map",[[1,2]]]}",
        "<ff>t{"$":["set",[1]]}",
        "<ff>t{"$":["decimal",["110",2]]}",
        "<ff>t{"$":["timestamp","1"]}",
        "<ff>j{}",
      ]
    `)
    expect(keys.map((key) => readable(defaultKeyCodec.encode(key)))).toMatchInlineSnapshot(`
      [
        "<ff>n<80>.......",
        "<ff>n<80>.......",
        "<ff>n@<f><ff><ff><ff><ff><ff><ff>",
        "<ff>t{"$":["number","NaN"]}",
        "<ff>i<80>......<1>",
        "<ff>t"$9223372036854775808"",
        "<ff>jtrue",
        "<ff>b<1>",
        "<ff>t{"a":[null],"b":1}",
      ]
    `)
  })

  it('of each store stays the same', () => {
    const written = (definition, ...args) => {
      const { store, bytes } = open(definition)
      store.put(...args)
      return [definition.layout, ...bytes.pendingWrites().map((write) => write.map(readable).join(' = '))]
    }
    expect([
      written(stores.keyValue('s', { key: serializers.int32, value: serializers.string }), 1, 'v', 2),
      written(stores.keyValue('s', { ttlMs: 1_000_001 }), 'k', 'v', 2),
      written(stores.window('s', { sizeMs: 5, retentionMs: 5, keepsDuplicates: true }), 'k', 1, 'v', 2),
      written(stores.session('s', { retentionMs: 5 }), { key: 'k\0', startMs: 1, endMs: 2 }, 'v'),
      written(stores.versioned('s', { historyMs: 5 }), 'k', 'v', 2),
    ]).toMatchInlineSnapshot(`
      [
        [
          "key-value, own key serializer, own value serializer",
          "d...<1> = ......<2>v",
        ],
        [
          "key-value with TTL",
          "dk = ......<2>v",
          "i.......k = ",
          "msegment = ....<7><a1>"",
          "mclock = ......<3>",
        ],
        [
          "window of 5 ms, with duplicates",
          "d.......k........<1>....... = ......<2>v",
          "msegment = .....<ea>a",
          "mclock = ......<2>",
          "msequence = ......<1>",
        ],
        [
          "session",
          "d.......k.<1>........<2>......<1> = v",
          "msegment = .....<ea>a",
          "mclock = ......<3>",
        ],
        [
          "versioned",
          "dk........<2> = +v",
          "i.......k.. = ",
          "msegment = .....<ea>a",
          "mclock = ......<3>",
        ],
      ]
    `)
  })

  it('nests 200 levels, and refuses what it cannot read or write', () => {
    const nested = (levels, leaf) => Array.from({ length: levels }).reduce((inner) => [inner], leaf)
    expect(defaultValueCodec.encode(nested(201, 1)).slice(0, 3)).toBe('\xffj[')
    expect(defaultValueCodec.decode(defaultValueCodec.encode(nested(201, 1n)))).toEqual(nested(201, 1n))
    expect(() => defaultValueCodec.encode(nested(202, 1))).toThrow('more than 200 levels deep')
    expect(() => defaultValueCodec.encode([Number])).toThrow('cannot store a function')
    expect(() => defaultValueCodec.encode([Symbol.iterator])).toThrow('cannot store a symbol')
    expect(() => defaultValueCodec.decode('\xff?')).toThrow('not in the default format')
    expect(() => defaultValueCodec.decode('\xfft{"$":["toString",1]}')).toThrow('unknown tag "toString"')
  })
})
