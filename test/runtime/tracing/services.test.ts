/** The services pass a trace's context on, without an SDK. */
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'
import { readTraceContext } from '../../../src/services/common/trace-context.ts'
import { startClusters } from '../../services/connect/mirror/support.ts'
import { readRecords, startWorker } from '../../services/connect/virtual.ts'
import { typed, useProxy } from '../../services/rest/support.ts'
import { startVirtual } from '../../services/virtual.ts'
import { headersOf, SPAN_ID, TRACE_ID, TRACEPARENT } from './support.ts'

const CONTEXT = { traceparent: TRACEPARENT, tracestate: 'a=1' }
const OTHER = TRACEPARENT.replaceAll('a', 'c')

it.each([
  [TRACEPARENT, true],
  [Buffer.from(TRACEPARENT), true],
  [`01-${TRACE_ID}-${SPAN_ID}-01-more`, true],
  [`${TRACEPARENT}-more`, false],
  [`${TRACEPARENT}\n`, false],
  [TRACEPARENT.toUpperCase(), false],
  [`ff-${TRACE_ID}-${SPAN_ID}-01`, false],
  [TRACEPARENT.replaceAll('a', '0'), false],
  [TRACEPARENT.replaceAll('b', '0'), false],
  [null, false],
])('judges the traceparent %j as valid: %s', (value, isValid) => {
  expect(readTraceContext((name) => ({ traceparent: value })[name])).toEqual(
    isValid ? { traceparent: String(value) } : null,
  )
})

it.each(['a=1\r\nb: 2', 'a=é', `a=${'1'.repeat(511)}`])(
  'drops a tracestate that is unsafe or too long: %#',
  (tracestate) => {
    expect(readTraceContext((name) => ({ ...CONTEXT, tracestate })[name])).toEqual({
      traceparent: TRACEPARENT,
    })
  },
)

describe('the REST Proxy', () => {
  const t = useProxy()
  const stored = async (topic) => (await readRecords(t.virtual, t.virtual.client(), topic)).map(headersOf)

  it("gives the request's context to the records that have none", async () => {
    const topic = await t.topicWith()
    const own = { value: 1, headers: [{ name: 'traceparent', value: btoa(OTHER) }] }
    await t.ok(`POST /topics/${topic}`, { records: [{ value: 1 }, own] }, { ...typed('json'), ...CONTEXT })
    await t.ok(t.v3(`POST /topics/${topic}/records`), { value: { type: 'JSON', data: 1 } }, CONTEXT)
    await t.ok(`POST /topics/${topic}`, { records: [{ value: 1 }] }, { ...typed('json'), traceparent: 'x' })

    expect(await stored(topic)).toEqual([
      Object.entries(CONTEXT),
      [['traceparent', OTHER]],
      Object.entries(CONTEXT),
      [],
    ])
  })
})

it('the mirror copies the context', async () => {
  await using clusters = await startClusters({ topics: ['t'] })
  await clusters.a.send('t', { value: 'a', headers: CONTEXT })
  await clusters.mirror()

  await clusters.virtual.until(async () =>
    expect((await clusters.b.read('t')).map(headersOf)).toEqual([Object.entries(CONTEXT)]),
  )
})

it("Connect's HTTP sink sends the context that a request's records share", async () => {
  await using virtual = await startVirtual({ topics: ['t'] })
  const seen = []
  const { url } = await virtual.serve('api', async (request, response) => {
    const { traceparent, tracestate } = request.headers
    await buffer(request)
    seen.push({ traceparent, tracestate })
    response.end()
  })
  const records = [CONTEXT, CONTEXT, CONTEXT, { traceparent: OTHER }].map((headers) => ({
    value: 'a',
    headers,
  }))
  await virtual.run(virtual.client().producer().send('t', records))
  const worker = await startWorker(virtual, { 'http.sink.allowed.hosts': 'api:80' })
  await worker.create('out', {
    'connector.class': 'io.confluent.connect.http.HttpSinkConnector',
    topics: 't',
    'value.converter': 'StringConverter',
    'http.api.url': url,
    'batch.max.size': '2',
  })
  await virtual.until(() => seen.length === 2)

  expect(seen).toEqual([CONTEXT, {}])
})
