import { describe, expect, it } from 'vitest'
import { append, committed, memberOf, topicWith } from '../support/consumers.ts'
import { compare, outcomeOf, runOn, runOnBoth, until } from '../support/differential.ts'

describe.concurrent('a consumer', () => {
  it('has the same members', () =>
    compare(async ({ kafka }) => {
      const consumer = kafka().consumer({ groupId: 'g', maxInFlightRequests: null, nonsense: 1 })
      return [consumer, consumer.logger(), consumer.paused(), await consumer.stop()]
    }))

  it('refuses the same calls', async () => {
    const outcomes = await compare(async (stage) => {
      const topic = await topicWith(stage, [0])
      const { consumer, run } = await memberOf(stage, topic)
      const position = { topic, partition: 0, offset: '0' }
      const needingRun = [
        () => consumer.seek(position),
        () => consumer.commitOffsets([position]),
        () => consumer.pause([{ topic }]),
        () => consumer.resume([{ topic }]),
      ]
      const before = await Promise.all(
        [
          ...needingRun,
          ...[
            undefined,
            { groupId: '' },
            { groupId: 'g', sessionTimeout: 3_000 },
            { groupId: 'g', heartbeatInterval: 30_000 },
          ].map((config) => () => stage.kafka().consumer(config)),
          ...[{}, { topics: topic }, { topics: [1] }, { topic: 'not valid' }].map(
            (wanted) => () => consumer.subscribe(wanted),
          ),
          () => consumer.on('nonsense', () => {}),
        ].map(outcomeOf),
      )

      await run()
      const during = await Promise.all(
        [
          () => consumer.subscribe({ topic }),
          ...[
            { topic: '' },
            { partition: 'x' },
            { partition: undefined },
            { offset: 'x' },
            { offset: undefined },
            { offset: '-3' },
          ].flatMap((bad) => [
            () => consumer.seek({ ...position, ...bad }),
            () => consumer.commitOffsets([{ ...position, ...bad }]),
          ]),
          ...[{ offset: '-1' }, { metadata: 1 }].map(
            (bad) => () => consumer.commitOffsets([{ ...position, ...bad }]),
          ),
          ...[null, topic, { topic, partitions: 0 }, { topic, partitions: ['x'] }].flatMap((bad) => [
            () => consumer.pause([bad]),
            () => consumer.resume([bad]),
          ]),
        ].map(outcomeOf),
      )

      await consumer.stop()
      return [...before, ...during, ...(await Promise.all(needingRun.map(outcomeOf)))]
    })
    expect(outcomes.filter(({ error }) => error?.retriable !== false)).toEqual([])
  })

  it('emits the same events, and runs again after stop and after disconnect', async () => {
    const { offsets } = await compare(async (stage) => {
      const topic = await topicWith(stage, [0])
      const member = await memberOf(stage, topic)
      const { connect, stop, disconnect } = member.consumer
      await connect()
      for (const [round, end] of [stop, disconnect, disconnect].entries()) {
        await append(stage, topic, 2)
        await member.run()
        expect(member.payloads('GROUP_JOIN')).toHaveLength(round + 1)
        await member.run(() => member.offsets.push('from a second run'))
        await member.awaitEvent('COMMIT_OFFSETS', round + 1)
        await member.awaitEvent('HEARTBEAT')
        await Promise.all([stop(), end()])
      }
      return {
        offsets: member.offsets,
        events: member.events(),
        first: ['HEARTBEAT', 'FETCH_START', 'FETCH'].map((key) => member.payloads(key)[0]),
      }
    })
    expect(offsets).toEqual([0, 1, 2, 3, 4, 5])
  })

  it('waits in disconnect for its handler, commits it, and leaves the group', async () => {
    const result = await compare(async (stage) => {
      const topic = await topicWith(stage, [3])
      const member = await memberOf(stage, topic)
      let disconnecting: Promise<void>
      await member.run(async (_, { heartbeat }) => {
        disconnecting = member.consumer.disconnect()
        await committed(stage, topic)
        await heartbeat()
        member.offsets.push('returned')
      })
      await member.awaitRecords(1)
      await disconnecting
      return [
        [...member.offsets],
        await committed(stage, topic),
        (await member.consumer.describeGroup()).state,
      ]
    })
    expect(result).toEqual([[0, 'returned'], [1], 'Empty'])
  })

  it('describes its group', () =>
    compare(async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [0]))
      await member.consumer.run()
      const { members, ...group } = await member.consumer.describeGroup()
      const { MemberMetadata, MemberAssignment } = stage.library.AssignerProtocol
      return [
        group,
        members.map((one) => [
          one.clientId,
          MemberMetadata.decode(one.memberMetadata),
          MemberAssignment.decode(one.memberAssignment),
        ]),
      ]
    }))

  it('resolves run after a refused join, with a crash', async () => {
    const events = await compare(async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [0]), { sessionTimeout: 100 })
      await member.run()
      return member.events()
    })
    expect(events.at(-1)).toMatchObject([
      'CRASH',
      { restart: false, error: { type: 'INVALID_SESSION_TIMEOUT' } },
    ])
  })

  it('adds subscriptions up, each with its own fromBeginning', async () => {
    const read = await compare(async (stage) => {
      const topics = await Promise.all(
        ['old', 'new', 'match-1', 'other'].map((name) => topicWith(stage, [1], name)),
      )
      const member = await memberOf(stage, [topics[0], new RegExp(stage.name('match-'))])
      await topicWith(stage, [1], 'match-late')
      await member.consumer.subscribe({ topic: topics[1] })
      const read = []
      await member.run((offset, { topic }) => read.push(`${topic} ${offset}`))
      await member.awaitRecords(2)
      await append(stage, topics[1], 1)
      await member.awaitRecords(3)
      await member.awaitFetches()
      return read.sort()
    })
    expect(read).toEqual(['match-1 0', 'new 1', 'old 0'])
  })

  it('joins with a pattern that matches nothing', () =>
    compare(async (stage) => {
      const member = await memberOf(stage, /^nothing$/)
      await member.run()
      await member.awaitFetches()
      return member.events()
    }))

  it.for([undefined, false])(
    'creates a topic in subscribe with allowAutoTopicCreation %s',
    async (allowAutoTopicCreation) => {
      const [, topics] = await compare(async ({ kafka, client }) => {
        const consumer = kafka().consumer({ groupId: 'g', allowAutoTopicCreation })
        return [await outcomeOf(() => consumer.subscribe({ topic: 'new' })), await client.admin.listTopics()]
      }, {})
      expect(topics).toHaveLength(allowAutoTopicCreation === false ? 0 : 1)
    },
  )
})

