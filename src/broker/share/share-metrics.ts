/** The counters of the share partitions that this broker leads. */
import { type Acknowledgement, acknowledgeType } from '../../coordination/share/partition/acknowledgements.ts'
import { sizeOf } from '../../coordination/share/partition/in-flight-records.ts'
import type { Counter, Histogram, MetricsRegistry } from '../../runtime/metrics/metrics.ts'

export class ShareMetrics {
  readonly acquired: Counter
  readonly expiredLocks: Counter
  readonly deadLetters: Counter
  readonly deadLetterFailures: Counter
  readonly loadTime: Histogram
  readonly writeTime: Histogram
  readonly #acknowledged: ReadonlyMap<number, Counter>

  constructor(metrics: MetricsRegistry) {
    this.acquired = metrics.counter('sluice_share_acquired_records_total', 'Deliveries to share groups.')
    this.expiredLocks = metrics.counter(
      'sluice_share_expired_locks_total',
      'Records whose acquisition lock expired.',
    )
    this.deadLetters = metrics.counter('sluice_share_dead_letters_total', 'Dead letters written.')
    this.deadLetterFailures = metrics.counter(
      'sluice_share_dead_letter_failures_total',
      'Failed attempts to write dead letters. Their records stay in the queue.',
    )
    this.loadTime = metrics.histogram(
      'sluice_share_partition_load_seconds',
      'Time to load a share partition.',
    )
    this.writeTime = metrics.histogram('sluice_share_state_write_seconds', 'Time to store share state.')
    this.#acknowledged = new Map(
      Object.entries(acknowledgeType).map(([name, type]) => [
        type,
        metrics.counter('sluice_share_acknowledged_records_total', 'Acknowledged records.', { type: name }),
      ]),
    )
  }

  onAcknowledged(acknowledgements: readonly Acknowledgement[]): void {
    for (const one of acknowledgements) this.#acknowledged.get(one.type)?.add(sizeOf(one))
  }
}
