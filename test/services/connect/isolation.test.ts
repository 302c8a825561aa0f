/** One table or partition fails alone, and the status, the log and the metrics say so. */
import { describe, expect, it } from 'vitest'
import { overallState } from '../../../src/admin-tools/connector-state.ts'
import { pause } from '../../../src/runtime/scheduling/waiting.ts'
import { DataError, RetriableError } from '../../../src/services/connect/api/index.ts'
import { startVirtual } from '../virtual.ts'
import { readMetric, readRecords, SINK, SOURCE, scripts, startWorker } from './virtual.ts'

const LARGE = 'x'.repeat(2_000)
const limited = (name) => ({ name, configs: { 'max.message.bytes': 1_000 } })
const TOLERANT = { 'errors.tolerance': 'all', 'errors.deadletterqueue.topic.name': 'dead' }
const headersOf = ({ headers }) =>
  Object.fromEntries(headers.map(({ key, value }) => [key.replace('__connect.errors.', ''), `${value}`]))

async function start(options, configs = {}) {
  const virtual = await startVirtual(options)
  const worker = await startWorker(virtual, { 'key.converter': 'StringConverter', ...configs })
  const client = virtual.client()
  const read = (topic) => readRecords(virtual, client, topic)
  return {
    virtual,
    worker,
    client,
    read,
    values: async (topic) => (await read(topic)).map(({ value }) => `${value}`),
    problems: async () => (await readMetric(worker, 'problems')).filter((line) => !line.endsWith(' 0')),
    [Symbol.asyncDispose]: () => virtual[Symbol.asyncDispose](),
  }
}

/** Reads up to three rows of each table per poll, into the topic of the table's name. A row is its value, or an error. */
function tableSource(tables, { isolates = true, hasEveryOffset = true } = {}) {
  return {
    async startTask({ clock, signal, readOffset }) {
      const next = {}
      for (const table of Object.keys(tables)) next[table] = (await readOffset({ table }))?.next ?? 0
      const rowsOf = (table) =>
        tables[table].slice(next[table], next[table] + 3).map((row, index, rows) => ({
          topic: table,
          ...(row instanceof Error ? { value: 'text of the row', error: row } : { value: row }),
          sourcePartition: { table },
          sourceOffset: { next: ++next[table] },
          ...(!hasEveryOffset && index < rows.length - 1 && { sourceOffset: undefined }),
        }))
      return {
        poll: () => pause(clock, 1, signal).then(() => Object.keys(next).flatMap(rowsOf)),
        // It goes on reading, which the worker must withstand.
        ...(isolates && { onHalted() {} }),
      }
    },
  }
}

