/**
 * A barrier that pauses several loops between iterations.
 *
 * `close` resolves when every loop is waiting. No request is in flight then, so the cluster's state can be
 * compared with the acknowledgements.
 */
export class Gate {
  readonly #loops: number
  #isOpen = true
  #isEnded = false
  #describeState: Array<() => void> = []
  #allWaiting: (() => void) | null = null

  constructor(loops: number) {
    this.#loops = loops
  }

  /** Each loop calls this before an iteration. Returns false when the loop must end. */
  async pass(): Promise<boolean> {
    if (!this.#isOpen) {
      await new Promise<void>((resolve) => {
        this.#describeState.push(resolve)
        if (this.#describeState.length === this.#loops) this.#allWaiting?.()
      })
    }
    return !this.#isEnded
  }

  close(): Promise<void> {
    this.#isOpen = false
    return new Promise((resolve) => {
      this.#allWaiting = resolve
    })
  }

  open(): void {
    this.#isOpen = true
    const standing = this.#describeState
    this.#describeState = []
    for (const go of standing) go()
  }

  end(): void {
    this.#isEnded = true
    this.open()
  }
}
