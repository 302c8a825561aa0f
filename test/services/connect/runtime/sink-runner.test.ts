/** What a sink commits and when, given a consumer that the test drives and a task that records its calls. */
import { describe, expect, it } from 'vitest'
import { ClientError } from '../../../../src/client/client-error.ts'
import { DataError, RetriableError } from '../../../../src/services/connect/api/index.ts'
import { SinkRunner } from '../../../../src/services/connect/runtime/sink-runner.ts'
import { Feed, TaskBench } from './support.ts'

const FLUSH_MS = 5_000
const at = (partition, offset) => ({ topic: 't', partition, ...(offset !== undefined && { offset }) })
const print = (places) =>
  places.map(({ partition, offset }) => (offset === undefined ? partition : `${partition}@${offset}`))

function batch(partition, start, values, more = {}) {
  const records = values.map((value, index) => ({
    ...at(partition, start + index),
    timestampMs: 7,
    key: null,
    value: Buffer.from(value),
    headers: [],
    ...more,
  }))
  return { ...at(partition), records, nextOffset: start + values.length }
}

/** The task has partitions 0 and 1. `task` replaces its methods, also later. */
async function startSink({ task = {}, properties = {}, ...options } = {}) {
  const bench = new TaskBench()
  const { calls, clock } = bench
  const feed = new Feed()
  const note = (name) => async (places) =>
    void calls.push(places ? `${name} ${print([places].flat())}` : name)
  const consumer = {
    assignment: [at(0), at(1)],
    isSessionLive: true,
    missingTopics: [],
    poll: ({ timeoutMs, signal }) => feed.take(clock, signal, timeoutMs),
    ...Object.fromEntries(['commit', 'seek', 'pause', 'resume'].map((name) => [name, note(name)])),
    close: note('close consumer'),
  }
  const own = {
    open: note('open'),
    put: (records) => records.length > 0 && note('put')(records),
    flush: note('flush'),
    close: note('close'),
    stop: note('stop'),
    ...task,
  }
  const topics = []
  const client = {
    consumer: (given) => Object.assign(consumer, given),
    producer: () => ({ send: bench.send }),
    admin: {
      describeCluster: async () => ({ brokers: [{ id: 1 }, { id: 2 }] }),
      describeTopics: () => Promise.reject(new ClientError('UNKNOWN_TOPIC_OR_PARTITION', '', false)),
      createTopics: async (created) => topics.push(...created),
    },
  }
  const startTask = (_config, context) => Object.assign(bench, { context }).task
  Object.assign(bench, { task: own, consumer, feed, topics })
  await bench.start(
    (plugin, env) => new SinkRunner(env).run(plugin),
    { type: 'sink', startTask },
    { ...options, properties: { topics: 't', ...properties }, client },
  )
  await consumer.onAssigned([])
  await consumer.onAssigned(consumer.assignment)
  expect(bench.takeCalls()).toEqual(['open 0,1'])
  const deliver = (...batches) => {
    feed.push(batches)
    return clock.settle()
  }
  return Object.assign(bench, { deliver })
}

