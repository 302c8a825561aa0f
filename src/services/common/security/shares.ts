/** A limited resource that no caller can take whole: a caller gets more only while it holds less than what is left. */
export class Shares {
  readonly #limit: number
  /** By identity. */
  readonly #held = new Map<string, number>()
  #total = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  /**
   * Returns the function that gives the amount back, or null if the caller cannot have it. An empty identity stands for all callers
   * of a service without logins, and may take everything.
   */
  take(identity: string, amount = 1): (() => void) | null {
    const left = this.#limit - this.#total
    if (amount > left || (identity !== '' && (this.#held.get(identity) ?? 0) >= left)) return null

    let isHeld = true
    this.#add(identity, amount)
    return () => {
      if (isHeld) this.#add(identity, -amount)
      isHeld = false
    }
  }

  #add(identity: string, amount: number): void {
    const held = (this.#held.get(identity) ?? 0) + amount
    if (held === 0) this.#held.delete(identity)
    else this.#held.set(identity, held)
    this.#total += amount
  }
}
