/** When a source's offsets are stored, given acknowledgements that the test releases. */
import { describe, expect, it } from 'vitest'
import { ClientError } from '../../../../src/client/client-error.ts'
import { RetriableError } from '../../../../src/services/connect/api/index.ts'
import { runSource } from '../../../../src/services/connect/runtime/source-runner.ts'
import { Feed, TaskBench } from './support.ts'

const FLUSH_MS = 5_000
const FILE = { file: 'a' }
const record = (n, more = {}) => ({
  topic: 't',
  value: `${n}`,
  sourcePartition: FILE,
  sourceOffset: { n },
  ...more,
})
const many = (count) => Array(count).fill({ topic: 't', value: '' })
const refusal = () => new ClientError('MESSAGE_TOO_LARGE', 'too large', false)
const valuesOf = (sends) => sends.map(({ topic, records }) => `${topic}:${records.map(({ value }) => value)}`)

async function startSource({ task = {}, ...options } = {}) {
  const bench = new TaskBench()
  const { calls, clock } = bench
  const feed = new Feed()
  const note = (call) => async () => void calls.push(call)
  const producer = {
    hasRoom: true,
    send: bench.send,
    initTransactions: note('init'),
    close: note('close producer'),
    async beginTransaction() {
      calls.push('begin')
      const sent = []
      return {
        send: (topic, records) => sent[sent.push(bench.send(topic, records)) - 1],
        commit: () => Promise.all(sent).then(note('commit')),
      }
    },
  }
  const offsetLog = {
    append: async (records) => void calls.push(`store ${records.map(({ value }) => value)}`),
  }
  const startTask = (_config, { signal }) => {
    calls.push('start')
    return {
      poll: () => feed.take(clock, signal),
      onAcknowledged: (_records, results) =>
        void calls.push(`acknowledged ${results.slice(0, 9).map((one) => one?.offset ?? '-')}`),
      onOffsetsCommitted: note('committed'),
      stop: note('stop'),
      ...task,
    }
  }
  const topics = []
  const admin = {
    describeTopics: async ([name]) => {
      if (name !== 'exists')
        throw new ClientError(
          name === 'denied' ? 'TOPIC_AUTHORIZATION_FAILED' : 'UNKNOWN_TOPIC_OR_PARTITION',
          name,
          false,
        )
      return [{ name }]
    },
    createTopics: async (created) => topics.push(...created),
  }
  const client = { admin, producer: (given) => Object.assign(producer, { options: given }) }
  await bench.start(
    runSource,
    { type: 'source', startTask },
    { ...options, client, worker: { offsetLog, configLog: { catchUp: note('catch up') } } },
  )
  const poll = (...batches) => {
    feed.push(...batches)
    return clock.settle()
  }
  return Object.assign(bench, { feed, poll, producer, offsetLog, topics, startCalls: bench.takeCalls() })
}

