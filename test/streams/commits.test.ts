/** What an instance commits, in which order, and how it recovers: in virtual time, with injected faults. */
import { describe, expect, it } from 'vitest'
import { StateError, Streams, stores, windows } from '../../src/streams/index.ts'
import { decodeCommitMetadata, encodeCommitMetadata } from '../../src/streams/runtime/commit-metadata.ts'
import { streamsConfig } from '../../src/streams/runtime/options.ts'
import { clicks, counting, memoryDisk, names, ONE_PARTITION, out, simulated, topologyOf } from './support.ts'

const AT_LEAST_ONCE = { processingGuarantee: 'at-least-once', commitIntervalMs: 100 }
const CHANGELOG = 'app-counts-changelog'
const click = { key: 'a', value: 1 }
const copying = (step = (stream) => stream, options = {}) =>
  topologyOf((builder) => step(builder.stream(clicks, options)).to(out))
const records = (count, make) => Array.from({ length: count }, (_, index) => make(index))

/** An instance with one task, which waits for input. */
async function running(topology, options = {}, configs = {}) {
  const cluster = await simulated(ONE_PARTITION, configs)
  const disk = memoryDisk()
  const instance = cluster.start(topology, { stateDirectory: disk, ...options })
  await cluster.until(
    () => instance.streams.metrics().tasks[0]?.lag === 0 && instance.streams.state === 'running',
  )
  await cluster.world.advance(300)
  return { ...cluster, ...instance, disk, metrics: () => instance.streams.metrics() }
}

