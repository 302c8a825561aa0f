/** Executes the DrainProducers requests of brokers that are shutting down. See `coordination/producer-drain.ts`. */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { DrainRequest } from '../../protocol/extensions/drain-producers.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { type LegacyProducer, shortClientId } from './legacy-producer.ts'

/** How long a DrainProducers request stays in force. */
export const DRAIN_LEASE_MS = 3_000
/** The default `metadataMaxAge` of kafkajs. */
const CLIENT_METADATA_AGE_MS = 300_000

/** A broker's latest request. It expires, because the broker may be killed. */
interface Drain {
  readonly held: ReadonlySet<string>
  readonly listed: ReadonlySet<string>
  readonly redirected: ReadonlySet<string>
  readonly clientIds: ReadonlySet<string>
  readonly expiry: Timer
}

/** A proxied producer whose metadata may name a stopped broker. */
interface StaleProducer {
  readonly brokerId: number
  readonly brokerEpoch: bigint | undefined
  readonly sinceMs: number
}

interface HeldResponse {
  readonly key: string
  release(): void
}

export class LeavingBrokers {
  readonly #clock: Clock
  readonly #image: () => MetadataImage
  readonly #drains = new Map<number, Drain>()
  readonly #stale = new Map<string, StaleProducer>()
  readonly #held = new Set<HeldResponse>()

  constructor(clock: Clock, image: () => MetadataImage) {
    this.#clock = clock
    this.#image = image
  }

  update({ brokerId, producers, clientIds }: DrainRequest): void {
    const keysWith = (flag: 'hold' | 'list' | 'redirect' | 'redirectProxied'): Set<string> =>
      new Set(producers.filter((producer) => producer[flag]).map(({ key }) => key))
    const brokerEpoch = this.#image().brokers.get(brokerId)?.epoch
    if (brokerEpoch === undefined) return

    for (const [key, stale] of this.#stale) if (!this.#isStillStale(stale)) this.#stale.delete(key)
    for (const key of keysWith('redirectProxied'))
      if (this.#stale.get(key)?.brokerId !== brokerId && this.#stale.size < limits.connectionsMax)
        this.#stale.set(key, { brokerId, brokerEpoch, sinceMs: this.#clock.monotonicMs() })

    this.#drains.get(brokerId)?.expiry.cancel()
    this.#drains.delete(brokerId)
    if (producers.length > 0)
      this.#drains.set(brokerId, {
        held: keysWith('hold'),
        listed: keysWith('list'),
        redirected: keysWith('redirect'),
        clientIds: new Set(clientIds),
        expiry: this.#clock.schedule(DRAIN_LEASE_MS, () => {
          this.#drains.delete(brokerId)
          this.#releaseResponses()
        }),
      })
    this.#releaseResponses()
  }

  isHeld(producer: LegacyProducer): boolean {
    return this.#drains.size > 0 && this.#isAmong('held', producer.key)
  }

  /**
   * Delays the response. The hold ends if another request arrives on the connection: responses are sent in order, and a send to
   * the leaving broker may be waiting for the later response.
   */
  hold({ key, connection }: LegacyProducer, respond: () => void): void {
    const release = (): void => {
      if (!this.#held.delete(response)) return
      unsubscribe()
      respond()
    }
    const response = { key, release }
    const unsubscribe = connection.onRequestWaiting(() => this.#clock.endOfTurn(release))
    this.#held.add(response)
  }

  /** Whether another part of the producer's send may have failed without reaching a broker. */
  mustRedirect(producer: LegacyProducer): boolean {
    if (this.#drains.size > 0 && this.#isAmong('redirected', producer.key)) return true
    const stale = this.#stale.size > 0 && producer.isProxied ? this.#stale.get(producer.key) : undefined
    return stale !== undefined && producer.redirectedMs < stale.sinceMs && this.#isStillStale(stale)
  }

  /** The leaving brokers that this client's metadata must still list. */
  listedFor(producer: LegacyProducer | undefined, clientId: string | null): number[] {
    const isListed = ({ listed, clientIds }: Drain): boolean =>
      producer?.keys.some((key) => listed.has(key)) ?? clientIds.has(shortClientId(clientId))
    return [...this.#drains].filter(([, drain]) => isListed(drain)).map(([brokerId]) => brokerId)
  }

  close(): void {
    for (const { expiry } of this.#drains.values()) expiry.cancel()
    this.#drains.clear()
    this.#releaseResponses()
  }

  /** A broker listens before it registers with a new epoch. */
  #isStillStale({ brokerId, brokerEpoch, sinceMs }: StaleProducer): boolean {
    const epoch = this.#image().brokers.get(brokerId)?.epoch ?? brokerEpoch
    return epoch === brokerEpoch && this.#clock.monotonicMs() - sinceMs < CLIENT_METADATA_AGE_MS
  }

  #isAmong(set: 'held' | 'redirected', key: string): boolean {
    return [...this.#drains.values()].some((drain) => drain[set].has(key))
  }

  #releaseResponses(): void {
    for (const response of [...this.#held]) if (!this.#isAmong('held', response.key)) response.release()
  }
}
