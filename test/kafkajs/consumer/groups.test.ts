import { describe, expect, it } from 'vitest'
import {
  append,
  committed,
  memberOf,
  once,
  retryOf,
  SHORT_SESSIONS,
  topicWith,
  withoutRebalancing,
} from '../support/consumers.ts'
import { compare, kafkajs, outcomeOf, replacement, runOn, runOnBoth, until } from '../support/differential.ts'

const lastAssignment = (member) => member.payloads('GROUP_JOIN').at(-1).memberAssignment

/** The client ids decide the order of the members. */
async function join(stage, clientId: string, topics, library = stage.library, config = {}) {
  const member = await memberOf(stage, topics, { kafka: stage.kafka({ clientId }, library), ...config })
  await member.run()
  return member
}

describe.concurrent('assigners', () => {
  it('exchange the same bytes', () =>
    compare(async ({ library }) => {
      const { MemberMetadata, MemberAssignment } = library.AssignerProtocol
      const values = [undefined, null, 'text', Buffer.from([0, 255])].flatMap((userData, version) => [
        [MemberMetadata, { version, topics: ['é', 'b'].slice(version), userData }],
        [MemberAssignment, { version, assignment: { b: [2, 0], a: [] }, userData }],
      ])
      return [
        values.map(([{ encode, decode }, value]) => [
          encode(value),
          decode(Buffer.concat([encode(value), Buffer.alloc(4)])),
        ]),
        MemberAssignment.decode(Buffer.alloc(0)),
        (await outcomeOf(() => MemberMetadata.decode(Buffer.alloc(0)))).error.name,
        (await outcomeOf(() => MemberAssignment.decode(Buffer.alloc(3)))).error.name,
      ]
    }))

  it.for([1, 2, 6])('deal out the same partitions to %i members', (count) =>
    compare(async ({ library }) => {
      const findTopicPartitionMetadata = (topic) => [...topic].map((_, partitionId) => ({ partitionId }))
      const assigner = library.PartitionAssigners.roundRobin({ cluster: { findTopicPartitionMetadata } })
      const members = [...'dbfaec'].slice(0, count).map((memberId) => ({ memberId }))
      const topics = ['zzz', 'aa']
      return [assigner, assigner.protocol({ topics }), await assigner.assign({ members, topics })]
    }),
  )

  it('receive the same arguments and metadata', async () => {
    const [joined] = await compare(async (stage) => {
      const topic = await topicWith(stage, [1, 2])
      const other = await topicWith(stage, [3], 'other')
      const seen = []
      const custom = ({ cluster, ...rest }) => ({
        name: 'custom',
        version: 1,
        protocol: ({ topics }) => ({
          name: 'custom',
          metadata: Buffer.from([cluster.findTopicPartitionMetadata(topics[0]).length]),
        }),
        async assign({ members: [{ memberId, ...member }], topics }) {
          seen.push(
            rest,
            member,
            topics,
            cluster.getNodeIds(),
            cluster.findTopicPartitionMetadata(other),
            cluster.findLeaderForPartitions(topic, [1, 7]),
          )
          await cluster.addTargetTopic(other)
          await cluster.refreshMetadataIfNecessary()
          const { brokers, topicMetadata } = await cluster.metadata({ topics: [other] })
          seen.push(cluster.findTopicPartitionMetadata(other), Object.keys(brokers[0]), topicMetadata)
          for (const query of [{ fromBeginning: true }, { fromBeginning: false }, { fromTimestamp: 0 }])
            seen.push(
              await cluster.fetchTopicsOffset([{ topic: other, partitions: [{ partition: 0 }], ...query }]),
            )
          return [
            {
              memberId,
              memberAssignment: stage.library.AssignerProtocol.MemberAssignment.encode({
                version: 1,
                assignment: { [topic]: [1] },
              }),
            },
          ]
        },
      })
      const member = await join(stage, 'a', topic, stage.library, {
        partitionAssigners: [custom, stage.library.PartitionAssigners.roundRobin],
      })
      await member.awaitRecords(2)
      return [member.payloads('GROUP_JOIN')[0], member.offsets, seen]
    })
    expect(joined).toMatchObject({ groupProtocol: 'custom', memberAssignment: { topic: [1] } })
  })

  it.for([{ name: 'other' }, { assign: () => Promise.reject(new Error('failed')) }])(
    'crash the consumer with %o',
    (fault) =>
      compare(async (stage) => {
        const protocol = () => ({ name: 'RoundRobinAssigner', metadata: Buffer.alloc(0) })
        const broken = (context) => ({
          ...stage.library.PartitionAssigners.roundRobin(context),
          protocol,
          ...fault,
        })
        return (
          await join(stage, 'a', await topicWith(stage, [0]), stage.library, { partitionAssigners: [broken] })
        ).events()
      }),
  )
})

