/**
 * Runs a node's password checks one at a time, because they hash in the thread pool that the disks need too.
 *
 * Client addresses take turns, so that an address with many wrong passwords delays another's login by one check.
 */
interface Waiter {
  start(): Promise<void>
  drop(): void
}

export class PasswordCheckQueue {
  readonly #waitingMax: number
  /** By address, in the order of their turns. No list is empty. */
  readonly #waiting = new Map<string, Waiter[]>()
  #waitingCount = 0
  #isRunning = false

  constructor(waitingMax: number) {
    this.#waitingMax = waitingMax
  }

  /** Resolves to null if the check was dropped before it started. */
  run<Result>(address: string, check: () => Promise<Result>): Promise<Result | null> {
    return new Promise((resolve, reject) => {
      const waiters = this.#waiting.get(address) ?? []
      waiters.push({ start: () => check().then(resolve, reject), drop: () => resolve(null) })
      this.#waiting.set(address, waiters)
      this.#waitingCount++

      if (this.#waitingCount > this.#waitingMax) this.#dropFromLongest()
      if (!this.#isRunning) void this.#drain()
    })
  }

  clear(): void {
    for (const waiters of this.#waiting.values()) for (const waiter of waiters) waiter.drop()
    this.#waiting.clear()
    this.#waitingCount = 0
  }

  async #drain(): Promise<void> {
    this.#isRunning = true
    // The iterator also visits the addresses that are added or moved to the end meanwhile.
    for (const [address, waiters] of this.#waiting) await this.#takeOldest(address, waiters)?.start()
    this.#isRunning = false
  }

  /** Drops the oldest check, whose client is the most likely to have disconnected. */
  #dropFromLongest(): void {
    const [address, waiters] = [...this.#waiting].reduce((longest, entry) =>
      entry[1].length > longest[1].length ? entry : longest,
    )
    this.#takeOldest(address, waiters)?.drop()
  }

  /** Uses up the turn of the address. */
  #takeOldest(address: string, waiters: Waiter[]): Waiter | undefined {
    this.#waiting.delete(address)
    if (waiters.length > 1) this.#waiting.set(address, waiters)
    this.#waitingCount--
    return waiters.shift()
  }
}
