/** A partition of node 1 on a log of its own, for tests that need no registry; broker 2 is active. */
import { Partition } from '../../../src/broker/partitions/partition.ts'
import type { PartitionController } from '../../../src/broker/partitions/partition-controller.ts'
import type {
  LeaderPartition,
  LeaderSettings,
} from '../../../src/coordination/replication/partition-leader.ts'
import type { ManagedWorld } from '../../storage/support/managed-world.ts'

export const SETTINGS: LeaderSettings = { insyncReplicasMin: 1, lagMsMax: 30_000 }

/** Hears what is proposed, and does nothing. */
const deafController: PartitionController = { proposeIsr() {}, resign() {} }

/** Led by this node from epoch 0 on, with all replicas in sync, but for what `assigned` says. */
export function partitionOn(
  storage: ManagedWorld,
  assigned: Partial<LeaderPartition> = {},
  settings = SETTINGS,
  controller = deafController,
): Partition {
  const { replicas = [1] } = assigned
  return new Partition(storage.create(), {
    nodeId: 1,
    topicId: 'AAAAAAAAAAAAAAAAAAAAAQ',
    assigned: { leader: 1, leaderEpoch: 0, partitionEpoch: 0, replicas, isr: replicas, ...assigned },
    settings,
    brokerEpochs: new Map([[2, 2n]]),
    controller,
    nowMs: storage.clock.nowMs,
  })
}