describe('a commit', () => {
  it('at least once writes outputs, then changelogs, then offsets, and then the local state', async () => {
    const { world, send, offsets, committed, disk, until } = await running(counting(), AT_LEAST_ONCE)
    const progress = async () =>
      [
        (await offsets('out'))[0],
        (await offsets(CHANGELOG))[0],
        (await committed()).offset,
        disk.backends.get('counts/0').checkpoint?.offset ?? 0,
      ].join()
    // Longer than the check of the membership, which would otherwise hold the changelog back by chance.
    world.delay('Produce', { topic: 'out', ms: 3_000 })
    world.delay('Produce', { topic: CHANGELOG, ms: 1_000 })
    world.delay('OffsetCommit', { ms: 1_000 })
    await send(clicks, click)
    const seen = new Set()
    for (let step = 0; step < 17; step++) seen.add(await world.advance(400).then(progress))
    await until(() => disk.backends.get('counts/0').checkpoint !== null)
    expect([...seen]).toEqual(['0,0,0,0', '1,0,0,0', '1,1,0,0', '1,1,1,1'])
  })

  it('at least once writes no changelog if the member has been replaced', async () => {
    const { world, send, offsets, until, streams } = await running(counting(), AT_LEAST_ONCE)
    const fault = world.fail('OffsetCommit', { code: 'UNKNOWN_MEMBER_ID' })
    await send(clicks, click)
    await until(() => fault.count > 0)
    await world.advance('1s')
    expect(await offsets(CHANGELOG)).toEqual([0])
    fault.end()
    await world.advance('3s')
    expect(await world.settled(streams.query('counts').get('a'))).toBe(1)
  })

  it('exactly once reaches the local state and queries only after the transaction', async () => {
    const { world, send, received, streams, until } = await running(counting())
    const fault = world.delay('EndTxn', { ms: 1_000, times: 1 })
    await send(clicks, click)
    await until(() => fault.count === 1)
    expect([received, await streams.query('counts').get('a')]).toEqual([[], null])
    await world.advance('2s')
    expect([received, await streams.query('counts').get('a')]).toEqual([['a=1'], 1])
  })

  it('happens once per interval, and not at all without work', async () => {
    const { world, send, metrics, received } = await running(counting(), { commitIntervalMs: 2_000 })
    await send(clicks, click, click)
    await world.advance('1s')
    expect([received, metrics()]).toMatchObject([[], { processed: 2, commits: 0 }])
    await world.advance('6s')
    expect([received, metrics().commits]).toEqual([['a=1', 'a=2'], 1])
  })

  it('is forced by a full buffer, and by closing', async () => {
    const { world, send, metrics, received, close, disk, streams } = await running(counting(), {
      commitIntervalMs: 60_000,
      cacheBytes: 2_000,
    })
    await send(clicks, ...records(100, (index) => ({ key: `k${index}`, value: 1 })))
    await world.advance('1s')
    expect([received.length, metrics().commits]).toEqual([100, 2])
    await send(clicks, click)
    await world.advance('1s')
    expect(received.length).toBe(100)
    await close()
    await world.advance('1s')
    expect([received.length, streams.state, metrics().tasks, disk.opened.size, disk.isClosed]).toEqual([
      101,
      'stopped',
      [],
      0,
      true,
    ])
  })

  it('of many keys writes each once, and stores the end of the changelog and the stream time with the offset', async () => {
    const { send, offsets, committed, close, disk, until, metrics, received, world } = await running(
      counting(),
      { ...AT_LEAST_ONCE, commitIntervalMs: 60_000 },
    )
    await send(
      clicks,
      ...records(4_600, (index) => ({ key: `k${index % 2_500}`, value: 1, timestampMs: index })),
    )
    await until(() => metrics().processed === 4_600)
    await close()
    await world.advance(200)
    const { topicId, offset } = disk.backends.get('counts/0').checkpoint
    expect([received.length, await offsets(CHANGELOG), offset]).toEqual([4_600, [2_500], 2_500])
    expect(await committed()).toMatchObject({
      offset: 4_600,
      metadata: JSON.stringify({
        streamTimeMs: 4_599,
        changelogs: { [topicId.slice(0, 8)]: 2_500 },
        time: { at: [4_599, 4_599] },
        written: '1',
      }),
    })
  })

  it.each(['exactly-once', 'at-least-once'])(
    'includes what a wall-clock punctuation alone has emitted, %s',
    async (processingGuarantee) => {
      const ticking = (context) => {
        const timer = context.schedule(
          2_000,
          'wall-clock',
          () => timer.cancel() ?? context.forward({ key: 'tick', value: 1 }),
        )
        return { process() {} }
      }
      const { world, received, metrics } = await running(
        copying((stream) => stream.process(ticking)),
        { processingGuarantee },
      )
      await world.advance('4s')
      expect([received, metrics().commits]).toEqual([['tick=1'], 2])
    },
  )

  it('waits for asynchronous calls, and a full backlog holds the input back', async () => {
    const { promise: gate, resolve } = Promise.withResolvers()
    const { world, send, received, committed, metrics } = await running(
      copying((stream) => stream.mapValuesAsync((value) => gate.then(() => value), { concurrency: 1 })),
      AT_LEAST_ONCE,
    )
    await send(clicks, ...records(20, (value) => ({ key: 'a', value })))
    await world.advance('1s')
    expect([metrics().processed, metrics().tasks[0].lag, (await committed()).offset]).toEqual([8, 20, 0])
    resolve()
    await world.advance('1s')
    expect([received, (await committed()).offset]).toEqual([records(20, (value) => `a=${value}`), 20])
  })

  it('keeps metadata within the limit of the broker, and merges that of several partitions', () => {
    const withKey = (length) =>
      encodeCommitMetadata({
        streamTimeMs: 1,
        watermarkMs: 1,
        drops: [],
        changelogs: { ['k'.repeat(length)]: 1 },
      })
    expect([withKey(4_058).length, withKey(4_059)]).toEqual([4_096, '{"streamTimeMs":1,"changelogs":{}}'])
    const texts = [
      [5, 1, 9],
      [3, 2, 8],
    ].map(([streamTimeMs, x, y]) =>
      encodeCommitMetadata({
        streamTimeMs,
        watermarkMs: 3,
        drops: [],
        changelogs: { x, y },
        written: 1n << BigInt(x * 40),
      }),
    )
    expect(decodeCommitMetadata(['', 'from a tool', ...texts])).toEqual({
      streamTimeMs: 5,
      watermarkMs: 3,
      written: 2n ** 40n + 2n ** 80n,
      drops: [],
      changelogs: { x: 2, y: 9 },
    })
  })
})

