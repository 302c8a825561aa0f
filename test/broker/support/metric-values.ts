/** Reads a registry without the Prometheus client. */
import type { MetricFamily, MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'

/** The values by series, such as `requests_total{request="Fetch"}`. */
export function valuesBySeries(families: readonly MetricFamily[]): Map<string, number> {
  return new Map(
    families.flatMap(({ name, samples }) =>
      samples.map(({ suffix = '', labels, value }): [string, number] => {
        const pairs = Object.entries(labels).map(([label, text]) => `${label}="${text}"`)
        return [`${name}${suffix}${pairs.length === 0 ? '' : `{${pairs}}`}`, value]
      }),
    ),
  )
}

/** One line for each series. */
export function metricLines(registry: MetricsRegistry): string {
  return Array.from(valuesBySeries(registry.snapshot()), ([series, value]) => `${series} ${value}\n`).join('')
}
