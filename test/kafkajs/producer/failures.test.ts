/** Retries and refusals, and the defects of kafkajs's producer that the replacement does not have. */

import { describe, expect, it, vi } from 'vitest'
import { retryScheduleOf } from '../../../src/kafkajs/producer/session.ts'
import { RetryPolicy } from '../../../src/kafkajs/retry.ts'
import { hideGateways } from '../../broker/forwarding/support.ts'
import { compare, outcomeOf, runOn, runOnBoth, until } from '../support/differential.ts'
import { FEW_RETRIES, messagesOf, numbers, setUp, storedValues } from './support.ts'

it.each([
  ['NOT_LEADER_OR_FOLLOWER', 2, 2],
  ['NOT_ENOUGH_REPLICAS', 9, 3],
  ['TOPIC_AUTHORIZATION_FAILED', 9, 1],
])('with two retries and %s for %i requests, fails %i of them', async (code, times, expected) => {
  const [, count] = await compare(async (stage) => {
    const { send } = await setUp(stage, { client: { retry: FEW_RETRIES } })
    const fault = stage.cluster.fail('Produce', { code, times })
    return [await outcomeOf(() => send('v')), fault.count]
  }, {})
  expect(count).toBe(expected)
})

it.each([
  [undefined, ['v', 'v']],
  [true, ['v']],
])('with idempotent: %s, a retry after a write stores %j', async (idempotent, expected) => {
  const values = await compare(async (stage) => {
    const { send, topic } = await setUp(stage, { idempotent })
    stage.cluster.fail('Produce', { code: 'REQUEST_TIMED_OUT', executed: true, times: 1 })
    await send('v')
    return storedValues(stage, topic)
  }, {})
  expect(values).toEqual(expected)
})

it.each([
  [{}, 30_000, 15_000],
  [{ retries: 3 }, 3_000, 3_000],
  [{ retries: '0' }, 2_000, 2_000],
  [{ retries: Infinity }, Infinity, Infinity],
])('with %o waits %d ms for a leader and %d ms for a topic', (options, outageMs, missingTopicMs) => {
  const retryOptions = { initialRetryTime: 1_000, multiplier: 1, ...options }
  const schedule = retryScheduleOf({
    retryOptions,
    retry: new RetryPolicy(retryOptions, { below: () => 1_000 }),
  })
  expect([schedule, schedule.delayMs(0)]).toMatchObject([{ outageMs, missingTopicMs }, 1_000])
})

it('logs the first retry and the failure, and rejects only when every topic has its outcome', async () => {
  const result = await runOn(
    'replacement',
    async (stage) => {
      const { producer, topic } = await setUp(stage, { retry: FEW_RETRIES })
      stage.cluster.fail('Produce', { code: 'NOT_ENOUGH_REPLICAS' })
      const topicMessages = ['no spaces', topic].map((name) => ({ topic: name, messages: messagesOf('v') }))
      const { error } = await outcomeOf(() => producer.sendBatch({ topicMessages }))
      return [
        error.cause.type,
        ...stage.logs.map(({ label, log }) => `${label} ${log.topic}-${log.partition}`),
      ]
    },
    {},
  )
  expect(result).toEqual(['INVALID_TOPIC_EXCEPTION', 'WARN topic-0', 'ERROR topic-0'])
})

it('needs only the right to write, and reports a forbidden topic', () =>
  compare(
    async (stage) => {
      const { producer } = await setUp(stage, { client: stage.cluster.clientOptions('app', 'plain') })
      const send = (topic: string) => outcomeOf(() => producer.send({ topic, messages: messagesOf('v') }))
      return [await send('secret'), await send('open')]
    },
    {
      topics: ['open', 'secret'],
      users: { app: 'password' },
      acls: [{ user: 'app', allow: ['WRITE'], topic: 'open' }],
    },
  ))