describe('after a failure', () => {
  it.each([
    ['Produce', { code: 'INVALID_TXN_STATE', topic: 'out' }],
    ['TxnOffsetCommit', { code: 'TRANSACTION_ABORTABLE' }],
    ['EndTxn', { code: 'PRODUCER_FENCED' }],
    ['EndTxn', { code: 'PRODUCER_FENCED', executed: true }],
  ])('of %s with %o, each record counts once', async (api, fault) => {
    const { world, send, received, metrics, eventsOf, until } = await running(counting())
    world.fail(api, { ...fault, times: 1 })
    await send(clicks, click)
    await until(() => metrics().retries === 1)
    await send(clicks, click)
    await world.advance('2s')
    expect([received, metrics().retries, eventsOf('retry').length]).toEqual([['a=1', 'a=2'], 1, 1])
  })

  it('the attempts back off, and a processor is closed before it is created again', async () => {
    const calls = []
    const factory = () => calls.push('create') && { process() {}, close: () => calls.push('close') }
    const { world, send, metrics } = await running(copying((stream) => stream.process(factory)))
    world.fail('EndTxn', { code: 'PRODUCER_FENCED' })
    await send(clicks, click)
    await world.advance('6s')
    expect(metrics().retries).toBeOneOf([7, 8, 9, 10])
    expect(calls.slice(0, 5)).toEqual(['create', 'close', 'create', 'close', 'create'])
  })

  it.each([
    ['Produce', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'out' }],
    ['Fetch', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'clicks' }],
  ])('of %s that no retry can mend, the instance stops and commits nothing', async (api, fault) => {
    const { world, send, ended, committed, metrics, received } = await running(counting())
    world.fail(api, fault)
    await send(clicks, click)
    expect((await ended()).message).toMatch(/authoriz/i)
    expect([(await committed()).offset, metrics().retries, received]).toEqual([0, 0, []])
  })

  it.each([
    ['OffsetFetch', { code: 'GROUP_AUTHORIZATION_FAILED' }],
    ['Fetch', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: CHANGELOG }],
  ])('of %s while a task starts, the instance stops', async (api, fault) => {
    const { world, send, close, start } = await running(counting())
    await send(clicks, click)
    await world.advance(500)
    await close()
    world.fail(api, fault)
    expect(await start(counting()).ended()).toMatchObject({ code: fault.code })
  })

  it('of a record, the open transaction is aborted, so that readers need not wait for its timeout', async () => {
    const { world, send, ended, received } = await running(counting(), { commitIntervalMs: 60_000 })
    await send(clicks, click)
    await world.advance(500)
    await send('clicks', { key: 'a', value: '{' })
    expect(await ended()).toMatchObject({ name: 'RecordError', stage: 'decode' })
    await send(out, { key: 'later', value: 1 })
    await world.advance('1s')
    expect(received).toEqual(['later=1'])
  })

  it('of a store, only that one is rebuilt, and not twice within a minute', async () => {
    const topology = topologyOf((builder) => {
      builder.stream(clicks).groupByKey().count({ name: 'healthy' })
      builder.stream(clicks).groupByKey().count({ name: 'counts' }).toStream().to(out)
    })
    const { world, send, disk, received, eventsOf, ended } = await running(topology, { cacheBytes: 0 })
    const backend = disk.backends.get('counts/0')
    const clickAndFail = () => {
      backend.get = () => {
        delete backend.get
        backend.hasFailed = true
        throw new StateError('bad block')
      }
      return send(clicks, click).then(() => world.advance('1s'))
    }
    await send(clicks, click)
    await world.advance('1s')
    await clickAndFail()
    expect(received).toEqual(['a=1', 'a=2'])
    expect(eventsOf('state-discarded')).toEqual([
      { type: 'state-discarded', store: 'counts', partition: 0, reason: 'bad block' },
    ])
    await clickAndFail()
    expect(await ended()).toBeInstanceOf(StateError)
  })

  it('to keep its membership, an instance drops its uncommitted work and repeats it', async () => {
    const { world, send, received, eventsOf, metrics, until, close } = await running(counting(), {
      commitIntervalMs: 60_000,
    })
    await send(clicks, click)
    await until(() => metrics().processed === 1)
    world.fail('Heartbeat', { code: 'UNKNOWN_MEMBER_ID', times: 1 })
    await until(() => metrics().processed === 2)
    expect(
      eventsOf('state')
        .map(({ state }) => state)
        .slice(3),
    ).toEqual(['rebalancing', 'restoring', 'running'])
    await close()
    await world.advance('1s')
    expect([received, metrics().rebalances, metrics().retries]).toEqual([['a=1'], 2, 0])
  })
})

