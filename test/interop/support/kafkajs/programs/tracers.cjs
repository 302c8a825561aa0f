/** Runs the workload under the tracer that its argument names. Each exports to the local collector, and nowhere else. */
const assert = require('node:assert/strict')
const { networkInterfaces } = require('node:os')
const { report } = require('./support.cjs')

assert.deepEqual(Object.keys(networkInterfaces()), ['lo'], 'A tracer must run in a network namespace')
const collector = new URL(process.env.COLLECTOR_URL)

/** Each returns a function that flushes its spans. */
const TRACERS = {
  opentelemetry() {
    const { OTLPTraceExporter } = require('@opentelemetry/exporter-trace-otlp-http')
    const { KafkaJsInstrumentation } = require('@opentelemetry/instrumentation-kafkajs')
    const { BatchSpanProcessor, NodeTracerProvider } = require('@opentelemetry/sdk-trace-node')
    const exporter = new OTLPTraceExporter({ url: `${collector}v1/traces` })
    const provider = new NodeTracerProvider({ spanProcessors: [new BatchSpanProcessor(exporter)] })
    provider.register()
    new KafkaJsInstrumentation().setTracerProvider(provider)
    return () => provider.shutdown()
  },

  datadog() {
    Object.assign(process.env, {
      DD_TRACE_AGENT_URL: collector.origin,
      DD_INSTRUMENTATION_TELEMETRY_ENABLED: 'false',
      DD_REMOTE_CONFIGURATION_ENABLED: 'false',
      DD_CRASHTRACKING_ENABLED: 'false',
      DD_TRACE_DISABLED_PLUGINS: 'net,dns',
    })
    require('dd-trace').init({ service: 'shop', flushInterval: 0 })
    // It sends each trace at once, and its requests keep the process alive.
    return () => {}
  },

  sentry() {
    const Sentry = require('@sentry/node')
    Sentry.init({ dsn: `http://key@${collector.host}/1`, tracesSampleRate: 1 })
    return () => Sentry.close()
  },
}

report(async () => {
  const flush = TRACERS[process.argv[2]]()
  const keys = await require('./workload.cjs')()
  await flush()
  return keys
})