describe('at least once', () => {
  it('stores an offset only after its record is acknowledged', async () => {
    const source = await startSource()
    await source.poll([record(1), record(2)])
    await source.clock.pass(2 * FLUSH_MS)
    expect(source.takeCalls()).toEqual([])

    await source.acknowledge()
    await source.clock.pass(FLUSH_MS - 1)
    expect(source.takeCalls()).toEqual(['acknowledged 100,101'])
    await source.clock.pass(2 * FLUSH_MS)
    expect(source.takeCalls()).toEqual(['store {"n":2}', 'committed'])
    expect(source.counts).toEqual({ records_read_total: 2, records_written_total: 2 })
    expect(source.producer.options.transactionalId).toBeUndefined()
  })

  it('holds the offsets of a batch back until all earlier batches are acknowledged', async () => {
    const source = await startSource()
    await source.poll([record(1)], [record(2)])
    await source.acknowledge(1)
    await source.clock.pass(FLUSH_MS)
    expect(source.takeCalls()).toEqual([])
    await source.acknowledge()
    await source.clock.pass(FLUSH_MS)
    expect(source.takeCalls()).toEqual(['acknowledged 101', 'acknowledged 100', 'store {"n":2}', 'committed'])
  })

  it('stores no offset past a refused record, also if errors are tolerated', async () => {
    const source = await startSource({ properties: { 'errors.tolerance': 'all' } })
    await source.poll([record(1)], [record(2)], [record(3)])
    await source.acknowledge(2)
    await source.acknowledge(0)
    await source.refuse(refusal())
    expect(source.takeCalls()).toEqual([
      'acknowledged 101',
      'store {"n":1}',
      'committed',
      'stop',
      'close producer',
    ])
    expect(source.state).toBe('FAILED ClientError: too large')
  })

  it('stores the last offset of each partition, also of equal partitions that are not one object', async () => {
    const source = await startSource()
    const other = { sourcePartition: { file: 'b' } }
    await source.poll([
      record(1, other),
      record(2),
      record(3, { sourcePartition: { ...FILE } }),
      record(4, { sourceOffset: undefined }),
      record(5, { sourcePartition: undefined }),
    ])
    await source.acknowledge()
    await source.clock.pass(FLUSH_MS)
    expect(source.calls).toContain('store {"n":1},{"n":3}')
  })

  it('waits for outstanding acknowledgements when it stops, and stores their offsets before it stops the task', async () => {
    const source = await startSource()
    await source.poll([record(1)])
    const stopped = source.supervisor.stop()
    source.feed.push([record(2)])
    await source.clock.pass(4_999)
    expect(source.takeCalls()).toEqual([])
    await source.acknowledge()
    await stopped
    expect(source.takeCalls()).toEqual([
      'acknowledged 100',
      'store {"n":1}',
      'committed',
      'stop',
      'close producer',
    ])
    expect([source.sends, source.log.lines]).toEqual([[], []])
  })

  it('gives up on acknowledgements after the graceful timeout', async () => {
    const source = await startSource()
    await source.poll([record(1)])
    await source.stop()
    expect([source.clock.nowMs, source.calls]).toEqual([5_000, ['stop', 'close producer']])
    expect(source.log.lines).toEqual([
      expect.stringMatching(/^warn: Did not stop cleanly.*graceful.timeout.ms \(5000\)/),
    ])
  })

  it('pauses polling above 8,000 unacknowledged records', async () => {
    const source = await startSource()
    await source.poll(many(8_000), many(1), many(1))
    expect([source.sends.length, source.feed.size]).toEqual([2, 1])
    await source.acknowledge()
    expect(source.feed.size).toBe(0)
  })

  it("waits for room in the producer's buffer", async () => {
    const source = await startSource()
    const room = Promise.withResolvers()
    Object.assign(source.producer, { hasRoom: false, ready: () => room.promise })
    await source.poll([record(1)])
    expect(source.sends).toEqual([])
    room.resolve()
    await source.clock.settle()
    expect(valuesOf(source.sends)).toEqual(['t:1'])
  })

  it('sends a poll in parts by topic and size, and locates each record but the filtered ones', async () => {
    const source = await startSource({
      properties: {
        transforms: 'f',
        'transforms.f.type': 'Filter',
        'transforms.f.predicate': 'p',
        predicates: 'p',
        'predicates.p.type': 'RecordIsTombstone',
      },
    })
    const large = { key: 'k'.repeat(1024 * 1024 - 2) }
    await source.poll([
      record(1),
      record(2, { value: null }),
      record(3),
      record(4, { topic: 'u', ...large }),
      record(5, { topic: 'u' }),
      record(6, { topic: 'u' }),
    ])
    expect(valuesOf(source.sends)).toEqual(['t:1', 't:3', 'u:4,5', 'u:6'])
    for (const index of [3, 2, 1, 0]) await source.acknowledge(index)
    expect(source.calls).toEqual(['acknowledged 104,-,103,101,102,100'])
  })

  it('stores the offsets that a task derives from its results, also for an empty poll', async () => {
    const offsetsOf = (_records, results) => [
      { partition: FILE, offset: { at: results[0]?.offset ?? 'idle' } },
    ]
    const source = await startSource({ task: { offsetsOf } })
    await source.poll([record(1)])
    await source.acknowledge()
    await source.clock.pass(FLUSH_MS)
    await source.poll([])
    await source.clock.pass(FLUSH_MS)
    expect(source.calls.filter((call) => call.startsWith('store'))).toEqual([
      'store {"at":100}',
      'store {"at":"idle"}',
    ])
  })

  it('rests after an empty poll, which it does not acknowledge', async () => {
    const source = await startSource()
    await source.poll([], [record(1)])
    expect(source.sends).toEqual([])
    await source.clock.pass(5)
    expect([valuesOf(source.sends), source.calls]).toEqual([['t:1'], []])
  })

  it('reports a commit only when no acknowledged batch is left to store', async () => {
    const source = await startSource()
    const stored = Promise.withResolvers()
    source.offsetLog.append = () => stored.promise
    await source.poll([record(1)], [record(2)])
    await source.acknowledge()
    await source.clock.pass(FLUSH_MS)
    await source.acknowledge()
    stored.resolve()
    await source.clock.settle()
    expect(source.calls).not.toContain('committed')
    await source.clock.pass(FLUSH_MS)
    expect(source.calls).toContain('committed')
  })

  it('restarts if the offsets cannot be stored', async () => {
    const source = await startSource()
    source.offsetLog.append = () => Promise.reject(new ClientError('TIMED_OUT', 'late', true))
    await source.poll([record(1)])
    await source.acknowledge()
    await source.clock.pass(FLUSH_MS)
    expect(source.state).toBe('RESTARTING Restart 1 follows 1000 ms after ClientError: late')
    expect([source.counts.commit_failures_total, source.calls.includes('committed')]).toEqual([1, false])
  })
})

