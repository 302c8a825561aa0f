/** What share and streams groups need from the rest of the cluster: feature levels, topic creation, lag and history. */
import { expect, it } from 'vitest'
import { CoordinatorLink } from '../../../../../src/client/group/coordinator-link.ts'
import { startSimulation } from '../../../../../src/embedded/start-simulation.ts'
import { errorCode } from '../../../../../src/protocol/errors.ts'
import { alterShareGroupOffsets } from '../../../../../src/protocol/messages/alter-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../../../src/protocol/messages/describe-share-group-offsets.ts'
import { shareGroupHeartbeat } from '../../../../../src/protocol/messages/share-group-heartbeat.ts'
import { streamsGroupHeartbeat } from '../../../../../src/protocol/messages/streams-group-heartbeat.ts'
import { updateFeatures } from '../../../../../src/protocol/messages/update-features.ts'
import { internal, streamsJoin, subtopology } from '../../../../cluster/support/typical/streams-groups.ts'
import { explained, run, write } from '../../../explain/staging.ts'

const SAFE_DOWNGRADE = 2
const shareJoin = { groupId: 'g', memberId: 'a', memberEpoch: 0, subscribedTopicNames: ['orders'] }
const withChangelog = (fields = {}) =>
  streamsJoin('g', [
    subtopology('0', { sourceTopics: ['orders'], stateChangelogTopics: [internal('log', fields)] }),
  ])

async function start(configs = {}, nodes = 1) {
  const topics = [{ name: 'orders', partitions: 3 }]
  return startSimulation({
    nodes,
    topics,
    configs: { 'group.streams.initial.rebalance.delay.ms': 0, ...configs },
  })
}

/** Sends requests to the coordinator of group `g`, once it has loaded. */
async function coordinatorOf(world) {
  const cluster = world.client()
  const link = new CoordinatorLink(cluster, 'g')
  const send = (api, body) => world.settled(cluster.retrying(() => link.request(api, body)))
  await send(describeShareGroupOffsets, { groups: [] })
  await world.advance(1_000)
  return send
}

it('refuses members while their feature is at level 0', async () => {
  await using world = await start()
  const send = await coordinatorOf(world)
  const featureUpdates = ['share.version', 'streams.version'].map((feature) => ({
    feature,
    maxVersionLevel: 0,
    upgradeType: SAFE_DOWNGRADE,
  }))
  expect((await send(updateFeatures, { featureUpdates })).errorCode).toBe(0)
  for (const response of [
    await send(shareGroupHeartbeat, shareJoin),
    await send(streamsGroupHeartbeat, withChangelog()),
  ])
    expect(response).toMatchObject({
      errorCode: errorCode.UNSUPPORTED_VERSION,
      errorMessage: expect.stringContaining('sluice cluster upgrade'),
    })
})

it('reports why an internal topic cannot be created, and explains the group', async () => {
  await using world = await start()
  const send = await coordinatorOf(world)
  const join = withChangelog({ replicationFactor: 3 })
  await send(streamsGroupHeartbeat, join)
  await world.advance(1_000)
  expect((await send(streamsGroupHeartbeat, join)).status[0].statusDetail).toMatch(
    /missing: log; Creation failed: log \(.*replicat/,
  )
  await world.advance(46_000)
  await send(streamsGroupHeartbeat, join)
  const { findings, history } = await explained(world, 'group g')
  expect(findings.map(({ cause }) => cause)).toEqual(['topology-not-ready'])
  expect(history.map(({ cause }) => cause)).toEqual(['member-joined', 'session-timeout', 'member-joined'])
})

it('creates an internal topic only for a member that may create it', async () => {
  await using world = await start({
    'authorizer.class.name': 'StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true,
  })
  const send = await coordinatorOf(world)
  await run(world, 'acl add ANONYMOUS --topic log --operation describe')
  await run(world, 'acl add ANONYMOUS --cluster --operation alter,cluster_action')
  const statusAfterWaiting = async () => {
    await send(streamsGroupHeartbeat, withChangelog())
    await world.advance(1_000)
    return (await send(streamsGroupHeartbeat, withChangelog())).status.map(({ statusDetail }) => statusDetail)
  }
  expect(await statusAfterWaiting()).toEqual([expect.stringContaining('log (not authorized to CREATE it)')])
  await run(world, 'acl add ANONYMOUS --topic log --operation create')
  expect(await statusAfterWaiting()).toEqual([])
})

it("takes a share group's lag from every leader, and keeps a history of its members", async () => {
  await using world = await start({}, 3)
  const send = await coordinatorOf(world)
  const partitions = [0, 1, 2].map((partitionIndex) => ({ partitionIndex, startOffset: 1n }))
  for (const partition of [0, 1, 2]) await write(world, 'orders', 5 + partition, { partition })
  await send(alterShareGroupOffsets, { groupId: 'g', topics: [{ topicName: 'orders', partitions }] })
  const { groups } = await send(describeShareGroupOffsets, { groups: [{ groupId: 'g', topics: null }] })
  expect(groups[0].topics[0].partitions.map(({ lag }) => lag)).toEqual([4n, 5n, 6n])
  await send(shareGroupHeartbeat, shareJoin)
  await send(shareGroupHeartbeat, { ...shareJoin, memberEpoch: -1 })
  expect((await explained(world, 'group g')).history).toMatchObject([
    { cause: 'member-joined' },
    { cause: 'member-left', remedy: null },
  ])
})
