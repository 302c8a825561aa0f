/** Replicas whose log could not be created because the disk was full. */

import { expect, it } from 'vitest'
import { type LogStore, PartitionRegistry } from '../../../src/broker/partitions/partition-registry.ts'
import { emptyImage, topicByName } from '../../../src/coordination/metadata/image/image.ts'
import { deltaBetween } from '../../../src/coordination/metadata/image/image-delta.ts'
import { unchangedPartition } from '../../../src/coordination/metadata/partitions/unchanged-partition.ts'
import type { MetadataRecord } from '../../../src/coordination/metadata/record.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import { defaultLogConfig } from '../../../src/storage/log/log-config.ts'
import { applyOrThrow, cluster as clusterOf, withTopic } from '../../coordination/metadata/support.ts'
import { TestClock } from '../../storage/support/world.ts'
import { type ReplicaCluster, startReplicas } from '../replication/replica-cluster.ts'
import { SETTINGS } from '../support/partition.ts'

/** Adds node 2 as a replica. */
function addedReplica(made: Pick<ReplicaCluster, 'topicId' | 'image'>, partitionId: number): MetadataRecord {
  return {
    type: 'PartitionChangeRecord',
    value: {
      ...unchangedPartition(made.topicId, partitionId),
      replicas: [1, 3, 2],
      directories: Array.from({ length: 3 }, (_, i) => made.image.brokers.get(i + 1)?.directories[0] ?? ''),
    },
  }
}

async function withHomelessReplica(): Promise<ReplicaCluster> {
  const made = await startReplicas({ assignments: [[1, 3]] })
  const { disk } = made.node(2).storage
  disk.fault = (operation) => (operation === 'makeDirectory' ? 'ENOSPC' : null)
  made.commit([addedReplica(made, 0)])
  await made.run(100)
  expect(made.node(2).registry.unplacedCount).toBe(1)
  return made
}

it('is created and replicated once there is space, without any client request', async () => {
  const made = await withHomelessReplica()
  made.node(2).storage.disk.fault = () => null
  await made.until(() => made.assigned().isr.includes(2), 10_000)
})

it('leaves the ISR, whether it is the leader or a follower', async () => {
  const made = await withHomelessReplica()
  const lead = (partitionId: number, replicas: number[], leader = 2): MetadataRecord => ({
    type: 'PartitionRecord',
    value: {
      partitionId,
      topicId: made.topicId,
      replicas,
      isr: replicas,
      removingReplicas: [],
      addingReplicas: [],
      leader,
      leaderRecoveryState: 0,
      leaderEpoch: 0,
      partitionEpoch: 0,
      directories: replicas.map((id) => made.image.brokers.get(id)?.directories[0] ?? ''),
      eligibleLeaderReplicas: null,
      lastKnownElr: null,
    },
  })
  // A sole replica has no successor to request.
  made.commit([lead(1, [2])])
  expect(made.givenUp).toEqual([])
  made.commit([lead(2, [2, 3])])
  expect(made.givenUp).toEqual([2])
  made.commit([lead(3, [3, 2], 3)])
  expect(made.givenUp).toEqual([2, 2])
})

it('is dropped with its topic, even if the broker has no other partition of it', async () => {
  const made = await withHomelessReplica()
  made.commit([{ type: 'RemoveTopicRecord', value: { topicId: made.topicId } }])
  expect(made.node(2).registry.unplacedCount).toBe(0)
})

it('does not retry every replica while the disk is full', async () => {
  const made = await startReplicas({ assignments: Array.from({ length: 20 }, () => [1, 3]) })
  const { disk } = made.node(2).storage
  let tries = 0
  disk.fault = (operation) => {
    if (operation !== 'makeDirectory') return null
    tries++
    return 'ENOSPC'
  }
  made.commit(Array.from({ length: 20 }, (_, partition) => addedReplica(made, partition)))
  await made.run(100)
  expect(made.node(2).registry.unplacedCount).toBe(20)
  tries = 0
  await made.run(10_000)
  expect(tries).toBeGreaterThan(0)
  expect(tries).toBeLessThan(5)
  disk.fault = () => null
  await made.until(() => made.node(2).registry.unplacedCount === 0, 10_000)
})

it('is created despite a failed directory if it is newly assigned', () => {
  const before = withTopic(clusterOf(null, null, null), 't', {
    assignments: [
      [1, 3],
      [1, 2],
    ],
  })
  const existed: boolean[] = []
  const store: LogStore = {
    open(_topic, _topicId, _index, _config, hasExisted) {
      existed.push(hasExisted)
      return null
    },
    delete() {},
    moveToStray() {},
    lossOf: () => 'none',
    forgetLoss() {},
    syncedEpochs: { get: () => null, set: (_log, _synced, done) => done() },
    hasOfflineDirectory: true,
  }
  const settings = { number: () => 0, logConfig: () => defaultLogConfig, leaderSettings: () => SETTINGS }
  const registry = new PartitionRegistry(2, store, settings, new TestClock(), new MetricsRegistry())
  registry.applyDelta(before, deltaBetween(emptyImage, before))
  expect(existed).toEqual([true])
  const topicId = topicByName(before, 't')?.id ?? ''
  const moved = applyOrThrow(before, [addedReplica({ topicId, image: before }, 0)])
  registry.applyDelta(moved.image, moved.delta)
  expect(existed).toEqual([true, false])
  registry.stop()
})

it.each([
  ['nobody else may be elected', [], true],
  ['somebody eligible may have been', [2, 3], false],
])(
  'confirms the leadership of a sole ISR member only if no other replica is electable: %s',
  async (_case, eligible, isSure) => {
    const made = await startReplicas()
    for (const other of ['host-2', 'host-3']) made.network.partition('host-1', other)
    // Keep the followers from rejoining the ISR on their earlier progress.
    made.controllerResponds = false
    made.commit([
      {
        type: 'PartitionChangeRecord',
        value: {
          ...unchangedPartition(made.topicId, 0),
          isr: [1],
          eligibleLeaderReplicas: eligible,
        },
      },
    ])
    await made.run(2_000)
    const { registry } = made.node(1)
    expect(registry.isConfirmedLeader(made.node(1).partition())).toBe(isSure)
  },
)
