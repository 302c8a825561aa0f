/**
 * Which nodes of the quorum this one keeps a stream to, and where it dials them.
 *
 * They are the voters that the log names, and those of the configuration: a node that was away for long may know no other of
 * today's. Where the configuration names a voter, that is where it is dialled. A leader that neither of them names is dialled
 * where another node says, until somebody else leads.
 */
import type { RaftMessage } from '../../../coordination/raft/message.ts'
import type { PeerAddress } from '../../../runtime/peers.ts'
import type { RaftQuorumOptions } from '../raft-quorum-options.ts'
import type { VoterLog } from '../voters/voter-log.ts'
import type { PeerLinks } from './peer-links.ts'

export class DialledNodes {
  readonly #links: PeerLinks
  readonly #configured: RaftQuorumOptions['voters']
  readonly #logged: VoterLog
  /** A leader that is not dialled of this node's own accord. */
  #hint: { readonly leaderId: number; readonly leaderAt: PeerAddress } | null = null

  constructor(links: PeerLinks, configured: RaftQuorumOptions['voters'], logged: VoterLog) {
    this.#links = links
    this.#configured = configured
    this.#logged = logged
  }

  /** The voters may have changed. */
  look(): void {
    const addresses = new Map<number, PeerAddress>()
    if (this.#hint !== null) addresses.set(this.#hint.leaderId, this.#hint.leaderAt)
    for (const { id, endpoints } of this.#logged.current) {
      const [endpoint] = endpoints
      if (endpoint !== undefined) addresses.set(id, { host: endpoint.host, port: endpoint.port })
    }
    for (const { id, host, port } of this.#configured) addresses.set(id, { host, port })
    this.#links.aim(addresses)
  }

  /** Another node has said who leads. */
  hinted({ leaderId, leaderAt }: Extract<RaftMessage, { type: 'leader-hint' }>): void {
    if (leaderId === null || leaderAt === undefined || this.#links.addressOf(leaderId) !== null) return
    this.#hint = { leaderId, leaderAt }
    this.look()
  }

  /** That node leads. */
  ledBy(leaderId: number): void {
    if (this.#hint === null || this.#hint.leaderId === leaderId) return
    this.#hint = null
    this.look()
  }
}
