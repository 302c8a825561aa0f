/**
 * Keeps this node apart from peers of another cluster or history, and detects when it is the one that does not belong.
 *
 * Only a peer that this node dialled can make it rejoin or halt, because any process may connect to the listener.
 */
import {
  admitsMessage,
  type ClusterHistory,
  type HistoryClaim,
  type Holdings,
  LEGACY_HISTORY,
  mayHoldRecords,
  meetHistory,
  takesWrites,
} from '../../coordination/cluster-history.ts'
import { type ConflictSide, conflictLines, holdingsText } from '../../coordination/history-conflict.ts'
import type { RaftMessage } from '../../coordination/raft/message.ts'
import type { RaftStatus } from '../../coordination/raft/raft-node.ts'
import { randomUuid } from '../../runtime/random.ts'
import { configuredVoterCount, type QuorumWorld, type RaftQuorumOptions } from './raft-quorum-options.ts'
import type { Hello, PeerGate } from './transport/peer-frames.ts'
import type { VoterLog } from './voters/voter-log.ts'

/** A running peer redials several times in this interval. */
const RUNNING_MS = 1_000
/** The health report waits longer, so that it does not flap. */
const RECENT_MS = 10_000
const STRANGERS_MAX = 64

/** The node must restart with an empty metadata log, as a member of a peer's cluster. */
export class RejoinRequired extends Error {
  readonly peerId: number
  readonly clusterId: string
  readonly history: ClusterHistory

  constructor(peerId: number, clusterId: string, history: ClusterHistory) {
    super(`Joining cluster ${clusterId} of node ${peerId}`)
    this.peerId = peerId
    this.clusterId = clusterId
    this.history = history
  }
}

/** The node cannot take part in the configured quorum. The message names the remedy. */
export class HistoryConflict extends Error {}

/** The guard's view of its own node. */
export interface GuardedNode {
  status(): RaftStatus
  holdings(): Holdings
  isCaughtUp(): boolean
  /** Whether it leads, or has recently had a message from a leader. */
  hasController(): boolean
  leave(reason: RejoinRequired | HistoryConflict): void
}

/** A peer of another history, as of its last Hello. */
interface Stranger extends Omit<ConflictSide, 'nodeIds'> {
  readonly history: ClusterHistory
  readonly hasLeader: boolean
  readonly seenMs: number
}

export class HistoryGuard implements PeerGate {
  readonly #options: RaftQuorumOptions
  readonly #world: Pick<QuorumWorld, 'clock' | 'random' | 'log'>
  readonly #voters: VoterLog
  readonly #node: GuardedNode
  readonly #stored: ClusterHistory | null
  /** A peer's committed history, which binds this node until it has one of its own. */
  #expected: ClusterHistory | null = null
  /** The dialled peers whose history this node will not join. Only they can outvote it. */
  readonly #refused = new Map<number, Stranger>()
  /** All peers of another history, for the health report. */
  readonly #strangers = new Map<number, Stranger>()

  constructor(
    options: RaftQuorumOptions,
    world: Pick<QuorumWorld, 'clock' | 'random' | 'log'>,
    voters: VoterLog,
    node: GuardedNode,
  ) {
    this.#options = options
    this.#world = world
    this.#voters = voters
    this.#node = node
    this.#stored = options.storedHistory ?? null
  }

