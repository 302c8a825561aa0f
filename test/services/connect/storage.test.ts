/** The state that the records of a worker's topics describe, a standalone worker's files, and the harness for plugins. */
import { readdirSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import {
  defineConfig,
  defineSink,
  defineSource,
  getField,
  isStruct,
  setField,
  testSink,
  testSource,
} from '../../../src/services/connect/api/index.ts'
import { ConfigState, configRecords } from '../../../src/services/connect/storage/config-state.ts'
import { fileLog } from '../../../src/services/connect/storage/state-log.ts'
import { StatusState, statusKeys } from '../../../src/services/connect/storage/status-state.ts'
import { openStandaloneStores } from '../../../src/services/connect/storage/stores.ts'
import { testDirectory } from '../../support/test-directory.ts'

describe('the config topic', () => {
  const { connector, tasks, targetState, taskCount } = configRecords
  function stateOf(...records) {
    const state = new ConfigState()
    for (const record of records.flat()) state.apply(record)
    return state
  }

  it("has the records of Kafka's workers", () => {
    const records = [
      targetState('a', 'STOPPED'),
      targetState('a', 'STARTED'),
      ...tasks('a', [{ k: 'v' }]),
      taskCount('a', 1),
    ]
    expect(records.map(({ key, value }) => `${key} ${value}`)).toEqual([
      'target-state-a {"state":"PAUSED","state.v2":"STOPPED"}',
      'target-state-a {"state":"STARTED","state.v2":"STARTED"}',
      'task-a-0 {"properties":{"k":"v"}}',
      'commit-a {"tasks":1}',
      'tasks-fencing-a {"task-count":1}',
    ])
  })

  it('puts task configs in force only with their commit, and none of an incomplete set', () => {
    const [first, second, commit] = tasks('a-1', [{}, {}])
    expect(stateOf(connector('a-1', {}), first, second).taskKeys).toEqual([])
    expect(stateOf(connector('a-1', {}), first, second, commit).taskKeys).toEqual(['a-1-0', 'a-1-1'])
    expect(stateOf(connector('a-1', {}), first, commit).taskKeys).toEqual([])
  })

  it('counts new task configs as unfenced, also if they precede their connector', () => {
    const isFenced = (...records) => stateOf(...records).connectors.get('a').isFenced
    expect(isFenced(tasks('a', [{}]), taskCount('a', 1), connector('a', {}))).toBe(true)
    expect(isFenced(connector('a', {}), taskCount('a', 1), tasks('a', [{}]))).toBe(false)
  })

  it('forgets everything of a deleted connector but the number of tasks to fence', () => {
    const state = stateOf(
      ['a', 'a-1'].flatMap((name) => [
        ...tasks(name, [{}]),
        connector(name, {}),
        targetState(name, 'PAUSED'),
        taskCount(name, 1),
      ]),
    )
    for (const record of state.deletionOf('a')) state.apply(record)
    expect([...state.connectors.keys()]).toEqual(['a-1'])
    state.apply(connector('a', {}))
    expect([
      state.taskKeys,
      state.targetState('a'),
      state.targetState('a-1'),
      state.taskCountToFence('a'),
    ]).toEqual([['a-1-0'], 'STARTED', 'PAUSED', 1])
    expect(state.deletionOf('a').map(({ key }) => key)).not.toContain('task-a-0')

    // Compaction has removed the first record of the connector, but not yet its tasks.
    expect(
      stateOf(tasks('a', [{}]), { key: 'connector-a', value: null }, connector('a', {})).taskKeys,
    ).toEqual([])
    expect(
      stateOf(connector('a', {}), { key: 'session-key', value: '{}' }, { key: 'commit-a', value: null })
        .connectors.size,
    ).toBe(1)
  })
})

it("keeps a connector's topics apart from the statuses", () => {
  const state = new StatusState()
  for (const [topic, value] of [
    ['a', '{}'],
    ['b', '{}'],
    ['a', null],
  ])
    state.apply({ key: statusKeys.topic('c:connector-d', topic), value })
  expect([[...state.topicsOf('c:connector-d')], state.statuses.size]).toEqual([['b'], 0])
})

describe("a standalone worker's stores", () => {
  function temporaryFile() {
    const directory = testDirectory()
    return { directory, path: join(directory, 'offsets') }
  }

  it('sync the offset file before they apply a record, in the order of the writes', async () => {
    const { directory, path } = temporaryFile()
    const events = []
    const log = await fileLog(path, ({ key }) => events.push(key))
    await using other = await open(import.meta.filename)
    using _sync = vi
      .spyOn(Object.getPrototypeOf(other), 'sync')
      .mockImplementation(async () => void events.push('sync'))
    for (const [key, value] of [
      ['a', '1'],
      ['b', '2'],
      ['a', null],
    ])
      void log.append([{ key, value }])
    await log.catchUp()
    expect(events).toEqual(['sync', 'a', 'sync', 'b', 'sync', 'a'])

    const restored = []
    await fileLog(path, (record) => restored.push(record))
    expect([restored, readdirSync(directory)]).toEqual([[{ key: 'b', value: '2' }], ['offsets']])
  })

  it("refuse Java's offset file, and fail at the start if theirs cannot be written", async () => {
    const { directory, path } = temporaryFile()
    writeFileSync(path, Buffer.from('aced0005', 'hex'))
    await expect(openStandaloneStores(path)).rejects.toThrow("it is not Sluice's offset file")
    await expect(openStandaloneStores(directory)).rejects.toThrow('EISDIR')
    await expect(openStandaloneStores(join(directory, 'absent/offsets'))).rejects.toThrow('ENOENT')
  })

  it('let each decision see the one before it, also after one has failed', async () => {
    const { configs, configLog } = await openStandaloneStores(temporaryFile().path)
    const add = async () => [configRecords.connector(`c${configs.connectors.size}`, {})]
    await Promise.allSettled(
      [add, () => Promise.reject(new Error()), add].map((decide) => configLog.write(null, decide)),
    )
    expect([...configs.connectors.keys()]).toEqual(['c0', 'c1'])
  })
})

describe('the harness', () => {
  const config = defineConfig({})

  it("calls a source's callbacks, stores its offsets, and stops the task before the connector, once", async () => {
    const calls = []
    const note = (name) => () => void calls.push(name)
    const polls = [
      [
        { topic: 't', value: 1, sourcePartition: { b: 1n, a: 'x' }, sourceOffset: { n: 1 } },
        { topic: 't', value: 2, sourcePartition: { c: 1 } },
      ],
      [],
    ]
    const source = defineSource({
      config,
      start: () => ({ taskConfigs: (count) => [{}, { share: `${count}` }], stop: note('stop connector') }),
      startTask: (_config, context) => ({
        poll: async () => polls.shift(),
        onAcknowledged: (_records, results) =>
          void calls.push(`${context.properties.share}: ${results.map(({ offset }) => offset)}`),
        offsetsOf: (records) => [{ partition: {}, offset: { count: records.length } }],
        onOffsetsCommitted: note('committed'),
        stop: () => void calls.push(`stop ${context.signal.aborted}`),
      }),
    })
    const harness = await testSource(source, {}, { maxTasks: 2, taskId: 1 })
    await harness.take(2)
    await harness.poll()
    await Promise.all([harness.stop(), harness.stop()])
    expect(await harness.take(1)).toEqual([])
    expect(calls).toEqual(['2: 0,1', 'committed', '2: ', 'committed', 'stop true', 'stop connector'])
    expect([...harness.offsets]).toEqual([
      ['{"a":"x","b":1}', { n: 1 }],
      ['{}', { count: 0 }],
    ])
  })

  it("opens a sink's partition before its first record, continues where it seeks, and has a client only if given one", async () => {
    const calls = []
    let own = null
    const startTask = (_config, context) => {
      own = context
      return {
        open: ([partition]) => calls.push('open') && context.seek({ ...partition, offset: 5 }),
        put: (records) => void calls.push(...records.map(({ offset }) => offset)),
        close: () => void calls.push('close'),
      }
    }
    await using harness = await testSink(defineSink({ config, startTask }), {})
    await harness.put([{}, {}])
    await harness.close([{ topic: 'test', partition: 0 }])
    await harness.put([{}])
    expect([calls, harness.seeks.length]).toEqual([['open', 5, 6, 'close', 'open', 5], 2])
    expect(() => own.client).toThrow('Pass the harness a client')
  })
})

it("treats the names of JavaScript's own properties as ordinary fields", () => {
  const struct = {}
  setField(struct, '__proto__', 1)
  expect([Object.keys(struct), getField(struct, 'constructor')]).toEqual([['__proto__'], null])
  expect([struct, Object.create(null), null, [], new Map()].map(isStruct)).toEqual([
    true,
    true,
    false,
    false,
    false,
  ])
})
