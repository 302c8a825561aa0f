import { describe, expect, it } from 'vitest'
import { append, committed, memberOf, topicWith } from '../support/consumers.ts'
import { compare, kafkajs, replacement, runOn, runOnBoth, until } from '../support/differential.ts'

/** Offset 0 is aborted, 2 and 3 are committed, and 1 and 4 are markers. */
async function transactionalTopic(stage) {
  const topic = await stage.createTopic()
  const producer = stage.client.producer({ transactionalId: stage.name('id') })
  const abort = producer.transaction(async (transaction) => {
    await transaction.send(topic, { value: 'aborted' })
    throw new Error('abort')
  })
  await expect(abort).rejects.toThrow('abort')
  await producer.transaction((transaction) => transaction.send(topic, [{ value: 'a' }, { value: 'b' }]))
  const admin = stage.kafka({}, kafkajs).admin()
  await until(async () => (await admin.fetchTopicOffsets(topic))[0].high === '5')
  return topic
}

const offsetsOf = ({ messages }) => messages.map(({ offset }) => Number(offset))
const commitsOf = (member) =>
  member.payloads('COMMIT_OFFSETS').map(({ topics }) => Number(topics[0].partitions[0].offset))

describe.concurrent('a consumer', () => {
  it.for(['CreateTime', 'LogAppendTime'])('delivers the same messages from a topic with %s', (type) =>
    runOn('replacement', async (stage) => {
      const topic = await stage.createTopic('topic', 1, { 'message.timestamp.type': type })
      const headers = ['1', '2', null].map((value) => ({ key: 'many', value }))
      const records = [
        {
          key: 'ключ',
          value: '',
          timestampMs: Date.now() - 5,
          headers: [...headers, { key: '', value: 'é' }],
        },
        { key: '', value: null },
      ]
      await stage.client.producer().send(topic, records)
      await stage.client
        .producer({ compression: 'gzip', transactionalId: stage.name('id') })
        .transaction((transaction) => transaction.send(topic, { value: 'v'.repeat(500) }))

      const [theirs, ours] = await Promise.all(
        [kafkajs, replacement].map(async (library, index) => {
          const member = await memberOf(stage, topic, {
            kafka: stage.kafka({}, library),
            groupId: stage.name(`g${index}`),
          })
          const payloads = []
          await member.run((_, { heartbeat, pause, ...rest }) => payloads.push(rest))
          await member.awaitRecords(3)
          return payloads
        }),
      )
      expect(ours).toStrictEqual(theirs)
    }),
  )

  it('decodes every codec, and headers with the names of inherited properties', () =>
    runOn('replacement', async (stage) => {
      const topic = await stage.createTopic()
      const headers = ['__proto__', 'constructor'].map((key) => ({ key, value: 'v' }))
      for (const compression of ['snappy', 'lz4', 'zstd'])
        await stage.client.producer({ compression }).send(topic, { value: 'v'.repeat(500), headers })
      const member = await memberOf(stage, topic)
      const read = []
      await member.run((_, { message }) =>
        read.push(`${message.value.length} ${Object.entries(message.headers)}`),
      )
      await member.awaitRecords(3)
      expect(read).toEqual(Array(3).fill('500 __proto__,v,constructor,v'))
    }))

  it.for([false, true])(
    'describes and resolves a batch with markers, with readUncommitted %s',
    async (readUncommitted) => {
      const result = await compare(async (stage) => {
        const topic = await transactionalTopic(stage)
        const member = await memberOf(stage, topic, { readUncommitted })
        const steps = []
        await member.consumer.run({
          eachBatchAutoResolve: false,
          async eachBatch({ batch, ...rest }) {
            steps.push(
              offsetsOf(batch),
              rest,
              rest.isRunning(),
              rest.isStale(),
              rest.uncommittedOffsets(),
              batch.isEmpty(),
              batch.fetchedOffset,
            )
            for (const { offset } of batch.messages)
              steps.push(rest.resolveOffset(offset), rest.uncommittedOffsets())
          },
        })
        await member.awaitEvent('COMMIT_OFFSETS')
        return [steps[0], await committed(stage, topic), steps, member.events()]
      })
      expect(result.slice(0, 2)).toEqual([readUncommitted ? [0, 2, 3] : [2, 3], [5]])
    },
  )

  it('reports a batch of only markers, without calling the handler', () =>
    compare(async (stage) => {
      const topic = await transactionalTopic(stage)
      const member = await memberOf(stage, topic)
      void member.consumer.run({ eachBatch: async () => member.offsets.push('called') })
      member.consumer.seek({ topic, partition: 0, offset: '4' })
      await member.awaitEvent('END_BATCH_PROCESS')
      await member.awaitFetches()
      return [member.offsets, member.payloads('END_BATCH_PROCESS')]
    }))

  it.for([
    [{}, [[0, 1, 2, 3]]],
    [
      { maxBytesPerPartition: 100 },
      [
        [0, 1],
        [2, 3],
      ],
    ],
    [
      { maxBytes: 100, rackId: 'a', minBytes: 0 },
      [
        [0, 1],
        [2, 3],
      ],
    ],
  ])('passes all that was fetched with %j', async ([config, expected]) => {
    const [batches] = await compare(async (stage) => {
      const topic = await topicWith(stage, [2])
      await append(stage, topic, 2)
      const member = await memberOf(stage, topic, config)
      const batches = []
      await member.consumer.run({ eachBatch: async ({ batch }) => batches.push(offsetsOf(batch)) })
      await member.awaitEvent('COMMIT_OFFSETS', expected.length)
      return [batches, member.events()]
    })
    expect(batches).toEqual(expected)
  })

  it('delivers again what is unresolved, together with what has arrived meanwhile', async () => {
    const [batches] = await compare(async (stage) => {
      const topic = await topicWith(stage, [2])
      const member = await memberOf(stage, topic)
      const batches = []
      await member.consumer.run({
        eachBatchAutoResolve: false,
        async eachBatch({ batch, resolveOffset }) {
          if (batches.push(offsetsOf(batch)) === 1) await append(stage, topic, 1)
          else resolveOffset(batch.messages.shift().offset)
        },
      })
      await member.awaitEvent('COMMIT_OFFSETS', 3)
      return [batches, member.events()]
    })
    expect(batches).toEqual([[0, 1], [0, 1, 2], [1, 2], [2]])
  })

  it('lets a handler resolve and commit after it has returned', async () => {
    const result = await compare(async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [3]))
      const payloads = []
      await member.consumer.run({
        eachBatchAutoResolve: false,
        eachBatch: async (payload) => payloads.push({ ...payload, resume: payload.pause() }),
      })
      const first = await until(() => payloads[0])
      await member.awaitFetches()
      first.resolveOffset('1')
      await first.commitOffsetsIfNecessary({})
      first.resume()
      return [offsetsOf((await until(() => payloads[1])).batch), commitsOf(member)]
    })
    expect(result).toEqual([[2], [2]])
  })

  it.for([
    [{}, [5]],
    [{ autoCommitThreshold: 2 }, [2, 4, 5]],
    [{ autoCommitInterval: 0 }, [1, 2, 3, 4, 5]],
    [{ autoCommitInterval: 600_000, autoCommitThreshold: null }, [5]],
    [{ autoCommit: false, autoCommitThreshold: 1 }, []],
    [{ eachBatch: () => Promise.reject(new TypeError('eachMessage wins')) }, [5]],
  ])('commits with %j', async ([config, expected]) => {
    const result = await compare(async (stage) => {
      const topic = await topicWith(stage, [5])
      const member = await memberOf(stage, topic)
      await member.run(undefined, config)
      await member.awaitRecords(5)
      await member.consumer.stop()
      return [commitsOf(member), await committed(stage, topic)]
    })
    expect(result).toEqual([expected, [expected.at(-1) ?? null]])
  })

  it('commits in commitOffsetsIfNecessary, also without autoCommit', async () => {
    const [commits] = await compare(async (stage) => {
      const member = await memberOf(stage, await topicWith(stage, [5]))
      await member.consumer.run({
        autoCommit: false,
        autoCommitThreshold: 3,
        async eachBatch({ batch, resolveOffset, commitOffsetsIfNecessary, uncommittedOffsets }) {
          for (const { offset } of batch.messages) {
            resolveOffset(offset)
            await commitOffsetsIfNecessary()
          }
          for (const _ of [1, 2]) await commitOffsetsIfNecessary(uncommittedOffsets())
        },
      })
      await member.awaitEvent('END_BATCH_PROCESS')
      return [commitsOf(member), member.events()]
    })
    expect(commits).toEqual([3, 5])
  })

  it('commits any partition with metadata, and keeps that when it stops', async () => {
    const [offsets] = await compare(async (stage) => {
      const topics = [await topicWith(stage, [3]), await topicWith(stage, [0], 'foreign')]
      const member = await memberOf(stage, topics[0])
      await member.run()
      await member.awaitEvent('COMMIT_OFFSETS')
      await member.consumer.commitOffsets()
      await member.consumer.commitOffsets([
        { topic: topics[0], partition: 0, offset: '1', metadata: 'é' },
        { topic: topics[1], partition: '0', offset: 7 },
      ])
      await member.consumer.stop()
      const admin = stage.kafka({}, kafkajs).admin()
      const fetched = await Promise.all(
        topics.map((topic) => admin.fetchOffsets({ groupId: stage.name('group'), topics: [topic] })),
      )
      return [fetched.map(([{ partitions }]) => partitions[0]), commitsOf(member)]
    })
    expect(offsets).toMatchObject([{ offset: '1', metadata: 'é' }, { offset: '7' }])
  })

  it("counts a transaction's offsets for its own group as committed", async () => {
    const counts = await compare(async (stage) => {
      const kafka = stage.kafka()
      const member = await memberOf(stage, await topicWith(stage, [2]), { kafka })
      const producer = kafka.producer({ transactionalId: stage.name('id') })
      await producer.connect()
      const counts = []
      await member.consumer.run({
        autoCommit: false,
        async eachBatch({ resolveOffset, uncommittedOffsets }) {
          resolveOffset('1')
          for (const group of ['other', 'group']) {
            const transaction = await producer.transaction()
            await transaction.sendOffsets({ consumerGroupId: stage.name(group), ...uncommittedOffsets() })
            await transaction.commit()
            counts.push(uncommittedOffsets().topics.length)
          }
        },
      })
      await member.awaitEvent('END_BATCH_PROCESS')
      return counts
    })
    expect(counts).toEqual([1, 0])
  })

  it.for([undefined, 2])('runs %s partitions side by side', async (partitionsConsumedConcurrently) => {
    const peak = await compare(async (stage) => {
      const topic = await topicWith(stage, [2, 2, 2])
      const member = await memberOf(stage, topic)
      const active = new Set()
      let peak = 0
      await member.run(
        async (_, { partition }) => {
          peak = Math.max(peak, active.add(partition).size)
          await committed(stage, topic)
          active.delete(partition)
        },
        { partitionsConsumedConcurrently },
      )
      await member.awaitRecords(6)
      await member.consumer.stop()
      return peak
    })
    expect(peak).toBe(partitionsConsumedConcurrently ?? 1)
  })

  it("commits a batch before its partition's next", () =>
    runOn(
      'replacement',
      async (stage) => {
        const topic = await topicWith(stage, [1])
        await append(stage, topic, 1)
        stage.cluster.delay('OffsetCommit', { ms: 100 })
        const member = await memberOf(stage, topic, { maxBytesPerPartition: 1 })
        const before = []
        await member.run(() => before.push(commitsOf(member)), { partitionsConsumedConcurrently: 2 })
        await member.awaitRecords(2)
        expect(before).toEqual([[], [1]])
      },
      {},
    ))
})

