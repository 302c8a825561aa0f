/**
 * Passes the leader's messages to the log and resets the election timer, for followers and observers. Each
 * role handles a timeout itself.
 */
import type { TimerWait } from '../effect.ts'
import type { LogReceiver } from '../log-receiver.ts'
import type { NodeState } from '../node-state.ts'
import type { InitialTimer, RoleEvent } from '../role.ts'

export class LeaderWatch {
  readonly receiver: LogReceiver
  readonly #node: NodeState
  readonly #initialTimer: InitialTimer
  #hasLeaderContact = false

  constructor(node: NodeState, receiver: LogReceiver, initialTimer: InitialTimer) {
    this.#node = node
    this.receiver = receiver
    this.#initialTimer = initialTimer
  }

  /** The leader has sent a message and has not timed out since. */
  get hasLeaderContact(): boolean {
    return this.#hasLeaderContact
  }

  begin(): void {
    if (this.#initialTimer !== 'as-is') this.wait(this.#initialTimer)
  }

  /** Returns whether the event was a message from the leader, which resets the election timer. */
  handle(event: RoleEvent): boolean {
    if (!this.#dispatch(event)) return false
    this.#hasLeaderContact = true
    this.wait('whole')
    return true
  }

  loseContact(): void {
    this.#hasLeaderContact = false
  }

  wait(wait: TimerWait): void {
    this.#node.emit({ type: 'set-timer', timer: 'election', wait })
  }

  #dispatch(event: RoleEvent): boolean {
    switch (event.type) {
      case 'message':
        if (event.message.type === 'append-request') this.receiver.onAppendRequest(event.message)
        else if (event.message.type === 'snapshot-chunk') this.receiver.onSnapshotChunk(event.message)
        else return false
        return true
      case 'log-persisted':
        this.receiver.onLogPersisted()
        return false
      case 'applied':
        this.receiver.onApplied()
        return false
      case 'installation-done':
        this.receiver.onSnapshotInstalled(event.requested, event.isInstalled)
        return false
      default:
        return false
    }
  }
}
