/**
 * Withholds outgoing messages until the epoch and vote that they reflect are synced. Otherwise a node could
 * restart and vote twice in one epoch.
 *
 * A message waits for every state change made before it, and for no later one.
 */
import { assert } from '../../common/assert.ts'
import type { RaftEffect } from './effect.ts'
import type { DurableState } from './event.ts'
import { raftLimits } from './limits.ts'

type SendEffect = Extract<RaftEffect, { type: 'send' }>

function isSameState(a: DurableState, b: DurableState): boolean {
  return (
    a.epoch === b.epoch &&
    a.leaderId === b.leaderId &&
    a.votedFor?.id === b.votedFor?.id &&
    a.votedFor?.directoryId === b.votedFor?.directoryId
  )
}

export class DurableGate {
  #unpersisted: { readonly sequence: number; readonly state: DurableState }[] = []
  #requestedCount = 0
  #withheld: { readonly after: number; readonly effect: SendEffect }[] = []

  /** Whether every requested write has completed. */
  get isOpen(): boolean {
    return this.#unpersisted.length === 0
  }

  onWriteRequested(state: DurableState): void {
    this.#unpersisted.push({ sequence: ++this.#requestedCount, state })
  }

  /** `isNext`: the message reflects a state whose write has not been requested yet. */
  withhold(effect: SendEffect, isNext: boolean): void {
    if (this.#withheld.length >= raftLimits.withheldMessagesMax) return
    this.#withheld.push({ after: this.#requestedCount + (isNext ? 1 : 0), effect })
  }

  /** Returns the messages that may now be sent. Throws if no write of this state was requested. */
  onPersisted(state: DurableState): readonly SendEffect[] {
    const index = this.#unpersisted.findIndex((pending) => isSameState(pending.state, state))
    assert(index >= 0, 'a persisted state was requested')
    const sequence = this.#unpersisted[index]?.sequence ?? 0
    this.#unpersisted.splice(0, index + 1)
    const released = this.#withheld.filter(({ after }) => after <= sequence)
    this.#withheld = this.#withheld.filter(({ after }) => after > sequence)
    return released.map(({ effect }) => effect)
  }
}
