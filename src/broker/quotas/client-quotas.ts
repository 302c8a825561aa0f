/** Tracks each client's produced bytes, fetched bytes and request time on this broker against its quotas. */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { quotaKey } from '../../coordination/quotas/quota-entity.ts'
import { clientQuota } from '../../coordination/quotas/quota-index.ts'
import { type Quota, TokenBuckets } from '../../coordination/quotas/token-buckets.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Settings } from '../config/settings.ts'
import { burstSeconds, throttledCounter, windowMs } from './quota-settings.ts'

export interface QuotaClient {
  readonly principal: string
  readonly clientId: string | null
  /** The key under which the client's quotas are cached. */
  readonly connection: object
}

type Kind = 'produce' | 'fetch' | 'request'

interface ResolvedQuotas extends Record<Kind, Quota | null> {
  readonly source: MetadataImage['quotas']
  readonly principal: string
  readonly clientId: string | null
}

/** Request time is charged in milliseconds, and its quota is a percentage of a second. */
const MS_PER_PERCENT = 10

export class ClientQuotas {
  readonly #clock: Clock
  readonly #image: () => MetadataImage
  readonly #windowMs: number
  readonly #burstSeconds: number
  readonly #usage: Record<Kind, { readonly buckets: TokenBuckets; readonly throttled: Counter }>
  readonly #resolved = new WeakMap<object, ResolvedQuotas>()

  constructor(
    clock: Clock,
    metrics: MetricsRegistry,
    settings: Pick<Settings, 'number'>,
    image: () => MetadataImage,
  ) {
    this.#clock = clock
    this.#image = image
    this.#windowMs = windowMs(settings)
    this.#burstSeconds = burstSeconds(settings)
    const usage = (label: string) => ({
      buckets: new TokenBuckets(this.#burstSeconds),
      throttled: throttledCounter(metrics, label),
    })
    this.#usage = { produce: usage('Produce'), fetch: usage('Fetch'), request: usage('Request') }
  }

  /** False while the cluster has no quotas at all. */
  get isActive(): boolean {
    return this.#image().quotas.size > 0
  }

  /** Returns for how many milliseconds to throttle the client. */
  chargeBytes(kind: 'produce' | 'fetch', client: QuotaClient, sizeBytes: number): number {
    return this.#charge(kind, this.#quotasOf(client)[kind], sizeBytes, Number.POSITIVE_INFINITY)
  }

  /** Throttles for at most one window, as Kafka does: the time may include a pause that the client did not cause. */
  chargeTime(client: QuotaClient, elapsedMs: number): number {
    const throttleMs = this.#charge('request', this.#quotasOf(client).request, elapsedMs, this.#burstSeconds)
    return Math.min(throttleMs, this.#windowMs)
  }

  /** The size of a Fetch response that throttles the client for at most one more window. */
  fetchBytesMax(client: QuotaClient): number {
    const quota = this.#quotasOf(client).fetch
    if (quota === null) return Number.POSITIVE_INFINITY
    const available = this.#usage.fetch.buckets.available(quota, this.#clock.monotonicMs())
    return Math.max(1, Math.floor(available + (quota.perSecond * this.#windowMs) / 1_000))
  }

  #charge(kind: Kind, quota: Quota | null, amount: number, debtSecondsMax: number): number {
    if (quota === null) return 0
    const { buckets, throttled } = this.#usage[kind]
    const throttleMs = buckets.charge(quota, amount, this.#clock.monotonicMs(), debtSecondsMax)
    if (throttleMs > 0) throttled.add()
    return throttleMs
  }

  #quotasOf({ connection, principal, clientId }: QuotaClient): ResolvedQuotas {
    const source = this.#image().quotas
    const known = this.#resolved.get(connection)
    if (known?.source === source && known.clientId === clientId && known.principal === principal) return known
    const find = (kind: Kind): Quota | null => clientQuota(source, quotaKey[kind], principal, clientId)
    const request = find('request')
    const resolved = {
      source,
      principal,
      clientId,
      produce: find('produce'),
      fetch: find('fetch'),
      request: request && { ...request, perSecond: request.perSecond * MS_PER_PERCENT },
    }
    this.#resolved.set(connection, resolved)
    return resolved
  }
}
