/**
 * The metadata image: the cluster's state at one offset of the metadata log.
 *
 * An image is immutable. `apply` creates the next one, which shares all unchanged parts. It holds the content
 * of the KRaft records and a few derived indexes (names, loads). ACLs, SCRAM users and delegation tokens are
 * stored as their records.
 */

import { OrderedMap } from '../../ordered-map.ts'
import type {
  AccessControlEntryRecord,
  ClientQuotaRecord,
  DelegationTokenRecord,
  MetadataRecord,
  RegisterBrokerRecord,
  RegisterControllerRecord,
  UserScramCredentialRecord,
} from '../record.ts'

export interface PartitionImage {
  readonly replicas: readonly number[]
  /** Log directory of each replica, in the order of `replicas`. */
  readonly directories: readonly string[]
  readonly isr: readonly number[]
  readonly removingReplicas: readonly number[]
  readonly addingReplicas: readonly number[]
  /** Replicas outside the ISR that hold everything up to the high watermark (KIP-966). */
  readonly eligibleLeaderReplicas: readonly number[]
  readonly lastKnownEligibleLeaderReplicas: readonly number[]
  /** The leader's node id, or -1 if there is no leader. */
  readonly leader: number
  /** 0 recovered, 1 recovering after an unclean election. */
  readonly leaderRecoveryState: number
  readonly leaderEpoch: number
  /** Incremented by every change to the partition. */
  readonly partitionEpoch: number
}

export interface TopicImage {
  readonly name: string
  readonly id: string
  readonly partitions: OrderedMap<number, PartitionImage>
}

/** A broker's registration, with all later changes applied. */
export interface BrokerImage {
  readonly id: number
  readonly epoch: bigint
  readonly incarnationId: string
  readonly endPoints: RegisterBrokerRecord['endPoints']
  readonly features: RegisterBrokerRecord['features']
  readonly rack: string | null
  readonly fenced: boolean
  readonly inControlledShutdown: boolean
  readonly directories: readonly string[]
  readonly cordonedDirectories: readonly string[]
}

/**
 * A broker's replica and leader counts. They are updated incrementally, so placement need not scan the
 * cluster.
 */
export interface BrokerLoad {
  readonly replicas: number
  readonly leaders: number
}

/** A resource that has configs: type (2 topic, 4 broker, 16 client metrics, 32 group) and name. */
export interface ConfigResource {
  readonly type: number
  readonly name: string
}

/** The configs that were set for one resource. */
export interface ResourceConfigs {
  readonly resource: ConfigResource
  readonly values: OrderedMap<string, string>
}

/** The quotas of one entity: user, client id, ip, or a pair. */
export interface EntityQuotas {
  readonly entity: ClientQuotaRecord['entity']
  readonly values: OrderedMap<string, number>
}

/** The most recent producer id allocation. The next block starts at `nextProducerId`. */
export interface ProducerIdsImage {
  readonly brokerId: number
  readonly brokerEpoch: bigint
  readonly nextProducerId: bigint
}

export interface MetadataImage {
  /** Finalized level of each feature; a feature at level 0 has no entry. */
  readonly features: OrderedMap<string, number>
  readonly brokers: OrderedMap<number, BrokerImage>
  readonly controllers: OrderedMap<number, RegisterControllerRecord>
  readonly topics: OrderedMap<string, TopicImage>
  readonly topicIds: OrderedMap<string, string>
  /** The topic names that contain a dot or an underscore, keyed by `normalizeTopicName`. */
  readonly collidingNames: OrderedMap<string, readonly string[]>
  readonly loads: OrderedMap<number, BrokerLoad>
  readonly configs: OrderedMap<string, ResourceConfigs>
  readonly producerIds: ProducerIdsImage
  readonly quotas: OrderedMap<string, EntityQuotas>
  readonly acls: OrderedMap<string, AccessControlEntryRecord>
  readonly scramUsers: OrderedMap<string, UserScramCredentialRecord>
  readonly delegationTokens: OrderedMap<string, DelegationTokenRecord>
  /** The records since BeginTransactionRecord. They are applied atomically when the transaction ends. */
  readonly openTransaction: readonly MetadataRecord[] | null
}

export const emptyImage: MetadataImage = {
  features: OrderedMap.empty(),
  brokers: OrderedMap.empty(),
  controllers: OrderedMap.empty(),
  topics: OrderedMap.empty(),
  topicIds: OrderedMap.empty(),
  collidingNames: OrderedMap.empty(),
  loads: OrderedMap.empty(),
  configs: OrderedMap.empty(),
  producerIds: { brokerId: -1, brokerEpoch: -1n, nextProducerId: 0n },
  quotas: OrderedMap.empty(),
  acls: OrderedMap.empty(),
  scramUsers: OrderedMap.empty(),
  delegationTokens: OrderedMap.empty(),
  openTransaction: null,
}

export function configResourceKey(resource: ConfigResource): string {
  return `${resource.type}:${resource.name}`
}

/** Returns the resource's dynamic configs, which may be empty. */
export function configsOf(image: MetadataImage, resource: ConfigResource): OrderedMap<string, string> {
  return image.configs.get(configResourceKey(resource))?.values ?? OrderedMap.empty()
}

export function unfencedBrokerIds({ brokers }: MetadataImage): number[] {
  return [...brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => id)
}

export function topicByName(image: MetadataImage, name: string): TopicImage | undefined {
  const id = image.topicIds.get(name)
  return id === undefined ? undefined : image.topics.get(id)
}
