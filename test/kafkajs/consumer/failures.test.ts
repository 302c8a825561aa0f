import { describe, expect, it } from 'vitest'
import { append, committed, memberOf, retryOf, topicWith } from '../support/consumers.ts'
import { compare, outcomeOf, runOn, runOnBoth, until } from '../support/differential.ts'

const failure = (fields) => Object.assign(new Error('failed'), fields)

describe.concurrent("after a handler's error, a consumer", () => {
  it.for([
    ['no callback', undefined, true],
    ['a callback that agrees', async () => true, true],
    ['a callback that fails', () => Promise.reject(new Error('failed')), true],
    ['a callback that declines', async (error) => error.cause.message !== 'failed', false],
  ])('commits, retries, crashes and restarts, with %s', async ([, restartOnFailure, restarts]) => {
    const [offsets] = await compare(async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [3]), {
        retry: { ...retryOf(2), restartOnFailure },
      })
      await member.run((offset) => offset === 1 && member.offsets.length <= 4 && Promise.reject(failure({})))
      await (restarts ? member.awaitEvent('COMMIT_OFFSETS', 2) : member.awaitEvent('CRASH'))
      const errors = stage.logs.filter(
        ({ label, namespace }) => label === 'ERROR' && namespace !== 'Connection',
      )
      return [
        member.offsets,
        member.events(),
        errors.map(({ namespace, log }) => [namespace, log.offset, log.message.match(/^Crash: .*/)?.[0]]),
        await outcomeOf(() => member.consumer.resume([])),
      ]
    })
    expect(offsets).toEqual(restarts ? [0, 1, 1, 1, 1, 2] : [0, 1, 1, 1])
  })

  it.for([
    ...[SyntaxError, TypeError, RangeError, ReferenceError].map((Class) => [
      Class.name,
      () => new Class('failed'),
      false,
    ]),
    ['retriable: false', () => failure({ retriable: false }), false],
    ['KafkaJSNotImplemented', (library) => new library.KafkaJSNotImplemented('failed'), false],
    [
      'a retriable root cause',
      () => failure({ retriable: false, cause: failure({ cause: failure({ retriable: true }) }) }),
      true,
    ],
  ])('crashes at once for %s', async ([, create, restart]) => {
    const [crash, offsets] = await compare(async (stage) => {
      const topic = await topicWith(stage, [3])
      const member = await memberOf(stage, topic, { retry: { initialRetryTime: 60_000 } })
      await member.consumer.run({
        async eachBatch({ resolveOffset }) {
          resolveOffset('0')
          throw create(stage.library)
        },
      })
      await member.awaitEvent('CRASH')
      const logged = stage.logs.filter(({ namespace, label }) => namespace === 'Runner' && label === 'ERROR')
      return [member.payloads('CRASH')[0], await committed(stage, topic), member.events(), logged.length]
    })
    expect([crash.restart, offsets]).toEqual([restart, [1]])
  })

  it("has five retries by default, whatever the Kafka's option says", async () => {
    const crash = await compare(async (stage) => {
      const kafka = stage.kafka({ retry: { ...retryOf(9), restartOnFailure: async () => false } })
      const member = await memberOf(stage, await topicWith(stage, [1]), { kafka })
      await member.run(() => Promise.reject('text'))
      await member.awaitEvent('CRASH')
      return member.payloads('CRASH')[0]
    })
    expect(crash.error.retryCount).toBe(5)
  })

  it('counts the retries of each record afresh, unlike kafkajs', async () => {
    const results = await runOnBoth(async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [2]), { retry: retryOf(1) })
      await member.run(() => member.offsets.length % 2 === 1 && Promise.reject(failure({})))
      await member.awaitRecords(4)
      return member.payloads('CRASH').length
    })
    expect(results).toEqual({ kafkajs: 1, replacement: 0 })
  })

  it('delays only that partition, whatever was thrown', () =>
    runOn('replacement', async (stage) => {
      const topic = await topicWith(stage, [1, 1, 0])
      const member = await memberOf(stage, topic, {
        retry: { initialRetryTime: 600_000, maxRetryTime: 600_000 },
      })
      const circular = failure({})
      circular.cause = circular
      await member.run(
        (_, { partition }) => partition < 2 && Promise.reject([undefined, circular][partition]),
      )
      await member.awaitRecords(2)
      await append(stage, topic, 2, 2)
      await member.awaitEvent('COMMIT_OFFSETS')
      expect([member.offsets, await committed(stage, topic, 3)]).toEqual([
        [0, 0, 0, 1],
        [null, null, 2],
      ])
    }))

  it.for(['stop', 'run'])('does not restart by itself after a %s in restartOnFailure', (method) =>
    runOn('replacement', async (stage) => {
      const restartOnFailure = () => member.consumer[method]().then(() => true)
      const member = await memberOf(stage, await topicWith(stage, [1]), {
        retry: { ...retryOf(0), restartOnFailure },
      })
      await member.run(() => Promise.reject(failure({})))
      await member.awaitEvent('CRASH')
      expect(member.payloads('CRASH')).toMatchObject([{ restart: false }])
    }),
  )

  it('accepts a seek while it waits to restart, and forgets its pauses', () =>
    runOn('replacement', async (stage) => {
      const topic = await topicWith(stage, [2])
      const { consumer, run, awaitRecords, offsets } = await memberOf(stage, topic, { retry: retryOf(0) })
      consumer.on(consumer.events.CRASH, () => consumer.seek({ topic, partition: 0, offset: '1' }))
      await run((offset, { pause }) => offset === 0 && pause() && Promise.reject(failure({})))
      await awaitRecords(2)
      expect(offsets).toEqual([0, 1])
    }))
})

