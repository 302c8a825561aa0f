/** A record that a topic refuses fails its input, as an error in processing would. */
import { describe, expect, it } from 'vitest'
import { windows } from '../../src/streams/index.ts'
import { clicks, ONE_PARTITION, out, simulated, topologyOf } from './support.ts'

const LIMIT = { 'max.message.bytes': 1_000 }
const SMALL_OUT = ['clicks', { name: 'out', configs: LIMIT }]
const texts = (key, ...lengths) => lengths.map((length) => ({ key, value: 'x'.repeat(length) }))

const copying = () => topologyOf((builder) => builder.stream(clicks).to(out))
const concatenating = (group = (stream) => stream.groupByKey()) =>
  topologyOf((builder) =>
    group(builder.stream(clicks))
      .reduce((a, b) => a + b, { name: 'text' })
      .toStream()
      .mapValues((text) => text.length)
      .to(out),
  )

/** A policy that notes each failure. */
function noting(action) {
  const failures = new Set()
  const onError = ({ topic, offset, cause }) => failures.add(`${topic} ${offset} ${cause.code}`) && action
  return { onError, failures: () => [...failures] }
}

const sourcesOf = (records) =>
  records.map(({ headers }) => Number(headers.find(({ key }) => key === 'sluice.source.offset').value))

describe.each(['exactly-once', 'at-least-once'])('%s', (processingGuarantee) => {
  it('an aggregate that outgrows its changelog sends that input to the dead letters, and keeps its state', async () => {
    const { start, send, received, until, read } = await simulated(ONE_PARTITION)
    await send(clicks, ...texts('a', ...Array(12).fill(100_000), 1), ...texts('b', 1))
    start(concatenating(), { processingGuarantee, onError: { deadLetter: 'dead' } })
    await until(() => received.includes('b=1'))
    expect(received.slice(9)).toEqual(['a=1000000', 'a=1000001', 'b=1'])
    expect(sourcesOf(await read('dead'))).toEqual([10, 11])
  })

  it.each([
    ['an output', SMALL_OUT, copying, {}],
    ['a repartition record', ONE_PARTITION, () => concatenating((one) => one.groupBy(String)), LIMIT],
  ])(
    '%s that is too large is skipped, and no other is repeated',
    async (_, topics, topology, topicConfigs) => {
      const { world, start, send, received } = await simulated(topics)
      const { onError, failures } = noting('skip')
      await send(clicks, ...texts('a', 1), ...texts('b', 2_000), ...texts('c', 1))
      const { streams } = start(topology(), { processingGuarantee, topicConfigs, onError })
      await world.advance('4s')
      expect([received.map(([key]) => key), failures()]).toEqual([['a', 'c'], ['clicks 1 MESSAGE_TOO_LARGE']])
      expect(streams.metrics()).toMatchObject({ failed: 1, lag: 0 })
    },
  )

  it('finds the input although it may not read the configs, and counts every other input once', async () => {
    const { world, start, send } = await simulated(ONE_PARTITION)
    world.fail('DescribeConfigs', { code: 'TOPIC_AUTHORIZATION_FAILED' })
    const { onError, failures } = noting('skip')
    await send(clicks, ...texts('b', 1), ...texts('a', 600, 600, 1, 1), ...texts('b', 1))
    const { streams } = start(concatenating(), { processingGuarantee, topicConfigs: LIMIT, onError })
    await world.advance('10s')
    const rows = await streams.query('text').range()
    expect(rows.map(({ key, value }) => `${key}=${value.length}`)).toEqual(['a=602', 'b=2'])
    expect(failures()).toContain('clicks 2 MESSAGE_TOO_LARGE')
  })

  it.each([
    ['INVALID_TIMESTAMP', {}, { key: 'bad', value: 2 ** 45 }],
    ['INVALID_RECORD', { 'cleanup.policy': 'compact' }, { value: 1 }],
  ])('traces %s to its input', async (code, configs, bad) => {
    const { world, start, send, received } = await simulated(['clicks', { name: 'out', configs }])
    const { onError, failures } = noting('skip')
    await send(clicks, { key: 'a', value: 2 }, bad, { key: 'c', value: 3 })
    const topology = topologyOf((builder) =>
      builder.stream(clicks, { timestamp: ({ value }) => value }).to(out),
    )
    start(topology, { processingGuarantee, onError })
    await world.advance('4s')
    const delivered = processingGuarantee === 'exactly-once' ? received : [...new Set(received)]
    expect([delivered, failures()]).toEqual([['a=2', 'c=3'], [`clicks 1 ${code}`]])
  })
})