describe('exactly once', () => {
  const configs = { 'exactly.once.source.support': 'enabled' }

  it('fences the previous owner, and checks for newer task configs, before the task reads its offsets', async () => {
    const source = await startSource({ configs })
    expect(source.startCalls).toEqual(['init', 'catch up', 'start'])
    expect(source.producer.options.transactionalId).toBe('connect-cluster-c-3')

    source.isCurrent = false
    await source.poll([record(1)])
    await source.refuse(new ClientError('TIMED_OUT', 'late', true), 1)
    await source.acknowledge()
    await source.clock.pass(1_000)
    expect(source.calls).toEqual(['begin', 'stop', 'close producer', 'init', 'catch up'])
    expect(source.state).toMatch(/^RESTARTING Restart 2 .* has newer task configs/)
  })

  it("writes a poll's offsets in its transaction, and acknowledges it only after the commit", async () => {
    const source = await startSource({ configs })
    await source.poll([record(1), record(2)], [record(3)])
    expect(valuesOf(source.sends)).toEqual(['t:1,2', 'connect-offsets:{"n":2}'])
    expect(source.sends[1].records[0].key).toBe('["c",{"file":"a"}]')
    await source.acknowledge()
    expect(source.takeCalls()).toEqual(['begin'])
    await source.acknowledge()
    expect(source.takeCalls()).toEqual(['commit', 'acknowledged 100,101', 'committed', 'begin'])
    expect(valuesOf(source.sends)).toEqual(['t:3', 'connect-offsets:{"n":3}'])
  })

  it('adds the offsets that a task derives from its results before the commit', async () => {
    const offsetsOf = (_records, [{ offset }]) => [{ partition: FILE, offset: { at: offset } }]
    const source = await startSource({ configs, task: { offsetsOf } })
    await source.poll([record(1)])
    await source.acknowledge()
    expect([valuesOf(source.sends), source.calls]).toEqual([['connect-offsets:{"at":100}'], ['begin']])
  })

  it('keeps a transaction open for its interval, or until it has 50,000 records', async () => {
    const source = await startSource({
      configs,
      properties: { 'transaction.boundary': 'interval', 'transaction.boundary.interval.ms': 700 },
    })
    const pollAll = async (...batches) => {
      await source.poll(...batches)
      while (source.sends.length > 0) await source.acknowledge()
      return source.takeCalls().filter((call) => /^(begin|commit)$/.test(call))
    }
    expect(await pollAll(many(1), many(1))).toEqual(['begin'])
    await source.clock.pass(700)
    expect(source.sends).toEqual([])
    expect(await pollAll(many(49_999))).toEqual(['commit', 'begin'])
    expect(await pollAll(many(1))).toEqual(['commit'])
  })

  it('never commits half a batch', async () => {
    const source = await startSource({ configs })
    const room = [true, false]
    Object.defineProperty(source.producer, 'hasRoom', { get: () => room.shift() })
    source.producer.ready = () => Promise.reject(new ClientError('CLOSED', 'denied', false))
    await source.poll([record(1), record(2, { topic: 'u' })])
    await source.acknowledge()
    expect([source.calls, source.sends]).toEqual([['begin', 'stop', 'close producer'], []])
    expect(source.state).toBe('FAILED ClientError: denied')
  })
})

