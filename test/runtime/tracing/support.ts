/** OpenTelemetry's SDK, and a simulated cluster whose client is traced like an application's. */
import { context, propagation, trace } from '@opentelemetry/api'
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { onTestFinished } from 'vitest'
import { Client, headerText } from '../../../src/client/index.ts'
import { startSimulation } from '../../../src/embedded/testing.ts'
import { createNodeTracer } from '../../../src/runtime/node/tracer.ts'
import { steppedTime, untilIn } from '../../support/wait.ts'

export const TRACE_ID = 'a'.repeat(32)
export const SPAN_ID = 'b'.repeat(16)
export const TRACEPARENT = `00-${TRACE_ID}-${SPAN_ID}-01`

export const idOf = (span) => span.spanContext().spanId
export const parentOf = (span) => span.parentSpanContext?.spanId
export const traceparentOf = (span) => `00-${span.spanContext().traceId}-${idOf(span)}-01`
export const headersOf = (record) => record.headers.map(({ key }) => [key, headerText(record, key)])
export const inSpan = (name, work) =>
  trace.getTracer('test').startActiveSpan(name, async (span) => {
    await work()
    span.end()
    return span
  })

/** Returns a function that lists the finished spans with a name, or all. */
export function registerSdk({ processors = [], sampler = undefined, ...registration } = {}) {
  const exporter = new InMemorySpanExporter()
  const spanProcessors = [new SimpleSpanProcessor(exporter), ...processors]
  new NodeTracerProvider({ spanProcessors, ...(sampler && { sampler }) }).register(registration)
  onTestFinished(() => {
    for (const api of [trace, context, propagation]) api.disable()
  })
  return (name?) => exporter.getFinishedSpans().filter((span) => name === undefined || span.name === name)
}

export async function startTraced(topics = ['in', 'out']) {
  const cluster = await startSimulation({ topics })
  onTestFinished(() => cluster.close())
  const connect = () => {
    const connection = cluster.client()
    return Object.assign(connection, { world: { ...connection.world, tracer: createNodeTracer({}) } })
  }
  const client = new Client(connect())
  const producer = client.producer()
  const untraced = new Client(cluster.client())

  return {
    cluster,
    client,
    producer,
    connect,
    send: (topic, records) => cluster.settled(producer.send(topic, records)),
    /** Writes the records as they are. */
    store: (topic, records) => cluster.settled(untraced.producer().send(topic, records)),
    async read(topic) {
      const batches = await cluster.settled(untraced.consumer({ topics: [topic] }).poll({ timeoutMs: 5_000 }))
      return batches.flatMap(({ records }) => records)
    },
    async until(condition) {
      const time = steppedTime(100, (ms) => cluster.advance(ms))
      await untilIn(time, String(condition), 60_000, () => Boolean(condition()))
    },
  }
}
