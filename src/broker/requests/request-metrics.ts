/** Counts requests and measures their latency, per API. */
import type { Clock } from '../../runtime/clock.ts'
import type { Counter, Histogram, MetricsRegistry } from '../../runtime/metrics.ts'
import type { SupportedApi } from './call.ts'
import type { RequestInterceptor } from './interceptor.ts'

export function requestMetrics(
  metrics: MetricsRegistry,
  clock: Clock,
  apis: readonly SupportedApi[],
): RequestInterceptor {
  const byApiKey: { readonly requests: Counter; readonly latency: Histogram }[] = []
  for (const { api } of apis) {
    const labels = { request: api.name }
    byApiKey[api.key] = {
      requests: metrics.counter('kafka_network_requests_total', 'Requests by API.', labels),
      latency: metrics.histogram(
        'kafka_network_request_time_ms',
        'Time from the last byte of a request to its response, in milliseconds.',
        labels,
      ),
    }
  }
  return {
    onRequest(_request, { api }) {
      byApiKey[api.key]?.requests.add()
      return true
    },
    onComplete({ api, receivedMs }) {
      byApiKey[api.key]?.latency.observe(clock.monotonicMs() - receivedMs)
    },
  }
}