describe.concurrent('unlike kafkajs, a consumer', () => {
  it('matches a global pattern against every topic', async () => {
    const results = await runOnBoth(async (stage) => {
      await Promise.all(['a', 'b'].map((name) => stage.createTopic(name)))
      const member = await memberOf(stage, new RegExp(`^${stage.name('')}`, 'g'))
      await member.run()
      return Object.keys(member.payloads('GROUP_JOIN')[0].memberAssignment).length
    }, {})
    expect(results).toEqual({ kafkajs: 1, replacement: 2 })
  })

  it('waits for a topic that a broker does not know yet', async () => {
    const results = await runOnBoth(
      async ({ kafka, cluster }) => {
        cluster.fail('Metadata', { code: 'UNKNOWN_TOPIC_OR_PARTITION', topic: 't', times: 1 })
        return (await outcomeOf(() => kafka().consumer({ groupId: 'g' }).subscribe({ topic: 't' }))).error
          ?.code
      },
      { topics: ['t'] },
    )
    expect(results).toEqual({ kafkajs: 3, replacement: undefined })
  })

  it.for(['FindCoordinator', 'JoinGroup', 'SyncGroup', 'OffsetFetch'])(
    'stays stopped if it stops during %s',
    (api) =>
      runOn(
        'replacement',
        async (stage) => {
          const member = await memberOf(stage, await topicWith(stage, [1]))
          const fault = stage.cluster.fail(api, { code: 'COORDINATOR_LOAD_IN_PROGRESS' })
          const running = member.run()
          await until(() => fault.count)
          await Promise.all([member.consumer.stop(), running])
          fault.end()

          const other = await memberOf(stage, stage.name('topic'))
          await other.run()
          await other.awaitRecords(1)
          expect(member.events().map(([key]) => key)).toEqual(['CONNECT', 'STOP'])
          expect((await other.consumer.describeGroup()).members).toHaveLength(1)
        },
        {},
      ),
  )
})
