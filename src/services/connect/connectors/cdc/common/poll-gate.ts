/** Lets a verification act between two polls, at a moment when the topics have every record that was polled. */

import { abortable } from '../../../../../client/internal.ts'
import type { SourceRecord } from '../../../api/index.ts'

type Action = () => Promise<SourceRecord[]>

export class PollGate {
  readonly #endPoll: () => void
  /** They wait for the records that were queued before them. */
  readonly #waiting: Action[] = []
  readonly #due: Action[] = []
  #unacknowledged = 0
  #onIdle = (): void => {}

  /** `endPoll` makes the pending or the next poll return. */
  constructor(endPoll: () => void) {
    this.#endPoll = endPoll
  }

  /**
   * Waits until all that is queued now has been written. Then it runs `action`, while no change can be written, and the
   * next poll returns its records.
   */
  hold(signal: AbortSignal, action: Action = async () => []): Promise<void> {
    const done = Promise.withResolvers<void>()
    this.#waiting.push(async () => {
      try {
        await abortable(this.#awaitIdle(), signal)
        const records = await abortable(action(), signal)
        done.resolve()
        return records
      } catch (error) {
        // It fails the verification, and not the task.
        done.reject(error)
        return []
      }
    })
    this.#endPoll()
    return abortable(done.promise, signal)
  }

  /** Each poll starts with it. Returns the records of an action, or null if none is due. */
  async pass(): Promise<SourceRecord[] | null> {
    return (await this.#due.shift()?.()) ?? null
  }

  onQueueEmptied(): void {
    this.#due.push(...this.#waiting.splice(0))
  }

  onPolled(): void {
    this.#unacknowledged++
  }

  onAcknowledged(): void {
    if (--this.#unacknowledged === 0) this.#onIdle()
  }

  #awaitIdle(): Promise<void> {
    return new Promise((resolve) => {
      this.#onIdle = resolve
      if (this.#unacknowledged === 0) resolve()
    })
  }
}