describe('commits', () => {
  it('commits only after the task has flushed, and only what has changed', async () => {
    const sink = await startSink()
    await sink.deliver(batch(0, 0, ['a', 'b']), batch(1, 4, ['c']))
    await sink.clock.pass(FLUSH_MS - 1)
    expect(sink.takeCalls()).toEqual(['put 0@0,0@1,1@4'])

    const flushed = Promise.withResolvers()
    sink.task.flush = () => flushed.promise
    await sink.clock.pass(1)
    expect(sink.takeCalls()).toEqual([])
    flushed.resolve()
    await sink.deliver(batch(1, 5, ['d']))
    expect(sink.takeCalls()).toEqual(['commit 0@2,1@5', 'put 1@5'])
    await sink.clock.pass(2 * FLUSH_MS)
    expect(sink.takeCalls()).toEqual(['commit 1@6'])
    expect([sink.counts, sink.consumer.autoCommit]).toEqual([
      { records_read_total: 4, records_written_total: 4 },
      false,
    ])
  })

  it('commits what preCommit returns instead of flushing, but nothing that the task has not received', async () => {
    const seen = []
    const preCommit = (current, isClosing) =>
      seen.push(`${print(current)} ${isClosing}`) && [at(0, 1), at(1, 6), at(2, 0)]
    const sink = await startSink({ task: { preCommit } })
    await sink.clock.pass(FLUSH_MS)
    await sink.deliver(batch(0, 0, ['a', 'b']), batch(1, 4, ['c']))
    await sink.clock.pass(FLUSH_MS)
    await sink.stop()
    expect(sink.calls).toEqual(['put 0@0,0@1,1@4', 'commit 0@1', 'close 0,1', 'stop', 'close consumer'])
    expect(seen).toEqual(['0@2,1@5 false', '0@2,1@5 true'])
  })

  it.each(['put', 'flush'])('commits nothing more after %s has thrown', async (method) => {
    const sink = await startSink()
    await sink.deliver(batch(0, 0, ['a']))
    sink.task[method] = () => Promise.reject(new Error('disk gone'))
    await sink.clock.pass(FLUSH_MS)
    expect([sink.calls, sink.state]).toEqual([
      ['put 0@0', 'stop', 'close consumer'],
      'FAILED Error: disk gone',
    ])
  })

  it("flushes and commits when it stops, before it aborts the task's signal", async () => {
    const sink = await startSink()
    for (const name of ['flush', 'stop'])
      sink.task[name] = () => void sink.calls.push(`${name} ${sink.context.signal.aborted}`)
    await sink.deliver(batch(0, 0, ['a']))
    await sink.stop()
    expect(sink.calls).toEqual([
      'put 0@0',
      'flush false',
      'commit 0@1',
      'close 0,1',
      'stop true',
      'close consumer',
    ])
    expect(sink.log.lines).toEqual([])
  })

  it('fetches nothing while a put is pending, and abandons it after the graceful timeout', async () => {
    const sink = await startSink({ task: { put: () => new Promise(() => {}) } })
    await sink.deliver(batch(0, 0, ['a']))
    await sink.deliver(batch(0, 1, ['b']))
    let abortedMs = null
    sink.context.signal.addEventListener('abort', () => (abortedMs = sink.clock.nowMs))
    await sink.stop()
    expect([sink.feed.size, abortedMs, sink.calls]).toEqual([1, 5_000, ['stop', 'close consumer']])
  })

  it('gives an idle task an empty batch every 500 ms', async () => {
    const times = []
    const sink = await startSink()
    sink.task.put = (records) => times.push([sink.clock.nowMs, records])
    await sink.clock.pass(1_200)
    expect(times).toEqual([
      [500, []],
      [1_000, []],
    ])
  })

  it('commits at once on request, and lets a seek during put prevail', async () => {
    const sink = await startSink()
    sink.task.put = () => {
      sink.context.seek(at(0, 1))
      sink.context.pause([at(1)])
      sink.context.resume([at(1)])
      sink.context.requestCommit()
    }
    await sink.deliver(batch(0, 0, ['a', 'b', 'c']))
    expect(sink.calls).toEqual(['seek 0@1', 'pause 1', 'resume 1', 'flush', 'commit 0@1'])
  })

  it.each([
    [new ClientError('REBALANCE_IN_PROGRESS', 'no', false), ['commit 0@1'], 'RUNNING'],
    [new ClientError('TIMED_OUT', 'no', true), ['commit 0@1'], 'RUNNING'],
    [new ClientError('GROUP_AUTHORIZATION_FAILED', 'no', false), ['commit 0@1'], 'FAILED ClientError: no'],
  ])('repeats a commit that failed with $code', async (error, commits, state) => {
    const sink = await startSink()
    const { commit } = sink.consumer
    sink.consumer.commit = () => {
      sink.consumer.commit = commit
      return Promise.reject(error)
    }
    await sink.deliver(batch(0, 0, ['a']))
    await sink.clock.pass(2 * FLUSH_MS)
    expect(sink.calls.filter((call) => call.startsWith('commit'))).toEqual(commits)
    expect([sink.state, sink.counts.commit_failures_total]).toEqual([state, 1])
  })

  it('delivers the same batch again after a retriable error', async () => {
    const sink = await startSink()
    const { put } = sink.task
    sink.task.put = async (records) => {
      sink.task.put = put
      await put(records)
      throw new RetriableError('busy')
    }
    await sink.deliver(batch(0, 0, ['a']))
    await sink.clock.pass(300)
    expect([sink.calls, sink.states]).toEqual([
      ['put 0@0', 'put 0@0'],
      ['RUNNING', 'RUNNING Retrying after RetriableError: busy', 'RUNNING'],
    ])
  })
})

