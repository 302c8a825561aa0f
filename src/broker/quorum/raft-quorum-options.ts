/** The options and dependencies of a metadata quorum node. */
import type { ClusterHistory, StoredRecords } from '../../coordination/cluster-history.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { PeerAddress, PeerTls } from '../../runtime/peers.ts'
import type { World } from '../../runtime/world.ts'
import type { MetadataSnapshots } from '../../storage/log/metadata-snapshots.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { ClockExchange } from './transport/peer-frames.ts'
import type { NodeVersions } from './transport/peer-versions.ts'

/** An entry of `controller.quorum.voters`. */
export interface ConfiguredVoter extends PeerAddress {
  readonly id: number
}

export interface QuorumTimeouts {
  /**
   * `controller.quorum.election.timeout.ms`, the first wait for an election to end. If the leader is known to be dead, an
   * election starts within a twentieth of it.
   */
  readonly electionTimeoutMs: number
  /** `controller.quorum.fetch.timeout.ms`. A leader that is silent for three quarters of it is replaced. */
  readonly fetchTimeoutMs: number
}

export const defaultQuorumTimeouts: QuorumTimeouts = { electionTimeoutMs: 1_000, fetchTimeoutMs: 2_000 }

export interface RaftQuorumOptions {
  /** Peers with a different cluster id are rejected. */
  readonly clusterId: string
  /** A node without data replaces the cluster id with a peer's, unless it is configured, which is the default. */
  readonly clusterIdSource?: 'configured' | 'local' | 'peer'
  /** The history that the log directories belong to, if they have one. */
  readonly storedHistory?: ClusterHistory | null
  /** Sums up the partition logs. Without it, the node has none. */
  readonly storedRecords?: (image: MetadataImage) => StoredRecords
  readonly nodeId: number
  /** The id of the log directory that holds the metadata log. */
  readonly directoryId: string
  /** The initial voters, until the log holds a voter set. A node outside the set is an observer. */
  readonly voters: readonly ConfiguredVoter[]
  /** `controller.quorum.bootstrap.servers`. `voters` then has only those that responded at the start. */
  readonly bootstrapServers?: readonly PeerAddress[]
  /** Null if the node only makes outbound connections. */
  readonly listener: PeerAddress | null
  /** From `controller.listener.names`. */
  readonly listenerName: string
  readonly tls: PeerTls | null
  readonly timeouts: QuorumTimeouts
  /** Announced to peers. Defaults to this build's protocol and features, without controller APIs. */
  readonly versions?: NodeVersions
  /** Without it, the node exchanges no clock readings. */
  readonly clocks?: ClockExchange
  /** `metadata.log.max.record.bytes.between.snapshots`. */
  readonly bytesBetweenSnapshots: () => number
  /** `metadata.log.max.snapshot.interval.ms`. 0 disables snapshots by age. */
  readonly snapshotIntervalMs: () => number
}

export function configuredVoterCount({ voters, bootstrapServers = [] }: RaftQuorumOptions): number {
  return Math.max(voters.length, bootstrapServers.length)
}

export interface QuorumStorage {
  /** `__cluster_metadata-0`, which the quorum owns. */
  readonly log: PartitionLog
  readonly snapshots: MetadataSnapshots
  /** The log's directory, which also holds `quorum-state`. */
  readonly folder: string
}

export type QuorumWorld = Pick<World, 'clock' | 'disk' | 'random' | 'log' | 'peers'>
