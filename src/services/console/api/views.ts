/** What the console's API returns of a cluster. */
import * as s from '../../common/http/api/schema.ts'
import { integerOrNull, integers, name, stringOrNull, strings, subject, text } from './fields.ts'
import { recordAccount } from './records.ts'

export const MECHANISMS = ['scram-sha-512', 'scram-sha-256', 'plain', 'oauthbearer'] as const
export type Mechanism = (typeof MECHANISMS)[number]

export const sessionView = s.named(
  'Session',
  s.object({
    /** `open` if the cluster needs no login. */
    state: s.choice(['open', 'logged-in', 'logged-out']),
    user: stringOrNull,
    /** Why the visitor's last session has ended, unless they logged out. */
    endReason: s.optional(s.string),
    csrfToken: s.string,
    isReadOnly: s.boolean,
    defaultMechanism: s.choice(MECHANISMS),
    /** All that the console serves. `path` precedes a cluster's pages and its API. */
    clusters: s.array(s.object({ name: s.string, path: s.string })),
  }),
)
export type SessionView = s.Infer<typeof sessionView>

/** What the cluster and the console's configs offer, whatever the user's rights. */
export const feature = s.choice([
  'health',
  'balancer',
  'explain',
  'usage',
  'backup',
  'registry',
  'connect',
  'sql',
])
export type Feature = s.Infer<typeof feature>

const topicPartition = s.named('TopicPartition', s.object({ topic: name, partition: s.natural }))
export type TopicPartition = s.Infer<typeof topicPartition>

export const partitionOffset = s.object({ ...topicPartition.fields, offset: s.natural })

const brokerView = s.named(
  'Broker',
  s.object({
    id: s.integer,
    /** Null for a broker that is only known as a replica. */
    address: stringOrNull,
    rack: stringOrNull,
    /** Only if the broker declares its host, and the user may describe the cluster. */
    hostId: s.optional(s.string),
    isUp: s.boolean,
    replicaCount: s.integer,
    leaderCount: s.integer,
    /** Null, like the volume's sizes, if the broker is down or the user may not describe the cluster. */
    sizeBytes: integerOrNull,
    totalBytes: integerOrNull,
    usableBytes: integerOrNull,
  }),
)
export type BrokerView = s.Infer<typeof brokerView>

export const quorumView = s.object({
  leaderEpoch: s.integer,
  highWatermark: s.integer,
  members: s.array(
    s.object({
      id: s.integer,
      role: s.choice(['leader', 'follower', 'observer']),
      logEndOffset: integerOrNull,
      lastFetchTimeMs: integerOrNull,
    }),
  ),
})
export type QuorumView = s.Infer<typeof quorumView>

export const clusterView = s.object({
  clusterId: stringOrNull,
  brokers: s.array(brokerView),
  topicCount: s.integer,
  partitionCount: s.integer,
  /** Those among `topicCount` that belong to a service. */
  serviceTopicCount: s.integer,
  /** With the internal topics, as the health verdict counts them. */
  totalPartitionCount: s.integer,
})
export type ClusterView = s.Infer<typeof clusterView>

export const healthView = s.object({
  /** Empty if the cluster is healthy. */
  problems: strings,
  /** `metadata` on Apache Kafka, and `visible topics` for a user who may not describe the cluster. */
  basis: s.choice(['report', 'metadata', 'visible topics']),
  brokers: s.array(
    s.object({
      id: s.integer,
      isUp: s.boolean,
      /** Only from a report. */
      restart: s.optional(s.object({ isSafe: s.boolean, interruptsWrites: s.boolean, verdict: s.string })),
    }),
  ),
})
export type HealthView = s.Infer<typeof healthView>

export const trouble = s.object({
  kind: s.choice(['group', 'cluster', 'broker', 'service', 'connector', 'query', 'topic']),
  name: s.string,
  severity: s.choice(['bad', 'warning', 'info']),
  message: s.string,
})
export type Trouble = s.Infer<typeof trouble>

const service = s.described('The service whose state it holds.', stringOrNull)

