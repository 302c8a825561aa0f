/** `sluice group pause`, `resume` and `reset`, with the application running. In virtual time. */

import { describe, expect, it } from 'vitest'
import { assignors } from '../../src/client/group/assignors.ts'
import { commitOffsets } from '../../src/client/group/offsets.ts'
import { consumerGroupHeartbeat } from '../../src/protocol/messages/consumer-group-heartbeat.ts'
import { classicMember } from '../broker/explain/classic-member.ts'
import { startShop, valuesOf } from '../broker/explain/shop.ts'

const offsetsOf = async (shop, group = 'billing') =>
  (await shop.json(`group describe ${group}`)).map(({ committedOffset }) => committedOffset)
const causesOf = async (shop, group = 'billing') =>
  (await shop.json(`explain group ${group}`)).findings.map(({ cause }) => cause)

describe.each([
  ['an eager classic group', { protocol: 'classic', assignors: [assignors.range] }],
  ['a cooperative classic group', { protocol: 'classic', assignors: [assignors.cooperativeSticky] }],
  ['a consumer group', { protocol: 'consumer' }],
])('%s', (_, options) => {
  async function startRunning(shopOptions = {}, applicationOptions = {}) {
    const shop = await startShop(shopOptions)
    await shop.write(3)
    const application = shop.startApplication({ ...options, ...applicationOptions })
    await shop.world.advance('10s')
    const memberIds = async () =>
      (await shop.json('group describe billing --members')).map(({ memberId }) => memberId)
    return Object.assign(shop, { application, memberIds })
  }

  it('reads nothing while it is paused, also after every node has restarted', async () => {
    await using shop = await startRunning({ nodes: 3 })
    const members = await shop.memberIds()
    await shop.must('group pause billing')
    await shop.write(2, {}, 3)
    for (const node of [1, 2, 3]) await shop.world.restart(node)
    await shop.world.advance('20s')
    expect(shop.application.handled).toEqual(valuesOf(0, 1, 2))

    await shop.must('group resume billing')
    await shop.world.advance('15s')
    expect(shop.application.handled).toEqual(valuesOf(0, 1, 2, 3, 4))
    expect(await shop.memberIds()).toEqual(members)
  })

  it('reads its other topics, and resumes by itself', async () => {
    await using shop = await startRunning({}, { topics: ['orders', 'other'] })
    await shop.must('group pause billing -t orders --for 40s')
    await shop.write(1, {}, 3)
    await shop.world.settled(shop.client.producer().send('other', { value: 'o' }))
    await shop.world.advance('20s')
    expect(shop.application.handled).toEqual([...valuesOf(0, 1, 2), 'o'])
    await shop.world.restart(1)
    await shop.world.advance('35s')
    expect(shop.application.handled).toEqual([...valuesOf(0, 1, 2), 'o', 'v3'])
  })

  it('is rewound in one partition, and keeps its member and the other partition', async () => {
    await using shop = await startRunning()
    await shop.write(1, { partition: 1 }, 9)
    await shop.world.advance('2s')
    const members = await shop.memberIds()
    const { errors } = await shop.must('group reset billing -p 0 --shift-by -2 --execute')
    expect(errors).toMatch(/group billing gets 2 records.* again/)
    await shop.world.advance('15s')
    expect(shop.application.handled).toEqual(valuesOf(0, 1, 2, 9, 1, 2))
    expect({ members: await shop.memberIds(), offsets: await offsetsOf(shop) }).toEqual({
      members,
      offsets: [3, 1],
    })
  })

  it('is moved while it is paused', async () => {
    await using shop = await startRunning()
    await shop.must('group pause billing')
    await shop.write(2, {}, 3)
    expect((await shop.must('group reset billing --to latest --execute')).errors).toContain('skips 2 records')
    await shop.write(1, {}, 5)
    await shop.must('group resume billing')
    await shop.world.advance('15s')
    expect(shop.application.handled).toEqual(valuesOf(0, 1, 2, 5))
  })

  it('gets what arrives for a member that joins during a pause, and starts at the end', async () => {
    await using shop = await startRunning({}, { topics: ['other'] })
    await shop.must('group pause billing')
    await shop.application.stop()
    const { handled } = shop.startApplication({ ...options, offsetReset: 'latest', commits: false })
    await shop.world.advance('10s')
    await shop.write(1, {}, 3)
    await shop.must('group resume billing')
    await shop.world.advance('15s')
    expect(handled).toEqual(valuesOf(3))
  })
})

/** Group g is at offset 3 of 6, and its member does what the test tells it to. */
async function startWithMember(protocol = 'range') {
  const shop = await startShop()
  await shop.write(6)
  const cluster = shop.world.client()
  const { member, join } = classicMember(cluster)
  const rejoin = () => shop.world.settled(join(['orders'], [0, 1], [protocol]))
  const memberCommit = (offset: number) =>
    shop.world.settled(commitOffsets(cluster, member.metadata, [{ topic: 'orders', partition: 0, offset }]))
  await rejoin()
  await memberCommit(3)
  return Object.assign(shop, { rejoin, memberCommit, offset: async () => (await offsetsOf(shop, 'g'))[0] })
}