  get claim(): HistoryClaim {
    const { log, highWatermark, leaderId } = this.#node.status()
    const logged = this.#voters.history
    const history = logged ?? (log.endOffset > 0 ? (this.#stored ?? LEGACY_HISTORY) : null)
    const isCommitted = history !== null && (logged === null || this.#stored !== null || highWatermark > 0)
    return { history, isCommitted, hasLeader: leaderId !== null }
  }

  /** The history for a Voters record: a new one if the log is empty, and none in a legacy log. */
  historyToWrite(): ClusterHistory | null {
    const history = this.claim.history ?? { id: randomUuid(this.#world.random), recovery: null }
    return history.id === LEGACY_HISTORY.id ? null : history
  }

  admits(message: RaftMessage, sender: HistoryClaim): boolean {
    const own = this.claim
    const required = this.#bound(own) ?? this.#expected
    return required === null || admitsMessage(required, own.history === null, sender, message)
  }

  review(hello: Hello, claim: HistoryClaim, isDialled: boolean): string | null {
    const own = this.claim
    const bound = this.#bound(own)
    const peerId = hello.sender.id
    const peerHistory = claim.isCommitted ? claim.history : null
    const isSameCluster = hello.clusterId === this.#options.clusterId
    const ownHistory = bound ?? own.history
    if (isSameCluster && (peerHistory === null || ownHistory === null || peerHistory.id === ownHistory.id)) {
      this.#refused.delete(peerId)
      this.#strangers.delete(peerId)
      if (peerHistory !== null && (this.#expected === null || claim.hasLeader)) this.#expected = peerHistory
      return null
    }

    // A peer that has committed nothing yet will adopt this node's cluster.
    if (peerHistory !== null) {
      const stranger = this.#remember(hello, claim, peerHistory, isDialled || isSameCluster)
      if (isDialled) this.#meet(hello, claim, stranger, bound)
    }
    return isSameCluster ? 'its metadata log has another history' : `it belongs to cluster ${hello.clusterId}`
  }

  /** Whether a configured voter is running with records of another history. */
  get hasRival(): boolean {
    const sinceMs = this.#world.clock.monotonicMs() - RUNNING_MS
    return this.#options.voters.some(({ id }) => {
      const stranger = this.#strangers.get(id)
      return (
        stranger !== undefined && stranger.seenMs >= sinceMs && (stranger.holdings?.partitionCount ?? 0) > 0
      )
    })
  }

  /**
   * For the health report. A peer that is outvoted exits, so a conflict with a member of the cluster, or with a voter
   * that it awaits, counts until that node returns with this history.
   */
  conflictProblem(memberIds: readonly number[], awaitedIds: readonly number[]): string | null {
    const sinceMs = this.#world.clock.monotonicMs() - RECENT_MS
    const strangers = [...this.#strangers.values()].filter(
      ({ nodeId, seenMs }) => memberIds.includes(nodeId) || awaitedIds.includes(nodeId) || seenMs >= sinceMs,
    )
    if (strangers.length === 0) return null

    const theirs = sideOf(strangers)
    const own = this.#ownSide(memberIds.filter((id) => !theirs.nodeIds.includes(id)))
    const subject = `${strangers.length === 1 ? 'node' : 'nodes'} ${theirs.nodeIds.join(', ')}`
    return [
      `The data on ${subject} has another history than this cluster's.`,
      ...conflictLines(own, theirs),
    ].join(' ')
  }

  /** The history that this node's data belongs to, or null if it has nothing to protect. */
  #bound({ history, isCommitted }: HistoryClaim): ClusterHistory | null {
    return isCommitted ? history : this.#stored
  }

  #remember(
    { sender, holdings }: Hello,
    claim: HistoryClaim,
    history: ClusterHistory,
    isReported: boolean,
  ): Stranger {
    const stranger = {
      nodeId: sender.id,
      history,
      hasLeader: claim.hasLeader,
      holdings: holdings ?? null,
      takesWrites: takesWrites(claim, holdings),
      seenMs: this.#world.clock.monotonicMs(),
    }
    if (isReported && (this.#strangers.size < STRANGERS_MAX || this.#strangers.has(sender.id)))
      this.#strangers.set(sender.id, stranger)
    return stranger
  }

  #meet(hello: Hello, claim: HistoryClaim, peer: Stranger, bound: ClusterHistory | null): void {
    this.#expected ??= peer.history
    const verdict = this.#verdict(hello, claim, bound)
    if (verdict === 'join') this.#node.leave(new RejoinRequired(peer.nodeId, hello.clusterId, peer.history))
    else if (verdict === 'wait') this.#refused.delete(peer.nodeId)
    else this.#refuse(peer, hello.clusterId, bound)
  }

  #verdict(
    { clusterId, holdings }: Hello,
    claim: HistoryClaim,
    bound: ClusterHistory | null,
  ): ReturnType<typeof meetHistory> {
    const { clusterIdSource = 'configured', clusterId: ownClusterId, nodeId } = this.#options
    if (clusterId !== ownClusterId && clusterIdSource === 'configured') return 'refuse'
    // Without a leader to prefer, a node between two clusters would switch back and forth.
    if (bound === null) return clusterIdSource !== 'peer' || claim.hasLeader ? 'join' : 'refuse'

    return meetHistory(claim, holdings, {
      nodeId,
      history: bound,
      holdings: this.#node.holdings(),
      isVoter: this.#voters.current.some(({ id }) => id === nodeId),
      isCaughtUp: this.#node.isCaughtUp(),
      hasController: this.#node.hasController(),
    })
  }

  #refuse(peer: Stranger, clusterId: string, bound: ClusterHistory | null): void {
    if (!this.#refused.has(peer.nodeId))
      this.#world.log.error(`Refusing node ${peer.nodeId}: its data belongs to another cluster`, {
        peer: peer.nodeId,
        clusterId,
        reason: holdingsText(peer),
      })
    this.#refused.set(peer.nodeId, peer)

    const stored = this.#voters.current.map(({ id }) => id)
    // After a recovery, the other configured voters are expected to hold something else at first.
    const configured = bound?.recovery ? [] : this.#options.voters.map(({ id }) => id)
    const voters = [...new Set([...stored, ...configured])]
    const foreign = voters.flatMap((id) => this.#refused.get(id) ?? [])
    if (foreign.length * 2 >= voters.length) {
      const isGrowing = stored.length < voters.length
      this.#halt(foreign, clusterId, bound, isGrowing ? stored : null)
      return
    }

    // A running majority with records will never join, and clients must not mistake this node for its cluster.
    const running = [...this.#refused.values()].filter(
      ({ history, hasLeader, holdings }) =>
        history.id === peer.history.id && hasLeader && holdings !== null && mayHoldRecords(holdings),
    )
    if (running.length * 2 > Math.max(voters.length, configuredVoterCount(this.#options)))
      this.#halt(running, clusterId, bound, null)
  }

  /** `storedVoters` is set if the config names further ones. */
  #halt(
    foreign: readonly Stranger[],
    clusterId: string,
    bound: ClusterHistory | null,
    storedVoters: readonly number[] | null,
  ): void {
    const { nodeId, clusterId: ownClusterId } = this.#options
    const theirs = sideOf(foreign)
    const peers = `${foreign.length === 1 ? 'voter' : 'voters'} ${theirs.nodeIds.join(', ')}`
    if (bound === null) {
      const problem = `cluster.id is ${ownClusterId}, but the cluster of ${peers} is ${clusterId}. Set cluster.id=${clusterId}, or remove the config.`
      this.#node.leave(new HistoryConflict(problem))
      return
    }

    const isLost = foreign.some(({ history }) => history.recovery?.previousId === bound.id)
    const cause = isLost ? `, because the recovery counted node ${nodeId} as lost` : ''
    const lines = [
      `The data on node ${nodeId} does not share its history with ${peers}${cause}. No data was changed.`,
      ...conflictLines(theirs, this.#ownSide([nodeId])),
    ]
    if (storedVoters !== null)
      lines.push(
        `The configured voters differ from the stored ones (${storedVoters.join(', ')}). To grow a cluster, start the new nodes with empty directories while it runs, or use \`sluice node add\`.`,
      )
    this.#node.leave(new HistoryConflict(lines.join('\n')))
  }

  #ownSide(nodeIds: readonly number[]): ConflictSide {
    const holdings = this.#node.holdings()
    return { nodeIds, nodeId: this.#options.nodeId, holdings, takesWrites: takesWrites(this.claim, holdings) }
  }
}

/** The node with the newest record stands for all. */
function sideOf(strangers: readonly Stranger[]): ConflictSide {
  const newestMs = ({ holdings }: Stranger): number => holdings?.newestRecordMs ?? -1
  const newest = strangers.reduce((best, one) => (newestMs(one) > newestMs(best) ? one : best))
  return { ...newest, nodeIds: strangers.map(({ nodeId }) => nodeId).sort((a, b) => a - b) }
}
