/** What a kafkajs member meets when its coordinator moves, its gateway stops, or another member has vanished. */
import { expect, it } from 'vitest'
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

it('a commit that is waiting for its replicas follows the move too', async () => {
  const { member, simulation, moveCoordinator, admin, run } = await groupCluster()
  const reader = await member(KAFKAJS)
  await reader.join()
  await run(admin.alterReassignments([{ topic: '__consumer_offsets', partition: 0, replicas: [3, 1, 2] }]))
  const codes = new Set<string>()
  let isMoving = true
  const committing = (async () => {
    for (let offset = 0; isMoving; offset++) codes.add(await reader.requestCommit(offset))
  })()
  await simulation.pass(20)
  await moveCoordinator([3, 1, 2])
  isMoving = false
  await run(committing)
  expect([...codes]).toEqual(['NONE'])
})

it('a stopping gateway ends a fetch with the error after which kafkajs can still disconnect', async () => {
  const { member, simulation, run } = await groupCluster()
  const polling = (await member(KAFKAJS)).leader.poll({ 0: 0 })
  await simulation.pass(100)
  await run(simulation.node(1).stop())
  expect(await run(polling)).toEqual({ 0: 'REBALANCE_IN_PROGRESS' })
})

it('a rebalance waits for the session of a kafkajs member without a connection, which may be in its handler', async () => {
  const { member, simulation, moveCoordinator } = await groupCluster()
  const gone = await member({ ...KAFKAJS, clientId: 'gone' })
  await gone.join()
  await gone.fetch(0)
  await moveCoordinator([3, 1, 2])
  gone.crash()

  const startMs = simulation.queue.nowMs
  await (await member({ node: 3 })).join()
  expect(simulation.queue.nowMs - startMs).toBeGreaterThan(SESSION_MS - 2_000)
})
