/** Workers that join, leave, die and lose their connections, against a cluster with faults. */
import { describe, expect, it } from 'vitest'
import { pause } from '../../../src/runtime/scheduling/waiting.ts'
import { startVirtual } from '../virtual.ts'
import { idle, readMetric, readRecords, SINK, SOURCE, scripts, startWorker } from './virtual.ts'

const QUICK = { 'session.timeout.ms': 6_000, 'offset.flush.interval.ms': 1_000 }
const ONCE = { ...QUICK, 'exactly.once.source.support': 'enabled' }
const range = (count) => Array.from({ length: count }, (_, index) => index)

async function startWorkers(virtual, configs, count = 2) {
  const workers = [await startWorker(virtual, configs)]
  await workers[0].call('DELETE /connectors/none')
  while (workers.length < count) workers.push(await startWorker(virtual, configs))
  return workers
}

/** Each task counts up from its stored offset, five times a second. */
const counter = (limit) => ({
  start: () => ({ taskConfigs: (count) => Array(count).fill({}) }),
  async startTask({ taskId, clock, signal, readOffset }) {
    const sourcePartition = { task: taskId }
    let next = (await readOffset(sourcePartition))?.next ?? 0
    return {
      async poll() {
        await pause(clock, next < limit ? 200 : 1_000, signal)
        return next < limit
          ? [{ topic: 'out', partition: taskId, value: `${next++}`, sourcePartition, sourceOffset: { next } }]
          : []
      },
    }
  },
})

const readCounts = async (virtual, partition) =>
  (await readRecords(virtual, (virtual.reader ??= virtual.client()), 'out', partition)).map(({ value }) =>
    Number(value),
  )

const FAULTS = {
  'the leader is killed': async (_virtual, [leader]) => leader.kill(),
  'a worker is frozen for longer than its session': async (_virtual, [, follower]) => follower.freeze(9_000),
  async 'a worker is cut off from the brokers'(virtual, [leader]) {
    leader.cutOff('brokers')
    await virtual.pass(9_000)
    virtual.heal()
  },
  async 'the broker restarts, and responses are lost'({ cluster }) {
    cluster.fail('EndTxn', { code: 'REQUEST_TIMED_OUT', executed: true, times: 2 })
    cluster.fail('Produce', { code: 'REQUEST_TIMED_OUT', executed: true, times: 3 })
    await cluster.kill(1)
    await cluster.restart(1)
  },
}

describe.each([
  ['exactly once', ONCE, Object.entries(FAULTS)],
  ['at least once', QUICK, Object.entries(FAULTS).filter(([name]) => /killed|restarts/.test(name))],
])('a source delivers %s', (_, configs, faults) => {
  it.each(faults)('if %s', async (_name, inject) => {
    await using virtual = await startVirtual({ topics: [{ name: 'out', partitions: 2 }] })
    const workers = await startWorkers(virtual, configs)
    scripts.set('count', counter(25))
    await workers[0].create('count', { ...SOURCE, 'tasks.max': 2 })
    await workers[0].tasksAre('count', 'RUNNING', 2)
    await virtual.pass(1_700)
    await inject(virtual, workers)
    await virtual.pass(9_000)

    for (const partition of [0, 1])
      await virtual.until(async () => {
        const counts = await readCounts(virtual, partition)
        expect(configs === ONCE ? counts : [...new Set(counts)]).toEqual(range(25))
      }, 20_000)
    await workers[1].tasksAre('count', 'RUNNING', 2)
  })
})

it('fences all earlier tasks before those of new configs start, also one that no longer exists', async () => {
  await using virtual = await startVirtual({ topics: [{ name: 'out', partitions: 2 }] })
  const [worker] = await startWorkers(virtual, ONCE, 1)
  const starts = []
  scripts.set('count', {
    ...counter(0),
    startTask: (context) => starts.push(context.isExactlyOnce) && idle(context),
  })
  await expect(
    worker.create('count', { ...SOURCE, mode: 'b', 'exactly.once.support': 'required' }),
  ).rejects.toThrow('cannot provide it')
  await worker.create('count', { ...SOURCE, 'tasks.max': 2, 'exactly.once.support': 'required' })
  await worker.tasksAre('count', 'RUNNING', 2)

  // It stands for task 1 on a worker that has not yet learned of the change.
  const zombie = virtual.client().producer({ transactionalId: 'connect-cluster-count-1' })
  const transaction = await virtual.run(zombie.beginTransaction())
  await virtual.run(transaction.send('out', { partition: 1, value: '7' }))
  const slow = virtual.cluster.delay('InitProducerId', { ms: 2_000, times: 1 })
  await worker.call('PATCH /connectors/count/config', { 'tasks.max': 1 })
  await virtual.pass(1_500)
  expect([starts, slow.count]).toEqual([[true, true], 1])
  await virtual.until(() => starts.length === 3)
  await expect(virtual.run(transaction.commit())).rejects.toMatchObject({ name: 'ProducerFencedError' })
  expect(await readCounts(virtual, 1)).toEqual([])
})

