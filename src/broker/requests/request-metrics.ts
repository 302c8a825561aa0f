/** Counts requests and their errors, and measures their latency, per API. */
import { errorName } from '../../protocol/errors.ts'
import type { Api } from '../../protocol/schema/message.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Counter, Histogram, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { SupportedApi } from './call.ts'
import type { RequestInterceptor } from './interceptor.ts'
import { errorFinder } from './response-errors.ts'

interface ApiMetrics {
  readonly requests: Counter
  readonly latency: Histogram
  readonly countErrors: (response: unknown) => void
}

/** A series appears with the first error of its kind. */
function errorCounting(metrics: MetricsRegistry, api: Api): ApiMetrics['countErrors'] {
  const find = errorFinder(api)
  const counters = new Map<number, Counter>()
  const count = (code: number): void => {
    const counter =
      counters.get(code) ??
      metrics.counter('kafka_network_requestmetrics_errors_total', 'Error codes in responses.', {
        request: api.name,
        error: errorName(code),
      })
    counters.set(code, counter)
    counter.add()
  }
  return (response) => find?.(response, count)
}

export function requestMetrics(
  metrics: MetricsRegistry,
  clock: Clock,
  apis: readonly SupportedApi[],
): RequestInterceptor {
  const byApiKey: ApiMetrics[] = []
  for (const { api } of apis) {
    const labels = { request: api.name }
    byApiKey[api.key] = {
      requests: metrics.counter('kafka_network_requests_total', 'Requests by API.', labels),
      latency: metrics.histogram(
        'kafka_network_request_time_ms',
        'Time from the last byte of a request to its response, in milliseconds.',
        labels,
      ),
      countErrors: errorCounting(metrics, api),
    }
  }
  return {
    onRequest(_request, { api }) {
      byApiKey[api.key]?.requests.add()
      return true
    },
    onResponse(body, { api }) {
      byApiKey[api.key]?.countErrors(body)
      return body
    },
    onComplete({ api, receivedMs }) {
      byApiKey[api.key]?.latency.observe(clock.monotonicMs() - receivedMs)
    },
  }
}
