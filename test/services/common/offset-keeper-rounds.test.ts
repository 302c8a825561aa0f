/** The offset keeper alone: when it joins which group, and how it fails and stops. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { CoordinatorLink } from '../../../src/client/group/coordinator-link.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { OFFSET_KEEPER_CLIENT_ID, OffsetKeeper } from '../../../src/services/common/offset-keeper.ts'
import { watch } from '../../support/manual-clock.ts'
import { lowerLimits } from '../limits.ts'
import { recordingLog, startVirtual } from '../virtual.ts'

const INTERVAL_MS = 10_000
const JOIN_MS = 1_000

/** Returns a second before the first round. The groups `a` and `b` have offsets. */
async function start(listGroupIds = () => ['a', 'b']) {
  lowerLimits(limits, { offsetRenewalMs: INTERVAL_MS })
  const virtual = await startVirtual({
    topics: ['t'],
    configs: { 'group.initial.rebalance.delay.ms': JOIN_MS },
  })
  onTestFinished(() => virtual[Symbol.asyncDispose]())
  const client = virtual.client()
  for (const groupId of ['a', 'b'])
    await virtual.run(client.admin.alterGroupOffsets(groupId, [{ topic: 't', partition: 0, offset: 0 }]))

  const clusters = []
  const lines = []
  const connect = (options) => clusters[clusters.push(virtual.world.connect(options)) - 1]
  const keeper = new OffsetKeeper({
    world: { ...virtual.world, connect },
    log: recordingLog(lines),
    connection: virtual.connection,
    assignors: ['range'],
    sessionTimeoutMs: 30_000,
    listGroupIds,
  })
  await virtual.pass(59_000)

  const leaves = virtual.cluster.delay('LeaveGroup', { ms: 1 })
  const membersOf = async (groupId) =>
    (await virtual.run(client.admin.describeGroups([groupId])))[0].members.map(({ clientId }) => clientId)
  const openCount = () => clusters.filter(({ isClosed }) => !isClosed).length
  return { virtual, client, keeper, clusters, lines, leaves, membersOf, openCount }
}

it('joins each group a minute after its start and then once per interval, and holds no connection in between', async () => {
  const { virtual, keeper, clusters, lines, leaves, membersOf, openCount } = await start()
  expect(clusters).toEqual([])
  await virtual.pass(1_000 + JOIN_MS / 2)
  expect([await membersOf('a'), await membersOf('b')]).toEqual([[OFFSET_KEEPER_CLIENT_ID], []])
  const waits = ['a', 'b'].map((groupId) => watch(keeper.awaitLeft(groupId)))
  await virtual.pass(10)
  expect(waits.map(({ state }) => state)).toEqual(['pending', 'resolved'])

  await virtual.pass(INTERVAL_MS)
  expect([await membersOf('a'), await membersOf('b'), waits[0].state]).toEqual([[], [], 'resolved'])
  const counts = () => ({ leaves: leaves.count, clients: clusters.length, open: openCount(), lines })
  expect(counts()).toMatchObject({ leaves: 2, clients: 1, open: 0 })
  await virtual.pass(INTERVAL_MS)
  expect(counts()).toEqual({ leaves: 4, clients: 2, open: 0, lines: [] })
})

it('does not join a group that has a member, or no offsets', async () => {
  const { virtual, client, leaves } = await start(() => ['a', 'unknown', 'b'])
  const consumer = client.consumer({ groupId: 'a', topics: ['t'], protocol: 'classic' })
  await virtual.run(consumer.poll({ timeoutMs: INTERVAL_MS / 2 }))
  expect(leaves.count).toBe(1)
  expect(await virtual.run(client.admin.listGroups())).toHaveLength(2)
})

it('logs a failure, and goes on with the next group and the next round', async () => {
  let roundCount = 0
  const { virtual, lines, leaves } = await start(() => {
    if (roundCount++ === 0) throw new Error('no list')
    return ['a', 'b']
  })
  virtual.cluster.fail('JoinGroup', { code: 'GROUP_AUTHORIZATION_FAILED', times: 1 })
  await virtual.pass(1.5 * INTERVAL_MS)
  expect(lines).toEqual([expect.stringContaining('no list'), expect.stringContaining('of group a')])
  expect(leaves.count).toBe(1)
})

it('takes a rebalance for a renewal', async () => {
  const { virtual, lines, leaves } = await start()
  virtual.cluster.fail('SyncGroup', { code: 'REBALANCE_IN_PROGRESS', times: 1 })
  await virtual.pass(INTERVAL_MS / 2)
  expect([leaves.count, lines]).toEqual([2, []])
})

it('stops within a round, without a warning', async () => {
  const { virtual, keeper, clusters, lines, membersOf, openCount } = await start()
  await virtual.pass(1_000 + JOIN_MS / 2)
  await virtual.run(keeper.close())
  expect(openCount()).toBe(0)
  await virtual.pass(1.5 * INTERVAL_MS)
  expect([await membersOf('b'), clusters.length, lines]).toEqual([[], 1, []])
})

it('does not keep a group alive whose offsets were deleted', async () => {
  const { virtual, client, leaves } = await start(() => ['a'])
  await virtual.run(client.admin.deleteGroupOffsets('a', [{ topic: 't', partition: 0 }]))
  await virtual.pass(INTERVAL_MS / 2)
  expect([leaves.count, (await virtual.run(client.admin.listGroups())).length]).toEqual([0, 2])
})

it('does not connect if it was closed while it listed the groups', async () => {
  const listed = Promise.withResolvers()
  const { virtual, keeper, clusters } = await start(() => listed.promise)
  await virtual.pass(2_000)
  await virtual.run(keeper.close())
  listed.resolve(['a'])
  await virtual.pass(1_000)
  expect(clusters).toEqual([])
})

it('leaves a group that has refused its join, and closes that connection before the next group', async () => {
  const { virtual, lines, leaves } = await start()
  const closes = vi.spyOn(CoordinatorLink.prototype, 'close')
  onTestFinished(() => closes.mockRestore())
  virtual.cluster.fail('SyncGroup', { code: 'GROUP_AUTHORIZATION_FAILED', times: 1 })
  await virtual.pass(1_000 + 1.5 * JOIN_MS)
  expect([leaves.count, closes.mock.calls.length]).toEqual([1, 1])
  expect(lines).toEqual([expect.stringContaining('of group a')])
})