it('loses no record of a sink whose worker dies with records in its buffer', async () => {
  await using virtual = await startVirtual({ topics: ['in'] })
  const [first, second] = await startWorkers(virtual, QUICK)
  const stored = []
  const startTask = () => {
    const buffer = []
    return {
      put: (records) => void buffer.push(...records.map(({ value }) => value)),
      flush: () => void stored.push(...buffer.splice(0)),
    }
  }
  scripts.set('buffered', { startTask })
  await first.create('buffered', { ...SINK, topics: 'in' })
  const [{ worker_id }] = (await first.tasksAre('buffered')).tasks
  const producer = virtual.client().producer()
  await virtual.run(producer.send('in', { value: 'flushed' }))
  await virtual.until(() => stored.length === 1)
  await virtual.run(producer.send('in', { value: 'buffered' }))
  await virtual.pass(100)
  ;[first, second].find(({ id }) => id === worker_id).kill()
  expect(stored).toEqual(['flushed'])
  await virtual.until(() => expect(stored).toEqual(['flushed', 'buffered']), 30_000)
})

describe('rebalances', () => {
  /** Records the starts and stops of tasks that take a second to stop. */
  function slowToStop(events) {
    return {
      start: () => ({ taskConfigs: (count) => Array(count).fill({}) }),
      startTask(context) {
        events.push(`start ${context.taskId}`)
        const stop = () => pause(context.clock, 1_000).then(() => void events.push(`stop ${context.taskId}`))
        return { ...idle(context), stop }
      },
    }
  }
  const ownersOf = async (worker, count) =>
    (await worker.tasksAre('tasks', 'RUNNING', count)).tasks.map(({ worker_id }) => worker_id)

  it('stops only the tasks that move, each before its new owner starts it', async () => {
    await using virtual = await startVirtual()
    const [first] = await startWorkers(virtual, QUICK, 1)
    const events = []
    scripts.set('tasks', slowToStop(events))
    await first.create('tasks', { ...SOURCE, 'tasks.max': 4 })
    await ownersOf(first, 4)
    events.length = 0

    const second = await startWorker(virtual, QUICK)
    await virtual.pass(4_000)
    expect(events.splice(0).map((event) => event.replace(/[13]/, 'odd'))).toEqual([
      'stop odd',
      'stop odd',
      'start odd',
      'start odd',
    ])
    expect(await ownersOf(first, 4)).toEqual([first.id, second.id, first.id, second.id])

    // A graceful stop hands over at once, without waiting for the session to time out.
    await first.close()
    await virtual.pass(1_500)
    expect(events.map((event) => event.replace(/[02]/, 'even'))).toEqual([
      'stop even',
      'stop even',
      'start even',
      'start even',
    ])
    expect((await second.status('tasks')).connector).toMatchObject({ state: 'RUNNING', worker_id: second.id })
    expect(first.logs.filter((line) => !line.startsWith('info'))).toEqual([])
  })

  it('starts a restarted task only after the old one has stopped, and publishes each state in between', async () => {
    await using virtual = await startVirtual()
    const [worker] = await startWorkers(virtual, QUICK, 1)
    const events = []
    scripts.set('tasks', slowToStop(events))
    await worker.create('tasks', SOURCE)
    for (const request of ['POST tasks/0/restart', 'PATCH config', 'PUT pause', 'PUT resume']) {
      await virtual.pass(3_000)
      await worker.call(request.replace(' ', ' /connectors/tasks/'), { mode: 'b' })
    }
    await ownersOf(worker, 1)
    await worker.close()

    expect(events).toEqual(range(4).flatMap(() => ['start 0', 'stop 0']))
    const statuses = (await readRecords(virtual, virtual.client(), 'connect-status')).filter(
      ({ key }) => `${key}` === 'status-task-tasks-0',
    )
    expect(statuses.map(({ value }) => JSON.parse(value).state).join(' ')).toBe(
      'RUNNING RESTARTING RUNNING UNASSIGNED RUNNING PAUSED UNASSIGNED RUNNING UNASSIGNED',
    )
  })

  it('stops the tasks of a worker that the group has removed, and ends its leadership', async () => {
    await using virtual = await startVirtual()
    const [first, second] = await startWorkers(virtual, QUICK)
    const events = []
    scripts.set('tasks', slowToStop(events))
    await first.create('tasks', { ...SOURCE, 'tasks.max': 2 })
    await ownersOf(first, 2)

    first.cutOff('brokers')
    await virtual.until(async () => expect(await ownersOf(second, 2)).toEqual([second.id, second.id]))
    expect(await first.get('/connectors')).toEqual(['tasks'])

    const rejoining = virtual.cluster.delay('JoinGroup', { ms: 3_000 })
    virtual.heal()
    await virtual.until(async () => expect(await readMetric(first, 'state')).toEqual([]))
    expect([await readMetric(first, 'leader'), await readMetric(second, 'leader')]).toEqual([['0'], ['1']])
    expect(first.logs.at(-1)).toMatch(/^warn: Stopping all tasks/)
    rejoining.end()
    await virtual.until(async () => new Set(await ownersOf(first, 2)).size === 2)
  })

  it('writes its status again if a former owner has overwritten it', async () => {
    await using virtual = await startVirtual()
    const [worker] = await startWorkers(virtual, QUICK, 1)
    scripts.set('tasks', { startTask: idle })
    await worker.create('tasks', SOURCE)
    const [task] = (await worker.tasksAre('tasks')).tasks
    const producer = virtual.client().producer()
    for (const stale of [{ worker_id: 'former' }, { state: 'FAILED' }]) {
      await virtual.run(
        producer.send('connect-status', {
          key: 'status-task-tasks-0',
          value: JSON.stringify({ ...task, ...stale }),
        }),
      )
      await virtual.pass(2_100)
      expect((await worker.status('tasks')).tasks).toEqual([task])
    }
  })
})

