/**
 * Limits how fast connections are created (KIP-612).
 *
 * Over the rate of the broker or of a listener, a connection is delayed. Over the rate of its address it is refused,
 * after a delay that keeps the client from retrying at once. Only a listener's own rate applies to brokers.
 */
import type { BrokerConfigLayers } from '../../coordination/configs/resolve.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { connectionRates } from '../../coordination/quotas/quota-index.ts'
import { type Quota, TokenBuckets } from '../../coordination/quotas/token-buckets.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Settings } from '../config/settings.ts'
import { burstSeconds, throttledCounter, windowMs } from './quota-settings.ts'

export interface ConnectionThrottle {
  readonly delayMs: number
  /** Whether to close the connection after the delay. */
  readonly isRefused: boolean
}

export interface ConnectionRateEnvironment {
  readonly clock: Clock
  readonly metrics: MetricsRegistry
  readonly settings: Pick<Settings, 'number' | 'layers'>
  readonly image: () => MetadataImage
  readonly isForBrokers: (listenerName: string) => boolean
}

const RATE = 'max.connection.creation.rate'
/** Kafka's default, which means no limit. */
const UNLIMITED = 2 ** 31 - 1

/** Unlike other listener configs, a listener's rate does not default to the broker's. */
function ownRate(layers: BrokerConfigLayers, name: string): number {
  const text = layers.dynamic.get(name) ?? layers.dynamicDefault.get(name) ?? layers.static.get(name)
  return Number(text ?? UNLIMITED)
}

export class ConnectionRateQuotas {
  readonly #environment: ConnectionRateEnvironment
  readonly #buckets: TokenBuckets
  readonly #throttled: Counter
  #indexed: MetadataImage['quotas'] | null = null
  #ratesByAddress: ReadonlyMap<string | null, number> = new Map()

  constructor(environment: ConnectionRateEnvironment) {
    this.#environment = environment
    this.#buckets = new TokenBuckets(burstSeconds(environment.settings))
    this.#throttled = throttledCounter(environment.metrics, 'Connection')
  }

  /** Charges a new connection. Null if it may proceed at once. */
  admit(listenerName: string, address: string): ConnectionThrottle | null {
    const { clock, settings, isForBrokers } = this.#environment
    const nowMs = clock.monotonicMs()
    const ofAddress = isForBrokers(listenerName) ? null : this.#quotaOf(address)
    const shared = [
      `listener.name.${listenerName.toLowerCase()}.${RATE}`,
      ...(isForBrokers(listenerName) ? [] : [RATE]),
    ]
      .map((name) => ({ bucket: name, perSecond: ownRate(settings.layers, name) }))
      .filter(({ perSecond }) => perSecond < UNLIMITED)
    if (ofAddress === null && shared.length === 0) return null
    const waitMs = (quota: Quota): number =>
      (Math.max(0, 1 - this.#buckets.available(quota, nowMs)) / quota.perSecond) * 1_000
    const delayMs = Math.max(0, ...shared.map(waitMs))
    // A client gives up on a longer wait, and its retry would add to the queue.
    const isRefused =
      (ofAddress !== null && waitMs(ofAddress) > 0) || delayMs > burstSeconds(settings) * 1_000
    if (!isRefused)
      for (const quota of ofAddress === null ? shared : [ofAddress, ...shared])
        this.#buckets.charge(quota, 1, nowMs)
    if (!isRefused && delayMs === 0) return null
    this.#throttled.add()
    return { delayMs: isRefused ? windowMs(settings) : delayMs, isRefused }
  }

  #quotaOf(address: string): Quota | null {
    const { quotas } = this.#environment.image()
    if (quotas !== this.#indexed) {
      this.#indexed = quotas
      this.#ratesByAddress = connectionRates(quotas)
    }
    const perSecond = this.#ratesByAddress.get(address) ?? this.#ratesByAddress.get(null)
    return perSecond === undefined ? null : { bucket: address, perSecond }
  }
}
