/** Boundaries of the operators, what they drop and count, and where they repartition. */
import { describe, expect, it } from 'vitest'
import { serializers, stores, TestDriver, windowedSerializer, windows } from '../../src/streams/index.ts'
import { a, b, byWindow, counted, driverOf, numbered, pair, tumbling } from './driver.ts'
import { out, topic, topologyOf } from './support.ts'

describe('a window', () => {
  it('of a session takes a record until stream time has passed its end, its gap and its grace', () => {
    const { pipe, dropped } = driverOf((builder) =>
      byWindow(counted(builder, windows.session({ gapMs: 10, graceMs: 5 }))),
    )
    expect(pipe('a other 1 115', 'a k 1 100', 'a j 1 99').slice(1)).toEqual(['k[100,100]=1@100', ''])
    expect(dropped.late).toBe(1)
  })

  it('that slides includes its end, and each that a record misses counts as late', () => {
    const { pipe, dropped } = driverOf((builder) =>
      byWindow(counted(builder, windows.sliding({ sizeMs: 10, graceMs: 0 }))),
    )
    expect(pipe('a k 1 100', 'a k 1 110', 'a j 1 100', 'a j 1 99', 'a j null 200', 'a j 1 110')).toEqual([
      'k[90,100]=1@100',
      'k[101,111]=1@110 k[100,110]=2@110',
      '',
      '',
      '',
      'j[100,110]=1@110',
    ])
    expect(dropped).toEqual({ late: 2, 'null-key': 0, 'null-value': 1, duplicate: 0 })
  })

  it.each([
    ['tumbling', tumbling],
    ['sliding', windows.sliding({ sizeMs: 10, graceMs: 0 })],
    ['session', windows.session({ gapMs: 10, graceMs: 0 })],
  ])('(%s) can be joined, and its updates have the old value', (_name, chosen) => {
    const joined = driverOf((builder) =>
      counted(builder, chosen)
        .join(counted(builder, chosen, b), pair)
        .toStream()
        .selectKey(({ key }) => key),
    )
    expect(joined.pipe('a k 1 20', 'a k 1 20', 'b k 1 20', 'b j 1 20')).toEqual(['', '', 'k=21@20', ''])
    const regrouped = driverOf((builder) =>
      counted(builder, chosen)
        .groupBy((_window, count) => [`n${count}`, 1])
        .count()
        .toStream(),
    )
    expect(regrouped.pipe('a k 1 20', 'a k 1 20')).toEqual(['n1=1@20', 'n1=0@20 n2=1@20'])
  })

  it('of merged sessions has the old value of each', () => {
    const { pipe } = driverOf((builder) =>
      counted(builder, windows.session({ gapMs: 10, graceMs: 50 }))
        .groupBy(() => ['sessions', 1])
        .count()
        .toStream(),
    )
    expect(
      pipe('a k 1 0', 'a k 1 20', 'a k 1 10').map((line) => line.replace(/sessions=|@\d+/g, '')),
    ).toEqual(['1', '2', '1 0 1'])
  })

  it('keeps its aggregate in a reduce with a null value', () => {
    const { pipe } = driverOf((builder) =>
      byWindow(builder.stream(a).groupByKey().windowedBy(tumbling).reduce(pair)),
    )
    expect(pipe('a k x 1', 'a k null 2', 'a k y 3')).toEqual(['k[0,10]=x@1', 'k[0,10]=x@2', 'k[0,10]=xy@3'])
  })

  it('is retained until it closes by default, and serialized with its start', () => {
    const options = { sizeMs: 10, advanceMs: 10, gapMs: 7, graceMs: 1 }
    expect(['hopping', 'sliding', 'session'].map((kind) => windows[kind](options).retentionMs)).toEqual([
      11, 21, 8,
    ])
    const serializer = windowedSerializer(serializers.string, tumbling)
    const bytes = serializer.serialize({ key: '', startMs: 20, endMs: 30 })
    expect([bytes.toString('hex'), serializer.deserialize(bytes)]).toEqual([
      '0000000000000014',
      { key: '', startMs: 20, endMs: 30 },
    ])
    expect(() => serializer.deserialize(bytes.subarray(1))).toThrow('at least 8 bytes, but this has 7')
  })
})

