/** The three programs of the trace: `node programs.cjs ROLE BOOTSTRAP OTLP_URL DIST`. Each has an SDK of its own. */
const { join } = require('node:path')
const { trace } = require('@opentelemetry/api')
const { OTLPTraceExporter } = require('@opentelemetry/exporter-trace-otlp-http')
const { registerInstrumentations } = require('@opentelemetry/instrumentation')
const { KafkaJsInstrumentation } = require('@opentelemetry/instrumentation-kafkajs')
const { BatchSpanProcessor, NodeTracerProvider } = require('@opentelemetry/sdk-trace-node')

const [role, bootstrap, url, dist] = process.argv.slice(2)

const ROLES = {
  async producer() {
    registerInstrumentations({ instrumentations: [new KafkaJsInstrumentation()] })
    const { Kafka, Partitioners } = require('kafkajs')
    const kafka = new Kafka({ brokers: [bootstrap] })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    await trace.getTracer('shop').startActiveSpan('checkout', async (span) => {
      await producer.send({ topic: 'orders', messages: [{ key: 'order-1', value: 'confidential' }] })
      span.end()
    })
    await producer.disconnect()
  },

  async streams() {
    const { defineTopic, Streams, StreamsBuilder, serializers } = require(join(dist, 'streams.cjs'))
    const topic = (name, value) => defineTopic(name, { key: serializers.string, value })
    const builder = new StreamsBuilder()
    builder
      .stream(topic('orders', serializers.string))
      .groupBy((_id, customer) => customer)
      .count({ name: 'counts' })
      .toStream()
      .to(topic('totals', serializers.json()))
    const options = { applicationId: 'billing', client: { bootstrap }, storage: 'memory' }
    const streams = new Streams(builder.build(), options)
    process.once('SIGTERM', () => streams.close())
    await streams.run()
  },

  async consumer() {
    const { Client } = require(join(dist, 'client.cjs'))
    const client = new Client({ bootstrap })
    const stop = new AbortController()
    await client.process({ groupId: 'mailer', topics: ['totals'], signal: stop.signal }, () => {
      trace.getTracer('mailer').startSpan('mail').end()
      stop.abort()
    })
    await client.close()
  },
}

const provider = new NodeTracerProvider({
  spanProcessors: [new BatchSpanProcessor(new OTLPTraceExporter({ url }))],
})
provider.register()
ROLES[role]().then(() => provider.shutdown())
