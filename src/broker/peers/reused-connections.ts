/** One connection to each broker for requests that come in bursts. Its users share it, and it closes when they have paused. */
import type { Timer } from '../../runtime/clock.ts'
import type { BrokerConnection, ChannelServices } from './broker-channel.ts'
import { connectTo } from './broker-request.ts'

export const REUSE_IDLE_MS = 5_000

interface Entry {
  readonly opening: Promise<BrokerConnection>
  connection: BrokerConnection | null
  userCount: number
  idleTimer: Timer | null
}

export class ReusedConnections {
  readonly #services: () => ChannelServices
  readonly #name: string
  readonly #timeoutMs: number
  readonly #entries = new Map<number, Entry>()
  #isClosed = false

  constructor(services: () => ChannelServices, name: string, timeoutMs: number) {
    this.#services = services
    this.#name = name
    this.#timeoutMs = timeoutMs
  }

  /** Rejects if the broker cannot be reached. The next call after any failure gets a new connection. */
  async use<Result>(
    brokerId: number,
    work: (connection: BrokerConnection) => Promise<Result>,
  ): Promise<Result> {
    const known = this.#entries.get(brokerId)
    const entry = known === undefined || known.connection?.isClosed ? this.#open(brokerId) : known
    entry.idleTimer?.cancel()
    entry.userCount++
    try {
      entry.connection = await entry.opening
      return await work(entry.connection)
    } catch (error) {
      this.#forget(brokerId, entry)
      throw error
    } finally {
      if (--entry.userCount === 0) this.#onUnused(brokerId, entry)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const { connection, idleTimer } of this.#entries.values()) {
      idleTimer?.cancel()
      connection?.close()
    }
  }

  #open(brokerId: number): Entry {
    const opening = connectTo(this.#services(), brokerId, this.#name, this.#timeoutMs)
    const entry = { opening, connection: null, userCount: 0, idleTimer: null }
    this.#entries.set(brokerId, entry)
    return entry
  }

  #forget(brokerId: number, entry: Entry): void {
    if (this.#entries.get(brokerId) === entry) this.#entries.delete(brokerId)
  }

  #onUnused(brokerId: number, entry: Entry): void {
    const close = (): void => {
      this.#forget(brokerId, entry)
      entry.connection?.close()
    }
    if (this.#isClosed || this.#entries.get(brokerId) !== entry) close()
    else entry.idleTimer = this.#services().world.clock.schedule(REUSE_IDLE_MS, close)
  }
}
