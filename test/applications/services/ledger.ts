/** What a service has sent, and what has gone wrong so far. A record's value is its key and its serial number within that key. */
import type { Counts } from './service.ts'

export class Ledger {
  /** By topic, in the order of the acknowledgements. */
  readonly #acknowledged = new Map<string, string[]>()
  readonly #serials = new Map<string, number>()
  #counts: Counts = {}

  nextValue(key: string): string {
    const serial = (this.#serials.get(key) ?? 0) + 1
    this.#serials.set(key, serial)
    return `${key}:${serial}`
  }

  acknowledged(topic: string): string[] {
    return this.#acknowledged.getOrInsert(topic, [])
  }

  count(kind: keyof Counts): void {
    this.#counts[kind] = (this.#counts[kind] ?? 0) + 1
  }

  /** Returns the counts since the last call. */
  takeCounts(): Counts {
    const counts = this.#counts
    this.#counts = {}
    return counts
  }
}

/** The records in a log, or those that a group has handled. */
export class Arrivals {
  readonly values = new Set<string>()
  readonly #highestSerials = new Map<string, number>()
  readonly #ledger: Ledger
  readonly #verb: 'stored' | 'handled'

  constructor(ledger: Ledger, verb: 'stored' | 'handled') {
    this.#ledger = ledger
    this.#verb = verb
  }

  add(value: string): void {
    const [key, serial] = value.split(':')
    if (this.values.has(value)) this.#ledger.count(`${this.#verb} twice`)
    else if (Number(serial) < (this.#highestSerials.get(key) ?? 0))
      this.#ledger.count(`${this.#verb} out of order`)
    else this.#highestSerials.set(key, Number(serial))
    this.values.add(value)
  }
}
