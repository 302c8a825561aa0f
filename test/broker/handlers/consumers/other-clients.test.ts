/** A consumer like Java's or librdkafka's gets Kafka's lookups, because they name no group. It keeps what needs no guess. */
import { describe, expect, it } from 'vitest'
import { TOPIC } from '../../forwarding/support.ts'
import { groupCluster } from './raw-member.ts'

/** The group has started at offset 3, and has left. The partition now ends at 5. */
async function stoppedGroup() {
  const cluster = await groupCluster()
  await cluster.send(3)
  const first = await cluster.member()
  expect(await first.start()).toBe(3)
  await first.leave()
  await cluster.send(2)
  return cluster
}

it('starts at the present end after a restart without a commit, as on Kafka', async () => {
  expect(await (await (await stoppedGroup()).member()).start()).toBe(5)
})

it('gets the beginning of an added partition as its offset, once its group has committed', async () => {
  const { member, run, admin } = await stoppedGroup()
  const reader = await member()
  await reader.start()
  await run(admin.createPartitions([{ topic: TOPIC, count: 4 }]))
  const before = await reader.committed(3)
  await reader.commit(5)
  expect({ before, after: await reader.committed(3) }).toEqual({ before: -1, after: 0 })
})

it.each([
  [true, 0],
  [false, -1],
])('gets the beginning of a recreated topic only if it had committed: %s', async (commits, offset) => {
  const { member, run, admin, createTopic } = await stoppedGroup()
  const reader = await member()
  await reader.start()
  if (commits) await reader.commit(5)
  await run(admin.deleteTopics([TOPIC]))
  await createTopic()
  expect([await reader.committed(0), await reader.committed(1)]).toEqual([offset, offset])
})

it('makes a member rejoin before it resets its position in a recreated topic', async () => {
  const { member, run, admin, createTopic } = await stoppedGroup()
  const reader = await member()
  await reader.start()
  await run(admin.deleteTopics([TOPIC]))
  await createTopic()
  const before = [await reader.commit(5), await reader.commit(-2)]
  await reader.join()
  expect({ before, after: await reader.commit(-2) }).toEqual({
    before: ['NONE', 'REBALANCE_IN_PROGRESS'],
    after: 'NONE',
  })
})

describe('a consumer behind the log start offset', () => {
  async function behind() {
    const cluster = await groupCluster()
    await cluster.send(5)
    await cluster.run(cluster.admin.deleteRecords([{ topic: TOPIC, partition: 0, offset: 2 }]))
    const reader = await cluster.member()
    expect(await reader.fetch(1)).toBe('OFFSET_OUT_OF_RANGE')
    return { ...cluster, reader }
  }

  it('gets its error, and then resets to the records that are left', async () => {
    const { reader, member } = await behind()
    const other = await member()
    expect([
      await other.lookUp('latest'),
      await reader.lookUp('latest'),
      await reader.lookUp('latest'),
    ]).toEqual([5, 2, 5])
  })

  it.each([
    ['it has looked up the beginning', ({ reader }) => reader.lookUp('earliest')],
    ['it has fetched elsewhere', ({ reader }) => reader.fetch(4)],
  ])('sees the true end once %s', async (_when, step) => {
    const cluster = await behind()
    await step(cluster)
    expect(await cluster.reader.lookUp('latest')).toBe(5)
  })
})