describe('an instance', () => {
  it('commits before a rebalance, so that no record is processed twice', async () => {
    const { world, send, start, received, metrics } = await running(counting(), { commitIntervalMs: 60_000 })
    await send(clicks, click)
    await world.advance(500)
    const second = start(counting())
    await world.advance('3s')
    expect([received, metrics().processed, second.streams.metrics().processed]).toEqual([['a=1'], 1, 0])
  })

  it('stops after ten seconds even if an asynchronous call never ends', async () => {
    const { world, send, streams, committed, ended } = await running(
      copying((stream) => stream.mapValuesAsync(() => new Promise(() => {}))),
    )
    await send(clicks, click)
    await world.advance(500)
    void streams.close()
    await world.advance('9s')
    expect(streams.state).not.toBe('stopped')
    await world.advance('2s')
    expect([streams.state, await ended(), (await committed()).offset]).toEqual(['stopped', undefined, 0])
  })

  it('runs once, until its signal aborts, and then has left the group', async () => {
    const { world, client, until } = await simulated()
    const create = () =>
      new Streams(counting(), { applicationId: 'app', client: world.client(), storage: 'memory' })
    const aborted = create()
    await world.settled(aborted.run({ signal: AbortSignal.abort() }))
    expect([aborted.state, aborted.metrics().rebalances]).toEqual(['stopped', 0])
    await expect(aborted.run()).rejects.toThrow('An instance runs once')

    const stop = new AbortController()
    const streams = create()
    const ended = streams.run({ signal: stop.signal })
    await until(() => streams.state === 'running')
    stop.abort()
    await world.settled(ended)
    expect((await world.settled(client.admin.describeGroups(['app'])))[0].members).toEqual([])
  })

  it('starts at the latest offset if asked to, but only without a committed one', async () => {
    const { world, start, send, received } = await simulated(ONE_PARTITION)
    for (const value of [1, 3]) {
      await send(clicks, { key: 'a', value })
      const instance = start(copying(undefined, { offsetReset: 'latest' }))
      await world.advance('1s')
      await send(clicks, { key: 'a', value: value + 1 })
      await world.advance(500)
      await instance.close()
    }
    expect(received).toEqual(['a=2', 'a=3', 'a=4'])
  })

  it('takes the input with the lowest timestamp first, and waits for one that is still being fetched', async () => {
    const { world, start, send, received } = await simulated(ONE_PARTITION)
    await send(clicks, ...[1, 4].map((timestampMs) => ({ key: 'c', value: timestampMs, timestampMs })))
    await send(names, ...[2, 4, 5].map((timestampMs) => ({ key: 'n', value: timestampMs, timestampMs })))
    const fault = world.fail('Fetch', { code: 'NOT_LEADER_OR_FOLLOWER', topic: 'names' })
    const { streams } = start(
      topologyOf((builder) => builder.stream(clicks).merge(builder.stream(names)).to(out)),
    )
    await world.advance('2s')
    expect([received, streams.metrics().tasks]).toEqual([
      [],
      [{ id: '0_0', role: 'running', lag: 5, streamTimeMs: null, watermarkMs: null }],
    ])
    fault.end()
    await world.advance('3s')
    expect([received, streams.metrics().tasks]).toEqual([
      ['c=1', 'n=2', 'c=4', 'n=4', 'n=5'],
      [{ id: '0_0', role: 'running', lag: 0, streamTimeMs: 5, watermarkMs: 5 }],
    ])
  })

  it('runs the tasks of inputs with different counts of partitions, with the partitioner of the topology', async () => {
    const { world, start, send, offsets } = await simulated([
      { name: 'clicks', partitions: 2 },
      'names',
      'out',
      { name: 'wide', partitions: 3 },
    ])
    await send(clicks, { value: 1, partition: 1, timestampMs: 0 })
    await send(names, { value: 2, timestampMs: 0 })
    const partitioner = (_key, value, count) => count - value
    const { streams } = start(
      topologyOf((builder) =>
        builder
          .stream(clicks)
          .merge(builder.stream(names))
          .to({ ...out, name: 'wide' }, { partitioner }),
      ),
      AT_LEAST_ONCE,
    )
    await world.advance('1s')
    expect([
      await offsets('wide'),
      streams.metrics().tasks.map(({ id, streamTimeMs }) => [id, streamTimeMs]),
    ]).toEqual([
      [0, 1, 1],
      [
        ['0_0', 0],
        ['0_1', 0],
      ],
    ])
  })

  it('keeps its stream time across a restart, so that no window reopens', async () => {
    const windowed = () =>
      copying((stream) =>
        stream
          .groupByKey()
          .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0, retentionMs: 1_000 }))
          .count()
          .toStream()
          .selectKey(({ key }) => key),
      )
    const { world, send, close, start, received } = await running(windowed())
    await send(clicks, { ...click, timestampMs: 50 })
    await world.advance(500)
    await close()
    await send(clicks, { ...click, timestampMs: 5 })
    const { streams } = start(windowed())
    await world.advance('1s')
    expect([received, streams.metrics()]).toMatchObject([
      ['a=1'],
      { dropped: { late: 1 }, tasks: [{ streamTimeMs: 50 }] },
    ])
  })

  it('advances an idle stream time in steps of a second, from its first record on and until the next', async () => {
    const { world, send, metrics } = await running(
      copying((stream) => stream.process(() => ({ process() {} }), { stores: [stores.keyValue('s')] })),
      { idleTimeoutMs: 3_000 },
    )
    const secondsAfter = (ms) =>
      world.advance(ms).then(() => Math.round(metrics().tasks[0].streamTimeMs / 1_000))
    await world.advance('4s')
    expect(metrics().tasks[0].streamTimeMs).toBeNull()
    await send(clicks, { ...click, timestampMs: 0 })
    expect([await secondsAfter(2_500), await secondsAfter(1_000), await secondsAfter(1_000)]).toEqual([
      0, 3, 4,
    ])
    await send(clicks, { ...click, timestampMs: 0 })
    expect([await secondsAfter(2_500), await secondsAfter(1_000)]).toEqual([4, 7])
  })
})