describe('a join of streams', () => {
  const joining = (method, window) =>
    driverOf((builder) => builder.stream(a)[method](builder.stream(b), pair, window))

  it('has the same asymmetric window whichever side arrives first', () => {
    const window = { beforeMs: 1, afterMs: 5, graceMs: 100 }
    const matches = (offsetMs, isLeftFirst) => {
      const records = ['a k l 10', `b k r ${10 + offsetMs}`]
      return joining('join', window).pipe(...(isLeftFirst ? records : records.toReversed()))[1] !== ''
    }
    for (const isLeftFirst of [true, false])
      expect([-2, -1, 5, 6].map((offsetMs) => matches(offsetMs, isLeftFirst))).toEqual([
        false,
        true,
        true,
        false,
      ])
  })

  it('emits unmatched records when their own side closes, also without input', () => {
    const { driver, pipe, read } = joining('outerJoin', { beforeMs: 2, afterMs: 5, graceMs: 1 })
    pipe('a k x 10', 'a k y 10', 'b j z 10')
    const emitted = [3, 1, 2, 1].map((ms) => driver.advanceStreamTime(ms) ?? read())
    expect(emitted).toEqual(['', 'j=nullz@10', '', 'k=xnull@10 k=ynull@10'])
  })

  it('counts a record whose partners may have expired', () => {
    const { pipe, dropped } = joining('join', { withinMs: 2, graceMs: 1 })
    pipe('b k x 10', 'b j x 17', 'a k y 14')
    expect(dropped.late).toBe(0)
    expect([pipe('a k y 12'), dropped.late]).toEqual([[''], 1])
  })

  it('counts records that it cannot store', () => {
    const { pipe, dropped } = joining('join', { withinMs: 1, graceMs: 0 })
    pipe('a k x 10', 'a k x 9', 'a k x 8', 'a null x 10', 'b k null 10')
    expect(dropped).toMatchObject({ late: 1, 'null-key': 1, 'null-value': 1 })
  })
})

