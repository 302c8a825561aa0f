/**
 * The tagged fields that Sluice adds to Kafka's messages and records, by the struct that carries them. The numbers are far above
 * Kafka's, so other implementations ignore them.
 *
 * A struct never reuses a number: an earlier release, or stored data, would still give it the old meaning.
 */
export const PRIVATE_TAGS = {
  apiVersions: { namedNode: 10_001, incarnations: 10_002 },

  /** Any request that a broker forwards for a client, except Fetch. */
  forwardedRequest: { client: 10_001 },
  produceTopic: { forwardContext: 10_001 },
  /** In both directions. Release 0.4 takes a write with `attempts` for one without a producer id, and would skip its checks of sequences. */
  producePartition: { appendPosition: 10_001, attempts: 10_002, idempotentAttempts: 10_003 },

  fetchRequest: {
    sequence: 10_001,
    acceptsPushes: 10_002,
    client: 10_004,
    forwardedRead: 10_005,
    allowedBytes: 10_006,
  },
  /** Releases up to 0.6.0 read 10002 as a summary of the follower's log. */
  fetchPartition: { persistedOffset: 10_001, retired: 10_002, logReport: 10_003 },
  fetchResponse: { neededBytes: 10_006 },
  fetchResponsePartition: { purgeMark: 10_001, restart: 10_002, epochReached: 10_003, arrivals: 10_004 },
  offsetForLeaderEpochPartition: { highWatermark: 10_001 },
  listOffsetsRequest: { dueOnly: 10_010 },

  joinGroupRequest: { startsAtOnce: 10_001 },
  /** SyncGroup and ConsumerGroupHeartbeat. */
  assignmentRequest: { usesStarts: 10_002 },
  deleteShareGroupStatePartition: { stateEpoch: 10_001 },

  describeHealthResponse: { appliedOffset: 10_001, accessChecksum: 10_002 },
  describeClusterBroker: { hostId: 10_001 },
  describeLogDirsPartition: { remoteBytes: 10_001 },
  /** In both directions. */
  alterPartitionReassignments: { computedAssignment: 10_001, throttle: 10_002 },

  brokerRegistrationRequest: { relaxedFlush: 10_001 },
  brokerHeartbeatRequest: { report: 10_001 },
  brokerHeartbeatResponse: { leaseOffset: 10_001 },
  alterPartitionPartition: { lostReplicas: 10_001, handOver: 10_002 },

  /** A partition in an OffsetFetch response has `startOffset` too. */
  offsetCommitRecord: {
    partitionCount: 10_001,
    startOffset: 10_002,
    startPolicy: 10_003,
    skippedFrom: 10_004,
    retired: 10_005,
    commitless: 10_006,
  },
  groupMetadataMember: { absentMs: 10_001, retired: 10_002 },
  shareGroupStatePartitionMetadataTopic: { partitionCount: 10_001 },
  transactionRecord: { lastProducerEpoch: 10_001 },
  registerBrokerRecord: { directories: 10_001 },
  votersRecord: { renewal: 10_001, history: 10_002 },
} as const
