/** Formats metrics in Prometheus's text format with Prometheus's client, which also measures the process. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { collectDefaultMetrics, type Metric, Registry } from '@prometheus-io/client'
import type { MetricFamily } from '../../metrics/metrics.ts'
import { kafkaProcessMetrics } from './kafka-process-metrics.ts'

/** Samples that are formatted in one turn of the event loop, at about 2 µs each. */
const SAMPLES_PER_TURN = 2_000
/** Only the first part of a large metric keeps these lines. */
const HELP_AND_TYPE = /^# HELP .*\n# TYPE .*\n/
/** These duplicate `nodejs_active_resources`, or have a suffix that `promtool` rejects. */
const OMITTED = /^nodejs_(active_(handles|requests|resources_total)|eventloop_utilization_)/

/** Shared by the nodes of a process, because the library's observers cannot be stopped. */
let processRegistry: Registry | undefined

function startProcessMetrics(): Registry {
  const register = new Registry()
  collectDefaultMetrics({ register })
  for (const { name } of register.getMetricsAsArray())
    if (OMITTED.test(name)) register.removeSingleMetric(name)
  return register
}

/** The registry reads a metric only through `get`. The library's own classes cannot be given a histogram's counts. */
function asMetric({ name, help, type, samples }: MetricFamily): Metric {
  const values = samples.map(({ suffix = '', labels, value }) => ({
    metricName: name + suffix,
    labels,
    value,
  }))
  return { name, get: async () => ({ name, help, type, values }) } as unknown as Metric
}

export function prometheusFormat(): (families: readonly MetricFamily[]) => Promise<Buffer> {
  processRegistry ??= startProcessMetrics()
  const ofProcess = processRegistry
  const readKafkaMetrics = kafkaProcessMetrics()
  return async (families) => {
    const registry = new Registry()
    const chunks: Buffer[] = []
    let samplesInTurn = 0
    for (const family of [...families, ...readKafkaMetrics()])
      for (let start = 0; start === 0 || start < family.samples.length; start += SAMPLES_PER_TURN) {
        const samples = family.samples.slice(start, start + SAMPLES_PER_TURN)
        samplesInTurn += samples.length
        if (samplesInTurn > SAMPLES_PER_TURN) {
          await nextTurn()
          samplesInTurn = samples.length
        }
        registry.clear()
        registry.registerMetric(asMetric({ ...family, samples }))
        const text = await registry.getSingleMetricAsString(family.name)
        chunks.push(Buffer.from(`${start === 0 ? text : text.replace(HELP_AND_TYPE, '')}\n`))
      }
    return Buffer.concat([...chunks, Buffer.from(await ofProcess.metrics())])
  }
}
