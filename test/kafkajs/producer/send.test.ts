/** What `send` and `sendBatch` accept, store and return. */
import { describe, expect, it } from 'vitest'
import { compare, outcomeOf, runOnBoth } from '../support/differential.ts'
import { FEW_RETRIES, messagesOf, numbers, setUp, sorted, stored, storedValues } from './support.ts'

it('stores keys, values, headers, timestamps and partitions', async () => {
  const { records } = await compare(async (stage) => {
    const { producer, topic } = await setUp(stage, { partitions: 3, maxInFlightRequests: null, unknown: 1 })
    const messages = [
      { key: 'ключ', value: 'значение', headers: { one: 'a', many: ['b', Buffer.of(255)], none: [] } },
      { key: Buffer.of(0, 200), value: null, timestamp: 1_700_000_000_001 },
      { key: '', value: '', partition: null },
      { value: Buffer.of(1), partition: '2' },
      { key: null, value: 'x', partition: 0, offset: '9' },
    ].map((message) => ({ timestamp: '1700000000000', ...message }))
    const results = [await producer.send({ topic, messages }), await producer.send({ topic, messages })]
    return { results: results.map(sorted), records: await stored(stage, topic) }
  })
  expect(records).toHaveLength(10)
})

it("defaults to the current time, and returns the broker's time and the log start offset", async () => {
  const result = await compare(async (stage) => {
    const { producer, topic, send } = await setUp(stage)
    const stamped = await stage.createTopic('stamped', 1, { 'message.timestamp.type': 'LogAppendTime' })
    const isRecent = (timeMs) => Math.abs(Date.now() - timeMs) < 60_000
    await producer.send({ topic, messages: [{ value: 'a' }, { value: 'b', timestamp: null }] })
    const times = (await stored(stage, topic)).map(({ timestampMs }) => timestampMs)
    const [{ logAppendTime }] = await producer.send({ topic: stamped, messages: messagesOf('a') })
    await stage.client.admin.deleteRecords([{ topic, partition: 0, offset: 1 }])
    return [[...times, logAppendTime].every(isRecent), await send('c')]
  })
  expect(result).toMatchObject([true, [{ baseOffset: '2', logStartOffset: '1' }]])
})

it('merges the entries of a topic, and accepts empty calls', () =>
  compare(async (stage) => {
    const { producer, topic, send } = await setUp(stage)
    const other = await stage.createTopic('other')
    const { sendBatch } = producer
    const topicMessages = [topic, other, topic].map((name, at) => ({
      topic: name,
      messages: messagesOf(`${at}`),
    }))
    const results = [sorted(await sendBatch({ topicMessages })), await sendBatch({}), await send()]
    return [results, topicMessages, await storedValues(stage, topic)]
  }))

it('takes acks, timeout and compression from each call', () =>
  compare(async (stage) => {
    const { producer, topic } = await setUp(stage)
    const results = []
    for (const options of [
      { acks: 0 },
      { acks: 1 },
      { acks: '1', timeout: 9_000 },
      { compression: 1 },
      { acks: -1 },
    ])
      results.push(await producer.send({ topic, messages: messagesOf('v'), ...options }))
    return results
  }))

it('refuses the same calls, and stores nothing of them', async () => {
  const [outcomes, values] = await compare(async (stage) => {
    const { producer, topic } = await setUp(stage)
    const messages = messagesOf('valid')
    const calls = [
      undefined,
      { messages },
      { topic },
      { topic, messages, acks: 2 },
      { topic, messages, compression: 'gzip' },
      { topic: 'no spaces', messages },
      ...[
        { value: undefined },
        { value: {} },
        { value: 1 },
        { key: 1 },
        { headers: { a: 1 } },
        { headers: { a: undefined } },
        { timestamp: 1.5 },
      ].map((fields) => ({ topic, messages: [...messages, { value: 'v', ...fields }] })),
    ]
    const outcomes = []
    for (const call of calls) outcomes.push(await producer.send(call).catch((error) => ({ error })))
    return [outcomes, await storedValues(stage, topic)]
  })
  expect([outcomes.filter(({ error }) => !error), values]).toEqual([[], []])
})

