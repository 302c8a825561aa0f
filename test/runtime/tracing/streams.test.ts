/** Traces through a Streams application. */
import { trace } from '@opentelemetry/api'
import { expect, it } from 'vitest'
import { headerText } from '../../../src/client/index.ts'
import { Streams } from '../../../src/streams/index.ts'
import { topic, topologyOf } from '../../streams/support.ts'
import {
  headersOf,
  idOf,
  parentOf,
  registerSdk,
  SPAN_ID,
  startTraced,
  TRACEPARENT,
  traceparentOf,
} from './support.ts'

const RECORD = { key: 'a', value: '1', headers: { traceparent: TRACEPARENT } }

function start(test, build, options = {}) {
  const topology = topologyOf((builder) => build(builder.stream(topic('in'))).to(topic('out')))
  void new Streams(topology, {
    applicationId: 'app',
    client: test.connect(),
    storage: 'memory',
    ...options,
  }).run()
}

const counted = (stream) =>
  stream
    .groupBy(() => 'all')
    .count({ name: 'counts' })
    .toStream()

it('continues a trace through a repartition and an aggregate, and traces no changelog or manifest', async () => {
  const spans = registerSdk()
  const test = await startTraced()
  await test.store('in', RECORD)
  start(test, counted)
  await test.until(() => spans('send out').length > 0)

  const chain = []
  for (let [span] = spans('send out'); span; span = spans().find((one) => idOf(one) === parentOf(span)))
    chain.unshift(span)
  expect(chain.map(({ name }) => name.replace(/app-.*/, 'repartition'))).toEqual([
    'process in',
    'send repartition',
    'process repartition',
    'send out',
  ])
  expect(spans()).toHaveLength(chain.length)
  expect(parentOf(chain[0])).toBe(SPAN_ID)
  expect((await test.read('out')).map(headersOf)).toEqual([[['traceparent', traceparentOf(chain[3])]]])
  expect((await test.read('app-counts-changelog')).map(headersOf)).toEqual([[]])
})

it('passes the context on unchanged without an SDK', async () => {
  const test = await startTraced()
  await test.store('in', RECORD)
  start(test, counted)
  await test.cluster.advance('10s')

  expect((await test.read('out')).map(headersOf)).toEqual([[['traceparent', TRACEPARENT]]])
})

it("runs asynchronous calls and what follows them in their own record's span", async () => {
  const spans = registerSdk()
  const test = await startTraced()
  await test.store('in', [RECORD, { key: 'a', value: '2' }, { key: 'a', value: '3' }])
  const active = () => trace.getActiveSpan().spanContext().spanId
  start(test, (stream) =>
    stream.mapValuesAsync(async () => active(), { concurrency: 1 }).mapValues((during) => [during, active()]),
  )
  await test.until(() => spans('send out').length === 3)

  const ids = spans('process in').map(idOf)
  expect((await test.read('out')).map(({ value }) => JSON.parse(value))).toEqual(ids.map((id) => [id, id]))
  expect(spans('send out').map(parentOf)).toEqual(ids)
})

it('blames the input of a record that the broker refuses, although each attempt has another context', async () => {
  const spans = registerSdk()
  const test = await startTraced(['in', 'out', 'dead'])
  test.cluster.fail('Produce', { code: 'INVALID_RECORD', topic: 'out' })
  await test.store('in', RECORD)
  start(test, (stream) => stream, { onError: { deadLetter: 'dead' } })
  await test.until(() => spans('send dead').length > 0)

  expect(spans('process in').at(-1).attributes['error.type']).toBe('RefusedWriteError')
  expect(parentOf(spans('send dead')[0])).toBe(SPAN_ID)
  expect(headerText((await test.read('dead'))[0], 'traceparent')).toBe(traceparentOf(spans('send dead')[0]))
})

it("adds no context to a record that it would push over the topic's limit", async () => {
  const spans = registerSdk()
  const test = await startTraced(['in', { name: 'out', configs: { 'max.message.bytes': '1000' } }])
  const values = [900, 10].map((length) => JSON.stringify('x'.repeat(length)))
  await test.store(
    'in',
    values.map((value) => ({ key: 'a', value })),
  )
  start(test, (stream) => stream, { onError: 'skip' })
  await test.cluster.advance('20s')

  expect((await test.read('out')).map(headersOf)).toEqual([
    [],
    [['traceparent', traceparentOf(spans('send out').at(-1))]],
  ])
})