describe.concurrent('in a group, a consumer', () => {
  it.for([
    ['kafkajs', kafkajs],
    ['the replacement', replacement],
  ])('rebalances alike beside %s', ([, library]) =>
    compare(async (stage) => {
      const topic = await topicWith(stage, [0, 0, 0])
      const leader = await join(stage, 'b', topic)
      const follower = await join(stage, 'a', topic, library)
      await leader.awaitEvent('GROUP_JOIN', 2)
      await leader.consumer.stop()
      await follower.awaitEvent('GROUP_JOIN', 2)
      await leader.run()
      await follower.awaitEvent('GROUP_JOIN', 3)
      return [leader.events(), follower.events()].map(withoutRebalancing)
    }),
  )

  it('reports the foreign topics that a kafkajs leader assigns', () =>
    compare(async (stage) => {
      await join(stage, 'b', await topicWith(stage, [0]), kafkajs)
      return (await join(stage, 'a', await topicWith(stage, [0], 'own'))).events()
    }))

  it("assigns other members' topics too, unlike kafkajs", async () => {
    const results = await runOnBoth(async (stage) => {
      await join(stage, 'a', await topicWith(stage, [0, 0]))
      return lastAssignment(await join(stage, 'b', await topicWith(stage, [0, 0], 'new'), kafkajs))
    })
    expect(results).toEqual({ kafkajs: {}, replacement: { new: [0, 1] } })
  })

  it('finds new partitions after metadataMaxAge', () =>
    compare(async (stage) => {
      const topic = await topicWith(stage, [0])
      const member = await join(stage, 'a', topic, stage.library, { metadataMaxAge: 50 })
      await stage.client.admin.createPartitions([{ topic, count: 2 }])
      await member.awaitEvent('GROUP_JOIN', 2)
      return lastAssignment(member)
    }))

  it('rejects heartbeat in a rebalance, after committing what is resolved', async () => {
    const steps = await compare(async (stage) => {
      const topic = await topicWith(stage, [3])
      const member = await memberOf(stage, topic, { retry: retryOf(0) })
      const steps = []
      await member.consumer.run({
        async eachBatch({ batch, heartbeat, resolveOffset, isRunning }) {
          if (steps.push(batch.firstOffset()) > 1) return
          resolveOffset('0')
          const error = await until(() => heartbeat().catch((thrown) => thrown))
          steps.push(error, isRunning(), await committed(stage, topic))
          throw error
        },
      })
      await until(() => steps.length)
      await join(stage, 'z', topic)
      await member.awaitEvent('END_BATCH_PROCESS')
      return [...steps, member.payloads('CRASH')]
    })
    expect(steps).toMatchObject(['0', { type: 'REBALANCE_IN_PROGRESS' }, true, [1], '1', []])
  })

  it('hands a partition over between two records', async () => {
    const offsets = await compare(async (stage) => {
      const topic = await topicWith(stage, [3])
      const member = await memberOf(stage, topic)
      await member.run((_, { heartbeat }) => until(() => heartbeat().catch(() => true)))
      await member.awaitRecords(1)
      const successor = await join(stage, 'a', topic)
      await successor.awaitRecords(2)
      return [member.offsets, successor.offsets]
    })
    expect(offsets).toEqual([[0], [1, 2]])
  })

  it('commits in a REBALANCING listener, and during the join', () =>
    runOn(
      'replacement',
      async (stage) => {
        const topic = await topicWith(stage, [0, 0])
        const { consumer, payloads } = await join(stage, 'a', topic)
        const commit = (partition) => consumer.commitOffsets([{ topic, partition, offset: '0' }])
        consumer.on(consumer.events.REBALANCING, () => commit(0))
        const delay = stage.cluster.fail('SyncGroup', { code: 'COORDINATOR_LOAD_IN_PROGRESS' })
        stage.cluster.fail('Heartbeat', { code: 'REBALANCE_IN_PROGRESS', times: 1 })
        await until(() => delay.count)
        expect(payloads('COMMIT_OFFSETS')).toHaveLength(1)
        await Promise.all([commit(1), delay.end()])
        expect(await committed(stage, topic, 2)).toEqual([0, 0])
      },
      {},
    ))

  it('keeps its partitions over a restart with groupInstanceId', () =>
    runOn('replacement', async (stage) => {
      const topic = await topicWith(stage, [0, 0])
      const leader = await join(stage, 'a', topic)
      const member = await join(stage, 'b', topic, replacement, { groupInstanceId: 'b' })
      await member.consumer.disconnect()
      await member.run()
      expect([lastAssignment(member)[topic], leader.payloads('REBALANCING').length]).toEqual([[1], 1])
    }))
})

