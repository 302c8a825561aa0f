/** Limits of the coordination module, which cannot import the runtime's limits. */
export const coordinationLimits = {
  /**
   * Partitions that one CreateTopics or CreatePartitions request may add. This is Kafka's limit on records
   * per batch.
   */
  partitionsPerRequestMax: 10_000,
  /** Partitions per DescribeTopicPartitions response (`max.request.partition.size.limit`). */
  describedPartitionsMax: 2_000,
  /** Producer ids per allocation, as in Kafka. */
  producerIdBlockSize: 1_000,
  /** Lower bound on a client's rebalance timeout. Kafka has none, and evicts members that request 0 ms. */
  rebalanceTimeoutMsMin: 1_000,
  /**
   * Assignment protocols per member. Clients offer at most four, and each one is checked against every other
   * member.
   */
  protocolsPerMemberMax: 100,
  /**
   * Member ids per group that were issued but have not joined. A further id evicts one, whose client must
   * request a new id.
   */
  pendingMembersPerGroupMax: 1_000,
  /** How long a new member may wait for its JoinGroup response. It cannot send heartbeats yet. */
  newMemberJoinTimeoutMs: 300_000,
  /** How often a group's record is written while the group waits for members that have not found its new coordinator. */
  absenceIntervalMs: 3_000,
  /** Bounds on the heartbeats of a group with server-side assignment while it rebalances. */
  fastHeartbeatIntervalMsMin: 200,
  fastHeartbeatsPerSecondMax: 500,
  /** As in Kafka. */
  shareMemberIdLengthMax: 36,
  /** When an unfinished change of share state is sent again. By then the previous attempt has timed out. */
  shareStateRetryMs: 30_000,
  /** Topic names in the topology of a streams group, counting each use. */
  topologyTopicsMax: 10_000,
  /** Active tasks of a streams group. One member's record with all of them still fits in a batch. */
  streamsTasksMax: 50_000,
  /** Replicas that the balancer copies to one broker at a time. They share its throttle. */
  balancerCopiesPerBrokerMax: 20,
  balancerRecordsPerStepMax: 500,
  /** Time after its move in which a partition does not move for bytes or leader traffic. */
  balancerCooldownMs: 3_600_000,
  /** The default segment size. */
  balancerBytesDifferenceMin: 1024 ** 3,
  balancerTrafficBytesPerSecondMin: 1_000_000,
  /** Moves that a Balance response lists. */
  describedMovesMax: 10_000,
  /** Clients whose usage is tracked for one kind of quota. Beyond it, the oldest start afresh. */
  quotaBucketsMax: 100_000,
  /** Entities that have quotas. */
  quotaEntitiesMax: 100_000,
  /** Entities per AlterClientQuotas request. */
  quotaEntitiesPerRequestMax: 2_500,
  quotaEntityNameCharactersMax: 1_024,
} as const
