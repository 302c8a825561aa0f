/**
 * Chooses the quorum nodes that this node connects to, and their addresses.
 *
 * These are the voters in the log and in the config: after a long downtime, the log may list none of the
 * current voters. A configured address takes precedence. A leader in neither list is contacted at the address
 * that a peer hinted, until the leader changes.
 */
import type { RaftMessage } from '../../../coordination/raft/message.ts'
import type { PeerAddress } from '../../../runtime/peers.ts'
import type { RaftQuorumOptions } from '../raft-quorum-options.ts'
import type { VoterLog } from '../voters/voter-log.ts'
import type { PeerLinks } from './peer-links.ts'

export class DialTargets {
  readonly #links: PeerLinks
  readonly #configured: RaftQuorumOptions['voters']
  readonly #logged: VoterLog
  /** A leader that is known only from a peer's hint. */
  #hint: { readonly leaderId: number; readonly leaderAt: PeerAddress } | null = null

  constructor(links: PeerLinks, configured: RaftQuorumOptions['voters'], logged: VoterLog) {
    this.#links = links
    this.#configured = configured
    this.#logged = logged
  }

  /** Call when the voters may have changed. */
  update(): void {
    const addresses = new Map<number, PeerAddress>()
    if (this.#hint !== null) addresses.set(this.#hint.leaderId, this.#hint.leaderAt)
    for (const { id, endpoints } of this.#logged.current) {
      const [endpoint] = endpoints
      if (endpoint !== undefined) addresses.set(id, { host: endpoint.host, port: endpoint.port })
    }
    for (const { id, host, port } of this.#configured) addresses.set(id, { host, port })
    this.#links.setTargets(addresses)
  }

  onLeaderHint({ leaderId, leaderAt }: Extract<RaftMessage, { type: 'leader-hint' }>): void {
    if (leaderId === null || leaderAt === undefined || this.#links.addressOf(leaderId) !== null) return
    this.#hint = { leaderId, leaderAt }
    this.update()
  }

  onLeaderKnown(leaderId: number): void {
    if (this.#hint === null || this.#hint.leaderId === leaderId) return
    this.#hint = null
    this.update()
  }
}
