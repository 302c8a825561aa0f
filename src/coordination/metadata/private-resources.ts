/**
 * The resource types of the ConfigRecords in which Sluice stores metadata of its own. Kafka and earlier releases keep such records and
 * ignore them. They are on disk, so a type is never reused for something else, and neither is a resource name within a type.
 */
export const privateResourceType = {
  balancer: 100,
  impairments: 101,
  /** Also the state of the bucket as a whole. */
  backup: 102,
  /** Has the three resources of `restoreResource`. */
  restore: 103,
  /** The resource of a topic id has a state for each partition. That of the empty name has the owner and the brokers' problems. */
  tiering: 104,
  reassignmentThrottles: 105,
  removedBrokers: 106,
  restartReservation: 107,
  /** The resource of a topic id marks its replication factor as a default, and that of the empty name the cluster's minimum ISR. */
  replicationDefaults: 108,
  gateways: 109,
  /** Kafka refuses a FeatureLevelRecord that it does not know. */
  features: 120,
} as const

/** What a restore or recovery leaves for the new cluster to do. A restore point does not copy these from the cluster's metadata. */
export const restoreResource = {
  /** The replication factor to which each restored topic grows, by topic id. */
  replicaTargets: { type: privateResourceType.restore, name: '' },
  awaitedVoters: { type: privateResourceType.restore, name: 'voters' },
  savedRetention: { type: privateResourceType.restore, name: 'retention' },
} as const

/** Kafka's own types are all lower. */
export function isPrivateResourceType(type: number): boolean {
  return type >= privateResourceType.balancer
}
