/**
 * Keeps this node apart from peers of another cluster or history, and detects when it is the one that does not belong.
 *
 * Only a peer that this node dialled can make it rejoin or halt, because any process may connect to the listener.
 */
import {
  admitsMessage,
  type ClusterHistory,
  type HistoryClaim,
  LEGACY_HISTORY,
  supersedes,
} from '../../coordination/cluster-history.ts'
import type { RaftMessage } from '../../coordination/raft/message.ts'
import type { RaftStatus } from '../../coordination/raft/raft-node.ts'
import { randomUuid } from '../../runtime/random.ts'
import type { QuorumWorld, RaftQuorumOptions } from './raft-quorum-options.ts'
import type { Hello, PeerGate } from './transport/peer-frames.ts'
import type { VoterLog } from './voters/voter-log.ts'

/** The node must restart with an empty metadata log, as a member of a peer's cluster. */
export class RejoinRequired extends Error {
  readonly peerId: number
  readonly clusterId: string
  /** Null if the peer runs Sluice 0.1.0. */
  readonly history: ClusterHistory | null

  constructor(peerId: number, clusterId: string, history: ClusterHistory | null) {
    super(`Joining cluster ${clusterId} of node ${peerId}`)
    this.peerId = peerId
    this.clusterId = clusterId
    this.history = history
  }
}

/** The node cannot take part in the configured quorum. The message names the remedy. */
export class HistoryConflict extends Error {}

export class HistoryGuard implements PeerGate {
  readonly #options: RaftQuorumOptions
  readonly #world: Pick<QuorumWorld, 'random' | 'log'>
  readonly #voters: VoterLog
  readonly #status: () => RaftStatus
  readonly #leave: (reason: RejoinRequired | HistoryConflict) => void
  readonly #stored: ClusterHistory | null
  /** A peer's committed history, which binds this node until it has one of its own. */
  #expected: ClusterHistory | null = null
  /** Cluster ids of the dialled peers that belong elsewhere. */
  readonly #foreign = new Map<number, string>()

  constructor(
    options: RaftQuorumOptions,
    world: Pick<QuorumWorld, 'random' | 'log'>,
    voters: VoterLog,
    status: () => RaftStatus,
    leave: (reason: RejoinRequired | HistoryConflict) => void,
  ) {
    this.#options = options
    this.#world = world
    this.#voters = voters
    this.#status = status
    this.#leave = leave
    this.#stored = options.storedHistory ?? null
  }

  get claim(): HistoryClaim {
    const { log, highWatermark, leaderId } = this.#status()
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

  admits(message: RaftMessage, sender: HistoryClaim | null): boolean {
    const own = this.claim
    const required = this.#bound(own) ?? this.#expected
    return (
      required === null || sender === null || admitsMessage(required, own.history === null, sender, message)
    )
  }

  review(hello: Hello, claim: HistoryClaim | null, isDialled: boolean): string | null {
    const own = this.claim
    const bound = this.#bound(own)
    const peerHistory = claim?.isCommitted ? claim.history : null
    const isSameCluster = hello.clusterId === this.#options.clusterId
    const ownHistory = bound ?? own.history
    if (isSameCluster && (peerHistory === null || ownHistory === null || peerHistory.id === ownHistory.id)) {
      this.#foreign.delete(hello.sender.id)
      if (peerHistory !== null && (this.#expected === null || claim?.hasLeader)) this.#expected = peerHistory
      return null
    }
    // A peer that has committed nothing yet will adopt this node's cluster.
    if (isDialled && (claim === null || peerHistory !== null)) {
      this.#expected ??= peerHistory
      if (this.#mustRejoin(hello, claim, bound))
        this.#leave(new RejoinRequired(hello.sender.id, hello.clusterId, peerHistory))
      else this.#onForeignPeer(hello, bound)
    }
    return isSameCluster ? 'its metadata log has another history' : `it belongs to cluster ${hello.clusterId}`
  }

  /** The history that this node's data belongs to, or null if it has nothing to protect. */
  #bound({ history, isCommitted }: HistoryClaim): ClusterHistory | null {
    return isCommitted ? history : this.#stored
  }

  #mustRejoin({ clusterId }: Hello, claim: HistoryClaim | null, bound: ClusterHistory | null): boolean {
    const { clusterIdSource = 'configured', clusterId: ownClusterId } = this.#options
    if (clusterId !== ownClusterId && clusterIdSource === 'configured') return false
    if (bound !== null) return claim !== null && supersedes(claim, bound)
    // Without a leader to prefer, a node between two clusters would switch back and forth.
    return clusterIdSource !== 'peer' || claim?.hasLeader === true
  }

  #onForeignPeer({ sender, clusterId }: Hello, bound: ClusterHistory | null): void {
    if (!this.#foreign.has(sender.id))
      this.#world.log.error(`Refusing node ${sender.id}: its data belongs to another cluster`, {
        peer: sender.id,
        clusterId,
      })
    this.#foreign.set(sender.id, clusterId)
    const stored = this.#voters.current.map(({ id }) => id)
    // After a recovery, the other configured voters are expected to hold something else at first.
    const configured = bound?.recovery ? [] : this.#options.voters.map(({ id }) => id)
    const voters = [...new Set([...stored, ...configured])].sort((a, b) => a - b)
    const foreign = voters.filter((id) => this.#foreign.has(id))
    if (foreign.length * 2 < voters.length) return
    this.#leave(new HistoryConflict(this.#explain(foreign, clusterId, bound !== null, stored, voters)))
  }

  #explain(
    foreign: readonly number[],
    clusterId: string,
    hasData: boolean,
    stored: readonly number[],
    voters: readonly number[],
  ): string {
    const peers = `${foreign.length === 1 ? 'voter' : 'voters'} ${foreign.join(', ')}`
    if (!hasData)
      return `cluster.id is ${this.#options.clusterId}, but the cluster of ${peers} is ${clusterId}. Set cluster.id=${clusterId}, or remove the config.`
    const lines = [
      `The data on node ${this.#options.nodeId} does not share its history with ${peers}, which belong to another cluster or lost their data and formed a new one. No data was changed.`,
      "To continue with this node's data, stop all nodes and run `sluice recover --data-dir DIR` here.",
      "To continue with theirs, move this node's data directories away and start it again.",
    ]
    if (stored.length < voters.length)
      lines.push(
        `The configured voters differ from the stored ones (${stored.join(', ')}). To grow a cluster, start the new nodes with empty directories while it runs, or use \`sluice node add\`.`,
      )
    return lines.join('\n')
  }
}
