/**
 * The interface to the metadata quorum.
 *
 * A command is a pure function of the metadata image. Its response is released only when its records are
 * durable on a majority and applied on this node. Handlers use `MetadataQuorum`. The controller and the node
 * lifecycle use `ClusterQuorum`.
 */
import type { BrokenLinkReport } from '../../common/reports/broken-link.ts'
import type { ClusterHistory } from '../../coordination/cluster-history.ts'
import type { VoterCounts } from '../../coordination/metadata/awaited-voters.ts'
import type { MetadataDecision } from '../../coordination/metadata/decision.ts'
import type { MetadataDelta } from '../../coordination/metadata/image/delta.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { ReplicaKey, Voter, VoterEndpoint } from '../../coordination/raft/message.ts'
import type { RaftRole, RaftStatus } from '../../coordination/raft/raft-machine.ts'
import type { ConfiguredVoter } from './raft-quorum-options.ts'
import type { ApiRange, NodeVersions } from './transport/peer-versions.ts'

/** `nextOffset` is the offset that the command's first record will get. */
export type MetadataCommand<Reply> = (image: MetadataImage, nextOffset: number) => MetadataDecision<Reply>

/** Receives every change in order. The quorum awaits it before it releases the responses for that change. */
export type MetadataListener = (image: MetadataImage, delta: MetadataDelta) => Promise<void>

/** A replica of the metadata log. Only the leader has complete information. */
export interface QuorumReplica extends ReplicaKey {
  /** Empty for observers, and for voters that were added without an endpoint. */
  readonly endpoints: readonly VoterEndpoint[]
  /** One past its last durable offset, or -1 if unknown. */
  readonly logEndOffset: number
  /** One past its last applied offset, or -1 if unknown. */
  readonly appliedOffset: number
  /** Wall-clock times of its last response and of when it was last caught up, or -1 if unknown. */
  readonly lastResponseMs: number
  readonly lastCaughtUpMs: number
}

export interface QuorumStatus {
  readonly role: RaftRole
  /** -1 while no leader is known. */
  readonly leaderId: number
  readonly leaderEpoch: number
  /** This node's vote in the epoch, or -1. */
  readonly votedId: number
  readonly highWatermark: number
  readonly logEndOffset: number
  readonly logEndEpoch: number
  /** 1 once the log holds the voter set (KIP-853). 0 while only the config does. */
  readonly kraftVersion: number
  readonly voters: readonly QuorumReplica[]
  /** Voters that were removed after losing their disk, to be added again with a new directory id. */
  readonly returningVoters: readonly Voter[]
  /** Voters that run with a new disk, and cannot vote until the leader has added them again. */
  readonly rejoiningIds: readonly number[]
  /** Empty unless this node leads. */
  readonly observers: readonly QuorumReplica[]
}

export interface MetadataQuorum {
  readonly clusterId: string
  /** The latest committed image. */
  readonly image: MetadataImage
  /** One past the last applied offset of the metadata log. */
  readonly appliedOffset: number
  readonly status: QuorumStatus
  /** The history was restored or recovered, and takes no writes until a majority of the configured voters has joined. */
  readonly awaitsVoters: boolean
  /**
   * Rejects with `NotController` if another node leads, or if this node loses leadership and does not see the
   * records commit soon after. Rejects with `MetadataUnavailable` if the disk is full. Any other error means
   * that the log has failed permanently.
   */
  submit<Reply>(command: MetadataCommand<Reply>): Promise<Reply>
  /** The listener receives every change after the current image. */
  listen(listener: MetadataListener): void
}

/** `lead` and `resign` alternate. Neither may throw. */
export interface LeadershipListener {
  /** This node is the active controller, and its image has everything that earlier leaders committed. */
  lead(leaderEpoch: number): void
  resign(): void
}

/**
 * Executes a forwarded command on the active controller. A `NotController` rejection is passed back to the
 * sender.
 */
export type CommandHandler = (payload: Buffer, fromNodeId: number) => Promise<Buffer>

/** A function encodes the command for each controller that is tried, given its APIs. If it throws, the call rejects. */
export type CommandPayload = Buffer | ((apis: readonly ApiRange[]) => Buffer)

export interface ClusterQuorum extends MetadataQuorum {
  /** Whether this node is the active controller. */
  readonly isActive: boolean
  /** The epoch of the active controller if it is this node, otherwise -1. */
  readonly activeEpoch: number
  /** The committed history of this node's metadata log. Not null once the node has caught up. */
  readonly history: ClusterHistory | null
  readonly voterCounts: VoterCounts
  /** For the health report: voters that have not joined after a restore or recovery, and peers of another history. */
  historyProblems(): string[]
  /** The nodes at those bootstrap servers that are not voters yet. */
  discoverVoters(): Promise<ConfiguredVoter[]>
  /** Monotonic time of the last message from another node as quorum leader; negative infinity before the first. */
  readonly leaderContactMs: number
  /** What each connected node announced in its handshake, by node id. */
  readonly peerVersions: ReadonlyMap<number, NodeVersions>
  /**
   * Like `listen`, but first delivers the whole current image as one delta, and resolves after that. No
   * change is missed in between.
   */
  follow(listener: MetadataListener): Promise<void>
  /** Calls `lead` at once if this node is already active. */
  onLeadership(listener: LeadershipListener): void
  /** Called when the known leader changes, with -1 for none. */
  onLeaderKnown(listener: (leaderId: number, leaderEpoch: number) => void): void
  /** Called with the Raft node's status after each batch of events. */
  onStatus(listener: (status: RaftStatus) => void): void
  /** The nodes that are connected to this node's quorum port. */
  readonly callerIds: readonly number[]
  /** The quorum ports that this node cannot connect to. */
  readonly brokenLinks: readonly BrokenLinkReport[]
  /** Why this node has left the quorum, or null. */
  readonly failure: Error | null
  /** Called when the last stream to a node ends. The node may still be alive. */
  onPeerLost(listener: (nodeId: number) => void): void
  /**
   * Resolves when all `nodeIds` have applied everything below `offset`, or after `deadlineMs`. `nodeIds` is
   * re-evaluated at each step, so a dead node drops out. Resolves at once if this node is not the leader,
   * because only the leader knows the applied offsets.
   */
  whenApplied(offset: number, nodeIds: () => Iterable<number>, deadlineMs: number): Promise<void>
  /**
   * Sends a command to the active controller. Waits for a leader and retries after NOT_CONTROLLER. Rejects
   * with `NotController` after `deadlineMs`, or if the connection fails with the command in flight. The
   * outcome is then unknown.
   */
  callController(payload: CommandPayload, deadlineMs: number): Promise<Buffer>
  serveCommands(handler: CommandHandler): void
  /**
   * Adds or removes at most one voter. Resolves on commit, or rejects with `VoterChangeRejected` or
   * `NotController`.
   */
  changeVoters(voters: readonly Voter[]): Promise<void>
  /** As the leader: resolves when another voter has taken over, or after a short time if none has. Raft chooses it by default. */
  transferLeadership(to?: number | null): Promise<void>
  /** Resolves when this node has applied everything that was committed before it started. */
  whenCaughtUp(): Promise<void>
  /** Called once if this node leaves the quorum. Its image no longer advances. */
  onFailed(listener: (error: Error) => void): void
  /** Transfers leadership if possible, then closes connections and timers. Idempotent. The log stays open. */
  stop(): Promise<void>
}