describe('rebalances', () => {
  it('commits a revoked partition before it closes it, and a lost one not at all', async () => {
    const sink = await startSink()
    await sink.deliver(batch(0, 0, ['a']), batch(1, 0, ['b']))
    await sink.consumer.onRevoked([at(0), at(7)])
    await sink.consumer.onLost([at(1)])
    await sink.consumer.onRevoked([at(0)])
    await sink.clock.pass(FLUSH_MS)
    expect(sink.takeCalls()).toEqual(['put 0@0,1@0', 'flush', 'commit 0@1', 'close 0', 'close 1'])

    // Another member may have moved the offsets meanwhile, so nothing of the first ownership is remembered.
    await sink.consumer.onAssigned([at(0), at(1)])
    await sink.deliver(batch(0, 0, ['a']))
    await sink.clock.pass(FLUSH_MS)
    expect(sink.takeCalls()).toEqual(['open 0,1', 'put 0@0', 'flush', 'commit 0@1'])
  })

  it('ignores calls about a partition that is lost, until the task has learnt of that', async () => {
    const sink = await startSink()
    sink.consumer.assignment = [at(1)]
    sink.context.seek(at(0, 5))
    sink.context.pause([at(0), at(1)])
    sink.context.resume([at(0), at(1)])
    expect(sink.takeCalls()).toEqual(['pause 1', 'resume 1'])
  })

  it('reports no offset as processed beyond a dead letter that is refused later', async () => {
    const sink = await startSink({
      properties: { 'errors.tolerance': 'all', 'errors.deadletterqueue.topic.name': 'dead' },
    })
    let processed = null
    sink.task.put = async (records) => {
      sink.context.handleFailure(records[1], new DataError('bad'))
      processed = await sink.context.processed()
    }
    await sink.deliver({ ...batch(0, 0, ['a', 'b', 'c']), topicId: 'id', leaderEpoch: 4 })
    sink.sends[0].reject(new Error('refused'))
    await sink.clock.settle()
    expect(processed).toEqual([{ ...at(0, 1), topicId: 'id', leaderEpoch: 4 }])
  })

  it('never overlaps two calls to the task', async () => {
    const written = Promise.withResolvers()
    const sink = await startSink({ task: { put: () => written.promise } })
    await sink.deliver(batch(0, 0, ['a']))
    const revoked = sink.consumer.onRevoked([at(0)])
    await sink.clock.settle()
    expect(sink.calls).toEqual([])
    written.resolve()
    await revoked
    expect(sink.calls).toEqual(['flush', 'commit 0@1', 'close 0'])
  })

  it.each([
    [
      'the records of a partition that was lost',
      (sink) => sink.consumer.onLost([at(0)]),
      ['close 0', 'put 1@0'],
    ],
    [
      'everything if the task was stopped',
      (sink) => void sink.supervisor.stop(),
      ['close 0,1', 'stop', 'close consumer'],
    ],
  ])('drops %s during their conversion', async (_, interrupt, calls) => {
    const converted = Promise.withResolvers()
    const slow = {
      type: 'converter',
      name: 'Slow',
      config: { keys: {} },
      create: () => ({ deserialize: () => converted.promise }),
    }
    const sink = await startSink({
      plugins: [slow],
      properties: { 'key.converter': 'Slow', 'value.converter': 'Slow' },
    })
    await sink.deliver(batch(0, 0, ['a']), batch(1, 0, ['b']))
    await interrupt(sink)
    converted.resolve({ schema: null, value: 1 })
    await sink.clock.settle()
    expect(sink.calls).toEqual(calls)
  })
})

