/** `client.process` in virtual time. */
import { describe, expect, it } from 'vitest'
import { Client, ProcessingError } from '../../../src/client/index.ts'
import { GROUP, GROUP_KINDS, headersOf, range, sorted, startGroup, startWith } from './support.ts'

it('runs keys concurrently and each key in order', async () => {
  const { cluster, client, sleep, until, committed } = await startWith({ records: 200, keys: 10 })
  const running = new Set()
  const finished = []
  let peak = 0
  const done = client.process({ ...GROUP, concurrency: 4 }, async ({ key, value }) => {
    expect(running).not.toContain(key)
    peak = Math.max(peak, running.add(key).size)
    await sleep((value * 7) % 23)
    running.delete(key)
    finished.push(value)
  })
  await until(() => finished.length === 200)
  await cluster.settled(Promise.all([client.close(), done]))
  expect(peak).toBe(4)
  expect(finished).not.toEqual(range(200))
  for (const ofKey of Map.groupBy(finished, (value) => value % 10).values())
    expect(ofKey).toEqual(sorted(ofKey))
  expect(await committed()).toEqual([200])
})

it('commits only the finished prefix, and stays within maxPendingRecords of it', async () => {
  const { cluster, client, committed } = await startWith({ records: 300, keys: 300 })
  const stuck = Promise.withResolvers()
  const seen = []
  void client.process({ ...GROUP, maxPendingRecords: 40 }, ({ value }) => {
    seen.push(value)
    return value === 5 ? stuck.promise : undefined
  })
  await cluster.advance('20s')
  expect(await committed()).toEqual([5])
  expect(seen.length).toBeGreaterThan(20)
  expect(seen.length).toBeLessThanOrEqual(45)
  stuck.resolve()
  await cluster.advance('20s')
  expect(seen).toEqual(range(300))
  expect(await committed()).toEqual([300])
})

it('stops on abort without starting the backlog, and commits everything that ran', async () => {
  const { cluster, client, sleep, until, committed } = await startWith({ records: 500, keys: 3 })
  const controller = new AbortController()
  const finished = []
  const done = client.process({ ...GROUP, signal: controller.signal }, async ({ value }) => {
    await sleep(value % 3 === 0 ? 300 : 100)
    finished.push(value)
  })
  await until(() => finished.length > 20)
  controller.abort()
  await cluster.settled(done)
  expect(finished.length).toBeLessThan(50)
  expect(sorted(finished)).toEqual(range(finished.length))
  expect(await committed()).toEqual([finished.length])
})

it('rejects at a failed record, and runs no later record of its key', async () => {
  const { cluster, client, sleep, committed } = await startWith({ records: 100, keys: 4 })
  const seen = []
  const cause = new Error('no')
  const done = client.process(GROUP, async ({ value }) => {
    seen.push(value)
    await sleep(value % 4 === 0 ? 50 : 1)
    if (value === 42) throw cause
  })
  const error = await cluster.settled(done.catch((thrown) => thrown))
  expect(error).toBeInstanceOf(ProcessingError)
  expect(error).toMatchObject({ code: 'PROCESSING_FAILED', topic: 'input', partition: 0, offset: 42, cause })
  expect(seen).not.toContain(46)
  expect(await committed()).toEqual([42])
})

it('rejects at a record that cannot be decoded', async () => {
  const { cluster, client, producer, committed } = await startWith({ records: 3 })
  await cluster.settled(producer.send('input', { value: '{' }))
  await expect(cluster.settled(client.process(GROUP, () => {}))).rejects.toMatchObject({
    message: expect.stringContaining("input-0 at offset 3: cannot decode the record's value"),
    cause: expect.any(SyntaxError),
  })
  expect(await committed()).toEqual([3])
})

