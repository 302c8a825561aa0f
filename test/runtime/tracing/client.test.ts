/** The client's spans and headers, with OpenTelemetry's SDK. */
import { ROOT_CONTEXT, SpanKind, SpanStatusCode } from '@opentelemetry/api'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Client, headerText } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import {
  headersOf,
  idOf,
  inSpan,
  parentOf,
  registerSdk,
  SPAN_ID,
  startTraced,
  TRACE_ID,
  TRACEPARENT,
  traceparentOf,
} from './support.ts'

const TRACED = { value: 'secret', headers: { traceparent: TRACEPARENT, tracestate: 'a=1' } }
const OTHER_TRACE = { value: 'secret', headers: { traceparent: `00-${'c'.repeat(32)}-${'d'.repeat(16)}-01` } }
const linkedIds = (span) => span.links.map(({ context }) => context.spanId)
const contentOf = (spans) =>
  JSON.stringify(spans.map(({ name, attributes, events, status }) => [name, attributes, events, status]))

describe('the producer', () => {
  it('leaves records as they are without an SDK, and traces from when one is registered', async () => {
    const test = await startTraced()
    await inSpan('request', () => test.send('in', [{ value: 'a' }, TRACED]))
    const spans = registerSdk()
    await test.send('in', { value: 'b' })

    expect((await test.read('in')).map(headersOf)).toEqual([
      [],
      Object.entries(TRACED.headers),
      [['traceparent', traceparentOf(spans()[0])]],
    ])
  })

  it("gives each record a span below the active one, and does not touch the caller's objects", async () => {
    const spans = registerSdk()
    const test = await startTraced()
    class Order {
      #key = 'secret'
      get key() {
        return this.#key
      }
      get value() {
        return null
      }
    }
    const records = [
      Object.freeze({ value: 'secret', headers: Object.freeze({ a: '1' }) }),
      Object.freeze({ value: 'secret', headers: Object.freeze([Object.freeze({ key: 'a', value: null })]) }),
      new Order(),
    ]
    const request = await inSpan('request', () => test.send('in', Object.freeze(records)))

    const sends = spans('send in')
    const stored = await test.read('in')
    expect(sends.map(parentOf)).toEqual(Array(3).fill(idOf(request)))
    expect(stored.map(headersOf)).toEqual([
      [
        ['a', '1'],
        ['traceparent', traceparentOf(sends[0])],
      ],
      [
        ['a', null],
        ['traceparent', traceparentOf(sends[1])],
      ],
      [['traceparent', traceparentOf(sends[2])]],
    ])
    expect(String(stored[2].key)).toBe('secret')
    expect(sends[2].kind).toBe(SpanKind.PRODUCER)
    expect(sends[2].attributes).toEqual({
      'messaging.system': 'kafka',
      'messaging.operation.name': 'send',
      'messaging.operation.type': 'send',
      'messaging.destination.name': 'in',
      'messaging.destination.partition.id': '0',
      'messaging.kafka.offset': 2,
      'messaging.kafka.message.tombstone': true,
    })
    expect(contentOf(spans())).not.toContain('secret')
  })

  it('keeps a record in the trace that it carries, and replaces an invalid context', async () => {
    const spans = registerSdk()
    const test = await startTraced()
    const invalid = { value: 'b', headers: { traceparent: 'x', tracestate: 'a=1' } }
    const relay = await inSpan('relay', () => test.send('in', [TRACED, invalid]))

    const sends = spans('send in')
    expect(sends.map(parentOf)).toEqual([SPAN_ID, idOf(relay)])
    expect(sends.map(linkedIds)).toEqual([[idOf(relay)], []])
    expect((await test.read('in')).map(headersOf)).toEqual([
      [
        ['traceparent', traceparentOf(sends[0])],
        ['tracestate', 'a=1'],
      ],
      [['traceparent', traceparentOf(sends[1])]],
    ])
  })

  it.each([false, true])('reports a failed send before flush resolves, with tracing %s', async (isTraced) => {
    if (isTraced) registerSdk()
    const { cluster, producer, send } = await startTraced()
    await send('in', { value: 'a' })
    cluster.fail('Produce', { code: 'INVALID_RECORD', topic: 'in' })

    const outcomes = []
    producer
      .send('in', { value: 'b' })
      .then(() => outcomes.push('sent'))
      .catch(({ code }) => outcomes.push(code))
    expect(await cluster.settled(producer.flush().then(() => [...outcomes]))).toEqual(['INVALID_RECORD'])
  })

  it('marks only the records that failed', async () => {
    const spans = registerSdk()
    const test = await startTraced([{ name: 'in', configs: { 'max.message.bytes': '500' } }])
    const sent = test.send('in', [{ value: 'a' }, { value: 'b'.repeat(1_000) }])
    await expect(sent).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' })

    expect(spans().map(({ status, attributes }) => [status, attributes['error.type']])).toEqual([
      [{ code: SpanStatusCode.UNSET }, undefined],
      [{ code: SpanStatusCode.ERROR }, 'MESSAGE_TOO_LARGE'],
    ])
  })

  it.each([
    ['in', null],
    ['in', 'text'],
    ['in', [undefined]],
    ['in', {}],
    ['in', { value: 'a', timestamp: 1 }],
    ['in', { value: 'a', headers: new Map() }],
    ['in', { value: 'a', headers: [null] }],
    ['in', { value: 'a', headers: { traceparent: 1 } }],
    [undefined, { value: 'a' }],
  ])('refuses a send to %s of %j as it does without tracing', async (topic, record) => {
    const { producer } = await startTraced()
    const { code, message } = await producer.send(topic, record).catch((error) => error)
    registerSdk()
    await expect(producer.send(topic, record)).rejects.toMatchObject({ code, message })
  })
})

