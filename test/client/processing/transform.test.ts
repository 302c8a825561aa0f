/** `client.transform` in virtual time. */
import { describe, expect, it } from 'vitest'
import { ProducerFencedError } from '../../../src/client/index.ts'
import {
  copy,
  GROUP_KINDS,
  headersOf,
  OPTIONS,
  outputOf,
  range,
  startWith,
  untilCommitted,
} from './support.ts'

it.each([
  ['Produce', { code: 'TRANSACTION_ABORTABLE', topic: 'output', times: 2 }],
  ['TxnOffsetCommit', { code: 'ILLEGAL_GENERATION', times: 2 }],
  ['EndTxn', { code: 'REQUEST_TIMED_OUT', executed: true, times: 30 }],
  ['EndTxn', { code: 'COORDINATOR_NOT_AVAILABLE', times: 30 }],
])('writes each record once although %s fails with %j', async (api, fault) => {
  const test = await startWith({ records: 50 })
  const injected = test.cluster.fail(api, fault)
  const done = test.newClient().transform({ ...OPTIONS, deadLetter: 'dead' }, async (record, transaction) => {
    await copy(record, transaction).catch((cause) => Promise.reject(new Error('wrapped', { cause })))
  })
  await Promise.race([
    done,
    test.until(() => injected.count === fault.times).then(() => untilCommitted(test, 50)),
  ])
  expect(await outputOf(test)).toEqual(range(50))
  expect(await test.read('dead')).toEqual([])
})

it.each(GROUP_KINDS)(
  'skips nothing in a restart before its first commit, from the end and $name',
  async ({ consumer }) => {
    const test = await startWith({ records: 3 })
    const options = { ...OPTIONS, consumer: { ...consumer, offsetReset: 'latest' } }
    const first = test.newClient()
    const done = first.transform(options, copy)
    await test.cluster.settled(test.sleep(10_000))
    await test.cluster.settled(Promise.all([first.close(), done]))

    await test.cluster.settled(test.producer.send('input', { value: '3' }))
    void test.client.transform(options, copy)
    await untilCommitted(test, 4)
    expect(await outputOf(test)).toEqual([3])
  },
)

it("discards a failed handler's writes, and stores its record in the same transaction as the offset", async () => {
  const test = await startWith({ records: 10 })
  await test.cluster.settled(test.producer.send('input', { value: '{' }))
  void test.client.transform({ ...OPTIONS, deadLetter: 'dead' }, async (record, transaction) => {
    await copy(record, transaction)
    if (record.value % 4 === 3) throw new Error('no')
  })
  await untilCommitted(test, 11)
  expect(await outputOf(test)).toEqual([0, 1, 2, 4, 5, 6, 8, 9])
  expect((await test.read('dead')).map((record) => headersOf(record)['sluice.source.offset'])).toEqual([
    '3',
    '7',
    '10',
  ])
})

it('rejects if the handler fails without a dead letter topic, or if a write can never succeed', async () => {
  const test = await startWith({ records: 10 })
  const failing = test.client.transform(OPTIONS, async (record, transaction) => {
    await copy(record, transaction)
    if (record.value === 3) throw new Error('no')
  })
  await expect(test.cluster.settled(failing)).rejects.toMatchObject({ code: 'PROCESSING_FAILED', offset: 3 })
  test.cluster.fail('Produce', { code: 'MESSAGE_TOO_LARGE', topic: 'output' })
  const refused = test.client.transform(OPTIONS, (record, transaction) => void copy(record, transaction))
  await expect(test.cluster.settled(refused)).rejects.toMatchObject({
    offset: 0,
    cause: { code: 'MESSAGE_TOO_LARGE' },
  })
  expect([await outputOf(test), await test.committed()]).toEqual([[], []])
})

it('commits what it has handled when it stops, and rejects when it is fenced', async () => {
  const test = await startWith({ records: 100 })
  const controller = new AbortController()
  const stopping = test.client.transform({ ...OPTIONS, signal: controller.signal }, (record, transaction) => {
    if (record.value === 9) controller.abort()
    return copy(record, transaction)
  })
  await test.cluster.settled(stopping)
  const fenced = test.client.transform(OPTIONS, async (record, transaction) => {
    await copy(record, transaction)
    await test.client.admin.fenceProducers(['t'])
  })
  await expect(test.cluster.settled(fenced)).rejects.toBeInstanceOf(ProducerFencedError)
  expect([await outputOf(test), await test.committed()]).toEqual([range(10), [10]])
})

describe.each(['classic', 'consumer'])('with the %s protocol', (protocol) => {
  it('does not commit for a member that has lost its partitions', async () => {
    const test = await startWith({ records: 5 })
    const consumer = { protocol, maxPollIntervalMs: 10_000 }
    const stuck = Promise.withResolvers()
    void test.newClient().transform({ ...OPTIONS, consumer }, async (record, transaction) => {
      await stuck.promise
      await copy(record, transaction)
    })
    await test.cluster.advance('20s')
    const successor = test.newClient()
    void successor.transform({ ...OPTIONS, transactionalId: 'other', consumer }, copy)
    await untilCommitted(test, 5)
    await test.cluster.settled(successor.close())
    stuck.resolve()
    await test.cluster.advance('10s')
    expect(await outputOf(test)).toEqual(range(5))
  })
})

it('continues after its transactional id has expired', async () => {
  const test = await startWith({ records: 5 })
  const done = test.newClient().transform({ ...OPTIONS, producer: { keepAliveMs: 20 * 86_400_000 } }, copy)
  await untilCommitted(test, 5)
  await test.cluster.advance('8d')
  await test.cluster.settled(test.producer.send('input', { key: 'key', value: '5' }))
  await Promise.race([done, untilCommitted(test, 6)])
  expect((await outputOf(test)).at(-1)).toBe(5)
})
