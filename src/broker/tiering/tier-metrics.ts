/** The broker's totals of tiered storage, under the names of Kafka's `BrokerTopicMetrics`. */
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Partition } from '../partitions/partition.ts'

const PREFIX = 'kafka_server_brokertopicmetrics_remote'

/** The requests of one kind to the object store. */
class RequestMetrics {
  readonly #requests: Counter
  readonly #errors: Counter
  readonly #bytes: Counter | null

  constructor(metrics: MetricsRegistry, kind: string, what: string, hasBytes = true) {
    const counter = (name: string, help: string): Counter =>
      metrics.counter(`${PREFIX}${kind}${name}_total`, help)
    this.#requests = counter('requests', `${what}.`)
    this.#errors = counter('errors', `${what} that failed.`)
    this.#bytes = hasBytes ? counter('bytes', `Bytes of ${what.toLowerCase()}.`) : null
  }

  async count<T>(sizeBytes: number, request: Promise<T>): Promise<T> {
    this.#requests.add()
    try {
      const result = await request
      this.#bytes?.add(sizeBytes)
      return result
    } catch (error) {
      this.#errors.add()
      throw error
    }
  }
}

export interface TierMetrics {
  readonly copies: RequestMetrics
  readonly fetches: RequestMetrics
  readonly deletes: RequestMetrics
}

export interface MeasuredTiers {
  ledPartitions(): Iterable<Partition>
  cachedBytes(): number
}

export function registerTierMetrics(metrics: MetricsRegistry, tiers: MeasuredTiers): TierMetrics {
  const total = (name: string, help: string, measure: (partition: Partition) => number): void =>
    metrics.gauge(PREFIX + name, help, () =>
      [...tiers.ledPartitions()].reduce((sum, one) => sum + measure(one), 0),
    )
  const waiting = ({ log, records: { state } }: Partition): number[] =>
    state === null ? [] : log.closedSegmentSizes(state.endOffset)

  total(
    'logsizebytes',
    'Bytes of the led partitions in tiered storage.',
    (one) => one.records.state?.sizeBytes ?? 0,
  )
  total('logmetadatacount', 'Their segments there.', (one) => one.records.state?.segmentCount ?? 0)
  total('copylagsegments', 'Closed segments that are not uploaded yet.', (one) => waiting(one).length)
  total('copylagbytes', 'Bytes of those segments.', (one) =>
    waiting(one).reduce((sum, size) => sum + size, 0),
  )
  metrics.gauge('sluice_tiered_cache_bytes', 'Memory of the cache of tiered records.', tiers.cachedBytes)
  return {
    copies: new RequestMetrics(metrics, 'copy', 'Uploads of segments'),
    fetches: new RequestMetrics(metrics, 'fetch', 'Reads from tiered storage'),
    deletes: new RequestMetrics(metrics, 'delete', 'Deletions of tiered objects', false),
  }
}