describe('retry and dead letter topics', () => {
  const retry = { delaysMs: [2_000, 10_000], when: (error) => !(error instanceof RangeError) }

  it('retries after each delay, and then stores the record with its source and error', async () => {
    const { cluster, client, producer, read, committed } = await startWith({ records: 4 })
    await cluster.settled(producer.send('input', { key: 'bad', value: '{', headers: { trace: 't' } }))
    const attempts = []
    void client.process({ ...GROUP, retry, deadLetter: 'dead' }, (record, { attempt }) => {
      attempts.push({ ...record, attempt, atMs: cluster.nowMs })
      if (record.value === 1 || (record.value === 2 && attempt === 1)) throw new Error('try again')
      if (record.value === 3) throw new RangeError('hopeless')
    })
    await cluster.advance('30s')
    const ofValue = Map.groupBy(attempts, ({ value }) => value)
    expect([...ofValue.values()].map(({ length }) => length)).toEqual([1, 3, 2, 1])
    const [first, second, third] = ofValue.get(1)
    expect(third).toEqual({ ...first, attempt: 3, leaderEpoch: -1, atMs: third.atMs })
    expect((second.atMs - first.atMs) / 2_000).toBeCloseTo(1.1, 0)
    expect(third.atMs - second.atMs).toBeGreaterThanOrEqual(10_000)

    const dead = new Map((await read('dead')).map((record) => [String(record.value), headersOf(record)]))
    expect([...dead.keys()].sort()).toEqual(['1', '3', '{'])
    expect(dead.get('1')).toEqual({
      'sluice.source.topic': 'input',
      'sluice.source.partition': '0',
      'sluice.source.offset': '1',
      'sluice.source.timestamp': String(first.timestampMs),
      'sluice.group': 'g',
      'sluice.attempts': '3',
      'sluice.error.name': 'Error',
      'sluice.error.message': 'try again',
    })
    expect(dead.get('{')).toMatchObject({
      trace: 't',
      'sluice.attempts': '1',
      'sluice.error.name': 'DecodeError',
    })
    expect([await committed(), await committed('g.retry.1'), await committed('g.retry.2')]).toEqual([
      [5],
      [2],
      [1],
    ])
  })

  it('keeps a record that is waiting for its retry over a restart', async () => {
    const { cluster, newClient } = await startWith({ records: 1 })
    const attempts = []
    const start = (client) => {
      void client.process({ ...GROUP, retry: { delaysMs: [20_000] } }, (_, { attempt }) => {
        if (attempts.push(attempt) === 1) throw new Error('try again')
      })
      return client
    }
    const first = start(newClient())
    await cluster.advance('10s')
    const closingAtMs = cluster.nowMs
    await cluster.settled(first.close())
    expect(cluster.nowMs - closingAtMs).toBeLessThan(1_000)
    start(newClient())
    await cluster.advance('20s')
    expect(attempts).toEqual([1, 2])
  })

  it("reads a retry topic from its start although offsetReset is 'latest'", async () => {
    const { cluster, client, producer, read } = await startWith({})
    await cluster.settled(producer.send('g.retry.1', { value: 'without the headers of a retry' }))
    void client.process(
      { ...GROUP, retry: { delaysMs: [0] }, deadLetter: 'dead', consumer: { offsetReset: 'latest' } },
      () => {},
    )
    await cluster.advance('10s')
    expect((await read('dead')).map(headersOf)).toMatchObject([{ 'sluice.source.topic': 'g.retry.1' }])
  })

  it('does not commit a record that the dead letter topic refuses', async () => {
    const { cluster, client, committed } = await startWith({ records: 3, keys: 1 })
    cluster.fail('Produce', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'dead' })
    const done = client.process(
      { ...GROUP, deadLetter: 'dead' },
      ({ value }) => value === 1 && Promise.reject('no'),
    )
    await expect(cluster.settled(done)).rejects.toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
    expect(await committed()).toEqual([1])
  })
})

describe.each(GROUP_KINDS)('in a group that is $name', ({ consumer }) => {
  it('hands partitions over without a duplicate or a reordering', async () => {
    const { cluster, finished, members, join, until } = await startGroup(consumer, 1)
    const leave = join()
    await cluster.advance('6s')
    join()
    await cluster.advance('15s')
    await leave()
    join()
    await until(() => new Set(finished).size === 600)
    expect(members.size).toBe(3)
    expect(sorted(finished)).toEqual(range(600))
    for (const ofKey of Map.groupBy(finished, (value) => value % 12).values())
      expect(ofKey).toEqual(sorted(ofKey))
  })
})

it('aborts the handlers that make no progress for maxPollIntervalMs, and delivers their records again', async () => {
  const { client, until, read } = await startWith({ records: 20 })
  const finished = []
  let isStuck = true
  const options = {
    ...GROUP,
    maxPendingRecords: 4,
    deadLetter: 'dead',
    consumer: { maxPollIntervalMs: 10_000 },
  }
  void client.process(options, async ({ value }, { signal }) => {
    if (isStuck) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    isStuck = false
    signal.throwIfAborted()
    finished.push(value)
  })
  await until(() => finished.length === 20)
  expect(sorted(finished)).toEqual(range(20))
  expect(await read('dead')).toEqual([])
})

it('stops waiting for a handler when the signal of close aborts', async () => {
  const { cluster, newClient, until } = await startWith({ records: 1 })
  const client = newClient()
  let context = null
  const done = client.process(GROUP, (_, given) => new Promise(() => (context = given)))
  await until(() => context)
  await cluster.settled(Promise.all([client.close({ signal: AbortSignal.abort() }), done]))
  expect(context.signal.aborted).toBe(true)
})

it('commits the position of a reset before any record arrives', async () => {
  const { cluster, client, committed } = await startWith({ records: 7 })
  void client.process({ ...GROUP, consumer: { offsetReset: 'latest' } }, () => {})
  await cluster.advance('10s')
  expect(await committed()).toEqual([7])
})

it.each([
  [{ topics: ['a'] }, 'process needs groupId'],
  [{ ...GROUP, protocol: 'consumer' }, 'use consumer.protocol'],
  [{ ...GROUP, consumer: { autoCommit: true } }, 'sets autoCommit of its consumer or producer itself'],
  [{ ...GROUP, topics: /^orders/, deadLetter: 'orders.dead' }, 'because it consumes that topic'],
  [{ ...GROUP, topics: /^orders/, retry: { delaysMs: [1] } }, 'retry needs a list of topics'],
  [{ ...GROUP, retry: { retries: 3 } }, 'use delaysMs'],
])('refuses %j', async (options, message) => {
  await using client = new Client({ bootstrap: 'unused.invalid' })
  await expect(client.process(options, () => {})).rejects.toThrow(message)
})
