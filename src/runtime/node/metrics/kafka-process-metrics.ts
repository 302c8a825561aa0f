/** Measurements of the process that Kafka's dashboards expect under Kafka's names. */
import { readFileSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import type { MetricFamily } from '../../metrics/metrics.ts'

/** A scrape that follows another more closely extends its period, so that the share is not that of the scrape itself. */
const IDLE_PERIOD_MS_MIN = 5_000
const IDLE_HELP = 'Share of the recent time, from 0 to 1, in which the event loop was idle.'

function gauge(name: string, help: string, value: number): MetricFamily {
  return { name, help, type: 'gauge', samples: [{ labels: {}, value }] }
}

/** Empty unless the system has Linux's I/O accounting. */
function diskMetrics(): MetricFamily[] {
  let accounting: string
  try {
    accounting = readFileSync('/proc/self/io', 'latin1')
  } catch {
    return []
  }
  return Array.from(accounting.matchAll(/^(read|write)_bytes: (\d+)$/gm), ([, direction, bytes]) =>
    gauge(
      `kafka_server_kafkaserver_linux_disk_${direction}_bytes`,
      `Bytes of the process's disk ${direction}s since its start.`,
      Number(bytes),
    ),
  )
}

/** One event loop does the work of both Kafka's network threads and its request handlers. */
export function kafkaProcessMetrics(): () => MetricFamily[] {
  let periodStart = performance.eventLoopUtilization()
  let previousStart = periodStart
  return () => {
    const now = performance.eventLoopUtilization()
    const period = performance.eventLoopUtilization(now, periodStart)
    if (period.idle + period.active >= IDLE_PERIOD_MS_MIN) {
      previousStart = periodStart
      periodStart = now
    }
    const idle = 1 - performance.eventLoopUtilization(now, previousStart).utilization
    return [
      gauge('kafka_network_socketserver_networkprocessoravgidle_percent', IDLE_HELP, idle),
      gauge('kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent', IDLE_HELP, idle),
      ...diskMetrics(),
    ]
  }
}
