/** A standalone partition on node 1, for tests that need no registry. Broker 2 is active. */
import { PartitionLogStore } from '../../../src/broker/node/partition-log-store.ts'
import { Partition } from '../../../src/broker/partitions/partition.ts'
import type { PartitionController } from '../../../src/broker/partitions/partition-controller.ts'
import type {
  LeaderPartition,
  LeaderSettings,
} from '../../../src/coordination/replication/partition-leader.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { ManagedWorld } from '../../storage/support/managed-world.ts'

export const SETTINGS: LeaderSettings = { insyncReplicasMin: 1, lagMsMax: 30_000, restartWaitMs: 5_000 }

/** Ignores all requests. */
const noopController: PartitionController = { proposeIsr() {}, resign() {} }

/** Led by this node in epoch 0 with a full ISR, unless `assigned` overrides that. */
export function partitionOn(
  storage: ManagedWorld,
  assigned: Partial<LeaderPartition> = {},
  settings = SETTINGS,
  controller = noopController,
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
    dueClock: storage.clock,
    syncedEpochs: new PartitionLogStore(storage.manager, silentLog, () => []).syncedEpochs,
  })
}