describe('a reset of a running group', () => {
  it('outlasts late commits and a restart, until the member has rejoined', async () => {
    await using shop = await startWithMember()
    await shop.must('group reset g --to earliest --execute')
    await shop.memberCommit(5)
    await shop.world.restart(1)
    await shop.memberCommit(6)
    const transaction = await shop.world.settled(
      shop.client.producer({ transactionalId: 't' }).beginTransaction(),
    )
    await shop.world.settled(
      transaction.sendOffsets([{ topic: 'orders', partition: 0, offset: 6 }], { groupId: 'g' }),
    )
    await shop.world.settled(transaction.commit())
    expect(await shop.offset()).toBe(0)

    await shop.rejoin()
    await shop.memberCommit(2)
    expect(await shop.offset()).toBe(2)
  })

  it('keeps a late commit beyond a move forward, whose records have been handled', async () => {
    await using shop = await startWithMember()
    await shop.must('group reset g -p 0 --shift-by 1 --execute')
    for (const offset of [3, 5, 4, 6, 2]) await shop.memberCommit(offset)
    expect(await shop.offset()).toBe(6)
  })

  it('stays a rewind if it is corrected before the member has learned of it', async () => {
    await using shop = await startWithMember()
    await shop.must('group reset g -p 0 --to earliest --execute')
    await shop.must('group reset g -p 0 --to 2 --execute')
    await shop.memberCommit(5)
    expect(await shop.offset()).toBe(2)
  })

  it('lets a member that knows of a move forward seek back', async () => {
    await using shop = await startWithMember()
    await shop.must('group reset g -p 0 --to latest --execute')
    await shop.rejoin()
    await shop.memberCommit(4)
    expect(await shop.offset()).toBe(4)
  })

  it('brings a group back to the end from beyond it', async () => {
    await using shop = await startWithMember()
    await shop.memberCommit(500)
    await shop.must('group reset g -p 0 --to latest --execute')
    expect(await shop.offset()).toBe(6)
  })

  it('reaches the next incarnation of a static member with its first assignment', async () => {
    await using shop = await startShop()
    await shop.write(3)
    const cluster = shop.world.client()
    const member = {
      groupId: 'g',
      instanceId: 'pod-0',
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: ['orders'],
      topicPartitions: [],
    }
    const beat = (memberId: string, memberEpoch: number) => {
      const send = (node) =>
        cluster.request(node, consumerGroupHeartbeat, { ...member, memberId, memberEpoch })
      return shop.world.settled(cluster.retrying(() => cluster.atCoordinator('g', send)))
    }
    await beat('old', 0)
    await beat('old', -2)
    await shop.must('group reset g -t orders -p 0 --to 1 --execute')
    const { memberEpoch, assignment } = await beat('new', 0)
    expect(assignment.topicPartitions).toMatchObject([{ partitions: [0, 1] }])

    const metadata = { groupId: 'g', memberId: 'new', instanceId: 'pod-0', generation: memberEpoch }
    await shop.world.settled(commitOffsets(cluster, metadata, [{ topic: 'orders', partition: 0, offset: 2 }]))
    expect(await offsetsOf(shop, 'g')).toEqual([2, null])
  })

  it("leaves Kafka's own API its refusal", async () => {
    await using shop = await startWithMember()
    await expect(shop.commit('g', 0)).rejects.toThrow('it has active members')
  })

  it('is refused for a stream processor, like a pause', async () => {
    await using shop = await startWithMember('stream')
    for (const command of ['reset g --to earliest --dry-run', 'reset g --to earliest --execute', 'pause g'])
      expect(await shop.sluice(`group ${command}`)).toMatchObject({
        exitCode: 1,
        errors: expect.stringContaining('stream'),
      })
    expect(await shop.offset()).toBe(3)
  })
})

describe('a reset', () => {
  it('leaves retry topics alone unless they are named', async () => {
    await using shop = await startShop()
    const topic = 'billing.retry.1'
    await shop.must(`topic create ${topic} --partitions 1`)
    await shop.world.settled(shop.client.producer().send(topic, { value: 'r' }))
    await shop.world.settled(
      shop.client.admin.alterGroupOffsets('billing', [{ topic, partition: 0, offset: 1 }]),
    )
    await shop.write(2)
    await shop.commit('billing', 2, 0)
    expect((await shop.must('group reset billing --to earliest --execute')).errors).toContain(
      'retry topics stay',
    )
    expect(await offsetsOf(shop)).toEqual([1, 0, 0])
    await shop.must(`group reset billing -t ${topic} --to earliest --execute`)
    expect(await offsetsOf(shop)).toEqual([0, 0, 0])
  })

  it("copies another group's offsets", async () => {
    await using shop = await startShop()
    await shop.write(6)
    await shop.commit('old', 4, 0)
    await shop.must('group reset billing --to-group old --execute')
    expect(await offsetsOf(shop)).toEqual([4, 0])
    expect((await shop.sluice('group reset billing --to-group typo --execute')).errors).toContain(
      'no such offsets',
    )
  })
})