it("stores a call's records for a partition together or not at all, whatever is sent beside it", async () => {
  const result = await compare(async (stage) => {
    const { topic, send } = await setUp(stage, { configs: { 'max.message.bytes': '2000' } })
    const large = 'x'.repeat(1_200)
    const outcomes = await Promise.allSettled([send(large), send('lost', large, large), send('a', large)])
    const sizes = (await storedValues(stage, topic)).map(({ length }) => length)
    return [outcomes.map(({ reason }) => reason), sizes.sort()]
  })
  expect(result).toMatchObject([
    [undefined, { type: 'MESSAGE_TOO_LARGE' }, undefined],
    [1, 1_200, 1_200],
  ])
})

it.concurrent.each([undefined, false])(
  'follows allowAutoTopicCreation: %s',
  async (allowAutoTopicCreation) => {
    const [, exists] = await compare(async (stage) => {
      const { producer } = await setUp(stage, {
        allowAutoTopicCreation,
        retry: allowAutoTopicCreation === false ? FEW_RETRIES : {},
      })
      const topic = stage.name('new')
      const outcome = await outcomeOf(() =>
        producer.send({ topic, messages: [{ value: 'v', partition: 0 }] }),
      )
      return [outcome, (await stage.client.admin.listTopics()).includes(topic)]
    })
    expect(exists).toBe(allowAutoTopicCreation ?? true)
  },
)

describe('unlike kafkajs', () => {
  it('rejects a call with a partition that does not exist', async () => {
    const results = await runOnBoth(async (stage) => {
      const { producer, topic } = await setUp(stage)
      const errors = []
      for (const partition of [1, -1, 'first', '']) {
        const messages = [{ value: 'beside' }, { value: 'dropped', partition }]
        errors.push((await outcomeOf(() => producer.send({ topic, messages }))).error)
      }
      return { errors, values: await storedValues(stage, topic) }
    })
    expect(results.kafkajs).toEqual({ errors: Array(4).fill(undefined), values: Array(4).fill('beside') })
    const error = { name: 'KafkaJSProtocolError', type: 'UNKNOWN_TOPIC_OR_PARTITION', retriable: false }
    expect(results.replacement).toMatchObject({ errors: Array(4).fill(error), values: [] })
  })

  it('sends the messages of an array that the caller empties at once', async () => {
    const results = await runOnBoth(async (stage) => {
      const { producer, topic } = await setUp(stage)
      const messages = messagesOf('a')
      const sending = producer.send({ topic, messages })
      messages.length = 0
      await sending
      return storedValues(stage, topic)
    })
    expect(results).toEqual({ kafkajs: [], replacement: ['a'] })
  })

  it('accepts a Uint8Array, a null header and acks "all"', async () => {
    const results = await runOnBoth(async (stage) => {
      const { producer, topic } = await setUp(stage)
      const messages = [{ value: Uint8Array.of(1, 2), headers: { a: null } }]
      return outcomeOf(async () => [
        await producer.send({ topic, messages, acks: 'all' }),
        await stored(stage, topic),
      ])
    })
    expect(results.kafkajs.error.name).toBe('TypeError')
    expect(results.replacement.value).toMatchObject([
      [{ baseOffset: '0' }],
      [{ value: Buffer.of(1, 2), headers: [{ key: 'a', value: null }] }],
    ])
  })

  it('keeps the order of calls with different options', async () => {
    const results = await runOnBoth(async (stage) => {
      const { producer, topic, send } = await setUp(stage)
      await send('0')
      const calls = [{ compression: 1 }, { acks: 0 }, { acks: 1 }, { timeout: 9_000 }, {}]
      await Promise.all(
        calls.map((call, at) => producer.send({ topic, messages: messagesOf(`${at + 1}`), ...call })),
      )
      return storedValues(stage, topic)
    })
    expect(results.kafkajs).not.toEqual(numbers(6))
    expect(results.replacement).toEqual(numbers(6))
  })
})
