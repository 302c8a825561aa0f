import { describe, expect, it } from 'vitest'
import {
  append,
  committed,
  memberOf,
  once,
  retryOf,
  topicWith,
  withoutStartOffsets,
} from '../support/consumers.ts'
import { compare, runOn, runOnBoth, until } from '../support/differential.ts'

/** Another member joins, and leaves again without having finished a record. */
async function rebalance(stage, member, topic: string, meanwhile = async () => {}) {
  const joins = member.payloads('GROUP_JOIN').length
  const visitor = await memberOf(stage, topic, { kafka: stage.kafka({ clientId: 'visitor' }) })
  await visitor.consumer.run({ autoCommit: false })
  await member.awaitEvent('GROUP_JOIN', joins + 1)
  await meanwhile()
  await visitor.consumer.stop()
  await member.awaitEvent('GROUP_JOIN', joins + 2)
}

describe.concurrent('seek', () => {
  it.for([true, false])(
    'applies before the first record, and while paused, with autoCommit %s',
    async (autoCommit) => {
      const result = await compare(async (stage) => {
        const topic = await topicWith(stage, [4])
        const member = await memberOf(stage, topic)
        await member.run(undefined, { autoCommit })
        member.consumer.seek({ topic, partition: 0, offset: 3 })
        await member.awaitEvent('END_BATCH_PROCESS')
        member.consumer.pause([{ topic }])
        member.consumer.seek({ topic, partition: 0, offset: '1' })
        await member.awaitFetches()
        await until(async () => (await committed(stage, topic))[0] === (autoCommit ? 1 : null))
        member.consumer.resume([{ topic }])
        await member.awaitRecords(4)
        return member.offsets
      })
      expect(result).toEqual([3, 1, 2, 3])
    },
  )

  it('ends the loop of eachMessage', async () => {
    const offsets = await compare(async (stage) => {
      const topic = await topicWith(stage, [3])
      const member = await memberOf(stage, topic)
      const rewind = once(() => member.consumer.seek({ topic, partition: 0, offset: '-2' }))
      await member.run((offset) => offset === 1 && rewind())
      await member.awaitRecords(5)
      return member.offsets
    })
    expect(offsets).toEqual([0, 1, 0, 1, 2])
  })

  it('makes a batch stale', async () => {
    const steps = await compare(async (stage) => {
      const topic = await topicWith(stage, [3])
      const { consumer } = await memberOf(stage, topic)
      const steps = []
      await consumer.run({
        async eachBatch({ batch, isStale }) {
          consumer.seek({ topic, partition: steps.length, offset: '1' })
          steps.push([batch.firstOffset(), isStale()])
        },
      })
      return until(() => steps.length === 2 && steps)
    })
    expect(steps).toEqual([
      ['0', true],
      ['1', false],
    ])
  })

  it('leaves the rest of a stale batch unresolved, unlike in kafkajs', async () => {
    const results = await runOnBoth(async (stage) => {
      const topic = await topicWith(stage, [3])
      const { consumer, awaitEvent } = await memberOf(stage, topic)
      await consumer.run({
        autoCommit: false,
        eachBatch: once(async ({ resolveOffset, commitOffsetsIfNecessary, uncommittedOffsets }) => {
          consumer.on(
            consumer.events.END_BATCH_PROCESS,
            once(() => commitOffsetsIfNecessary(uncommittedOffsets())),
          )
          resolveOffset('0')
          consumer.seek({ topic, partition: 0, offset: '1' })
        }),
      })
      await awaitEvent('COMMIT_OFFSETS')
      return committed(stage, topic)
    })
    expect(results).toEqual({ kafkajs: [3], replacement: [1] })
  })

  it('waits until its partition is assigned', async () => {
    const offsets = await compare(async (stage) => {
      const topic = await topicWith(stage, [0, 0])
      const member = await memberOf(stage, topic)
      await member.run()
      await rebalance(stage, member, topic, async () => {
        const partition = 1 - member.payloads('GROUP_JOIN')[1].memberAssignment[topic][0]
        await append(stage, topic, 3, partition)
        member.consumer.seek({ topic, partition, offset: '2' })
      })
      await member.awaitRecords(1)
      return member.offsets
    })
    expect(offsets).toEqual([2])
  })

  it.for([true, false])(
    'out of range follows fromBeginning %s, with an error in the log',
    async (fromBeginning) => {
      const offsets = await compare(async (stage) => {
        const topic = await topicWith(stage, [1])
        const member = await memberOf(stage, topic, { fromBeginning })
        void member.run()
        member.consumer.seek({ topic, partition: 0, offset: '9' })
        await until(() => stage.logs.some(({ label, log }) => label === 'ERROR' && log.topic === topic))
        await member.awaitFetches()
        await append(stage, topic, 1)
        return until(() => member.offsets.includes(1) && member.offsets)
      })
      expect(offsets).toEqual(fromBeginning ? [0, 1] : [1])
    },
  )

  it.for([
    ['-2', false, { kafkajs: [1], replacement: [0, 1] }],
    ['-1', true, { kafkajs: [0, 1], replacement: [1] }],
  ])('to %s ignores fromBeginning, unlike in kafkajs', async ([offset, fromBeginning, expected]) => {
    const results = await runOnBoth(async (stage) => {
      await withoutStartOffsets(stage)
      const topic = await topicWith(stage, [1])
      const member = await memberOf(stage, topic, { fromBeginning })
      void member.run()
      member.consumer.seek({ topic, partition: 0, offset })
      await member.awaitFetches()
      await append(stage, topic, 1)
      return until(() => member.offsets.includes(1) && member.offsets)
    })
    expect(results).toEqual(expected)
  })

  it.for(['0', '-2'])('to %s is committed although the consumer stops, unlike in kafkajs', async (offset) => {
    const results = await runOnBoth(async (stage) => {
      const topic = await topicWith(stage, [3])
      const member = await memberOf(stage, topic)
      await member.run(
        () => {
          member.consumer.seek({ topic, partition: 0, offset })
          void member.consumer.stop()
        },
        { autoCommitThreshold: 1 },
      )
      await member.awaitEvent('STOP')
      return [...(await committed(stage, topic)), member.payloads('COMMIT_OFFSETS').length]
    })
    expect(results).toEqual({ kafkajs: [1, 1], replacement: [0, 0] })
  })

  it('is repeated if a rebalance refuses its commit, and only then', () =>
    runOn(
      'replacement',
      async (stage) => {
        const topic = await topicWith(stage, [2])
        const member = await memberOf(stage, topic)
        await member.run()
        await member.awaitEvent('COMMIT_OFFSETS')
        const fault = stage.cluster.fail('OffsetCommit', { code: 'ILLEGAL_GENERATION' })
        member.consumer.on(member.consumer.events.REBALANCING, () => fault.end())
        member.consumer.pause([{ topic }])
        member.consumer.seek({ topic, partition: 0, offset: '1' })
        await member.awaitEvent('GROUP_JOIN', 2)
        member.consumer.resume([{ topic }])
        await member.awaitRecords(3)

        await rebalance(stage, member, topic)
        await member.awaitFetches()
        expect(member.offsets).toEqual([0, 1, 1])
      },
      {},
    ))

  it('to the end is repeated with the offset that it found', () =>
    runOn(
      'replacement',
      async (stage) => {
        const topic = await topicWith(stage, [1])
        const member = await memberOf(stage, topic, { retry: { ...retryOf(0), restartOnFailure } })
        await member.run()
        await member.awaitEvent('COMMIT_OFFSETS')
        const fault = stage.cluster.fail('OffsetCommit', { code: 'REQUEST_TIMED_OUT' })
        async function restartOnFailure() {
          fault.end()
          await append(stage, topic, 1)
          return true
        }

        member.consumer.seek({ topic, partition: 0, offset: '-1' })
        await member.awaitEvent('GROUP_JOIN', 2)
        await append(stage, topic, 1)
        await until(() => member.offsets.includes(2))
        expect(member.offsets).toEqual([0, 1, 2])
      },
      {},
    ))

  it('does not wait for a long poll, and voids the batches before it', () =>
    runOn('replacement', async (stage) => {
      const topic = await topicWith(stage, [2])
      const member = await memberOf(stage, topic, { maxWaitTimeInMs: 600_000 })
      const payloads = []
      await member.consumer.run({ eachBatch: async (payload) => payloads.push(payload) })
      await member.awaitEvent('FETCH_START', 2)
      member.consumer.seek({ topic, partition: 0, offset: '0' })
      payloads[0].resolveOffset('0')
      expect((await until(() => payloads[1])).batch.messages).toHaveLength(2)
      expect(payloads.map(({ isStale }) => isStale())).toEqual([true, false])
    }))
})