describe('unlike kafkajs', () => {
  it('stores every record of a call during which a leader crashes', async () => {
    // With a gateway, kafkajs would store them too.
    hideGateways()
    const results = await runOnBoth(
      async (stage) => {
        const { cluster, client } = stage
        const options = { client: { retry: { retries: 30 } } }
        const { producer } = await setUp(stage, options)
        const topic = 'replicated'
        await client.admin.createTopics([
          {
            name: topic,
            replicas: [
              [1, 2],
              [3, 1],
            ],
          },
        ])
        const sendTo = (...partitions) =>
          producer.send({
            topic,
            messages: partitions.map((partition) => ({ partition, value: `${partition}` })),
          })
        await sendTo(0, 1)

        // Broker 1 acknowledges its partition, and then takes over the one whose request broker 3 has not executed.
        let isAcknowledged = false
        producer.on(producer.events.REQUEST, ({ payload }) => {
          isAcknowledged ||= payload.apiName === 'Produce'
        })
        await cluster.partition([1, 2], [3])
        const sending = sendTo(0, 1)
        await until(() => isAcknowledged)
        await cluster.kill(3)
        await sending
        return storedValues(stage, topic)
      },
      { nodes: 3, configs: { 'min.insync.replicas': 1 } },
    )
    expect(results).toEqual({ kafkajs: ['0', '0', '1'], replacement: ['0', '0', '1', '1'] })
  })

  it('keeps the order when a send is retried', async () => {
    const results = await runOnBoth(async (stage) => {
      const { producer, topic, send } = await setUp(stage)
      await send('0')
      stage.cluster.fail('Produce', { code: 'NOT_ENOUGH_REPLICAS', times: 1 })
      await Promise.all(
        [1, 2, 3].map((call) =>
          producer.send({ topic, timeout: call * 9_000, messages: messagesOf(`${call}`) }),
        ),
      )
      return storedValues(stage, topic)
    }, {})
    expect(results.kafkajs).not.toEqual(numbers(4))
    expect(results.replacement).toEqual(numbers(4))
  })

  it.each(['deleted', 'forbidden'])('sends to other topics after one is %s', async (change) => {
    const results = await runOnBoth(
      async (stage) => {
        const client = stage.cluster.clientOptions('app', 'plain')
        const { producer, topic, send } = await setUp(stage, {
          client,
          allowAutoTopicCreation: false,
          retry: FEW_RETRIES,
        })
        await send('v')
        const { admin } = stage.client
        const denial = {
          principal: 'User:app',
          operation: 'ALL',
          permission: 'deny',
          resourceType: 'topic',
          resourceName: topic,
        }
        await (change === 'deleted' ? admin.deleteTopics([topic]) : admin.createAcls([denial]))
        const other = await stage.createTopic('other')
        return outcomeOf(() => producer.send({ topic: other, messages: messagesOf('v') }))
      },
      { users: { app: 'password' }, acls: [{ user: 'app', allow: ['WRITE'], topic: '*' }] },
    )
    expect(results.kafkajs.error.cause.type).toMatch(/TOPIC/)
    expect(results.replacement.value).toHaveLength(1)
  })

  it.concurrent('has no lock on which concurrent sends time out', async () => {
    const results = await runOnBoth(async (stage) => {
      const { producer, send } = await setUp(stage, { client: { requestTimeout: 1_000 } })
      const topics = await Promise.all(numbers(6).map((name) => stage.createTopic(name)))
      await send('v')
      stage.cluster.delay('Metadata', { ms: 250, times: topics.length })
      const sends = topics.map((topic) => producer.send({ topic, messages: messagesOf('v') }))
      const outcomes = await Promise.allSettled([...sends, ...numbers(2_000).map((value) => send(value))])
      return [...new Set(outcomes.flatMap(({ reason }) => reason?.cause.name ?? []))]
    }, {})
    expect(results).toEqual({ kafkajs: ['KafkaJSLockTimeout'], replacement: [] })
  })

  it('waits for a new topic that a broker still reports as unknown, even without retries', async () => {
    const results = await runOnBoth(async (stage) => {
      const { topic, send } = await setUp(stage, { retry: { retries: 0 } })
      stage.cluster.fail('Metadata', { code: 'UNKNOWN_TOPIC_OR_PARTITION', topic, times: 4 })
      return outcomeOf(() => send('v'))
    }, {})
    expect(results.kafkajs.error.cause.type).toBe('UNKNOWN_TOPIC_OR_PARTITION')
    expect(results.replacement.value).toHaveLength(1)
  })

  it('sets no timer with a negative delay, which spins while idle and causes a warning', async () => {
    const program = async (stage) => {
      using timers = vi.spyOn(globalThis, 'setTimeout')
      await (await setUp(stage)).send('v')
      return timers.mock.calls.some(([, delayMs]) => delayMs < 0)
    }
    expect([await runOn('replacement', program), await runOn('kafkajs', program)]).toEqual([false, true])
  })
})
