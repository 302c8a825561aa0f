/** The series of this broker's corrupt ranges. */
import type { Corruption } from '../../common/reports/corruption.ts'
import type { MetricsRegistry, Scrape } from '../../runtime/metrics/metrics.ts'
import { gauge } from './partition-metrics.ts'

const RANGE = gauge('sluice_log_corrupt_range_info', '1 for each corrupt range of a replica on this broker.')
/** Each series becomes an alert. */
const NAMED_RANGES_MAX = 50

export function registerCorruptionMetrics(
  metrics: MetricsRegistry,
  corruptions: () => readonly Corruption[],
): void {
  for (const state of ['repairing', 'waiting', 'no-copy'])
    metrics.gauge(
      'sluice_log_corrupt_ranges',
      'Corrupt ranges of the replicas on this broker, by the state of their repair.',
      () => corruptions().filter((one) => one.state === state).length,
      { state },
    )
}

export function collectCorruptRanges(
  scrape: Scrape,
  nodeId: number,
  corruptions: readonly Corruption[],
): void {
  const series = corruptions.slice(0, NAMED_RANGES_MAX).map(({ topic, partition, fromOffset, toOffset }) => ({
    broker: String(nodeId),
    topic,
    partition: String(partition),
    first_offset: String(fromOffset),
    last_offset: String(Math.max(fromOffset, toOffset - 1)),
  }))
  // Different bytes may stand for the same offsets, and Prometheus rejects a repeated series.
  for (const labels of new Map(series.map((one) => [JSON.stringify(one), one])).values())
    scrape.add(RANGE, labels, 1)
}