describe('a table', () => {
  const keyFrom = (value) => (value === '-' ? null : value)
  it.each([
    ['of a topic', (builder) => builder.table(a).toStream(), ['a null x'], { 'null-key': 1 }],
    [
      'with versions',
      (builder) => builder.table(a, { historyMs: 5 }).toStream(),
      ['a k x 10', 'a k x 5', 'a k x 4'],
      { late: 1 },
    ],
    [
      'of an aggregate',
      (builder) =>
        builder
          .stream(a)
          .selectKey((_key, value) => keyFrom(value))
          .groupByKey()
          .count()
          .toStream(),
      ['a k -', 'a k x'],
      { 'null-key': 1 },
    ],
    [
      'joined by a stream',
      (builder) => builder.stream(a).join(builder.table(b), pair),
      ['a null x', 'a k null', 'a k null'],
      { 'null-key': 1, 'null-value': 2 },
    ],
    [
      'joined on a foreign key',
      (builder) => builder.table(a).joinOnForeignKey(builder.table(b), keyFrom, pair).toStream(),
      ['a k -', 'a j null', 'a j null'],
      { 'null-key': 1 },
    ],
  ])('%s counts what it drops', (_name, build, records, expected) => {
    const { pipe, dropped } = driverOf(build)
    pipe(...records)
    expect(dropped).toEqual({ late: 0, 'null-key': 0, 'null-value': 0, duplicate: 0, ...expected })
  })

  it('deletes a row without a foreign key from a left join, but not a row that never existed', () => {
    const { pipe } = driverOf((builder) =>
      builder.table(a).leftJoinOnForeignKey(builder.table(b), keyFrom, pair).toStream(),
    )
    expect(pipe('a k null', 'a k -', 'a k null')).toEqual(['', 'k=-null@0', 'k=null@0'])
  })

  it('shows a join the row that suppress has emitted, and not the one that it holds', () => {
    const { pipe } = driverOf((builder) =>
      builder.stream(b).leftJoin(builder.table(a).suppress({ forMs: 10 }), pair),
    )
    expect(
      pipe('a k 1 0', 'b k x 0', 'a j 1 10', 'b k x 10', 'a k 2 11', 'b k x 11').filter(Boolean),
    ).toEqual(['k=xnull@0', 'k=x1@10', 'k=x1@11'])
  })

  it('keeps the headers and the timestamp of the last update that suppress has held', () => {
    const { driver } = driverOf((builder) =>
      builder
        .table(a)
        .filterNot((_key, value) => value < 0)
        .suppress({ forMs: 5 })
        .toStream(),
    )
    driver.pipe(
      a,
      { key: 'k', value: 1, timestampMs: 0 },
      { key: 'k', value: 2, timestampMs: 1, headers: { id: 'x' } },
    )
    driver.advanceStreamTime(4)
    expect(driver.read(out)).toEqual([
      { key: 'k', value: 2, timestampMs: 1, headers: [{ key: 'id', value: Buffer.from('x') }] },
    ])
  })

  it('has a store only if it is named, expires, has versions or is read', () => {
    const storesOf = (build) =>
      [...topologyOf(build).graph.stores.keys()].filter((name) =>
        topologyOf(build).describe().includes(`store ${name}:`),
      )
    expect(storesOf((builder) => builder.table(a).mapValues(String).filter(Boolean).toStream())).toEqual([])
    expect(
      [{ name: 'n' }, { ttlMs: 1 }, { historyMs: 1 }].map((options) =>
        storesOf((builder) => builder.table(a, options)),
      ),
    ).toEqual([['n'], ['a-table-store'], ['a-table-store']])
    expect(storesOf((builder) => builder.stream(b).join(builder.table(a), pair))).toEqual(['a-table-store'])
  })

  it('that is global ignores records without a key, and deletes with null', () => {
    const { driver, pipe } = driverOf((builder) =>
      builder.stream(a).leftJoinGlobal(builder.globalTable(b, { name: 'g' }), (key) => key, pair),
    )
    expect(pipe('b null y', 'b k y', 'a k x', 'b k null', 'a k x').filter(Boolean)).toEqual([
      'k=xy@0',
      'k=xnull@0',
    ])
    expect([...driver.store('g').range()]).toEqual([])
    expect(() => driver.pipe({ ...b, value: serializers.string }, { value: '{' })).toThrow(SyntaxError)
  })
})

describe('a stream', () => {
  it('passes only complete records through nonNull, and shows each to peek and forEach', () => {
    const seen = []
    const { pipe } = driverOf((builder) => {
      builder.stream(a).forEach((key) => void seen.push(`each ${key}`))
      return builder
        .stream(a)
        .nonNull()
        .peek((key, value) => seen.push(`peek ${key}${value}`))
    })
    expect(pipe('a null x', 'a j null', 'a k x')).toEqual(['', '', 'k=x@0'])
    expect(seen).toEqual(['each null', 'each j', 'each k', 'peek kx'])
  })

  it('takes event time from its records, and topics from a function', () => {
    const driver = new TestDriver(
      topologyOf((builder) =>
        builder.stream(a, { timestamp: ({ value }) => value }).to({ ...out, topic: (key) => `to-${key}` }),
      ),
    )
    driver.pipe(a, { key: 'x', value: 7, timestampMs: 1 }, { key: 'y', value: 1, timestampMs: 1 })
    expect(
      ['to-x', 'to-y'].map((name) => driver.read(topic(name)).map(({ timestampMs }) => timestampMs)),
    ).toEqual([[7], [1]])
  })

  it.each([-1, 1, 0.5, undefined])('refuses the partition %s of one', (partition) => {
    const driver = new TestDriver(
      topologyOf((builder) => builder.stream(a).to(out, { partitioner: () => partition })),
    )
    expect(() => driver.pipe(a, { value: 1 })).toThrow(
      `the partitioner returned ${partition ?? -1}, but out has 1 partitions`,
    )
  })

  it('never deduplicates a null key or id, and remembers a late record from the stream time on', () => {
    const { pipe } = driverOf((builder) =>
      builder.stream(a).deduplicate({ id: (_key, value) => value, withinMs: 10 }),
    )
    expect(pipe('a null x', 'a null x', 'a k null', 'a k null').filter(Boolean).length).toBe(4)
    expect(pipe('a j x 100', 'a k x 50', 'a k x 110', 'a k x 111').slice(1)).toEqual([
      'k=x@50',
      '',
      'k=x@111',
    ])
  })
})