it('stops by default, and names the input', async () => {
  const { start, send } = await simulated(SMALL_OUT)
  await send(clicks, ...texts('a', 1, 2_000))
  expect((await start(copying()).ended()).message).toBe(
    "Failed to process the record at offset 1 of clicks-0: topic out refuses a record: it has 2003 bytes, and the topic's max.message.bytes is 1000",
  )
})

it('accepts what fits only when it is compressed, and every size up to the limit', async () => {
  const { world, start, send, received } = await simulated(SMALL_OUT)
  await send(clicks, ...texts('a', 5_000))
  const compressing = start(copying(), { producer: { compression: 'gzip' } })
  await world.advance('1s')
  await compressing.close()
  expect(received.length).toBe(1)

  const lengths = Array.from({ length: 30 }, (_, index) => 915 + index)
  await send(clicks, ...texts('a', ...lengths))
  start(copying(), { onError: 'skip' })
  await world.advance('10s')
  const longest = received.at(-1).length - 'a='.length
  expect(received.length - 1).toBe(longest - 914)
  await expect(send(out, ...texts('a', longest + 1))).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' })
})

it('lets the policy decide again about a dead letter that is refused', async () => {
  const { start, send, received, until } = await simulated([...SMALL_OUT, { name: 'dead', configs: LIMIT }])
  await send(clicks, ...texts('a', 2_000, 1))
  expect((await start(copying(), { onError: { deadLetter: 'dead' } }).ended()).message).toMatch(
    /offset 0 of clicks-0: topic dead refuses/,
  )
  start(copying(), { onError: ({ cause }) => (cause.topic === 'dead' ? 'skip' : { deadLetter: 'dead' }) })
  await until(() => received.length > 0)
  expect(received).toEqual(['a=x'])
})

it('keeps the sessions that a refused input would have merged', async () => {
  const { start, send, received, until } = await simulated(ONE_PARTITION)
  await send(clicks, ...texts('a', 600, 600, 1).map((record, timestampMs) => ({ ...record, timestampMs })))
  const sessions = topologyOf((builder) =>
    builder
      .stream(clicks)
      .groupByKey()
      .windowedBy(windows.session({ gapMs: 9 }))
      .reduce((a, b) => a + b)
      .toStream()
      .map(({ key }, text) => [key, text?.length])
      .to(out),
  )
  start(sessions, { topicConfigs: LIMIT, onError: 'skip' })
  await until(() => received.length === 3)
  expect(received).toEqual(['a=600', 'a=null', 'a=601'])
})

const closing = (stream) =>
  stream
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }))
    .reduce((a, b) => a + b)
    .suppress({ until: 'window-closes' })
    .toStream()
    .selectKey(({ key }) => key)
const punctuating = (stream) =>
  stream.process((context) => {
    context.schedule(10, 'stream-time', (nowMs) => nowMs > 0 && context.forward(texts('a', 2_000)[0]))
    return { process() {} }
  })

it.each([
  ['a closed window', closing],
  ['a closed window, after an asynchronous call', (stream) => closing(stream).mapValuesAsync(async (x) => x)],
  ['a punctuation', punctuating],
])('never skips the result of %s, and delivers it once the topic accepts it', async (_, build) => {
  const { world, start, send, received, until, admin } = await simulated(SMALL_OUT)
  await send(clicks, { ...texts('a', 2_000)[0], timestampMs: 0 }, { key: 'b', value: 'x', timestampMs: 15 })
  const topology = topologyOf((builder) => build(builder.stream(clicks)).to(out))
  const { streams, problems } = start(topology, { onError: 'skip', onTaskError: 'halt' })
  await world.advance('5s')
  expect(problems()).toMatchObject([
    { kind: 'halted', offset: 1, message: expect.stringContaining('topic out refuses') },
  ])

  await admin('alterConfigs', [{ type: 'topic', name: 'out', set: { 'max.message.bytes': '9000' } }])
  await until(() => problems().length === 0, 60_000)
  await world.advance('1s')
  expect([received.map(({ length }) => length), streams.metrics().failed]).toEqual([[2_002], 0])
})