/** Columns of equal length. A null is a gap. */
export const chart = s.named(
  'Chart',
  s.object({
    timesMs: integers,
    series: s.array(s.object({ label: s.string, values: s.array(s.nullable(s.number)) })),
  }),
)
export type Chart = s.Infer<typeof chart>

const partitionView = s.named(
  'Partition',
  s.object({
    partition: s.integer,
    leader: integerOrNull,
    replicas: integers,
    isr: integers,
    startOffset: integerOrNull,
    /** The high watermark, also if consumers stop before it. */
    endOffset: integerOrNull,
    /** On disk, of the largest replica. */
    sizeBytes: integerOrNull,
    /** In tiered storage. Null if the partition is not tiered. */
    remoteBytes: integerOrNull,
  }),
)
export type PartitionView = s.Infer<typeof partitionView>
export type PartitionLayout = Pick<PartitionView, 'partition' | 'leader' | 'replicas' | 'isr'>

export const topicSummary = s.object({
  name: s.string,
  topicId: s.string,
  isInternal: s.boolean,
  service,
  partitionCount: s.integer,
  replicationFactor: s.integer,
  offlineCount: s.integer,
  /** The partitions whose leader does not respond. Without a quorum, the metadata still names it. */
  unavailableCount: s.integer,
  underReplicatedCount: s.integer,
  /** The partitions that have a leader, but refuse writes with acks=all. They may be under-replicated too. */
  notWritableCount: s.integer,
  /** The offsets that can be read, which include compacted records and transaction markers. Null if a partition is offline. */
  recordCount: integerOrNull,
  /** Of the partitions that are online. */
  account: recordAccount,
  sizeBytes: integerOrNull,
  /** In tiered storage. Null if a partition is not tiered. */
  remoteBytes: integerOrNull,
})
export type TopicSummary = s.Infer<typeof topicSummary>

export const listedTopic = s.object({
  ...topicSummary.fields,
  rate: s.described(
    'Offsets per second, over the last minute. Null for an internal topic.',
    s.nullable(s.number),
  ),
})
export type ListedTopic = s.Infer<typeof listedTopic>

export const topicView = s.object({ ...topicSummary.fields, partitions: s.array(partitionView) })
export type TopicView = s.Infer<typeof topicView>

export const topicDetails = s.object({ ...topicView.fields, isMasked: s.boolean })
export type TopicDetails = s.Infer<typeof topicDetails>

export const retentionView = s.object({ cleanupPolicy: s.string, ms: s.number, bytes: s.number })
export type RetentionView = s.Infer<typeof retentionView>

export const placementView = s.object({
  brokers: s.array(brokerView),
  topics: s.array(
    s.object({ name: s.string, partitionCount: s.integer, partitions: s.array(partitionView) }),
  ),
  topicCount: s.integer,
})
export type PlacementView = s.Infer<typeof placementView>

const brokerShare = s.object({ replicas: s.integer, leaders: s.integer, bytes: s.integer })
export type BrokerShare = s.Infer<typeof brokerShare>

export const balancerView = s.object({
  isEnabled: s.boolean,
  isRequested: s.boolean,
  obstacles: strings,
  places: s.described('Which brokers are gateways, and why the leaders are not spread evenly.', strings),
  clientMoves: s.described(
    'What executing the plan does to running clients. Null if it moves none.',
    stringOrNull,
  ),
  runningCount: s.integer,
  plannedCount: s.integer,
  remainingBytes: s.integer,
  moves: s.array(
    s.object({
      ...topicPartition.fields,
      before: integers,
      after: integers,
      reason: s.string,
      sizeBytes: s.integer,
      isRunning: s.boolean,
    }),
  ),
  brokers: s.array(
    s.object({ id: s.integer, before: brokerShare, after: brokerShare, busyPercent: integerOrNull }),
  ),
})
export type BalancerView = s.Infer<typeof balancerView>

export const configView = s.object({
  name: s.string,
  value: stringOrNull,
  source: s.string,
  readOnly: s.boolean,
  sensitive: s.boolean,
})
export type ConfigView = s.Infer<typeof configView>

