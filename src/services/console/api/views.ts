/** What the console's API returns. The server and the browser both compile this file, so it imports nothing. */

export type Mechanism = 'plain' | 'scram-sha-256' | 'scram-sha-512' | 'oauthbearer'

export interface SessionView {
  /** `open` if the cluster needs no login. */
  readonly state: 'open' | 'logged-in' | 'logged-out'
  readonly user: string | null
  readonly csrfToken: string
  readonly isReadOnly: boolean
  readonly defaultMechanism: Mechanism
}

/** What the cluster and the console's configs offer, whatever the user's rights. */
export type Feature = 'health' | 'balancer' | 'explain' | 'usage' | 'registry' | 'connect' | 'sql'

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export interface PartitionOffset extends TopicPartition {
  readonly offset: number
}

export interface BrokerView {
  readonly id: number
  /** Null for a broker that is only known as a replica. */
  readonly address: string | null
  readonly rack: string | null
  readonly isUp: boolean
  readonly replicaCount: number
  readonly leaderCount: number
  /** Null, like the volume's sizes, if the broker is down or the user may not describe the cluster. */
  readonly sizeBytes: number | null
  readonly totalBytes: number | null
  readonly usableBytes: number | null
}

export interface QuorumView {
  readonly leaderEpoch: number
  readonly highWatermark: number
  readonly members: readonly {
    readonly id: number
    readonly role: 'leader' | 'follower' | 'observer'
    readonly logEndOffset: number | null
    readonly lastFetchTimeMs: number | null
  }[]
}

export interface ClusterView {
  readonly clusterId: string | null
  /** Empty if the cluster is healthy. */
  readonly problems: readonly string[]
  /** The verdict covers only the topics that the user may describe. */
  readonly isPartial: boolean
  readonly brokers: readonly BrokerView[]
  readonly topicCount: number
  readonly partitionCount: number
}

/** Columns of equal length. A null is a gap. */
export interface Chart {
  readonly timesMs: readonly number[]
  readonly series: readonly { readonly label: string; readonly values: readonly (number | null)[] }[]
}

export interface PartitionLayout {
  readonly partition: number
  readonly leader: number | null
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

export interface PartitionView extends PartitionLayout {
  readonly startOffset: number | null
  readonly endOffset: number | null
  /** Of the largest replica. */
  readonly sizeBytes: number | null
}

export interface TopicSummary {
  readonly name: string
  readonly isInternal: boolean
  readonly partitionCount: number
  readonly replicationFactor: number
  readonly offlineCount: number
  readonly underReplicatedCount: number
  /** The distance between the first and last offsets, which includes compacted records and transaction markers. */
  readonly recordCount: number | null
  readonly sizeBytes: number | null
}

export interface TopicView extends TopicSummary {
  readonly partitions: readonly PartitionView[]
}

export interface PlacementView {
  readonly brokers: readonly BrokerView[]
  readonly topics: readonly {
    readonly name: string
    readonly partitionCount: number
    readonly partitions: readonly PartitionLayout[]
  }[]
  readonly topicCount: number
}

export interface BrokerShare {
  readonly replicas: number
  readonly leaders: number
  readonly bytes: number
}

export interface BalancerView {
  readonly isEnabled: boolean
  readonly isRequested: boolean
  readonly obstacles: readonly string[]
  readonly runningCount: number
  readonly plannedCount: number
  readonly remainingBytes: number
  readonly moves: readonly (TopicPartition & {
    readonly before: readonly number[]
    readonly after: readonly number[]
    readonly reason: string
    readonly sizeBytes: number
    readonly isRunning: boolean
  })[]
  readonly brokers: readonly {
    readonly id: number
    readonly before: BrokerShare
    readonly after: BrokerShare
  }[]
}

export interface ConfigView {
  readonly name: string
  readonly value: string | null
  readonly source: string
  readonly readOnly: boolean
  readonly sensitive: boolean
}

export interface Finding {
  readonly cause: string
  readonly topic: string | null
  readonly partition: number | null
  readonly message: string
  readonly remedy: string | null
}

export interface ExplanationView {
  readonly findings: readonly Finding[]
  readonly history: readonly (Finding & { readonly timeMs: number })[]
  readonly missingBrokers: readonly number[]
}

export interface GroupSummary {
  readonly groupId: string
  readonly state: string
  readonly protocolType: string
  readonly type: string
  readonly memberCount: number | null
  readonly topics: readonly string[]
  readonly lag: number | null
}

export interface StreamsTask {
  readonly subtopologyId: string
  readonly partition: number
}

export interface GroupView {
  readonly groupId: string
  readonly state: string
  readonly type: string
  readonly assignor: string
  readonly coordinator: number
  readonly members: readonly {
    readonly memberId: string
    readonly instanceId: string | null
    readonly clientId: string
    readonly host: string
    readonly assignment: readonly TopicPartition[]
    /** Only in a streams group. */
    readonly activeTasks?: readonly StreamsTask[]
    readonly standbyTasks?: readonly StreamsTask[]
  }[]
  readonly offsets: readonly (TopicPartition & {
    /** The committed offset, or the start offset of a share group. */
    readonly offset: number | null
    readonly endOffset: number | null
    readonly lag: number | null
    readonly clientId: string | null
  })[]
}

export interface PlannedOffset extends PartitionOffset {
  readonly currentOffset: number | null
  readonly endOffset: number
}

export type SchemaType = 'AVRO' | 'JSON' | 'PROTOBUF'

export const COMPATIBILITY_LEVELS = [
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
  'NONE',
] as const

export interface SchemaText {
  readonly schemaType: SchemaType
  readonly schema: string
  readonly references: readonly {
    readonly name: string
    readonly subject: string
    readonly version: number
  }[]
}

export interface SchemaVersion extends SchemaText {
  readonly id: number
  readonly version: number
}

export interface SubjectView {
  readonly versions: readonly number[]
  readonly compatibility: string
}

export interface Acl {
  readonly principal: string
  readonly permission: string
  readonly operation: string
  readonly resourceType: string
  readonly patternType: string
  readonly resourceName: string
  readonly host: string
}

export interface Quota {
  /** Null is the default entity of its type. */
  readonly entity: {
    readonly user?: string | null
    readonly clientId?: string | null
    readonly ip?: string | null
  }
  /** Null removes a quota. */
  readonly values: Readonly<Record<string, number | null>>
}

export interface TransactionView {
  readonly transactionalId: string
  readonly state: string
  readonly producerId: string
  readonly startTimeMs: number | null
  readonly timeoutMs: number
  readonly partitions: readonly TopicPartition[]
}

export interface UsageView {
  readonly isEnabled: boolean
  readonly hasPrices: boolean
  readonly incompleteBrokerIds: readonly number[]
  readonly rows: readonly {
    readonly topic: string | null
    readonly principal: string | null
    readonly bytesIn: number
    readonly bytesOut: number
    readonly storedByteHours: number
    /** Null without a price for the topic. */
    readonly cost: number | null
  }[]
}
