/** The offsets of topics, and groups with their offsets. kafkajs takes up to five seconds to set an offset. */

import { expect, it } from 'vitest'
import { withoutStartOffsets } from '../support/consumers.ts'
import { compare, kafkajs, outcomeOf, runOn, runOnBoth } from '../support/differential.ts'
import {
  createFilledTopic,
  FEW_RETRIES,
  FIRST_RECORD_MS,
  joinGroup,
  outcomesOf,
  sortedBy,
  warningsOf,
  withAdmin,
} from './support.ts'

const inOrder = (partitions) => sortedBy('partition', partitions)
const fetchOffsets = async (admin, options) =>
  (await admin.fetchOffsets(options)).map((one) => ({ ...one, partitions: inOrder(one.partitions) }))

it.concurrent('looks up offsets up to the last stable one', async () => {
  const [ranges] = await compare(
    withAdmin(async (admin, stage) => {
      const topic = await createFilledTopic(stage)
      const producer = stage.kafka({}, kafkajs).producer({ transactionalId: stage.name('id') })
      await producer.connect()
      await (await producer.transaction()).send({ topic, messages: [{ partition: 0, value: 'open' }] })

      const byTime = async (time) => inOrder(await admin.fetchTopicOffsetsByTimestamp(topic, time))
      return [
        inOrder(await admin.fetchTopicOffsets(topic)),
        await outcomesOf(
          byTime,
          undefined,
          -1,
          -2,
          0,
          FIRST_RECORD_MS + 1_500,
          String(FIRST_RECORD_MS + 3_000),
          FIRST_RECORD_MS * 2,
        ),
        await outcomesOf(admin.fetchTopicOffsets, stage.name('absent'), 'in valid'),
        await outcomesOf(admin.fetchTopicOffsetsByTimestamp, stage.name('absent')),
      ]
    }, FEW_RETRIES),
  )
  expect(ranges[0]).toEqual({ partition: 0, offset: '4', low: '1', high: '4' })
})

it.concurrent('deletes records', () =>
  compare(
    withAdmin(async (admin, stage) => {
      const topic = await createFilledTopic(stage)
      await admin.fetchTopicOffsets(topic)
      const outcomes = await outcomesOf(
        async (partitions) => [
          await outcomeOf(() => admin.deleteTopicRecords({ topic, partitions })),
          inOrder(await admin.fetchTopicOffsets(topic)),
        ],
        [
          { partition: 0, offset: '3' },
          { partition: 2, offset: '0' },
        ],
        ...['2', '1', '99', '-1'].map((offset) => [{ partition: 0, offset }]),
      )
      return [outcomes, warningsOf(stage).map((log) => [log.topic, log.partition, log.offset])]
    }),
  ))

it.concurrent('deletes records of a topic that the admin has not used before', async () => {
  const results = await runOnBoth(
    withAdmin(async (admin, stage) => {
      const topic = await createFilledTopic(stage)
      return outcomeOf(() => admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '2' }] }))
    }),
  )
  expect(results).toMatchObject({
    kafkajs: { error: { name: 'KafkaJSTopicMetadataNotLoaded' } },
    replacement: { value: undefined },
  })
})

it.concurrent.each([
  [
    'setOffsets',
    {
      partitions: [
        { partition: 0, offset: '3' },
        { partition: 0, offset: 2 },
        { partition: 5, offset: '1' },
      ],
    },
    ['2', '-1'],
  ],
  ['setOffsets', { partitions: [{ partition: 1, offset: '-2' }] }, ['-1', '-2']],
  ['resetOffsets', { earliest: true }, ['-2', '-2']],
  ['resetOffsets', {}, ['-1', '-1']],
])('%s stores %j', async (method, options, expected) => {
  const [, [{ partitions }]] = await compare(
    withAdmin(async (admin, stage) => {
      const topic = await createFilledTopic(stage)
      const groupId = stage.name('group')
      await withoutStartOffsets(stage)
      return [
        await admin[method]({ groupId, topic, ...options }),
        await fetchOffsets(admin, { groupId, topics: [topic] }),
        await fetchOffsets(admin, { groupId, topics: [] }),
      ]
    }),
  )
  expect(partitions.map(({ offset }) => offset)).toEqual(expected)
})

it.concurrent('resolves and commits offsets, and keeps the metadata of the others', async () => {
  const results = await runOnBoth(
    withAdmin(async (admin, stage) => {
      const topic = await createFilledTopic(stage)
      const groupId = stage.name('group')
      await stage.client.admin.alterGroupOffsets(groupId, [
        { topic, partition: 1, offset: 0, metadata: 'note' },
      ])
      const resolved = await fetchOffsets(admin, { groupId, topics: [topic], resolveOffsets: true })
      return { resolved, stored: await fetchOffsets(admin, { groupId }) }
    }),
  )
  const { resolved, stored } = results.kafkajs
  expect(results.replacement).toEqual({ resolved, stored: resolved })
  expect(stored[0].partitions).toMatchObject([{ offset: '4' }, { metadata: null }])
})

it.concurrent('resolves -2 to the start, refuses what is no offset, and warns of a missing partition', () =>
  runOn(
    'replacement',
    withAdmin(async (admin, stage) => {
      const topic = await createFilledTopic(stage)
      const groupId = stage.name('group')
      const set = (offset, partition = 0) =>
        admin.setOffsets({ groupId, topic, partitions: [{ partition, offset }] })
      await set('-2')
      for (const offset of ['-3', '', null, 'x', 1.5, '9007199254740993'])
        await expect(set(offset)).rejects.toMatchObject({ name: 'KafkaJSNonRetriableError' })
      await set('0', 2)

      expect(warningsOf(stage)).toMatchObject([{ groupId, topic, partition: 2 }])
      expect(await admin.fetchOffsets({ groupId, resolveOffsets: true })).toMatchObject([
        { partitions: [{ offset: '1' }] },
      ])
    }),
  ))

it.concurrent('lists, describes and deletes groups, and leaves an active one alone', () =>
  compare(
    withAdmin(async (admin, stage) => {
      const topic = await stage.createTopic()
      const [groupId, absent] = ['group', 'absent'].map(stage.name)
      await withoutStartOffsets(stage)
      const consumer = await joinGroup(stage, groupId, topic)

      const listed = (await admin.listGroups()).groups.filter((group) => group.groupId === groupId)
      const groups = sortedBy('groupId', (await admin.describeGroups([absent, groupId])).groups)
      const [member] = groups[1].members
      member.memberId = typeof member.memberId
      member.memberMetadata = kafkajs.AssignerProtocol.MemberMetadata.decode(member.memberMetadata)
      member.memberAssignment = kafkajs.AssignerProtocol.MemberAssignment.decode(member.memberAssignment)
      const refused = [
        await outcomesOf(admin.resetOffsets, { groupId, topic }, { groupId: absent, topic: absent }),
        await outcomesOf(
          admin.fetchOffsets,
          { groupId, topics: [topic], resolveOffsets: true },
          { groupId, topics: [absent] },
          { groupId: absent },
        ),
        await outcomesOf(admin.deleteGroups, [groupId], [absent], []),
      ]

      await consumer.disconnect()
      return [
        listed,
        groups,
        refused,
        await admin.deleteGroups([groupId]),
        await admin.describeGroups([groupId]),
        await admin.describeGroups([]),
      ]
    }),
  ))
