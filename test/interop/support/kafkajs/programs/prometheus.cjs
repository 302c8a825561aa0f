/** The Prometheus exporter for kafkajs, which listens to events. It reports which series exist. */
const exporter = require('@christiangalsterer/kafkajs-prometheus-exporter')
const { Registry } = require('prom-client')
const { report } = require('./support.cjs')
const workload = require('./workload.cjs')

/** Whether their events occur in a short run depends on timing. */
const OCCASIONAL = /heartbeat|queue_size/

report(async () => {
  const registry = new Registry()
  await workload((role, client) => exporter[`monitorKafkaJS${role}`](client, registry))
  return (await registry.getMetricsAsJSON())
    .filter(({ name, values }) => values.length > 0 && !OCCASIONAL.test(name))
    .map(({ name, values: [{ labels, value }] }) => ({
      name,
      labels: Object.keys(labels),
      isNumber: Number.isFinite(value),
    }))
})
