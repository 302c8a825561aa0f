/** The `MetricsExporter` of real processes. It loads the Prometheus client only for a node that serves metrics. */
import type { MetricsExporter } from '../../metrics/metrics.ts'

export const nodeMetricsExporter: MetricsExporter = {
  async start() {
    const { prometheusFormat } = await import('./prometheus-format.ts')
    return prometheusFormat()
  },
}