describe.concurrent('a slow handler', () => {
  const isReported = ({ logs }) =>
    logs.some(({ log }) => /topic-0 at offset 0 has neither returned/.test(log.message))

  it('is reported but not evicted, unlike in kafkajs', async () => {
    const results = await runOnBoth(async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [1]), { sessionTimeout: 3_000 })
      const isEvicted = async () => (await member.consumer.describeGroup()).state !== 'Stable'
      await member.run(once(() => until(() => isReported(stage) || isEvicted())))
      await member.awaitEvent('COMMIT_OFFSETS')
      return member.offsets
    }, SHORT_SESSIONS)
    expect(results).toEqual({ kafkajs: [0, 0], replacement: [0] })
  })

  it('gives its partitions to the others after maxPollInterval', () =>
    runOn('replacement', async (stage) => {
      const topic = await topicWith(stage, [0])
      const other = await join(stage, 'z', topic)
      const member = await memberOf(stage, topic, { maxPollInterval: 200 })
      await member.run(() => other.awaitEvent('COMMIT_OFFSETS'))
      await append(stage, topic, 2)
      await member.awaitEvent('GROUP_JOIN', 2)
      expect([member.offsets, other.offsets, await committed(stage, topic)]).toEqual([[0], [0, 1], [2]])
      expect(member.payloads('CRASH')).toMatchObject([{ restart: true }])
    }))

  it('keeps them if it is alone, and emits HEARTBEAT only after it calls heartbeat', () =>
    runOn('replacement', async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [1]), { maxPollInterval: 200 })
      const emitted = () => member.payloads('HEARTBEAT').length
      const counts = []
      await member.run(async (_, { heartbeat }) => {
        await until(() => isReported(stage))
        counts.push(emitted())
        await member.awaitEvent('REQUEST', member.payloads('REQUEST').length + 3)
        counts.push(emitted())
        await until(() => heartbeat().then(() => emitted() > counts[1]))
      })
      await member.awaitEvent('COMMIT_OFFSETS')
      expect([counts[1], member.offsets, member.payloads('CRASH')]).toEqual([counts[0], [0], []])
    }))

  it('gets no further record while its session may have expired', () =>
    runOn(
      'replacement',
      async (stage) => {
        const member = await memberOf(stage, await topicWith(stage, [2]), {
          sessionTimeout: 1_000,
          retry: { retries: 1_000 },
        })
        // The fault starts in the handler. Otherwise a slow first fetch would outlast the session, and deliver nothing.
        let fault = null
        await member.run(
          once(() => {
            fault = stage.cluster.fail('Heartbeat', { code: 'COORDINATOR_LOAD_IN_PROGRESS', executed: true })
            return until(() => stage.logs.some(({ log }) => /^Retrying: group/.test(log.message)))
          }),
        )
        await member.awaitEvent('END_BATCH_PROCESS')
        expect(member.offsets).toEqual([0])
        fault.end()
        await until(() => member.offsets.includes(1))
      },
      SHORT_SESSIONS,
    ))
})

it('lets heartbeats pass between handlers that never wait', () =>
  runOn('replacement', async (stage) => {
    const member = await memberOf(stage, await topicWith(stage, [1_000]))
    const counts = new Set()
    await member.run(() => {
      if (counts.add(member.payloads('HEARTBEAT').length).size === 1)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5)
    })
    await member.awaitRecords(1_000)
    expect(counts.size).toBeGreaterThan(1)
  }))