describe.each([
  ['at least once', 'disabled', {}],
  ['exactly once', 'enabled', {}],
  ['exactly once, by interval', 'enabled', { 'transaction.boundary': 'interval' }],
])('a source that delivers %s', (_, support, boundary) => {
  const isExact = support === 'enabled'
  const startSource = async (tables, config = {}, script = {}) => {
    const test = await start(
      { topics: [limited('a'), 'b'] },
      { 'exactly.once.source.support': support, 'offset.flush.interval.ms': 500 },
    )
    scripts.set('c', tableSource(tables, script))
    await test.worker.create('c', { ...SOURCE, ...boundary, ...config })
    await test.virtual.pass(8_000)
    const offsets = async () =>
      Object.fromEntries(
        (await test.worker.get('/connectors/c/offsets')).offsets.map((one) => [
          one.partition.table,
          one.offset.next,
        ]),
      )
    return { ...test, offsets }
  }
  const ROWS = ['1', '2', '3', '4', '5', '6', '7']

  it('skips a refused record and a bad row if errors are tolerated, with a dead letter each', async () => {
    await using test = await startSource(
      { a: ['1', LARGE, '3', new DataError('row 4 is bad'), '5'], b: ROWS },
      TOLERANT,
    )
    expect([await test.values('a'), await test.values('b'), await test.offsets()]).toEqual([
      ['1', '3', '5'],
      ROWS,
      { a: 5, b: 7 },
    ])
    expect(
      (await test.read('dead')).map((one) => ({ ...headersOf(one), value: `${one.value}` })),
    ).toMatchObject([
      { stage: 'KAFKA_PRODUCE', topic: 'a', 'source.offset': '{"next":2}', value: LARGE },
      { stage: 'TASK_POLL', 'source.partition': '{"table":"a"}', value: 'text of the row' },
    ])
    expect(await readMetric(test.worker, 'records_skipped_total')).toEqual(['c,0 2'])
    expect(overallState(await test.worker.status('c'))).toBe('RUNNING')
  })

  it.each([
    ['a refused record', LARGE, {}, /at next=2 failed in KAFKA_PRODUCE/],
    ['a bad row', new DataError('row 2 is bad'), {}, /failed in TASK_POLL .*row 2 is bad/],
    [
      'an unknown error, although errors are tolerated',
      new Error('odd'),
      TOLERANT,
      /failed in TASK_POLL .*odd/,
    ],
  ])('halts one table before %s, and continues there after a restart', async (_, bad, config, reason) => {
    const tables = { a: ['1', bad, '3', '4', '5'], b: [...ROWS] }
    await using test = await startSource(tables, config)
    tables.b.push('8')
    await test.virtual.pass(2_000)
    const message = expect.stringMatching(reason)
    expect((await test.worker.status('c')).tasks).toMatchObject([
      { state: 'FAILED', trace: message, problems: [{ kind: 'halted', subject: 'table=a', message }] },
    ])
    expect([await test.offsets(), await test.values('b'), await test.problems()]).toEqual([
      { a: 1, b: 8 },
      tables.b,
      ['c,0,halted 1'],
    ])
    if (isExact) expect(await test.values('a')).toEqual(['1'])

    tables.a[1] = '2'
    await test.worker.call('POST /connectors/c/restart?includeTasks=true&onlyFailed=true')
    await test.virtual.pass(3_000)
    const values = await test.values('a')
    expect([isExact ? values : [...new Set(values)].sort(), await test.problems()]).toEqual([tables.a, []])
  })

  it('halts at a compacted topic if it has no keys, although errors are tolerated', async () => {
    const tables = { a: [], b: [] }
    await using test = await startSource(tables, TOLERANT)
    await test.virtual.run(
      test.client.admin.alterConfigs([{ type: 'topic', name: 'a', set: { 'cleanup.policy': 'compact' } }]),
    )
    tables.a.push('1')
    const { tasks } = await test.worker.tasksAre('c', 'FAILED')
    expect([tasks[0].trace, await test.offsets()]).toEqual([expect.stringContaining('ValueToKey'), {}])
  })

  it('warns of skipped records that have no dead letter', async () => {
    await using test = await startSource({ a: ['1', LARGE, '2', LARGE] }, { 'errors.tolerance': 'all' })
    const message = expect.stringMatching(
      /^Records skipped without a dead letter: 2. The last: A record for topic a at/,
    )
    await test.virtual.until(async () =>
      expect((await test.worker.status('c')).tasks[0].problems).toMatchObject([
        { kind: 'warning', subject: 'skipped records', message },
      ]),
    )
  })

  it('keeps a struct that a transform fails on in its dead letter', async () => {
    const cast = { transforms: 'c', 'transforms.c.type': 'Cast$Value', 'transforms.c.spec': 'n:int32' }
    await using test = await startSource({ a: [{ n: 'oops', id: 2n ** 60n }] }, { ...TOLERANT, ...cast })
    expect(await test.values('dead')).toEqual(['{"n":"oops","id":1152921504606846976}'])
  })

  it('holds back the records since the last offset, which a restart reads again', async () => {
    await using test = await startSource(
      { a: ['1', '2', '3', '4', new DataError('bad'), '6'], b: ROWS },
      {},
      { hasEveryOffset: false },
    )
    expect([await test.values('a'), await test.offsets()]).toEqual([['1', '2', '3'], { a: 3, b: 7 }])
  })

  it('halts the table whose topic it may not write, although errors are tolerated', async () => {
    const tables = { a: [], b: ROWS }
    await using test = await startSource(tables, TOLERANT)
    test.virtual.cluster.fail('Produce', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'a' })
    tables.a.push('1')
    tables.b = [...ROWS, '8']
    await test.virtual.pass(3_000)
    expect([await test.offsets(), await test.values('dead'), await test.problems()]).toEqual([
      { b: 8 },
      [],
      ['c,0,halted 1'],
    ])
  })

  it('fails, and does not restart, at a refused record if the task cannot halt a table', async () => {
    await using test = await startSource({ a: ['1', LARGE] }, {}, { isolates: false })
    await test.virtual.pass(10_000)
    expect((await test.worker.status('c')).tasks).toEqual([
      expect.objectContaining({
        state: 'FAILED',
        trace: expect.stringMatching(/^DataError: A record for topic a at next=2/),
      }),
    ])
    expect([await test.offsets(), await readMetric(test.worker, 'task_restarts_total')]).toEqual([{}, []])
  })
})

