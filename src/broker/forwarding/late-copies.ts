/**
 * Refuses a forwarded request of a transaction that may be a late copy. Such a request does not name its transaction:
 *
 * 1. Node 1 forwards an EndTxn into a cut link, and is killed.
 * 2. The producer ends that transaction through node 3, and begins the next.
 * 3. The link heals, and node 1's kernel delivers the EndTxn. It would end the next transaction.
 *
 * So the coordinator accepts a forwarded request only on the connection that holds the claim on its transactional id. A request on
 * another connection is refused, and takes the claim. Its sender repeats it only if it is alive and its client still waits.
 */
import type { ClientConnection } from '../network/client-connection.ts'

interface Claim {
  readonly connection: ClientConnection
  /** The producer may have gone on at another coordinator, before this node became the coordinator again. */
  readonly coordinatorEpoch: number
}

export class LateCopies {
  /** By the coordinators' topic and the transactional id. */
  readonly #claims = new Map<string, Claim>()
  /** A connection forwards for one client, and holds at most one claim for each topic. */
  readonly #claimed = new WeakMap<ClientConnection, Map<string, string>>()

  /** Call with each request of a transaction that another node has forwarded. */
  admits(topic: string, transactionalId: string, claim: Claim): boolean {
    const key = `${topic} ${transactionalId}`
    const held = this.#claims.get(key)
    if (held?.connection === claim.connection && held.coordinatorEpoch === claim.coordinatorEpoch) return true

    const { connection } = claim
    const known = this.#claimed.get(connection)
    const keys = known ?? new Map<string, string>()
    this.#release(keys.get(topic), connection)
    this.#claimed.set(connection, keys.set(topic, key))
    this.#claims.set(key, claim)
    if (known === undefined)
      connection.onClosed(() => {
        for (const claimed of keys.values()) this.#release(claimed, connection)
      })
    return false
  }

  /** Call with each request of a transaction that comes from the client itself. */
  onClientRequest(topic: string, transactionalId: string): void {
    if (this.#claims.size > 0) this.#claims.delete(`${topic} ${transactionalId}`)
  }

  #release(key: string | undefined, connection: ClientConnection): void {
    if (key !== undefined && this.#claims.get(key)?.connection === connection) this.#claims.delete(key)
  }
}
