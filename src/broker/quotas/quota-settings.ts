/** The window configs and the metric that all quotas share. */
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Settings } from '../config/settings.ts'

export function windowMs(settings: Pick<Settings, 'number'>): number {
  return settings.number('quota.window.size.seconds') * 1_000
}

/** Kafka averages a rate over at least all but one of its windows, which allows a burst of that length. */
export function burstSeconds(settings: Pick<Settings, 'number'>): number {
  return Math.max(1, settings.number('quota.window.num') - 1) * settings.number('quota.window.size.seconds')
}

export function throttledCounter(metrics: MetricsRegistry, quota: string): Counter {
  return metrics.counter('kafka_server_throttled_total', 'Requests and connections that exceeded a quota.', {
    quota,
  })
}

/** Fits a throttle time into the int32 of a response, and of a timer. */
export function wholeThrottleMs(throttleMs: number): number {
  return Math.min(Math.ceil(throttleMs), 2 ** 31 - 2)
}