describe.concurrent('pause', () => {
  it('acts after the current record, and survives rebalances but not a stop', async () => {
    const steps = await compare(async (stage) => {
      const topic = await topicWith(stage, [3])
      const member = await memberOf(stage, topic)
      const steps = []
      let resume: () => void
      await member.run((_, { pause }) => {
        resume = pause()
      })
      await member.awaitRecords(1)
      member.consumer.on(
        member.consumer.events.REBALANCING,
        once(() => setImmediate(() => steps.push(member.consumer.paused()))),
      )
      await rebalance(stage, member, topic)
      await member.awaitFetches()
      steps.push([...member.offsets])
      resume()
      await member.awaitRecords(2)
      await member.consumer.stop()
      return [...steps, member.offsets, member.consumer.paused()]
    })
    expect(steps).toEqual([[{ topic: 'topic', partitions: [0] }], [0], [0, 1], []])
  })

  it('covers topics and partitions. Pausing a partition does not resume its topic, unlike in kafkajs', async () => {
    const results = await runOnBoth(async (stage) => {
      const topic = await topicWith(stage, [0, 0, 0])
      const { consumer, run } = await memberOf(stage, topic)
      await run()
      return [
        ['resume', [0]],
        ['pause', [1, 9]],
        ['pause'],
        ['resume', [1]],
        ['resume'],
        ['pause'],
        ['pause', [2]],
      ].map(([method, partitions]) => {
        consumer[method]([{ topic, partitions }])
        return consumer.paused()[0]?.partitions.join('')
      })
    })
    const alike = [undefined, '1', '012', '02', undefined, '012']
    expect(results).toEqual({ kafkajs: [...alike, '2'], replacement: [...alike, '012'] })
  })
})

