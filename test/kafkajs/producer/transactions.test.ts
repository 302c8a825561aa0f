/** Transactions, and what a commit does after a failure. */
import { describe, expect, it, vi } from 'vitest'
import { Connections } from '../../../src/kafkajs/connections/connections.ts'
import { KafkaContext } from '../../../src/kafkajs/connections/kafka-context.ts'
import { createProducer, PRODUCER_EVENTS } from '../../../src/kafkajs/producer/producer.ts'
import { compare, outcomeOf, replacement, runOn, runOnBoth } from '../support/differential.ts'
import { messagesOf, setUp, storedValues } from './support.ts'

const offsetsAt = (topic: string, offset, partition = 0) => [
  { topic, partitions: [{ partition, offset, metadata: 'note' }] },
]

/** `begin` returns a transaction that has sent the value. */
async function setUpTransactions(stage, config = {}) {
  const transactionalId = stage.name('id')
  const parts = await setUp(stage, { transactionalId, ...config })
  const begin = async (value: string) => {
    const transaction = await parts.producer.transaction()
    await transaction.send({ topic: parts.topic, messages: messagesOf(value) })
    return transaction
  }
  return { ...parts, transactionalId, begin }
}

it('commits and aborts records and offsets, beside sends outside the transaction', async () => {
  const result = await compare(async (stage) => {
    const { topic, send, begin, transactionalId } = await setUpTransactions(stage, {
      transactionTimeout: 45_000,
    })
    const consumerGroupId = stage.name('group')
    for (const [end, offset] of [
      ['commit', '1'],
      ['abort', '2'],
    ]) {
      const { sendBatch, sendOffsets, [end]: finish } = await begin(end)
      await sendBatch({ topicMessages: [{ topic, messages: messagesOf('batch') }] })
      await sendOffsets({ consumerGroupId, topics: offsetsAt(topic, offset) })
      await send('outside')
      await finish()
    }
    const { admin } = stage.client
    const [{ timeoutMs }] = await admin.describeTransactions([transactionalId])
    const values = await storedValues(stage, topic)
    const [{ offset, metadata }] = await admin.listGroupOffsets(consumerGroupId)
    return [values, offset, metadata, timeoutMs]
  })
  expect(result).toEqual([['commit', 'batch', 'outside', 'outside'], 1, 'note', 45_000])
})

it.each(['commit', 'abort'])('runs one transaction at a time, which is unusable after %s', (end) =>
  compare(async (stage) => {
    const { kafka, producer, topic } = await setUpTransactions(stage)
    const plain = kafka.producer()
    await plain.connect()
    const transaction = await producer.transaction()
    const steps = [
      transaction,
      transaction.isActive(),
      await outcomeOf(producer.transaction),
      await outcomeOf(plain.transaction),
    ]
    const ending = transaction[end]()
    steps.push(transaction.isActive(), await ending)
    const next = await producer.transaction()
    for (const method of ['send', 'sendBatch', 'sendOffsets', 'commit', 'abort'])
      steps.push(await outcomeOf(() => transaction[method]({ topic, messages: [] })))
    return [steps, await outcomeOf(() => next.send({ topic, messages: [], acks: 1 }))]
  }),
)

it.each(['commit', 'abort'])('cannot %s once a newer producer has fenced it', (end) =>
  compare(async (stage) => {
    const { kafka, producer, topic, begin, transactionalId } = await setUpTransactions(stage)
    const transaction = await begin('fenced')
    const successor = kafka.producer({ transactionalId })
    await successor.connect()
    await successor.transaction()
    return [
      await outcomeOf(transaction[end]),
      'error' in (await outcomeOf(producer.transaction)),
      await storedValues(stage, topic),
    ]
  }),
)

it('requests metadata only for its first transaction', () =>
  runOn('replacement', async (stage) => {
    const { producer, begin } = await setUpTransactions(stage)
    await (await begin('first')).commit()
    const apis = []
    producer.on(producer.events.REQUEST, ({ payload }) => apis.push(payload.apiName))
    await producer.transaction()
    expect(apis).not.toContain('Metadata')
  }))

it('tries again after its transactional id was refused', () =>
  compare(async (stage) => {
    const { producer } = await setUpTransactions(stage)
    stage.cluster.fail('InitProducerId', { code: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', times: 1 })
    return [await outcomeOf(producer.transaction), await outcomeOf(producer.transaction)]
  }, {}))

it('reports only the offsets that the coordinator has accepted to the consumers', async () => {
  const listener = vi.fn()
  const calls = await runOn('replacement', async ({ brokers, name, createTopic }) => {
    const topic = await createTopic()
    const kafka = new KafkaContext({ brokers })
    kafka.offsetsListeners.add(listener)
    const cluster = new Connections(kafka, { namespace: 'Producer', events: PRODUCER_EVENTS })
    const producer = createProducer({ cluster, transactionalId: name('id') })
    await producer.connect()
    const valid = { consumerGroupId: name('group'), topics: offsetsAt(topic, 17) }
    const invalidTopics = [
      undefined,
      offsetsAt(topic, ''),
      offsetsAt(topic, '9007199254740993'),
      offsetsAt(topic, '1', null),
    ]
    for (const change of [{ consumerGroupId: '' }, ...invalidTopics.map((topics) => ({ topics }))]) {
      const { sendOffsets, commit } = await producer.transaction()
      await expect(sendOffsets({ ...valid, ...change })).rejects.toThrow(replacement.KafkaJSNonRetriableError)
      await expect(commit()).rejects.toThrow('was aborted')
    }
    await (await producer.transaction()).sendOffsets(valid)
    await producer.disconnect()
    return listener.mock.calls
  })
  expect(calls).toEqual([['group', offsetsAt('topic', 17)]])
})

it('commits sends that were not awaited, and aborts an open transaction when it disconnects', async () => {
  const result = await runOn('replacement', async (stage) => {
    const { producer, topic, begin } = await setUpTransactions(stage)
    const first = await producer.transaction()
    void first.send({ topic, messages: messagesOf('not awaited') })
    await first.commit()
    const second = await begin('open')
    await producer.disconnect()
    return [second.isActive(), await storedValues(stage, topic)]
  })
  expect(result).toEqual([false, ['not awaited']])
})

describe('unlike kafkajs', () => {
  it.each([
    ['the broker', 'x'.repeat(3_000)],
    ['validation', undefined],
  ])('does not commit the rest after %s has refused a send', async (_, value) => {
    const results = await runOnBoth(async (stage) => {
      const { topic, begin } = await setUpTransactions(stage, { configs: { 'max.message.bytes': '2000' } })
      const transaction = await begin('part')
      const send = await outcomeOf(() => transaction.send({ topic, messages: [{ value }] }))
      const { error } = await outcomeOf(transaction.commit)
      if (error) await transaction.abort()
      await (await begin('next')).commit()
      return { send, error, values: await storedValues(stage, topic) }
    })
    const { send } = results.kafkajs
    expect(results.kafkajs).toEqual({ send, values: ['part', 'next'] })
    expect(results.replacement).toMatchObject({
      send,
      error: { retriable: false, cause: send.error },
      values: ['next'],
    })
  })

  it('retries a commit when the coordinator moves', async () => {
    const results = await runOnBoth(async (stage) => {
      const transaction = await (await setUpTransactions(stage)).begin('v')
      stage.cluster.fail('EndTxn', { code: 'NOT_COORDINATOR', times: 2 })
      return (await outcomeOf(transaction.commit)).error?.type
    }, {})
    expect(results).toEqual({ kafkajs: 'NOT_COORDINATOR_FOR_GROUP', replacement: undefined })
  })
})
