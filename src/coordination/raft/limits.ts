/** Limits of the Raft state machine. A limit may drop a message, which is safe because Raft retransmits. */
export const raftLimits = {
  /** Unacknowledged append requests with entries, per peer. */
  inFlightRequestsMax: 32,
  /** Observers per leader. Further ones get no response until one disconnects. */
  observersMax: 1_000,
  /** Every commit iterates over the voters, and no real quorum is larger. */
  votersMax: 31,
  /** Messages that wait for `quorum-state` to be synced. Further ones are dropped. */
  withheldMessagesMax: 1_000,
  /**
   * Pre-vote rounds with a short back-off after the leader's death, which other voters may detect slightly
   * later.
   */
  fastRetriesMax: 5,
  /**
   * Heartbeats before an unacknowledged snapshot chunk is resent, if the peer has responded to later
   * requests.
   */
  chunkRetryHeartbeats: 4,
  /** The same if the peer has not responded at all. */
  chunkRetryHeartbeatsMax: 256,
  /** Heartbeats before a leadership transfer is aborted. */
  transferHeartbeatsMax: 20,
  /** Largest epoch (an int32 in Kafka) and offset (a safe integer) in a valid message. */
  epochMax: 2_147_483_647,
  offsetMax: Number.MAX_SAFE_INTEGER,
} as const
