/** A consumer like Java's or librdkafka's, which starts at the end, continues where it has read. Its other lookups stay true. */
import { describe, expect, it, vi } from 'vitest'
import { CHECKPOINT_DELAY_MS } from '../../../../src/broker/coordinators/groups/read-positions.ts'
import { ReadQueries } from '../../../../src/broker/coordinators/groups/read-queries.ts'
import { leaveGroup } from '../../../../src/protocol/messages/leave-group.ts'
import { TOPIC } from '../../forwarding/support.ts'
import { groupCluster, SESSION_MS } from './raw-member.ts'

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

describe('a group without a commit', () => {
  it('continues at its start after a restart, and still has no commit', async () => {
    const second = await (await stoppedGroup()).member()
    expect({
      start: await second.start(),
      committed: await second.committed(),
      end: await second.lookUp('latest'),
    }).toEqual({ start: 3, committed: -1, end: 5 })
  })

  it('continues where it has read after a rebalance, and after a move of its coordinator', async () => {
    const { member, send, moveCoordinator } = await stoppedGroup()
    const reader = await member()
    await reader.start()
    await reader.fetch(5)
    await send(1)
    expect(await reader.start()).toBe(5)

    await reader.fetch(6)
    await moveCoordinator([3, 1, 2])
    await moveCoordinator([2, 3, 1])
    await send(1)
    expect(await reader.start()).toBe(6)
  })

  it('gets its last minutes again after a crash, and no more', async () => {
    const { member, send, simulation } = await stoppedGroup()
    const reader = await member()
    await reader.start()
    await reader.fetch(5)
    await reader.runFor(CHECKPOINT_DELAY_MS - 60_000)
    await send(2)
    await reader.fetch(7)
    await reader.runFor(140_000)
    reader.crash()
    await simulation.pass(SESSION_MS)
    expect(await (await member()).start()).toBe(5)
  })

  it('keeps its start if it crashes at once', async () => {
    const { member, send, simulation } = await groupCluster()
    const first = await member()
    await first.start()
    first.crash()
    await send(2)
    await simulation.pass(SESSION_MS)
    expect(await (await member()).start()).toBe(0)
  })

  it('finds its last fetch at a node that has stopped since', async () => {
    const { member, send, simulation, run, move } = await stoppedGroup()
    const reader = await member()
    await reader.start()
    await reader.fetch(5)
    await run(simulation.node(1).stop())
    await reader.leave()
    await simulation.start()
    await simulation.pass(3_000)
    await move([1, 2, 3])
    await send(1)
    expect(await (await member()).start()).toBe(5)
  })

  it('continues where it has read after a graceful stop of all nodes', async () => {
    const { member, send, simulation, run, move, moveCoordinator } = await stoppedGroup()
    const reader = await member()
    await reader.start()
    await reader.fetch(5)
    for (const node of [2, 1, 3]) await run(simulation.node(node).stop())
    await simulation.start()
    await simulation.pass(SESSION_MS + 5_000)
    await move([1, 2, 3])
    await moveCoordinator([2, 3, 1])
    await send(1)
    expect(await (await member()).start()).toBe(5)
  })

  it('stays at its start while it is paused and another group with its client id reads on', async () => {
    const { member, simulation } = await stoppedGroup()
    const other = await member({ groupId: 'other' })
    await other.start()
    await simulation.pass(10_000)
    const paused = await member()
    await paused.join()
    await paused.committed()
    await other.fetch(5)
    await paused.leave()
    await other.leave()
    expect(await (await member()).start()).toBe(3)
  })

  it('starts at the beginning once its policy says so, and then sees the true end', async () => {
    const { member } = await stoppedGroup()
    const loader = await member()
    expect(await loader.start('earliest')).toBe(0)
    await loader.join()
    await loader.committed()
    expect(await loader.lookUp('latest')).toBe(5)
  })
})

it('keeps the start of a partition whose records were only prefetched, in a group that commits', async () => {
  const { member } = await stoppedGroup()
  const reader = await member()
  await reader.start()
  await reader.commit(0, 1)
  await reader.fetch(5)
  await reader.leave()
  expect(await (await member()).start()).toBe(3)
})

it('queries the reads of members with one client together, and samples a limited number of them', async () => {
  const { member, simulation } = await groupCluster()
  for (let index = 0; index < 40; index++) await (await member({ groupId: `g${index}` })).start()
  using queries = vi.spyOn(ReadQueries.prototype, 'send')
  using samples = vi.spyOn(ReadQueries.prototype, 'findReads')
  await simulation.pass(5_000)
  expect({ queries: queries.mock.calls.length, samples: samples.mock.calls.length }).toEqual({
    queries: 1,
    samples: 32,
  })
})

it('samples a member once if a LeaveGroup repeats it', async () => {
  const { member, run } = await stoppedGroup()
  const reader = await member()
  await reader.start()
  using samples = vi.spyOn(ReadQueries.prototype, 'findReads')
  const members = Array(100).fill({ memberId: reader.id.memberId })
  await run(reader.coordinator.request(leaveGroup, 3, { groupId: 'g', members }))
  expect(samples).toHaveBeenCalledOnce()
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

describe('the end is true', () => {
  it('for a member that has not requested its offset, as in a seek to the end', async () => {
    const reader = await (await stoppedGroup()).member()
    await reader.join()
    expect(await reader.lookUp('latest')).toBe(5)
  })

  it('for a running member that compares its commit with the end', async () => {
    const reader = await (await stoppedGroup()).member()
    await reader.start()
    await reader.committed()
    expect(await reader.lookUp('latest')).toBe(5)
  })

  it('once a paused member has looked up its start, also for other connections with its client id', async () => {
    const { member } = await stoppedGroup()
    const [reader, admin] = [await member(), await member()]
    await reader.join()
    await reader.committed()
    expect([
      await reader.lookUp('latest'),
      await admin.lookUp('latest'),
      await reader.lookUp('latest'),
    ]).toEqual([3, 5, 5])
  })

  it('in a query of both watermarks, and for another client', async () => {
    const { member } = await stoppedGroup()
    const [reader, other] = [await member(), await member({ clientId: 'monitor' })]
    await reader.join()
    await reader.committed()
    expect([
      await other.lookUp('latest'),
      await reader.lookUp('earliest'),
      await reader.lookUp('latest'),
    ]).toEqual([5, 0, 5])
  })

  it('for two groups with one client id that start at the same time', async () => {
    const { member } = await stoppedGroup()
    const members = [await member(), await member({ groupId: 'new' })]
    for (const one of members) await one.join()
    for (const one of members) await one.committed()
    expect([await members[1].lookUp('latest'), await members[0].lookUp('latest')]).toEqual([5, 5])
  })

  it('for a consumer that starts at the beginning of an empty partition, and queries its end', async () => {
    const { member, send } = await groupCluster()
    const first = await member()
    await first.join()
    await first.committed()
    await first.lookUp('earliest')
    await first.fetch(await first.lookUp('latest'))
    await first.leave()
    await send(2)
    const second = await member()
    await second.join()
    await second.committed()
    expect(await second.lookUp('latest')).toBe(2)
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
    ['it has not reset for a while', ({ simulation }) => simulation.pass(6_000)],
  ])('sees the true end once %s', async (_when, step) => {
    const cluster = await behind()
    await step(cluster)
    expect(await cluster.reader.lookUp('latest')).toBe(5)
  })
})
