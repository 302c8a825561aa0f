/**
 * A node that replicates the log without voting (KIP-595, KIP-853).
 *
 * It never runs for election. When its election timer expires, it queries the voters for the leader.
 */
import type { LogReceiver } from '../log-receiver.ts'
import type { NodeState } from '../node-state.ts'
import type { InitialTimer, Role, RoleEvent, Transition } from '../role.ts'
import { LeaderWatch } from './leader-watch.ts'

export class ObserverRole implements Role {
  readonly name = 'observer'
  readonly #node: NodeState
  readonly #watch: LeaderWatch

  constructor(node: NodeState, receiver: LogReceiver, initialTimer: InitialTimer) {
    this.#node = node
    this.#watch = new LeaderWatch(node, receiver, initialTimer)
  }

  get hasLeaderContact(): boolean {
    return this.#watch.hasLeaderContact
  }

  get receiver(): LogReceiver {
    return this.#watch.receiver
  }

  begin(): Transition | null {
    this.#watch.begin()
    return null
  }

  receive(event: RoleEvent): Transition | null {
    if (this.#watch.handle(event)) return null
    switch (event.type) {
      case 'message':
        if (event.message.type === 'leader-hint') this.#onLeaderHint(event.message.leaderId)
        return null
      case 'timer':
        if (event.timer === 'election') this.#discoverLeader()
        return null
      case 'connected':
        // A leader drops an observer that disconnects, so attach again.
        if (!this.hasLeaderContact || event.peer === this.receiver.leaderId) this.receiver.attach(event.peer)
        return null
      case 'disconnected':
        if (event.peer !== this.receiver.leaderId) return null
        this.#watch.loseContact()
        this.#watch.wait('soon')
        return null
      default:
        return null
    }
  }

  end(): void {}

  #onLeaderHint(leaderId: number | null): void {
    if (!this.hasLeaderContact && leaderId !== null) this.receiver.attach(leaderId)
  }

  /** The leader accepts the attach, and the other voters respond with a hint. */
  #discoverLeader(): void {
    this.#watch.loseContact()
    for (const { id } of this.#node.voters.current) {
      if (id !== this.#node.self.id) this.receiver.attach(id)
    }
    this.#watch.wait('whole')
  }
}
