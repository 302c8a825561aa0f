/** The times and ratios by which the controller judges brokers. */
export const healthLimits = {
  /** Time between the controller's checks. */
  checkIntervalMs: 250,
  /** A broker whose latest report is older than this is left to the session timeout. */
  reportValidMs: 3_000,
  /** How long a problem must last before it counts. Meanwhile followers copy what a full leader has accepted. */
  settleMs: 500,
  /** With the longest topic names, this many corrupt ranges still fit a config value. */
  reportedCorruptionsMax: 50,
  /** The most partitions that one impairment lists, so that it fits a config value. */
  reportedPartitionsMax: 100,
  /** A stall counts only if it is this many times as long as the recent disk delays of the other brokers. */
  outlierFactor: 4,
  /** How long the metadata log of a broker whose disk is known to be stalled may stand still. */
  stalledDiskMetadataMs: 1_000,
  /** How long a broker fails to reach another before it reports that, and how long the report must then last. */
  unreachableMs: 2_000,
  /** Time between the probes of a link that is in doubt. */
  probeIntervalMs: 500,
  /** The kernel of a busy broker accepts a probe at once, but its handshake may take this long. */
  probeResponseMs: 10_000,
  /**
   * How long an impairment outlasts its evidence, which an idle broker cannot give. The hold doubles each time the
   * impairment returns within `relapseMs`.
   */
  hold: { holdMs: 10_000, relapseMs: 600_000 },
  /** A fence can keep partitions offline, so it grows only if the record that lifts it stalls too. */
  fenceHold: { holdMs: 1_000, relapseMs: 15_000 },
  holdMsMax: 300_000,
} as const
