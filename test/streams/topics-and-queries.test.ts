/** Internal topics, resets and queries, in virtual time. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { defaultKeyCodec } from '../../src/streams/encoding/codec.ts'
import { StoreUnavailableError, Streams, stores, windows } from '../../src/streams/index.ts'
import { startQueryServer } from '../../src/streams/node/query-server.ts'
import { executeQuery } from '../../src/streams/queries/raw-query.ts'
import { StoreQuery } from '../../src/streams/queries/store-query.ts'
import { MemoryBackend } from '../../src/streams/state/backend.ts'
import { planPartitions } from '../../src/streams/topics/partition-plan.ts'
import { executeReset, planReset } from '../../src/streams/topics/reset.ts'
import { clicks, counting, KEYS, names, out, simulated, topic, topologyOf } from './support.ts'

const pair = (x, y) => `${x}${y}`

describe('internal topics', () => {
  const regrouping = (options = {}) =>
    topologyOf((builder) =>
      builder
        .stream(clicks)
        .groupBy((key) => key, { name: 'r', ...options })
        .count({ name: 'counts' })
        .toStream()
        .to(topic('created')),
    )

  it('get their configs, and the application is reset in an order that can be repeated', async () => {
    const { world, client, start, until, offsets } = await simulated()
    const topics = async () =>
      (await world.settled(client.admin.listTopics())).filter((name) => /^(app|created)/.test(name)).sort()
    await expect(world.settled(planReset(client, 'app'))).rejects.toThrow('There is no application app')
    for (let run = 0; run < 2; run++) {
      const instance = start(regrouping(), {
        topicConfigs: { 'cleanup.policy': 'delete', 'max.message.bytes': 77_777 },
      })
      await until(() => instance.streams.state === 'running')
      await instance.close()
    }
    const created = await topics()
    expect(created).toEqual([
      'app-counts-changelog',
      'app-dropped-records',
      'app-r-repartition',
      'app-topology',
      'created',
    ])
    const layouts = []
    for (const name of created) {
      const [{ configs }] = await world.settled(client.admin.describeConfigs([{ type: 'topic', name }]))
      const valueFor = (key) => configs[key].value
      layouts.push([
        (await offsets(name)).length,
        valueFor('cleanup.policy'),
        valueFor('retention.ms') === '-1',
        valueFor('max.message.bytes') === '77777',
      ])
    }
    expect(layouts).toEqual([
      [4, 'compact', false, true],
      [1, 'delete', true, true],
      [4, 'delete', true, true],
      [1, 'compact', false, true],
      [1, 'delete', false, false],
    ])
    // The first start writes it before and after creating the topics and after its first commit, and the second not at all.
    expect(await offsets('app-topology')).toEqual([3])

    const reset = () =>
      world.settled(planReset(client, 'app').then((plan) => executeReset(client, 'app', plan)))
    world.fail('DeleteGroups', { code: 'NON_EMPTY_GROUP', times: 1 })
    await expect(reset()).rejects.toMatchObject({ code: 'NON_EMPTY_GROUP' })
    expect(await topics()).toEqual(created)
    world.fail('DeleteTopics', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'app-r-repartition', times: 1 })
    await expect(reset()).rejects.toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
    expect(await world.settled(planReset(client, 'app'))).toEqual({
      topics: ['app-r-repartition', 'app-topology'],
      hasGroup: false,
    })
    await reset()
    expect(await topics()).toEqual(['created'])
  })

  it('are not created or deleted if a check fails', async () => {
    const { world, client, start, send, until } = await simulated()
    const first = start(counting())
    await until(() => first.streams.state === 'running')
    await first.close()
    const mismatched = topologyOf((builder) => builder.stream(clicks).join(builder.table(names), pair))
    expect((await start(mismatched, { discardState: ['counts'] }).ended()).message).toContain(
      'need equal partition counts',
    )
    expect(
      (await world.settled(client.admin.listTopics())).filter((name) => name.startsWith('app')).sort(),
    ).toEqual(['app-counts-changelog', 'app-dropped-records', 'app-topology'])
    await send('app-topology', { key: 'manifest', value: '{"version":2}' })
    expect((await start(counting()).ended()).message).toBe(
      'The state of app has format version 2, and this release reads 1',
    )
    await send('app-topology', { key: 'manifest', value: null })
    expect((await start(counting()).ended()).message).toBe('Cannot read the last record of app-topology')
  })

  it('may be missing as an input if the topology writes them itself', async () => {
    const { start, send, received, until } = await simulated()
    await send(clicks, { key: 'a', value: 1 })
    start(
      topologyOf(
        (builder) => builder.stream(clicks).to(topic('between')) ?? builder.stream(topic('between')).to(out),
      ),
    )
    await until(() => received.length > 0)
    expect(received).toEqual(['a=1'])
  })

  const merged = (builder) => builder.stream(clicks).merge(builder.stream(names))
  const table = (builder) => builder.table(names)
  it.each([
    [
      'as many as the largest topic upstream',
      (builder) => merged(builder).repartition().repartition({ name: 'r' }),
      {},
      4,
    ],
    ['as many as chosen', (builder) => merged(builder).repartition({ name: 'r', partitions: 7 }), {}, 7],
    [
      'as many as they have',
      (builder) => merged(builder).repartition({ name: 'r' }),
      { '~r-repartition': 3 },
      3,
    ],
    [
      'as many as the table that they join',
      (builder) => builder.stream(clicks).repartition({ name: 'r' }).join(table(builder), pair),
      {},
      2,
    ],
  ])('have partitions: %s', (_title, build, existing, expected) => {
    const counts = planPartitions(
      topologyOf(build),
      new Map(Object.entries({ clicks: 4, names: 2, ...existing })),
    )
    expect(counts.get('~r-repartition')).toBe(expected)
  })

  it.each([
    ['two streams', (builder) => builder.stream(clicks).join(builder.stream(names), pair, { withinMs: 1 })],
    ['two tables', (builder) => builder.table(clicks).join(table(builder), pair)],
    ['an aggregate', (builder) => merged(builder).groupByKey().count()],
    ['a table', (builder) => merged(builder).toTable()],
    ['deduplication', (builder) => merged(builder).deduplicate({ id: String, withinMs: 1 })],
    [
      'a processor with stores',
      (builder) => merged(builder).process(Object, { stores: [stores.keyValue('s')] }),
    ],
  ])('need equal inputs for %s', (_title, build) => {
    expect(() => planPartitions(topologyOf(build), new Map(Object.entries({ clicks: 4, names: 2 })))).toThrow(
      'need equal partition counts',
    )
  })

  it('follow each side of a foreign key join, and a processor without stores needs no equal inputs', () => {
    const topology = topologyOf((builder) => {
      builder.table(clicks).joinOnForeignKey(table(builder), String, pair, { name: 'j' })
      merged(builder).process(Object)
    })
    const counts = planPartitions(topology, new Map(Object.entries({ clicks: 4, names: 2 })))
    expect([counts.get('~j-requests-repartition'), counts.get('~j-responses-repartition')]).toEqual([2, 4])
  })
})

describe('a query', () => {
  const topology = () =>
    topologyOf((builder) => {
      const grouped = builder.stream(clicks).groupByKey()
      grouped.count({ name: 'counts' })
      grouped.count({ name: 'versions', historyMs: 100 })
      grouped.windowedBy(windows.tumbling({ sizeMs: 10, retentionMs: 100 })).count({ name: 'windows' })
      grouped.windowedBy(windows.session({ gapMs: 1, retentionMs: 100 })).count({ name: 'sessions' })
    })
  const keysOf = (rows) => rows.map(({ key }) => (key.key ? `${key.key}${key.startMs}` : key)).join(' ')

  it('reads each kind of store, in order and within its bounds', async () => {
    const { world, start, send } = await simulated()
    const { streams } = start(topology())
    await send(
      clicks,
      ...[5, 15].flatMap((timestampMs) => KEYS.map((key) => ({ key, value: 1, timestampMs }))),
    )
    // The default partitioner puts x elsewhere.
    await send(clicks, { key: 'x', value: 1, partition: 0, timestampMs: 25 })
    await world.advance('1s')
    const [counts, versions, timed, sessions] = ['counts', 'versions', 'windows', { name: 'sessions' }].map(
      (name) => streams.query(name),
    )

    expect([await counts.getTimestamped('a'), await counts.getTimestamped('z')]).toEqual([
      { value: 2, timestampMs: 15 },
      null,
    ])
    expect(
      await Promise.all([undefined, 0, 3, 'all'].map((partition) => counts.get('x', { partition }))),
    ).toEqual([null, 1, null, 1])
    expect(await Promise.all([4, 5, 14, undefined].map((asOfMs) => versions.get('a', { asOfMs })))).toEqual([
      null,
      1,
      1,
      2,
    ])
    expect(
      [
        await counts.range({ from: 'c', to: 'f' }),
        await counts.range({ limit: 2 }),
        await counts.range({ from: 'h', limit: 100_000 }),
      ].map(keysOf),
    ).toEqual(['c d e f', 'a b', 'h x'])
    expect(
      [
        await timed.windows({ key: 'b' }),
        await timed.windows({ key: 'b', toMs: 9 }),
        await sessions.windows({ key: 'b', fromMs: 6 }),
      ].map(keysOf),
    ).toEqual(['b0 b10', 'b0', 'b15'])
    expect(keysOf(await timed.windows({ fromMs: 10 }))).toBe('a10 b10 c10 d10 e10 f10 g10 h10 x20')
    expect(keysOf(await sessions.windows({ toMs: 14 }))).toBe('a5 b5 c5 d5 e5 f5 g5 h5')

    for (const [query, message] of [
      [() => counts.windows(), 'is queried with get or range'],
      [() => versions.range(), 'does not support this query'],
      [() => counts.get('a', { partition: 4 }), 'has 4 partitions'],
      [() => counts.range({ limit: 0 }), 'limit must be an integer of at least 1'],
      [() => counts.range({ limit: 100_001 }), 'limit must be at most 100000'],
    ])
      await expect(query()).rejects.toThrow(message)
  })

  it('waits for as long as its timeout, and then says why the store is unavailable', async () => {
    const { world, start, until } = await simulated()
    const unstarted = new Streams(topology(), { applicationId: 'app', client: world.client() })
    const startMs = world.nowMs
    await expect(world.settled(unstarted.query('counts').get('a', { timeoutMs: 1_234 }))).rejects.toThrow(
      'The instance is not started',
    )
    expect(world.nowMs - startMs).toBeOneOf([1_234, 1_235])

    const instances = [start(topology()), start(topology())]
    await until(() =>
      instances.every(
        ({ streams }) => streams.metrics().tasks.filter(({ role }) => role === 'running').length === 2,
      ),
    )
    const counts = instances[0].streams.query('counts')
    await expect(counts.range({ timeoutMs: 0 })).rejects.toThrow('is not on this instance')
    await instances[0].close()
    await expect(counts.get('a', { timeoutMs: 0 })).rejects.toThrow('The instance is stopped')
  })

  it('is refused once the session may have ended, because another instance may have changed the state', async () => {
    const { world, start, until } = await simulated()
    const { streams } = start(topology(), { sessionTimeoutMs: 6_000 })
    await until(() => streams.state === 'running')
    world.delay('Heartbeat', { ms: 20_000 })
    await world.advance(6_500)
    await expect(streams.query('counts').get('a', { timeoutMs: 0 })).rejects.toThrow(StoreUnavailableError)
  })

  it('takes at most its limit from each partition, and at most 64 MiB', () => {
    const rowsOf = (size, limit) => {
      const backend = new MemoryBackend()
      backend.write(
        ['da', 'db', 'dc'].map((key) => [key, '\0'.repeat(7 + size)]),
        {},
      )
      return executeQuery(stores.keyValue('s'), [backend, backend], { store: 's', limit }).length
    }
    expect([rowsOf(1, 2), rowsOf(2 ** 24, 2)]).toEqual([4, 4])
    expect(() => rowsOf(2 ** 24, 3)).toThrow('Lower the limit')
  })

  it('travels between instances with the same secret, and keeps the kind of its failure', async () => {
    const serve = async (secret, options = {}) => {
      const transport = await startQueryServer({ secret, ...options }, ({ store }) => {
        if (store === 'moved') throw new StoreUnavailableError('has moved')
        if (store === 'wrong') throw new Error('no such store')
        return [{ key: '\xff' }]
      })
      onTestFinished(() => transport.close())
      return transport
    }
    const owner = await serve('one')
    const peer = await serve('one', { advertisedHost: '::1' })
    const stranger = await serve('two')
    expect(peer.endpoint).toMatch(/^http:\/\/\[::1\]:\d+$/)
    expect(await peer.send(owner.endpoint, { store: 's' })).toEqual([{ key: '\xff' }])
    await expect(peer.send(owner.endpoint, { store: 'moved' })).rejects.toEqual(
      new StoreUnavailableError('has moved'),
    )
    await expect(peer.send(owner.endpoint, { store: 'wrong' })).rejects.toThrow(
      'refused the query: no such store',
    )
    await expect(stranger.send(owner.endpoint, { store: 's' })).rejects.toThrow(
      'refused the query: its secret differs',
    )
    await expect(peer.send(owner.endpoint, { store: 's'.repeat(2 ** 22) })).rejects.toThrow(
      'a query has at most 4194304 bytes',
    )
    owner.close()
    await expect(peer.send(owner.endpoint, { store: 's' })).rejects.toThrow(StoreUnavailableError)
  })
})

it('returns all rows of a query without a limit, or fails', async () => {
  const rangeOver = (length: number) => {
    const execute = async ({ limit }) =>
      Array.from({ length: Math.min(length, limit) }, () => ({
        key: defaultKeyCodec.encode('k'),
        value: '1',
        timestampMs: 0,
      }))
    const router = { clock: { monotonicMs: () => 0 }, layoutOf: () => ({ partitionCount: 1 }), execute }
    return new StoreQuery(stores.keyValue('s'), router).range()
  }
  expect(await rangeOver(1_001)).toHaveLength(1_001)
  await expect(rangeOver(100_001)).rejects.toThrow('Narrow the range, or set a limit')
})
