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
  /** Bounds on the heartbeats of a consumer group while it rebalances. */
  fastHeartbeatIntervalMsMin: 200,
  fastHeartbeatsPerSecondMax: 500,
  /** Clients whose usage is tracked for one kind of quota. Beyond it, the oldest start afresh. */
  quotaBucketsMax: 100_000,
  /** Entities that have quotas. */
  quotaEntitiesMax: 100_000,
  /** Entities per AlterClientQuotas request. */
  quotaEntitiesPerRequestMax: 2_500,
  quotaEntityNameCharactersMax: 1_024,
} as const