describe('a consumer', () => {
  const create = {
    consumer: (client) => client.consumer({ groupId: 'g', topics: ['in'] }),
    shareConsumer: (client) =>
      client.shareConsumer({ groupId: 'g', topics: ['in'], offsetReset: 'earliest' }),
  }

  it.each(['consumer', 'shareConsumer'])("%s continues each record's trace in a loop", async (kind) => {
    const spans = registerSdk()
    const test = await startTraced()
    await test.store('in', [TRACED, OTHER_TRACE, { value: 'secret' }])
    const records = create[kind](test.client).records()
    for (let count = 0; count < 3; count++) await test.cluster.settled(records.next())

    expect(spans().map((span) => [span.name, parentOf(span)])).toEqual([
      ['poll in', SPAN_ID],
      ['poll in', 'd'.repeat(16)],
      ['poll in', undefined],
    ])
    expect(spans()[1].attributes).toMatchObject({
      'messaging.operation.type': 'receive',
      'messaging.consumer.group.name': 'g',
      'messaging.kafka.offset': 1,
    })
  })

  it.each([
    ['consumer', 'poll', (consumer) => consumer.poll()],
    ['consumer', 'batches', (consumer) => consumer.batches().next()],
    ['shareConsumer', 'poll', (consumer) => consumer.poll()],
  ])('%s links one span to the records of %s', async (kind, _call, read) => {
    const spans = registerSdk()
    const test = await startTraced()
    const consumer = create[kind](test.client)
    await test.cluster.settled(consumer.poll({ timeoutMs: 100 }))
    await test.store('in', [TRACED, OTHER_TRACE, { value: 'secret' }])
    const now = vi.spyOn(Date, 'now').mockReturnValue(1_800_000_000_000)
    onTestFinished(() => now.mockRestore())
    const reading = read(consumer)
    now.mockReturnValue(1_800_000_003_000)
    await test.cluster.settled(reading)

    expect(spans()).toMatchObject([
      {
        name: 'poll in',
        kind: SpanKind.CLIENT,
        startTime: [1_800_000_000, 0],
        duration: [3, 0],
        attributes: { 'messaging.batch.message_count': 3 },
        links: [{ context: { spanId: SPAN_ID } }, { context: { spanId: 'd'.repeat(16) } }],
      },
    ])
  })

  it('links to each sender once, and to no more than the SDK keeps', async () => {
    const spans = registerSdk()
    const test = await startTraced()
    const ids = Array.from({ length: 200 }, (_, index) => String(index + 1).padStart(16, '0'))
    const records = ids.map((id) => ({ value: 'a', headers: { traceparent: `00-${TRACE_ID}-${id}-01` } }))
    await test.store(
      'in',
      records.flatMap((record) => [record, record]),
    )
    await test.cluster.settled(create.consumer(test.client).poll())

    expect(spans()).toMatchObject([
      { droppedLinksCount: 0, attributes: { 'messaging.batch.message_count': 400 } },
    ])
    expect(linkedIds(spans()[0])).toEqual(ids.slice(0, 128))
  })
})