describe('repartitioning', () => {
  const rekeyed = (builder) => builder.stream(a).selectKey(String)
  const processor = () => ({ process() {} })
  const store = { stores: [stores.keyValue('s')] }
  const byDefault = (builder) => rekeyed(builder).repartition({ name: 'default' })

  it.each([
    [
      'not while the key stays',
      (builder) => builder.stream(a).mapValues(String).processValues(processor).groupByKey().count(),
      '',
    ],
    [
      'after a processor that may change the key',
      (builder) => builder.stream(a).process(processor).groupByKey().count(),
      'a-by-key',
    ],
    ['not before a processor without stores', (builder) => rekeyed(builder).process(processor), ''],
    ['before a processor with stores', (builder) => rekeyed(builder).process(processor, store), 'a-by-key'],
    [
      'when a count of partitions is given',
      (builder) => builder.stream(a).groupByKey({ partitions: 2, name: 'two' }).count(),
      'two',
    ],
    [
      'not after a merge of aligned streams',
      (builder) => builder.stream(a).merge(builder.stream(b)).toTable(),
      '',
    ],
    [
      'after a merge with a changed key',
      (builder) => builder.stream(b).merge(rekeyed(builder)).toTable(),
      'b-by-key',
    ],
    [
      'after a merge of other key formats',
      (builder) => builder.stream(numbered).merge(byDefault(builder)).toTable(),
      'default numbered-by-key',
    ],
    [
      'not between the default format and strings',
      (builder) => byDefault(builder).join(builder.table(b), pair),
      'default',
    ],
    [
      'between the default format and integers',
      (builder) => byDefault(builder).join(builder.table(numbered), pair),
      'default a-by-key',
    ],
    [
      "towards the user's format",
      (builder) => byDefault(builder).join(builder.stream(numbered), pair, { withinMs: 1, name: 'j' }),
      'default j-left',
    ],
    ['after windows', (builder) => counted(builder).toStream().toTable(), 'a-by-key'],
    [
      'with numbered names if they repeat',
      (builder) => [1, 2].map(() => rekeyed(builder).toTable()),
      'a-by-key a-by-key-2',
    ],
  ])('happens %s', (_title, build, expected) => {
    const internal = [...topologyOf(build).graph.sources.keys()].filter((name) => name.startsWith('~'))
    expect(internal.join(' ').replace(/~|-repartition/g, '')).toBe(expected)
  })

  it("serializes keys as for the table's topic", () => {
    const topics = new Set()
    const key = {
      serialize: (text, context) => topics.add(context.topic) && Buffer.from(text),
      deserialize: (bytes, context) => topics.add(context.topic) && String(bytes),
    }
    driverOf((builder) => rekeyed(builder).join(builder.table({ ...b, key }), pair)).pipe('a k x')
    expect([...topics]).toEqual(['b'])
  })

  it('keeps records without a key for a processor, and through two topics for a left join', () => {
    const forwarding = (context) => ({ process: (record) => context.forward(record) })
    const withoutKey = (builder) => builder.stream(a).selectKey(() => null)
    expect(driverOf((builder) => withoutKey(builder).process(forwarding, store)).pipe('a k x')).toEqual([
      'null=x@0',
    ])
    expect(
      driverOf((builder) =>
        withoutKey(builder).repartition().repartition().leftJoin(builder.table(b), pair),
      ).pipe('a k x'),
    ).toEqual(['null=xnull@0'])
    const { pipe, dropped } = driverOf((builder) => withoutKey(builder).repartition())
    expect([pipe('a k x'), dropped['null-key']]).toEqual([[''], 1])
  })
})