describe('a sink', () => {
  async function startSink(task, config = {}) {
    const test = await start(
      { records: { t: ['1', 'bad', '3'], u: ['1', '2'] } },
      { 'offset.flush.interval.ms': 500 },
    )
    const written = []
    const put = (context) => (records) => {
      for (const record of records) {
        const error = task.errorOf?.(record)
        if (error && context.handleFailure(record, error) === 'halted')
          return put(context)(
            records.filter(
              (one) => one.topic !== record.topic && !written.includes(`${one.topic}:${one.value}`),
            ),
          )
        if (!error) written.push(`${record.topic}:${record.value}`)
      }
    }
    scripts.set('c', { startTask: (context) => ({ put: put(context), ...task }) })
    await test.worker.create('c', { ...SINK, topics: 't,u', ...config })
    await test.virtual.pass(8_000)
    const { admin } = test.client
    const committed = async () =>
      Object.fromEntries(
        (await test.virtual.run(admin.listGroupOffsets('connect-c'))).map((one) => [one.topic, one.offset]),
      )
    const send = (topic, ...values) =>
      test.virtual.run(
        test.client.producer().send(
          topic,
          values.map((value) => ({ value })),
        ),
      )
    return { ...test, written, committed, send, admin }
  }
  const failing = (error) => ({ errorOf: ({ value }) => value === 'bad' && error })

  it.each([
    ['a bad record', failing(new DataError('no')), {}],
    ['an unknown error, although errors are tolerated', failing(new Error('no')), TOLERANT],
    [
      'a record that is not JSON',
      {},
      { 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': false },
    ],
  ])('halts one partition before %s, and advises nothing that would lose it', async (_, task, config) => {
    await using test = await startSink(task, config)
    await test.send('t', '4')
    await test.send('u', '3')
    await test.virtual.pass(2_000)
    expect([test.written.sort(), await test.committed()]).toEqual([
      ['t:1', 'u:1', 'u:2', 'u:3'],
      { t: 1, u: 3 },
    ])
    const status = await test.worker.status('c')
    expect(status.tasks).toMatchObject([{ state: 'FAILED', problems: [{ kind: 'halted', subject: 't-0' }] }])
    expect(status.tasks[0].trace).toMatch(/Error: The record at offset 1 of t-0 failed/)
    expect(status.tasks[0].trace).not.toContain('errors.tolerance')
    expect([overallState(status), await test.problems()]).toEqual(['FAILED', ['c,0,halted 1']])
  })

  it('repeats a batch after a transient error, and skips nothing', async () => {
    const errors = [new RetriableError('busy')]
    await using test = await startSink({ errorOf: ({ value }) => value === 'bad' && errors.pop() }, TOLERANT)
    expect([test.written.includes('t:bad'), await test.values('dead'), await test.committed()]).toEqual([
      true,
      [],
      { t: 3, u: 2 },
    ])
  })

  it('writes the dead letter of a record that fits only when compressed', async () => {
    await using test = await startSink(
      { errorOf: ({ value }) => value.length > 9 && new DataError('no') },
      TOLERANT,
    )
    await test.virtual.run(
      test.client.producer({ compression: 'gzip' }).send('t', { value: 'x'.repeat(2_000_000) }),
    )
    await test.virtual.pass(2_000)
    expect([(await test.values('dead'))[0].length, (await test.committed()).t]).toEqual([2_000_000, 4])
  })

  it('reports a call that does not return within 30 s, until it does', async () => {
    const call = Promise.withResolvers()
    await using test = await startSink({ put: (records) => records.length > 0 && call.promise })
    await test.virtual.pass(20_000)
    const status = await test.worker.status('c')
    expect(status.tasks).toMatchObject([
      { state: 'RUNNING', trace: expect.stringMatching(/^Stalled: .* to write records/) },
    ])
    expect([overallState(status), await test.problems()]).toEqual(['STALLED', ['c,0,stalled 1']])
    call.resolve()
    await test.virtual.pass(1_000)
    expect(overallState(await test.worker.status('c'))).toBe('RUNNING')
  })

  it('reports within 30 s that it is cut off from the brokers, although it cannot store its status', async () => {
    await using test = await startSink({})
    test.worker.cutOff('brokers')
    await test.virtual.pass(30_000)
    expect(overallState(await test.worker.status('c'))).toBe('STALLED')
    test.virtual.heal()
    await test.virtual.until(async () => overallState(await test.worker.status('c')) === 'RUNNING')
  })

  it('warns of records that were deleted before it read them', async () => {
    await using test = await startSink({})
    await test.worker.call('PUT /connectors/c/pause')
    await test.worker.tasksAre('c', 'PAUSED')
    await test.send('u', '3', '4', '5')
    await test.virtual.run(test.admin.deleteRecords([{ topic: 'u', partition: 0, offset: 4 }]))
    await test.worker.call('PUT /connectors/c/resume')
    await test.virtual.until(() => test.written.includes('u:5'))
    const status = await test.worker.status('c')
    expect([overallState(status), status.tasks[0].trace]).toEqual([
      'WARNING',
      expect.stringMatching(/^u-0: offsets 2 to 3 were deleted/),
    ])
    expect(await readMetric(test.worker, 'input_resets_total')).toEqual(['c,0 1'])
  })

  it.each([0, 20_000])(
    'never commits an offset of a deleted topic for the one that replaces it after %i ms',
    async (gapMs) => {
      const calls = []
      const note = (name) => (partitions) =>
        void (partitions.some(({ topic }) => topic === 't') && calls.push(name))
      let safe = []
      await using test = await startSink({
        open: note('open'),
        close: note('close'),
        onTopicDeleted: note('deleted'),
        preCommit: () => safe,
      })
      await test.virtual.run(test.admin.deleteTopics(['t']))
      await test.virtual.pass(gapMs)
      await test.virtual.run(test.admin.createTopics([{ name: 't', partitions: 1 }]))
      safe = [{ topic: 't', partition: 0, offset: 3 }]
      await test.send('t', 'new')
      await test.virtual.until(() => test.written.includes('t:new'))
      await test.virtual.pass(2_000)
      expect([calls, (await test.committed()).t]).toEqual([['open', 'deleted', 'close', 'open'], undefined])
      expect((await test.worker.status('c')).tasks[0].trace).toMatch(
        /^t-0: the topic was deleted and created again/,
      )
    },
  )
})

it('warns once of a state topic with fewer replicas than the cluster has brokers for, and keeps a gauge', async () => {
  const topics = [{ name: 'connect-offsets', replicationFactor: 1, configs: { 'cleanup.policy': 'compact' } }]
  await using virtual = await startVirtual({ nodes: 2, topics })
  const worker = await startWorker(virtual)
  await virtual.pass(61_000)
  expect(worker.logs.filter((line) => line.includes('instead of'))).toEqual([
    expect.stringMatching(/^warn: .* Run: sluice topic alter connect-offsets --replication-factor 2$/),
  ])
  const { text } = await worker.call('GET /metrics')
  expect(text).toContain('sluice_state_topic_missing_replicas{topic="connect-offsets"} 1')
  expect(text).toContain('sluice_state_topic_missing_replicas{topic="connect-configs"} 0')
})

it.each([
  ['PAUSED', ['FAILED'], 'PAUSED'],
  ['RUNNING', ['FAILED', 'RUNNING'], 'DEGRADED'],
  ['RUNNING', ['RESTARTING', 'RUNNING'], 'RESTARTING'],
  ['RUNNING', [], 'RUNNING'],
])('calls a %s connector with the tasks %j %s', (state, tasks, overall) => {
  expect(overallState({ connector: { state }, tasks: tasks.map((state) => ({ state })) })).toBe(overall)
})