/** Each calls `handle(record, sender)`. */
const HANDLERS = {
  process: ({ client, producer }, handle) =>
    client.process({ groupId: 'g', topics: ['in'], deadLetter: 'dead' }, (record) =>
      handle(record, producer),
    ),
  transform: ({ client }, handle) =>
    client.transform({ groupId: 'g', topics: ['in'], deadLetter: 'dead', transactionalId: 't' }, handle),
  work: ({ client, producer }, handle) =>
    client.work({ groupId: 'g', topics: ['in'], offsetReset: 'earliest' }, (job) => handle(job, producer)),
}

describe('a handler', () => {
  it.each(Object.keys(HANDLERS))(
    "of %s runs in the record's trace, and its sends continue it",
    async (kind) => {
      const spans = registerSdk()
      const test = await startTraced()
      await test.store('in', [TRACED, { value: 'secret' }])
      await inSpan('startup', () => {
        void HANDLERS[kind](test, async ({ value, headers }, sender) => {
          await Promise.resolve()
          await sender.send('out', { value, headers })
        })
      })
      await test.until(() => spans('process in').length === 2)

      const handled = spans('process in')
      expect(handled.map(parentOf)).toEqual([SPAN_ID, undefined])
      expect(handled[0]).toMatchObject({ kind: SpanKind.CONSUMER, links: [{ context: { spanId: SPAN_ID } }] })
      expect(spans('send out').map(parentOf)).toEqual(handled.map(idOf))
      expect((await test.read('out')).map((record) => headerText(record, 'traceparent'))).toEqual(
        spans('send out').map(traceparentOf),
      )
      expect(spans('poll in')).toEqual([])
    },
  )

  it.each(['process', 'transform'])(
    "of %s that fails leaves its error's type, and the dead letter in the trace",
    async (kind) => {
      const spans = registerSdk()
      const test = await startTraced()
      await test.store('in', TRACED)
      void HANDLERS[kind](test, ({ value }) => {
        throw new RangeError(`bad ${value}`)
      })
      await test.until(() => spans('send dead').length > 0)

      expect(spans('process in')).toMatchObject([
        { status: { code: SpanStatusCode.ERROR }, attributes: { 'error.type': 'RangeError' } },
      ])
      expect(headerText((await test.read('dead'))[0], 'traceparent')).toContain(TRACE_ID)
      expect(contentOf(spans())).not.toContain('secret')
    },
  )
})

describe('a failing SDK', () => {
  const fail = () => {
    throw new Error('broken')
  }
  const managerWith = (run) => ({ active: () => ROOT_CONTEXT, with: run, enable() {}, disable() {} })

  it.each([
    ['sampler', { sampler: { shouldSample: fail } }],
    ['span processor', { processors: [{ onStart() {}, onEnd: fail }] }],
    ['injection', { propagator: { extract: (context) => context, inject: fail } }],
    ['extraction', { propagator: { extract: fail, inject() {} } }],
    ['context manager, before the call', { contextManager: managerWith(fail) }],
    ['context manager, after the call', { contextManager: managerWith((_context, call) => fail(call())) }],
  ])('does not disturb a transaction: %s', async (_part, sdk) => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    registerSdk(sdk)
    const test = await startTraced()
    await test.send('in', { value: 'a' })
    const handler = vi.fn(({ value }, transaction) => transaction.send('out', { value }))
    void HANDLERS.transform(test, handler)
    await test.until(() => handler.mock.calls.length > 0)

    expect((await test.read('out')).map(({ value }) => String(value))).toEqual(['a'])
    expect(await test.cluster.settled(test.client.admin.listGroupOffsets('g'))).toMatchObject([{ offset: 1 }])
    expect(handler).toHaveBeenCalledOnce()
    expect(warn.mock.calls.length).toBeLessThanOrEqual(1)
  })
})

it("traces an application's client unless it opts out, and never a simulated one", async () => {
  const spans = registerSdk()
  await using cluster = await startCluster({ topics: ['in'] })
  for (const options of [{ clientId: 'shop' }, { tracing: false }]) {
    await using client = new Client({ bootstrap: cluster.bootstrap, ...options })
    await client.producer().send('in', { value: 'a' })
  }
  await (await startTraced()).store('in', { value: 'a' })

  expect(spans().map(({ attributes }) => attributes['messaging.client.id'])).toEqual(['shop'])
})