describe('writes', () => {
  it('survive a failover of the leader, and are visible at once on every worker', async () => {
    await using virtual = await startVirtual()
    const [first, second, third] = await startWorkers(virtual, { ...QUICK, 'group.id': 'billing' }, 3)
    scripts.set('a', { startTask: idle })
    await virtual.pass(2_000)
    first.kill()
    await third.create('a', SOURCE)
    expect(await second.get('/connectors')).toEqual(['a'])

    virtual.cluster.delay('Fetch', { ms: 300 })
    await second.create('a', { ...SOURCE, mode: 'b' })
    for (const worker of [second, third]) expect((await worker.get('/connectors/a/config')).mode).toBe('b')
    expect(await virtual.run(virtual.client().admin.listTopics())).toEqual(
      expect.arrayContaining(['billing-configs', 'billing-offsets', 'billing-status']),
    )
  })

  it('are refused if no leader can be reached', async () => {
    await using virtual = await startVirtual()
    const [first, second] = await startWorkers(virtual, QUICK)
    await second.call('DELETE /connectors/none')
    second.cutOff('brokers')
    first.kill()
    expect((await second.call('DELETE /connectors/none')).status).toBe(409)
  })

  it('say so if they may not have been stored, and the next one succeeds', async () => {
    await using virtual = await startVirtual()
    const [worker] = await startWorkers(virtual, QUICK, 1)
    scripts.set('a', { startTask: idle })
    virtual.cluster.fail('Produce', { code: 'INVALID_RECORD', topic: 'connect-configs', times: 1 })
    await expect(worker.create('a', SOURCE)).rejects.toThrow(/^503.*may not have been stored/)
    expect((await worker.call('PUT /connectors/a/config', SOURCE)).status).toBe(201)
  })
})

it("continues with the topics of Kafka's workers, and skips a malformed record", async () => {
  const properties = { ...SOURCE, name: 'java', unset: null }
  const json = (key, value) => ({ key, value: JSON.stringify(value) })
  const javaKey = '["java",{"z":1,"a":2}]'
  const records = {
    // Compaction can leave the tasks before their connector.
    'connect-configs': [
      json('task-java-0', { properties: { ...SOURCE, name: 'java' } }),
      json('commit-java', { tasks: 1 }),
      { key: 'connector-bad', value: '{' },
      json('connector-java', { properties }),
      json('target-state-java', { state: 'PAUSED' }),
    ],
    'connect-offsets': [json(javaKey, { n: 5 })],
  }
  await using virtual = await startVirtual({
    records,
    topics: Object.keys(records).map((name) => ({ name, configs: { 'cleanup.policy': 'compact' } })),
  })
  const [worker] = await startWorkers(
    virtual,
    { 'rest.advertised.host.name': 'proxy', 'rest.advertised.port': 81 },
    1,
  )
  expect((await worker.tasksAre('java', 'PAUSED')).tasks[0].worker_id).toBe('proxy:81')
  expect(await worker.get('/connectors/java/config')).toEqual({ ...SOURCE, name: 'java' })
  expect(worker.logs).toContain('error: Skipped the malformed record at offset 2 of connect-configs-0')

  await worker.call('PUT /connectors/java/stop')
  await worker.call('PATCH /connectors/java/offsets', {
    offsets: [{ partition: { a: 2, z: 1 }, offset: { n: 6 } }],
  })
  const stored = await readRecords(virtual, virtual.client(), 'connect-offsets')
  expect(stored.map(({ key, value }) => `${key} ${value}`)).toEqual([
    `${javaKey} {"n":5}`,
    `${javaKey} {"n":6}`,
  ])
})