describe('the options', () => {
  const configOf = (options) => streamsConfig({ applicationId: 'app', client: {}, ...options })
  const secret = 'x'.repeat(16)

  it('have the documented defaults', () => {
    expect(configOf({})).toMatchObject({
      isExactlyOnce: true,
      commitIntervalMs: 100,
      transactionTimeoutMs: 10_100,
      storage: 'rocksdb',
      stateDir: '.sluice-streams',
      cacheBytes: 2 ** 25,
      standbyReplicas: 0,
      sessionTimeoutMs: 10_000,
    })
    expect(
      configOf({ processingGuarantee: 'at-least-once', producer: { transactionTimeoutMs: 1 } })
        .commitIntervalMs,
    ).toBe(1_000)
    expect(configOf({ queries: { secret, host: '::', advertisedHost: 'me' } }).queries.host).toBe('::')
  })

  it.each([
    [{ applicationId: undefined }, 'applicationId'],
    [{ applicationId: 'a/b' }, 'applicationId must have 1 to 150'],
    [{ bootstrap: 'x' }, 'client: { bootstrap }'],
    [{ onError: { deadLetter: 1 } }, 'onError'],
    [{ producer: { transactionTimeoutMs: 100 } }, 'must exceed commitIntervalMs'],
    [{ queries: {} }, 'secret'],
    [{ queries: { secret: secret.slice(1) } }, 'at least 16 characters'],
    [{ queries: { secret: [...secret] } }, 'at least 16 characters'],
    [{ queries: { secret, host: '0.0.0.0' } }, 'needs advertisedHost'],
  ])('refuse %j', (options, message) => {
    expect(() => configOf(options)).toThrow(message)
  })
})