describe('bad records', () => {
  const json = { 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': false }
  const tolerant = { ...json, 'errors.tolerance': 'all', 'errors.deadletterqueue.topic.name': 'dead' }

  it('commits past a bad record only when its dead letter is written', async () => {
    const properties = { ...tolerant, 'errors.deadletterqueue.context.headers.enable': false }
    const sink = await startSink({ properties })
    const headers = [{ key: 'h', value: Buffer.from('v') }]
    await sink.deliver(batch(0, 0, ['1', '{'], { headers }))
    await sink.deliver(batch(0, 2, ['2']))
    await sink.clock.pass(FLUSH_MS)
    expect(sink.takeCalls()).toEqual(['put 0@0'])
    expect(sink.sends).toMatchObject([
      { topic: 'dead', records: [{ key: null, value: Buffer.from('{'), headers, timestampMs: 7 }] },
    ])
    await sink.acknowledge()
    expect(sink.takeCalls()).toEqual(['flush', 'commit 0@2', 'put 0@2'])
    expect(sink.counts).toMatchObject({
      records_skipped_total: 1,
      dead_letters_total: 1,
      records_written_total: 2,
    })
  })

  it('halts a partition before a record whose dead letter was refused', async () => {
    const sink = await startSink({ properties: tolerant })
    await sink.deliver(batch(0, 0, ['{']))
    await sink.refuse(new ClientError('MESSAGE_TOO_LARGE', 'too large', false))
    expect([sink.calls, sink.state]).toEqual([
      ['pause 0', 'flush', 'commit 0@0'],
      'FAILED Error: Cannot write the dead letter of the record at offset 0 of t-0: too large',
    ])
  })

  it('waits for a dead letter that the task reports while it flushes, or before its own commit', async () => {
    let received = null
    const sink = await startSink({
      properties: tolerant,
      task: { put: (records) => (received ??= records[0]) },
    })
    sink.task.flush = () => sink.context.reportError(received, new DataError('late'))
    await sink.deliver(batch(0, 0, ['1']))
    await sink.clock.pass(FLUSH_MS)
    const own = sink.context.commit([at(1, 9)])
    await sink.clock.settle()
    expect(sink.calls).toEqual([])
    await sink.acknowledge()
    expect([await own, sink.calls.sort()]).toEqual([true, ['commit 0@1', 'commit 1@9']])
  })

  it('describes the origin and the error in headers, without secrets', async () => {
    const sink = await startSink({ properties: tolerant })
    sink.task.put = ([record]) =>
      sink.context.reportError(record, new DataError(`hunter22${'x'.repeat(5_000)}`))
    await sink.deliver(batch(1, 8, ['1']))
    const headers = sink.sends[0].records[0].headers.map(({ key, value }) => [
      key.replace('__connect.errors.', ''),
      String(value),
    ])
    expect(Object.fromEntries(headers)).toEqual({
      topic: 't',
      partition: '1',
      offset: '8',
      'connector.name': 'c',
      'task.id': '3',
      stage: 'TASK_PUT',
      'class.name': 'Test',
      'exception.class.name': 'DataError',
      'exception.message': '[hidden]'.padEnd(4_000, 'x'),
      'exception.stacktrace': 'DataError: [hidden]'.padEnd(4_000, 'x'),
      'sluice.source.topic': 't',
      'sluice.source.partition': '1',
      'sluice.source.offset': '8',
      'sluice.source.timestamp': '7',
      'sluice.group': 'connect-c',
      'sluice.attempts': '1',
      'sluice.error.name': 'DataError',
      'sluice.error.message': '[hidden]'.padEnd(1_000, 'x'),
    })
  })

  it.each([
    [3, { replicationFactor: 2 }],
    [1, { replicationFactor: 1 }],
    [-1, {}],
  ])(
    'creates the dead letter topic for a replication factor of %i on two brokers',
    async (wanted, expected) => {
      const sink = await startSink({
        properties: { ...tolerant, 'errors.deadletterqueue.topic.replication.factor': wanted },
      })
      const configs = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' }
      expect(sink.topics).toEqual([{ name: 'dead', partitions: 1, configs, ...expected }])
    },
  )

  it('only skips a bad record if there is no dead letter topic', async () => {
    const sink = await startSink({ properties: { ...json, 'errors.tolerance': 'all' } })
    await sink.deliver(batch(0, 0, ['{']))
    await sink.clock.pass(FLUSH_MS)
    expect([sink.calls, sink.sends, sink.topics, sink.context.toleratesErrors]).toEqual([
      ['flush', 'commit 0@1'],
      [],
      [],
      true,
    ])
  })

  it.each([
    ['KEY_CONVERTER', { 'key.converter': 'IntegerConverter' }],
    ['HEADER_CONVERTER', { 'header.converter': 'IntegerConverter' }],
    ['TRANSFORMATION', { transforms: 'f', 'transforms.f.type': 'Flatten$Value' }],
  ])('halts in %s, and commits only the earlier records', async (stage, properties) => {
    const sink = await startSink({ properties })
    await sink.deliver({ ...batch(0, 0, []), nextOffset: 4 })
    await sink.deliver(
      batch(0, 4, ['a'], { key: Buffer.of(1), headers: [{ key: 'h', value: Buffer.of(1) }] }),
    )
    expect(sink.state).toContain(`FAILED DataError: The record at offset 4 of t-0 failed in ${stage}`)
    expect(sink.calls).toEqual(['pause 0', 'flush', 'commit 0@4'])
  })
})

it('applies transforms in order and by their predicates, and none of them changes the committed offset', async () => {
  const move = {
    type: 'transformation',
    name: 'Move',
    config: { keys: {} },
    create:
      () =>
      ({ value }) => ({ topic: 'u', partition: 9, offset: 99, value: `${value}!` }),
  }
  const received = []
  const sink = await startSink({
    plugins: [move],
    task: { put: (records) => received.push(...records) },
    properties: {
      transforms: 'drop,move',
      'transforms.drop.type': 'Filter',
      'transforms.drop.predicate': 'p',
      'transforms.drop.negate': true,
      'transforms.move.type': 'Move',
      predicates: 'p',
      'predicates.p.type': 'HasHeaderKey',
      'predicates.p.name': 'h',
    },
  })
  const headers = [{ key: 'h', value: Buffer.from('1') }]
  await sink.deliver(
    batch(0, 0, ['a'], { headers, timestampMs: -1 }),
    batch(0, 1, ['b'], { headers, timestampMs: 0 }),
    batch(1, 0, ['c']),
  )
  await sink.stop()
  expect(received).toMatchObject([
    {
      topic: 'u',
      partition: 0,
      offset: 0,
      timestampMs: undefined,
      value: 'a!',
      headers: [{ key: 'h', value: '1' }],
      original: at(0, 0),
    },
    { offset: 1, timestampMs: 0 },
  ])
  expect(sink.calls).toContain('commit 0@2,1@1')
})
