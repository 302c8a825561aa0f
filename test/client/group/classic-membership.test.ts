/** A classic group of another protocol type, as Connect's workers form. */
import { expect, it } from 'vitest'
import { ClassicMembership } from '../../../src/client/group/classic-membership.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'

const OPTIONS = {
  groupId: 'workers',
  instanceId: null,
  sessionTimeoutMs: 6_000,
  heartbeatIntervalMs: 1_000,
  rebalanceTimeoutMs: 300_000,
}

function startWorker(cluster, name, onJoinPrepare = async () => {}) {
  const worker = { view: null }
  const membership = new ClassicMembership(cluster, OPTIONS, {
    type: 'connect',
    protocols: () => [{ name: 'names', metadata: Buffer.from(name) }],
    async assign({ members }) {
      const names = members.map(({ metadata }) => String(metadata)).sort()
      return new Map(members.map(({ memberId }) => [memberId, Buffer.from(names.join())]))
    },
    onJoinPrepare,
    async onJoinComplete({ assignment, isLeader }) {
      worker.view = `${assignment}${isLeader ? ' as leader' : ''}`
    },
    async onFenced() {},
  })
  return Object.assign(worker, { membership, running: membership.run() })
}

it('exchanges opaque assignments, and elects another leader when the first leaves', async () => {
  await using world = await startSimulation({})
  const first = startWorker(world.client(), 'a')
  await world.advance('5s')
  const second = startWorker(world.client(), 'b')
  await world.advance('5s')
  expect([first.view, second.view]).toEqual(['a,b as leader', 'a,b'])
  await world.settled(Promise.all([first.membership.leave(1_000), first.running]))
  await world.advance('2s')
  expect(second.view).toBe('b as leader')
})

it('abandons a JoinGroup that is parked at a deposed coordinator', async () => {
  await using world = await startSimulation({ nodes: 3, configs: { 'offsets.topic.num.partitions': 1 } })
  const client = world.client()
  const coordinator = await world.settled(client.coordinator('workers'))
  world.delay('JoinGroup', { ms: 200_000, times: 1 })
  const worker = startWorker(client, 'a')
  await world.advance('1s')
  await world.partition(
    [coordinator],
    [1, 2, 3].filter((id) => id !== coordinator),
  )
  await world.advance('30s')
  expect(worker.view).toBe('a as leader')
})
