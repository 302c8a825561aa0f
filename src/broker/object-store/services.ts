/** What backups and tiered storage use of the broker. */
import type { World } from '../../runtime/world.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Settings } from '../config/settings.ts'
import type { Controller } from '../controller/controller.ts'
import type { GroupCoordinators } from '../coordinators/groups/group-coordinators.ts'
import type { TransactionCoordinators } from '../coordinators/transactions/transaction-coordinators.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import type { MetadataQuorum } from '../quorum/metadata-quorum.ts'

export interface StoreServices extends ChannelServices {
  readonly world: World
  readonly quorum: Pick<MetadataQuorum, 'image' | 'appliedOffset' | 'awaitsVoters'>
  readonly config: BrokerConfig
  readonly settings: Settings
  readonly controller: Controller
  readonly partitions: Pick<PartitionRegistry, 'all' | 'byTopicId' | 'brokerEpochs'>
  readonly groups: Pick<GroupCoordinators, 'storeWaiting'>
  readonly transactions: Pick<TransactionCoordinators, 'commitHold'>
}

/** Null unless this broker leads the partition, and its high watermark covers what earlier leaders committed. */
export function readyLeader({ partitions }: StoreServices, topicId: string, index: number): Partition | null {
  const partition = partitions.byTopicId(topicId, index)
  if (typeof partition === 'number' || partition.leaderError(-1) !== 0) return null
  return partition.isHighWatermarkBehind ? null : partition
}