const finding = s.object({
  cause: s.string,
  topic: stringOrNull,
  partition: integerOrNull,
  message: s.string,
  remedy: stringOrNull,
  offset: s.described(
    'The record at which a group keeps failing, or the first that it may be.',
    s.optional(s.integer),
  ),
  canIsolate: s.described(
    'Set unless that record is known: whether the brokers can find it.',
    s.optional(s.boolean),
  ),
})
export type Finding = s.Infer<typeof finding>

export const explanationView = s.named(
  'Explanation',
  s.object({
    findings: s.array(finding),
    history: s.array(s.object({ ...finding.fields, timeMs: s.integer, memberId: stringOrNull })),
    missingBrokers: integers,
  }),
)
export type ExplanationView = s.Infer<typeof explanationView>

const waitMs = s.described('For how long the oldest unread record has waited.', integerOrNull)

export const groupExplanation = s.object({
  ...explanationView.fields,
  state: s.string,
  memberCount: s.integer,
  lag: s.integer,
  waitMs,
})

export const groupSummary = s.object({
  groupId: s.string,
  state: s.string,
  protocolType: s.string,
  service,
  type: s.string,
  memberCount: integerOrNull,
  topics: strings,
  lag: integerOrNull,
  waitMs,
  unknownBecause: s.described('Why there is no lag.', s.nullable(s.choice(['denied', 'unavailable']))),
  stuck: s.nullable(
    s.object({ groupId: s.string, cause: s.choice(['failing', 'stalled', 'down']), message: s.string }),
  ),
  pauses: s.array(
    s.object({
      topic: s.described('Null for all topics.', stringOrNull),
      principal: s.string,
      clientHost: s.string,
      sinceMs: s.integer,
      untilMs: integerOrNull,
    }),
  ),
})
export type GroupSummary = s.Infer<typeof groupSummary>

const streamsTask = s.object({ subtopologyId: s.string, partition: s.integer })
export type StreamsTask = s.Infer<typeof streamsTask>

const member = s.object({
  memberId: s.string,
  instanceId: stringOrNull,
  clientId: s.string,
  host: s.string,
  assignment: s.array(topicPartition),
  targetAssignment: s.nullable(s.array(topicPartition)),
  /** Only in a share group. */
  rack: s.optional(stringOrNull),
  topics: s.optional(strings),
  /** Only in a streams group. */
  processId: s.optional(s.string),
  endpoint: s.optional(stringOrNull),
  warmupTasks: s.optional(s.array(streamsTask)),
  activeTasks: s.optional(s.array(streamsTask)),
  standbyTasks: s.optional(s.array(streamsTask)),
})
const position = s.object({
  ...topicPartition.fields,
  /** The committed offset, or the start offset of a share group. */
  offset: integerOrNull,
  endOffset: integerOrNull,
  lag: integerOrNull,
  waitMs,
  clientId: stringOrNull,
})
export const groupView = s.object({
  groupId: s.string,
  service,
  state: s.string,
  type: s.string,
  assignor: s.string,
  coordinator: s.integer,
  members: s.array(member),
  offsets: s.array(position),
  lag: integerOrNull,
  waitMs,
  stuck: groupSummary.fields.stuck,
  pauses: groupSummary.fields.pauses,
  isPausing: s.described('A member has yet to give up a paused partition.', s.boolean),
})
export type GroupView = s.Infer<typeof groupView>

export const plannedOffset = s.object({
  ...partitionOffset.fields,
  previousOffset: s.described(
    'Null if the group had no offset. If it has another by now, the reset is refused. A running group may have advanced.',
    integerOrNull,
  ),
  isForward: s.described(
    'A running group that has passed the offset stays where it is.',
    s.optional(s.boolean),
  ),
})
export type PlannedOffset = s.Infer<typeof plannedOffset>

export const plannedSkip = s.object({ ...partitionOffset.fields, preview: s.string })