describe.concurrent("after a broker's error, a consumer", () => {
  it.for([
    ['Fetch', 'TOPIC_AUTHORIZATION_FAILED'],
    ['OffsetFetch', 'GROUP_AUTHORIZATION_FAILED'],
    ['OffsetCommit', 'GROUP_AUTHORIZATION_FAILED'],
    ['OffsetCommit', 'REQUEST_TIMED_OUT'],
    ['JoinGroup', 'GROUP_AUTHORIZATION_FAILED'],
  ])('crashes for a %s with %s', ([api, code]) =>
    compare(async (stage) => {
      const topic = await topicWith(stage, [1])
      const member = await memberOf(stage, topic, { retry: retryOf(0) })
      stage.cluster.fail(api, { code })
      await member.run()
      await member.awaitEvent('CRASH')
      return member.payloads('CRASH')[0]
    }, {}),
  )

  it.for([
    ['OFFSET_METADATA_TOO_LARGE', 1],
    ['ILLEGAL_GENERATION', 1],
    ['UNKNOWN_MEMBER_ID', 1],
    ['NOT_COORDINATOR', 2],
    ['NOT_COORDINATOR', 3],
  ])('ends commitOffsets alike for %s, %i times', ([code, times]) =>
    compare(async (stage) => {
      const topic = await topicWith(stage, [1])
      const { consumer, run } = await memberOf(stage, topic, { retry: retryOf(2) })
      await run(undefined, { autoCommit: false })
      stage.cluster.fail('OffsetCommit', { code, times })
      return [
        await outcomeOf(() => consumer.commitOffsets([{ topic, partition: 0, offset: '0' }])),
        await committed(stage, topic),
      ]
    }, {}),
  )

  it("survives a rebalance that refuses its handler's commit, unlike kafkajs", async () => {
    const results = await runOnBoth(async (stage) => {
      const topic = await topicWith(stage, [1])
      const member = await memberOf(stage, topic)
      stage.cluster.fail('OffsetCommit', { code: 'REBALANCE_IN_PROGRESS', times: 1 })
      await member.run(() => member.consumer.commitOffsets([{ topic, partition: 0, offset: '1' }]), {
        autoCommit: false,
      })
      return until(() => member.events().find(([key]) => key === 'CRASH' || key === 'COMMIT_OFFSETS')?.[0])
    }, {})
    expect(results).toEqual({ kafkajs: 'CRASH', replacement: 'COMMIT_OFFSETS' })
  })

  it('restarts until there is a coordinator, unlike kafkajs', async () => {
    const results = await runOnBoth(async (stage) => {
      const kafka = stage.kafka({ retry: retryOf(1) })
      const member = await memberOf(stage, await topicWith(stage, [1]), { kafka })
      const fault = stage.cluster.fail('FindCoordinator', { code: 'COORDINATOR_NOT_AVAILABLE' })
      await member.run()
      fault.end()
      const [{ restart }] = member.payloads('CRASH')
      return restart && member.awaitRecords(1)
    }, {})
    expect(results).toEqual({ kafkajs: false, replacement: true })
  })

  it('waits for a loading coordinator without a crash, unlike kafkajs', async () => {
    const results = await runOnBoth(async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [1]), { retry: retryOf(0) })
      stage.cluster.fail('JoinGroup', { code: 'COORDINATOR_LOAD_IN_PROGRESS', times: 1 })
      await member.run()
      await member.awaitRecords(1)
      return member.payloads('CRASH').length
    }, {})
    expect(results).toEqual({ kafkajs: 1, replacement: 0 })
  })

  it('crashes while the cluster is down, and goes on when it is back', () =>
    runOn(
      'replacement',
      async (stage) => {
        const topic = await topicWith(stage, [1])
        const member = await memberOf(stage, topic, { retry: retryOf(3) })
        await member.run()
        await member.awaitEvent('COMMIT_OFFSETS')
        await stage.cluster.kill(1)
        await member.awaitEvent('CRASH', 2)
        await stage.cluster.restart(1)
        // Expires the member that could not leave.
        await committed(stage, topic)
        await stage.cluster.advance('31s', { expireMembers: true })
        await append(stage, topic, 1)
        await member.awaitRecords(2)
        expect(member.offsets).toEqual([0, 1])
        expect(member.payloads('CRASH')[0]).toMatchObject({
          restart: true,
          error: { cause: { name: 'KafkaJSConnectionError' } },
        })
        expect(stage.logs.filter(({ log }) => /^Retrying/.test(log.message)).length).toBeGreaterThan(0)
      },
      {},
    ))

  it('stops although its commit would be retried for ever', () =>
    runOn(
      'replacement',
      async (stage) => {
        const retry = { retries: Number.POSITIVE_INFINITY, initialRetryTime: 600_000, maxRetryTime: 600_000 }
        const member = await memberOf(stage, await topicWith(stage, [1]), { retry })
        const fault = stage.cluster.fail('OffsetCommit', { code: 'REQUEST_TIMED_OUT' })
        await member.run()
        await until(() => fault.count)
        await member.consumer.stop()
        expect(member.payloads('CRASH')).toEqual([])
        expect((await member.consumer.describeGroup()).members).toEqual([])
        expect(
          stage.logs.filter(({ log }) => /^While stopping: cannot commit/.test(log.message)),
        ).toHaveLength(1)
      },
      {},
    ))
})
