/** How `process` and `transform` pace their commits, and what they and the client release when they end. */
import { getEventListeners } from 'node:events'
import { expect, it } from 'vitest'
import { watch } from '../../support/manual-clock.ts'
import { spyOn } from '../consumer/support.ts'
import { copy, GROUP, OPTIONS, startWith, untilCommitted } from './support.ts'

it('process commits once per interval, and not an offset that has not changed', async () => {
  const test = await startWith({ records: 30 })
  const commits = spyOn('OffsetCommit')
  void test.client.process({ ...GROUP, concurrency: 1, commitIntervalMs: 1_000 }, () => test.sleep(100))
  await untilCommitted(test, 30)
  await test.cluster.advance(5_000)
  await test.cluster.settled(test.client.close())
  expect(commits.length).toBeOneOf([3, 4])
})

it.each([
  ['key', 3],
  ['partition', 1],
  ['none', 6],
])('process orders by %s', async (orderBy, count) => {
  const test = await startWith({ records: 6, keys: 3 })
  const started = []
  void test.client.process({ ...GROUP, orderBy }, ({ value }) => new Promise(() => started.push(value)))
  await test.until(() => started.length > 0)
  await test.cluster.advance(1_000)
  expect(started).toHaveLength(count)
})

it.each([
  ['REBALANCE_IN_PROGRESS', 'pending'],
  ['GROUP_AUTHORIZATION_FAILED', 'rejected'],
])('process outlasts or reports a commit that fails with %s', async (code, state) => {
  const test = await startWith({ records: 1 })
  test.cluster.fail('OffsetCommit', { code })
  const running = watch(test.client.process({ ...GROUP, consumer: { retryTimeoutMs: 100 } }, () => {}))
  await test.cluster.advance(20_000)
  expect(running.state).toBe(state)
})

it('process sends a record straight to the dead letter topic if `when` refuses a retry', async () => {
  const test = await startWith({ records: 2 })
  const attempts = []
  const retry = { delaysMs: [0], topicPrefix: 'again', when: ({ message }) => message === '0' }
  void test.client.process({ ...GROUP, retry, deadLetter: 'output' }, ({ value }, { attempt }) => {
    attempts.push(`${value}#${attempt}`)
    throw new Error(String(value))
  })
  await untilCommitted(test, 3)
  expect([attempts.sort(), (await test.read('again.1')).length, (await test.read('output')).length]).toEqual([
    ['0#1', '0#2', '1#1'],
    1,
    2,
  ])
})

it('process creates no topic if it may not describe one', async () => {
  const test = await startWith({})
  test.cluster.fail('Metadata', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: 'dead' })
  const creations = spyOn('CreateTopics')
  await expect(
    test.cluster.settled(test.client.process({ ...GROUP, deadLetter: 'dead' }, () => {})),
  ).rejects.toThrow('topic dead: not authorized')
  expect(creations).toEqual([])
})

it('transform commits after commitIntervalMs, with the offset of the last handled record', async () => {
  const test = await startWith({ records: 7 })
  const commits = spyOn('TxnOffsetCommit')
  void test.client.transform({ ...OPTIONS, commitIntervalMs: 250 }, (record, transaction) =>
    Promise.all([copy(record, transaction), test.sleep(100)]),
  )
  await untilCommitted(test, 7)
  expect(commits.map(({ body }) => Number(body.topics[0].partitions[0].committedOffset))).toEqual([3, 6, 7])
})

it.each(['process', 'transform', 'work'])(
  '%s leaves its group and its signal when it stops',
  async (method) => {
    const test = await startWith({ records: 1 })
    const stop = new AbortController()
    const options = { process: GROUP, transform: OPTIONS, work: { ...GROUP, offsetReset: 'earliest' } }[
      method
    ]
    await test.cluster.settled(test.client[method]({ ...options, signal: stop.signal }, () => stop.abort()))
    expect(getEventListeners(stop.signal, 'abort')).toEqual([])
    expect(await test.cluster.settled(test.client.admin.describeGroups(['g']))).toMatchObject([
      { members: [] },
    ])
  },
)

it('a client closes its producers last, reports the first failure, and then refuses new work', async () => {
  const test = await startWith({ records: 1 })
  const { client, cluster, producer } = test
  const onRevoked = async () => {
    await producer.send('output', { value: 'farewell' })
    throw new Error('in onRevoked')
  }
  await cluster.settled(client.consumer({ ...GROUP, onRevoked }).poll())
  await expect(cluster.settled(client.close())).rejects.toThrow('in onRevoked')
  expect(await cluster.settled(client.admin.listOffsets(['output'], 'latest'))).toMatchObject([{ offset: 1 }])
  for (const method of ['producer', 'consumer', 'shareConsumer'])
    expect(() => client[method](GROUP)).toThrow('the client is closed')
  await expect(client.process(GROUP, () => {})).rejects.toThrow('the client is closed')
  await expect(client.close({ timeoutMs: 1 })).rejects.toThrow('close has no option')
})
