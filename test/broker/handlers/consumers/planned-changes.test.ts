/** What a kafkajs member meets when its coordinator moves, its gateway stops, or another member has vanished. */
import { expect, it } from 'vitest'
import { metadata } from '../../../../src/protocol/messages/metadata.ts'
import { TOPIC } from '../../forwarding/support.ts'
import { groupCluster, SESSION_MS } from './raw-member.ts'

const KAFKAJS = { software: null }

it.each([
  ['kafkajs', null, 'NONE', 4],
  ['another client', 'java', 'NOT_COORDINATOR', -1],
])('a former coordinator gets the commit and the leave of %s', async (_client, software, code, offset) => {
  const { member, moveCoordinator } = await groupCluster()
  const reader = await member({ software })
  await reader.join()
  await moveCoordinator([3, 1, 2])
  expect({
    commit: await reader.commit(4),
    heartbeat: await reader.beat(),
    leave: await reader.leave(),
    committed: await (await member({ node: 3 })).committed(),
  }).toEqual({ commit: code, heartbeat: 'NOT_COORDINATOR', leave: code, committed: offset })
})

it('a stopping gateway moves its consumer while the list of brokers is unchanged', async () => {
  const { member, simulation, run } = await groupCluster()
  const { leader, coordinator } = await member(KAFKAJS)
  const refreshed = leader.poll({ 0: 0 }).then(async (result) => {
    const { brokers, topics } = await coordinator.request(metadata, 6, { topics: [{ name: TOPIC }] })
    return { error: result[0], brokerCount: brokers.length, isMoved: topics[0].partitions[0].leaderId !== 1 }
  })
  await simulation.pass(100)
  await run(simulation.node(1).stop())
  expect(await run(refreshed)).toEqual({ error: 'NOT_LEADER_OR_FOLLOWER', brokerCount: 3, isMoved: true })
})

it.each([
  ['kafkajs without a connection', KAFKAJS, ['coordinator', 'leader'], false],
  ['kafkajs with a connection to another node', KAFKAJS, ['coordinator'], true],
  ['a client that takes its session for a lease', {}, ['coordinator', 'leader'], true],
])('a rebalance that waits for %s', async (_whom, options, dropped, takesSession) => {
  const { member, simulation, moveCoordinator } = await groupCluster()
  const gone = await member({ ...options, clientId: 'gone' })
  await gone.join()
  await gone.fetch(0)
  await moveCoordinator([3, 1, 2])
  for (const name of dropped) gone[name].drop()

  const startMs = simulation.queue.nowMs
  await (await member({ node: 3 })).join()
  expect(simulation.queue.nowMs - startMs > SESSION_MS / 2).toBe(takesSession)
})
