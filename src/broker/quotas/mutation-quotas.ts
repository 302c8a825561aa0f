/**
 * Limits how many partitions per second a client creates and deletes in the whole cluster (KIP-599). The active
 * controller keeps the buckets, and a new controller starts with full ones.
 */
import type { MetadataDecision } from '../../coordination/metadata/decision.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { MetadataRecord } from '../../coordination/metadata/record.ts'
import { quotaKey } from '../../coordination/quotas/quota-entity.ts'
import { clientQuota } from '../../coordination/quotas/quota-index.ts'
import { TokenBuckets } from '../../coordination/quotas/token-buckets.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Settings } from '../config/settings.ts'
import { throttledCounter, wholeThrottleMs } from './quota-settings.ts'

export class MutationQuotas {
  readonly #clock: Clock
  readonly #buckets: TokenBuckets
  readonly #throttled: Counter

  constructor(clock: Clock, metrics: MetricsRegistry, settings: Pick<Settings, 'number'>) {
    this.#clock = clock
    this.#buckets = new TokenBuckets(
      settings.number('controller.quota.window.num') *
        settings.number('controller.quota.window.size.seconds'),
    )
    this.#throttled = throttledCounter(metrics, 'ControllerMutation')
  }

  /**
   * Runs `decide` with the number of mutations after which it must refuse further topics, charges its records, and
   * reports the throttle time. A client that does not know THROTTLING_QUOTA_EXCEEDED (`mayRefuse`) is only delayed.
   */
  charge<Response extends object>(
    image: MetadataImage,
    client: { readonly principal: string; readonly clientId: string | null } | null,
    mayRefuse: boolean,
    decide: (mutationsAvailable: number) => MetadataDecision<Response>,
  ): MetadataDecision<Response> {
    const quota = client && clientQuota(image.quotas, quotaKey.mutation, client.principal, client.clientId)
    if (quota === null) return decide(Number.POSITIVE_INFINITY)
    const nowMs = this.#clock.monotonicMs()
    const { records, reply } = decide(
      mayRefuse ? this.#buckets.available(quota, nowMs) : Number.POSITIVE_INFINITY,
    )
    const mutations = records.reduce((sum, record) => sum + mutationsOf(image, record), 0)
    const throttleTimeMs = wholeThrottleMs(this.#buckets.charge(quota, mutations, nowMs))
    if (throttleTimeMs > 0) this.#throttled.add()
    return { records, reply: { ...reply, throttleTimeMs } }
  }
}

function mutationsOf(image: MetadataImage, record: MetadataRecord): number {
  if (record.type === 'RemoveTopicRecord') return image.topics.get(record.value.topicId)?.partitions.size ?? 0
  return record.type === 'PartitionRecord' ? 1 : 0
}