describe('errors', () => {
  const properties = { 'value.converter': 'ByteArrayConverter' }
  const good = (n) => record(n, { value: Buffer.from(`${n}`) })

  it('polls again after a retriable error, with a growing delay and a trace', async () => {
    const source = await startSource({ properties: { 'errors.retry.delay.max.ms': 1_000 } })
    await source.poll(...Array(3).fill(new RetriableError('no login with hunter22')), [record(1)])
    await source.clock.pass(300 + 600 + 999)
    expect(source.state).toBe('RUNNING Retrying after RetriableError: no login with [hidden]')
    expect(source.log.lines).toEqual(
      [300, 600, 1000].map((ms) => `warn: Retrying in ${ms} ms: no login with [hidden]`),
    )
    await source.clock.pass(1)
    expect([source.state, valuesOf(source.sends), source.calls]).toEqual(['RUNNING', ['t:1'], []])
  })

  it('stops at once during a back-off, without another poll', async () => {
    const source = await startSource()
    await source.poll(new RetriableError('down'), new Error('polled again'))
    await source.stop()
    expect([source.clock.nowMs, source.feed.size, source.log.lines.length]).toEqual([0, 1, 1])
  })

  it('fails on a bad record with its position, and sends none of its poll', async () => {
    const source = await startSource({ properties })
    await source.poll([good(1), record(2)])
    expect(source.state).toMatch(
      /^FAILED DataError: A record for topic t at n=2 failed in VALUE_CONVERTER \(.*ByteArrayConverter\): Expected bytes/,
    )
    expect(source.sends).toEqual([])
  })

  it.each([
    [false, [1, 4]],
    [true, [1, 2, 3, 4]],
  ])(
    'skips bad records and passes their offsets, and with errors.log.enable=%s logs %j',
    async (logsAll, logged) => {
      const source = await startSource({
        properties: { ...properties, 'errors.tolerance': 'all', 'errors.log.enable': logsAll },
      })
      await source.poll([good(1), record(2), record(3)])
      await source.acknowledge()
      await source.clock.pass(9_999)
      expect(source.calls).toEqual(['acknowledged 100,-,-', 'store {"n":3}', 'committed'])
      await source.poll([record(4)])
      await source.clock.pass(1)
      await source.poll([record(5)])
      const { lines } = source.log
      expect(lines.map((line) => Number(/Skipped so far: (\d+)$/.exec(line)[1]))).toEqual(logged)
      expect(source.counts.records_skipped_total).toBe(4)
    },
  )

  it.each([
    [0, 1, 'RESTARTING', []],
    [900, 3, 'RESTARTING', []],
    [901, 4, 'RUNNING', ['t:late']],
    [-1, 4, 'RUNNING', ['t:late']],
  ])(
    "never skips a record for a converter's outage: errors.retry.timeout=%i",
    async (timeoutMs, retries, state, sent) => {
      let attempts = 0
      const serialize = async () => (attempts++ < 4 ? Promise.reject(new RetriableError('down')) : 'late')
      const flaky = { type: 'converter', name: 'Flaky', config: { keys: {} }, create: () => ({ serialize }) }
      const source = await startSource({
        plugins: [flaky],
        properties: {
          'key.converter': 'StringConverter',
          'value.converter': 'Flaky',
          'errors.tolerance': 'all',
          'errors.retry.timeout': timeoutMs,
        },
      })
      await source.poll([record(1)])
      await source.clock.pass(2_100)
      expect([attempts - 1, valuesOf(source.sends), source.counts.records_skipped_total]).toEqual([
        retries,
        sent,
        undefined,
      ])
      expect(source.states.some((one) => one.startsWith('RESTARTING'))).toBe(state === 'RESTARTING')
    },
  )
})

it('creates each missing topic once, by the first group that includes it', async () => {
  const rules = {
    groups: 'small,rest',
    'default.partitions': 4,
    'default.replication.factor': 2,
    'default.retention.ms': 5,
    'small.include': 's.*',
    'small.exclude': 'skip',
    'small.partitions': 1,
    'small.replication.factor': -1,
    'rest.include': 's.*,a',
    'rest.partitions': -1,
    'rest.retention.ms': 6,
  }
  const source = await startSource({
    properties: Object.fromEntries(
      Object.entries(rules).map(([name, value]) => [`topic.creation.${name}`, value]),
    ),
  })
  await source.poll(['s1', 'skip', 'exists', 'other', 's1'].map((topic) => record(1, { topic })))
  expect(source.topics).toEqual([
    { name: 's1', partitions: 1, configs: { 'retention.ms': '5' } },
    { name: 'skip', replicationFactor: 2, configs: { 'retention.ms': '6' } },
    { name: 'other', partitions: 4, replicationFactor: 2, configs: { 'retention.ms': '5' } },
  ])
})

it('passes keys and headers through converters that wait', async () => {
  const slow = {
    type: 'converter',
    name: 'Slow',
    config: { keys: {} },
    create: (_config, { isKey }) => ({ serialize: async (_topic, _schema, value) => `${isKey}:${value}` }),
  }
  const source = await startSource({ plugins: [slow], properties: { 'key.converter': 'Slow' } })
  await source.poll([
    record(1, {
      key: 'k',
      partition: 2,
      timestampMs: 7,
      headers: [
        { key: 'h', value: [1n] },
        { key: 'n', value: null },
      ],
    }),
  ])
  expect(source.sends[0].records).toEqual([
    {
      topic: 't',
      partition: 2,
      timestampMs: 7,
      key: 'true:k',
      value: '1',
      headers: [
        { key: 'h', value: '[1]' },
        { key: 'n', value: null },
      ],
    },
  ])
})
