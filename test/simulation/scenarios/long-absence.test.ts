/** A replica misses tombstones or transaction markers, which the other replicas purge before it returns. */
import { expect, it } from 'vitest'
import { requestElections } from '../../../src/client/admin/cluster/cluster.ts'
import { changeConfigs } from '../../../src/client/admin/configs.ts'
import { alterGroupOffsets, listGroupOffsets } from '../../../src/client/admin/groups/group-offsets.ts'
import { deleteGroups } from '../../../src/client/admin/groups/groups.ts'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { LATEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { committedStateOf } from '../../../src/simulation/observers/committed-state.ts'
import { contentOf } from '../../../src/simulation/observers/replica-tracker.ts'
import { decodePurgedOffset } from '../../../src/storage/cleanup/purge-mark.ts'
import { type ReplicaCluster, type ReplicaClusterOptions, replicaCluster } from './replica-cluster.ts'

const COPYING = 'Copying t-0 again from its leader'
const OFFSETS = '__consumer_offsets'
const FAST_COMPACTION = {
  'delete.retention.ms': '1000',
  'segment.ms': '500',
  'min.cleanable.dirty.ratio': '0',
}

function compactedCluster({ configs, ...options }: Partial<ReplicaClusterOptions> = {}) {
  return replicaCluster({
    replicas: [3, 1, 2],
    settings: { 'log.cleaner.backoff.ms': '500', 'offsets.topic.num.partitions': '1' },
    configs: { 'cleanup.policy': 'compact', ...FAST_COMPACTION, ...configs },
    ...options,
  })
}

function purgedOffset({ simulation }: ReplicaCluster, node: number): number {
  const content = contentOf(simulation.node(node).disk, '/data/t-0/purged-offset-checkpoint')
  return decodePurgedOffset(content) ?? 0
}

/** Rolls segments, so that the cleaner has work. */
function writeUntil(cluster: ReplicaCluster, condition: () => boolean | Promise<boolean>): Promise<void> {
  return cluster.until(condition, async () => {
    await cluster.write('other', 'value')
    await cluster.simulation.pass(700)
  })
}

function writeUntilPurged(cluster: ReplicaCluster, nodes: readonly number[]): Promise<void> {
  return writeUntil(cluster, () => nodes.every((node) => purgedOffset(cluster, node) > 0))
}

/** What a read_committed consumer gets from the current leader. */
async function consume({ simulation, client }: ReplicaCluster): Promise<Record<string, string>> {
  const endOffset = await simulation.settled(lookUpOffset(client, 't', 0, LATEST))
  expect(await simulation.settled(lookUpOffset(client, 't', 0, LATEST, true))).toBe(endOffset)
  const consumer = new Consumer(client, { isolation: 'read_committed' })
  consumer.assign([{ topic: 't', partition: 0, offset: 0 }])
  const values: Record<string, string> = {}
  while ((consumer.progress()[0]?.position ?? 0) < endOffset)
    for (const { records } of await simulation.settled(consumer.poll({ timeoutMs: 100 })))
      for (const { key, value } of records) {
        if (value === null) delete values[String(key)]
        else values[String(key)] = String(value)
      }
  await simulation.settled(consumer.close())
  return values
}

/** Node 3 has `user`, and is down while the others delete it and purge the tombstone. */
async function clusterWithMissedTombstone(options?: Partial<ReplicaClusterOptions>) {
  const cluster = await compactedCluster(options)
  await cluster.write('kept', 'value')
  await cluster.write('user', 'secret')
  await cluster.simulation.settled(cluster.simulation.node(3).stop())
  await cluster.write('user', null)
  await writeUntilPurged(cluster, [1, 2])
  return cluster
}

async function expectUserStaysDeleted(cluster: ReplicaCluster): Promise<void> {
  await cluster.simulation.start()
  await cluster.makeLeader(3)
  expect(await consume(cluster)).toEqual({ kept: 'value', other: 'value' })
  expect(cluster.log()).toContain(COPYING)
}

it('a deleted key stays deleted when the replica that missed its tombstone leads', async () => {
  await expectUserStaysDeleted(await clusterWithMissedTombstone())
})

it('the purge is remembered across a power loss of the other replicas', async () => {
  const cluster = await clusterWithMissedTombstone()
  for (const node of cluster.simulation.nodes) node.losePower()
  await expectUserStaysDeleted(cluster)
})

it('a leader that only copied the purged log knows of the purge', async () => {
  const cluster = await clusterWithMissedTombstone({ nodes: 5 })
  await cluster.assign([4, 5])
  await cluster.until(async () => (await cluster.partition()).replicaNodes.length === 2)
  // Node 3 is assigned again before it has seen its removal, so it keeps its old log.
  await cluster.assign([4, 5, 3])
  await expectUserStaysDeleted(cluster)
})

it('a replica that returns within delete.retention.ms keeps its log', async () => {
  const cluster = await compactedCluster()
  await cluster.write('user', null)
  await writeUntilPurged(cluster, [1, 2, 3])
  const longer = [{ kind: 'set', name: 'delete.retention.ms', value: '3600000' }] as const
  await cluster.simulation.settled(changeConfigs(cluster.client, 'topic', 't', longer))
  await cluster.write('user', 'secret')
  await cluster.simulation.settled(cluster.simulation.node(3).stop())
  await cluster.write('user', null)
  await writeUntil(cluster, () => !cluster.simulation.node(1).segmentBytes('t', 0).includes('secret'))

  await cluster.simulation.start()
  await cluster.makeLeader(3)
  expect(await consume(cluster)).toEqual({ other: 'value' })
  expect(cluster.log()).not.toContain(COPYING)
})

it.each(['commit', 'abort'] as const)(
  'a replica that missed a purged %s marker ends the transaction',
  async (end) => {
    const cluster = await compactedCluster()
    const { simulation } = cluster
    const producer = new Producer(cluster.client, { transactionalId: 'writer' })
    const first = await simulation.settled(producer.beginTransaction())
    await simulation.settled(first.send('t', { key: 'user', value: 'first' }))
    await simulation.settled(simulation.node(3).stop())
    await simulation.settled(first[end]())
    await cluster.write('user', 'second')
    // The producer's last batch is never removed, and neither is its marker.
    await simulation.settled(producer.transaction((next) => next.send('t', { key: 'next', value: 'value' })))
    await writeUntilPurged(cluster, [1, 2])

    await simulation.start()
    await cluster.makeLeader(3)
    expect(await consume(cluster)).toEqual({ user: 'second', next: 'value', other: 'value' })
    expect(simulation.node(3).segmentBytes('t', 0).includes('first')).toBe(false)
  },
)

it('a deleted group stays deleted when the replica that missed its tombstones coordinates', async () => {
  const cluster = await compactedCluster()
  const { simulation, client } = cluster
  const commit = (group: string) =>
    simulation.settled(alterGroupOffsets(client, group, [{ topic: 't', partition: 0, offset: 0 }]))
  await commit('deleted')
  const changes = Object.entries(FAST_COMPACTION).map(([name, value]) => ({
    kind: 'set' as const,
    name,
    value,
  }))
  await simulation.settled(changeConfigs(client, 'topic', OFFSETS, changes))
  const offsetsPartition = async () => (await simulation.settled(describePartitions(client, OFFSETS)))[0]
  const absent = simulation.node((await offsetsPartition())?.leaderId ?? -1)
  await simulation.settled(absent.stop())
  await simulation.settled(client.retrying(() => deleteGroups(client, ['deleted'])))
  await cluster.until(
    () =>
      simulation.nodes.every((node) => node === absent || !node.segmentBytes(OFFSETS, 0).includes('deleted')),
    () => commit('other').then(() => simulation.pass(700)),
  )

  await simulation.start()
  await cluster.until(async () => (await offsetsPartition())?.isrNodes.length === 3)
  await simulation.settled(requestElections(client, [{ topic: OFFSETS, partitions: [0] }], false))
  expect((await offsetsPartition())?.leaderId).toBe(absent.id)
  expect(await simulation.settled(listGroupOffsets(client, 'deleted'))).toEqual([])
  expect(await simulation.settled(listGroupOffsets(client, 'other'))).toHaveLength(1)
})

it('a throttled copy finishes, because the leader postpones its purges', async () => {
  const cluster = await compactedCluster({
    replicas: [1, 2],
    configs: { 'leader.replication.throttled.replicas': '*', 'segment.bytes': '1048576' },
  })
  const { simulation, client } = cluster
  for (let key = 0; key < 8; key++) await cluster.write(`large-${key}`, 'x'.repeat(600_000))
  await cluster.write('user', null)
  await writeUntilPurged(cluster, [1])
  const throttle = [{ kind: 'set', name: 'leader.replication.throttled.rate', value: '300000' }] as const
  await simulation.settled(changeConfigs(client, 'broker', '1', throttle))

  await cluster.assign([1, 2, 3])
  let deleted = 0
  await writeUntil(cluster, async () => {
    await cluster.write(`deleted-${deleted++}`, null)
    return (await cluster.partition()).isrNodes.includes(3)
  })
  expect(deleted).toBeGreaterThan(8)
  expect(cluster.log()).not.toContain(COPYING)
})

it('after an unclean election, a replica regains the value that it compacted away', async () => {
  const cluster = await compactedCluster({
    replicas: [1, 2],
    configs: { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' },
  })
  const { simulation } = cluster
  const [leader, follower] = [simulation.node(1), simulation.node(2)]
  await cluster.write('user', 'older')
  await simulation.settled(follower.stop())
  await cluster.write('user', 'newer')
  await writeUntil(cluster, () => !leader.segmentBytes('t', 0).includes('older'))
  await simulation.settled(leader.stop())
  await simulation.settled(follower.start())
  await simulation.settled(requestElections(cluster.client, [{ topic: 't', partitions: [0] }], true))
  await cluster.write('other', 'value')

  await simulation.start()
  await cluster.untilInSync(1)
  expect(committedStateOf(leader.segmentBytes('t', 0)).values.get('user')).toBe('older')
})

it.each([
  [[3, 1], 1],
  [[3, 1, 2], 0],
])('with replicas %j, %i outdated log is kept in case the leader fails', async (replicas, count) => {
  const cluster = await compactedCluster({ replicas, configs: { 'min.insync.replicas': '1' } })
  const returning = cluster.simulation.node(3)
  await cluster.write('kept', 'value')
  await cluster.write('user', 'secret')
  await cluster.simulation.settled(returning.stop())
  await cluster.write('user', null)
  await writeUntilPurged(cluster, replicas.slice(1))
  await expectUserStaysDeleted(cluster)
  expect(returning.disk.list('/data').filter(({ name }) => name.endsWith('-stray'))).toHaveLength(count)
})