const REFERENCES_MAX = 1_000

export const schemaText = {
  schemaType: s.choice(['AVRO', 'JSON', 'PROTOBUF']),
  schema: text,
  references: s.array(s.object({ name, subject, version: s.between(1) }), REFERENCES_MAX),
}
export type SchemaText = s.InferFields<typeof schemaText>
export type SchemaType = SchemaText['schemaType']

export const schemaVersion = s.object({
  ...schemaText,
  subject: s.string,
  id: s.integer,
  version: s.integer,
  guid: s.optional(s.string),
  deleted: s.optional(s.boolean),
  metadata: s.optional(s.unknown),
  ruleSet: s.optional(s.unknown),
})
export type SchemaVersion = s.Infer<typeof schemaVersion>

/** `sample` is a value in the readable form. */
export const topicSchema = s.named('TopicSchema', s.object({ ...schemaVersion.fields, sample: stringOrNull }))
export type TopicSchema = s.Infer<typeof topicSchema>

export const subjectView = s.object({ versions: integers, compatibility: s.string })
export type SubjectView = s.Infer<typeof subjectView>

/** Every field is required, so that a deletion matches one ACL. */
export const userList = s.object({
  users: s.array(
    s.object({
      user: s.string,
      credentials: s.array(s.object({ mechanism: s.string, iterations: s.integer })),
      connections: integerOrNull,
      addresses: strings,
      lastUseMs: integerOrNull,
    }),
  ),
  notes: strings,
})

export const acl = s.named(
  'Acl',
  s.object({
    principal: name,
    permission: name,
    operation: name,
    resourceType: name,
    patternType: name,
    name,
    host: name,
  }),
)
export type Acl = s.Infer<typeof acl>

/** Null is the default entity of its type, and removes a quota among the values. */
export const quota = s.object({ entity: s.record(stringOrNull), values: s.record(s.number) })
export type Quota = s.Infer<typeof quota>

export const transactionView = s.object({
  transactionalId: s.string,
  state: s.string,
  producerId: s.string,
  producerEpoch: s.integer,
  coordinator: s.integer,
  startTimeMs: integerOrNull,
  timeoutMs: s.integer,
  partitions: s.array(topicPartition),
})
export type TransactionView = s.Infer<typeof transactionView>

export const hangingTransaction = s.object({
  ...topicPartition.fields,
  startOffset: s.natural,
  producerId: s.string,
  lastTimestampMs: s.integer,
})
export type HangingTransaction = s.Infer<typeof hangingTransaction>

export const backupView = s.object({
  isEnabled: s.boolean,
  isEncrypted: s.boolean,
  url: stringOrNull,
  intervalMs: s.number,
  retentionMs: s.number,
  newestPointAgeMs: s.nullable(s.number),
  isOverdue: s.boolean,
  storedBytes: s.number,
  pendingBytes: s.number,
  problem: stringOrNull,
  restores: s.array(
    s.object({ topic: s.string, sizeBytes: s.number, restoredBytes: s.number, failure: stringOrNull }),
  ),
})
export type BackupView = s.Infer<typeof backupView>

const restorePointView = s.object({
  id: s.string,
  timeMs: s.number,
  isRequested: s.boolean,
  isDamaged: s.boolean,
  staleCount: s.integer,
  topicCount: s.integer,
  sizeBytes: s.number,
})
export type RestorePointView = s.Infer<typeof restorePointView>
export const restorePointsView = s.object({ points: s.array(restorePointView), warnings: strings })

const usageRow = s.object({
  topic: stringOrNull,
  principal: stringOrNull,
  bytesIn: s.integer,
  bytesOut: s.integer,
  storedByteHours: s.integer,
  remoteByteHours: s.integer,
  /** Null without a price for the topic. */
  cost: s.nullable(s.number),
  service,
})
export const usageView = s.object({
  isEnabled: s.boolean,
  hasPrices: s.boolean,
  incompleteBrokerIds: integers,
  rows: s.array(usageRow),
})
export type UsageView = s.Infer<typeof usageView>