describe.concurrent('unlike kafkajs, a consumer', () => {
  it('commits the markers after the last message', async () => {
    const results = await runOnBoth(async (stage) => {
      const member = await memberOf(stage, await transactionalTopic(stage))
      await member.run()
      await member.awaitEvent('COMMIT_OFFSETS')
      return commitsOf(member)
    })
    expect(results).toEqual({ kafkajs: [4], replacement: [5] })
  })

  it('does not commit the records that a handler leaves out because it stops', async () => {
    const results = await runOnBoth(async (stage) => {
      const topic = await topicWith(stage, [3])
      const member = await memberOf(stage, topic)
      await member.consumer.run({
        async eachBatch({ batch, isRunning, resolveOffset }) {
          for (const { offset } of batch.messages) {
            if (!isRunning()) return
            resolveOffset(offset)
            void member.consumer.stop()
          }
        },
      })
      await member.awaitEvent('STOP')
      return committed(stage, topic)
    })
    expect(results).toEqual({ kafkajs: [3], replacement: [1] })
  })

  it("ignores the commit of a batch's end by a handler that has learnt of the stop", async () => {
    const results = await runOnBoth(async (stage) => {
      const topic = await topicWith(stage, [3])
      const { consumer, awaitEvent } = await memberOf(stage, topic)
      await consumer.run({
        autoCommit: false,
        async eachBatch({ isRunning }) {
          void consumer.stop()
          if (!isRunning()) await consumer.commitOffsets([{ topic, partition: 0, offset: '3' }])
        },
      })
      await awaitEvent('STOP')
      return committed(stage, topic)
    })
    expect(results).toEqual({ kafkajs: [null], replacement: [null] })
  })

  it("executes a handler's commitOffsets while it stops", async () => {
    const results = await runOnBoth(async (stage) => {
      const topic = await topicWith(stage, [1])
      const { consumer, run, awaitEvent } = await memberOf(stage, topic)
      await run(
        () => {
          void consumer.stop()
          void consumer.commitOffsets([{ topic, partition: 0, offset: '1' }])
        },
        { autoCommit: false },
      )
      await awaitEvent('STOP')
      return committed(stage, topic)
    })
    expect(results).toEqual({ kafkajs: [null], replacement: [1] })
  })
})