describe('a pause', () => {
  it('shows who made it, is not stuck, and still warns of retention', async () => {
    await using shop = await startShop()
    await shop.write(2)
    const application = shop.startApplication({ bad: ['v1'] })
    await shop.world.advance('15s')
    await shop.must('group pause billing')
    await application.stop()
    await shop.world.advance('6d')

    expect((await shop.must('status')).output).toMatch(
      /^Healthy\nGroup billing was paused by User:ANONYMOUS at \S+ on \d{4}-/,
    )
    expect(await causesOf(shop)).toEqual(['paused'])
    expect(await shop.json('group list')).toMatchObject([{ paused: '*', stuck: null }])
    expect(await shop.metric('sluice_group_paused_since_seconds')).toBeGreaterThan(0)
    expect(await shop.metric('sluice_group_retention_used_ratio')).toBeGreaterThan(0.75)

    await shop.must('group resume billing')
    expect(await shop.metric('sluice_group_paused_since_seconds')).toBeNull()
    expect((await shop.must('group resume billing')).output).toContain('Found no pause')
  })

  it('ends for the member also if the coordinator restarts before the rebalance', async () => {
    await using shop = await startWithMember()
    await shop.world.settled(
      Promise.all([shop.must('group pause g'), shop.world.advance('1s').then(shop.rejoin)]),
    )
    await shop.must('group resume g')
    await shop.world.restart(1)
    expect(await shop.json('group describe g -s')).toMatchObject([{ state: 'PreparingRebalance' }])
  })

  it('is not reported as done while a member keeps its partitions', async () => {
    await using shop = await startShop()
    const { join } = classicMember(shop.world.client(), { rebalanceTimeoutMs: 300_000 })
    await shop.world.settled(join())
    expect(await shop.sluice('group pause g')).toMatchObject({
      exitCode: 1,
      errors: expect.stringContaining('still busy'),
    })
  })

  it('stops the workers of a job queue', async () => {
    await using shop = await startShop()
    const done = []
    void shop.client.work(
      { groupId: 'queue', topics: ['orders'] },
      async ({ value }) => void done.push(String(value)),
    )
    await shop.world.advance('10s')
    await shop.must('group pause queue')
    await shop.world.advance('2s')
    await shop.write(1)
    await shop.world.advance('20s')
    expect(done).toEqual([])
    await shop.must('group resume queue')
    await shop.world.advance('15s')
    expect(done).toEqual(valuesOf(0))
  })

  it('goes with its group, and is refused where it would stop nothing', async () => {
    await using shop = await startShop()
    const application = shop.startApplication()
    await shop.world.advance('5s')
    await shop.commit('manual', 0)
    const refusal = async (words: string) => (await shop.sluice(`group ${words}`)).errors
    expect(await refusal('pause billing -t other')).toContain('does not read topic other')
    expect(await refusal('pause billing --for 400d')).toContain('at most a year')
    expect(await refusal('pause manual')).toContain('never had a member')
    await shop.must('group pause billing')
    expect(await refusal('resume billing -t orders')).toContain('The whole group is paused')

    await application.stop()
    await shop.must('group delete billing --execute')
    await shop.write(1)
    const { handled } = shop.startApplication()
    await shop.world.advance('10s')
    expect(handled).toEqual(valuesOf(0))
  })
})

describe('a group without members', () => {
  it.each([
    ['gql-1b4e28ba-2fa1-11d2-883f-0016d3cca427', 1, false],
    ['live-1799507359867', 1, false],
    ['gql-1b4e28ba-2fa1-11d2-883f-0016d3cca427', 2, true],
    ['billing-v2', 1, true],
  ])('%s, started %i times: down is %s', async (groupId, startCount, isDown) => {
    await using shop = await startShop()
    await shop.write(1)
    for (let count = 0; count < startCount; count++) {
      const application = shop.startApplication({
        groupId,
        protocol: 'classic',
        assignors: [assignors.range],
      })
      await shop.world.advance('5s')
      await application.stop()
    }
    await shop.write(1)
    await shop.world.advance('20m')
    expect(await shop.json('group list')).toMatchObject([{ stuck: isDown ? 'down' : null }])
    expect((await shop.metric('sluice_group_retention_used_ratio', groupId)) !== null).toBe(isDown)
  })
})