describe.concurrent('on Kafka without fromBeginning, kafkajs skips a record that the replacement delivers', () => {
  /** `prepare` appends the record to the partition that it returns. Another record follows it. */
  async function expectCured(prepare, config = {}, runConfig = {}) {
    const results = await runOnBoth(async (stage) => {
      await withoutStartOffsets(stage)
      const topic = await topicWith(stage, [1])
      const member = await memberOf(stage, topic, { fromBeginning: false, ...config })
      const values = []
      const run = () => member.run((_, { message }) => values.push(String(message.value)), runConfig)
      await run()
      await member.awaitFetches()
      const partition = (await prepare(stage, { ...member, run }, topic)) ?? 0
      await member.awaitFetches()
      await stage.client.producer().send(topic, { value: 'last', partition })
      return until(() => values.includes('last') && values)
    })
    expect(results).toEqual({ kafkajs: ['last'], replacement: ['v', 'last'] })
  }

  it('if it arrives while a group without commits is down', () =>
    expectCured(async (stage, member, topic) => {
      await member.consumer.stop()
      await append(stage, topic, 1)
      await member.run()
    }))

  it('if it waits during a rebalance, without autoCommit', () =>
    expectCured(
      async (stage, member, topic) => {
        member.consumer.pause([{ topic }])
        await append(stage, topic, 1)
        await rebalance(stage, member, topic)
        member.consumer.resume([{ topic }])
      },
      {},
      { autoCommit: false },
    ))

  it('after resetOffsets to the earliest', () =>
    expectCured(async (stage, member, topic) => {
      await member.consumer.stop()
      await stage
        .kafka()
        .admin()
        .resetOffsets({ groupId: stage.name('group'), topic, earliest: true })
      await member.run()
    }))

  it('in a new partition', () =>
    expectCured(async (stage, member, topic) => {
      await stage.client.admin.createPartitions([{ topic, count: 2 }])
      await append(stage, topic, 1, 1)
      await rebalance(stage, member, topic)
      return 1
    }))
})

describe.concurrent('without fromBeginning, the replacement', () => {
  it('knows its positions when run resolves', () =>
    runOn(
      'replacement',
      async (stage) => {
        const topic = await topicWith(stage, [1])
        const member = await memberOf(stage, topic, { fromBeginning: false })
        stage.cluster.delay('ListOffsets', { ms: 200 })
        await member.run()
        await append(stage, topic, 1)
        await member.awaitRecords(1)
        expect(member.offsets).toEqual([1])
      },
      {},
    ))

  it('reads the other partitions while one has no position', () =>
    runOn(
      'replacement',
      async (stage) => {
        const topic = await topicWith(stage, [1, 1])
        const member = await memberOf(stage, topic, { fromBeginning: false })
        await stage.client.admin.alterGroupOffsets(stage.name('group'), [{ topic, partition: 0, offset: 0 }])
        const fault = stage.cluster.fail('ListOffsets', { code: 'OFFSET_NOT_AVAILABLE' })
        await member.run()
        await member.awaitRecords(1)
        fault.end()
        expect(member.offsets).toEqual([0])
      },
      {},
    ))

  it('reads the other topics while one is deleted, and then its successor from the start', () =>
    runOn('replacement', async (stage) => {
      const topics = [await topicWith(stage, [5]), await topicWith(stage, [8], 'other')]
      const member = await memberOf(stage, topics, { fromBeginning: false })
      await member.run(once(() => stage.client.admin.deleteTopics([topics[0]])))
      await append(stage, topics[0], 1)
      await until(() => stage.logs.some(({ log }) => /Waiting for topic/.test(log.message)))
      await append(stage, topics[1], 1)
      await member.awaitRecords(2)
      await topicWith(stage, [2])
      await member.awaitRecords(4)
      expect([member.offsets, member.payloads('CRASH')]).toEqual([[5, 8, 0, 1], []])
    }))

  it('does not commit the offsets of a deleted topic for its successor', () =>
    runOn(
      'replacement',
      async (stage) => {
        const topic = await topicWith(stage, [1])
        const member = await memberOf(stage, topic, { fromBeginning: false })
        await member.run(
          once(async () => {
            await stage.client.admin.deleteTopics([topic])
            await topicWith(stage, [3])
          }),
        )
        await append(stage, topic, 1)
        await member.awaitRecords(4)
        expect(member.offsets).toEqual([1, 0, 1, 2])
        // Either the consumer notices the new topic first, or the coordinator makes it rejoin.
        expect(stage.logs.map(({ log }) => log.message)).toContainEqual(
          expect.stringMatching(/created again|for a rebalance/),
        )
      },
      {},
    ))
})
