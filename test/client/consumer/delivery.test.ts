/** Iteration, polling, seeking, pausing and decoding. */
import { expect, it } from 'vitest'
import { Cluster } from '../../../src/client/cluster.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { defineTopic, serializers } from '../../../src/client/topic.ts'
import { FIRST, GROUP, start, TOPIC } from './support.ts'

const values = ['a', 'b', 'c', 'd']

it.each(['records', 'batches', 'readable'])(
  'delivers again what a loop over %s was left on',
  async (method) => {
    const { world, consumer, drain, committed } = await start({ values })
    const reader = consumer({ ...GROUP, maxPollRecords: method === 'batches' ? 1 : 500 })
    const failing = async () => {
      for await (const item of reader[method]()) {
        // Time for a stream to read ahead, and for an automatic commit.
        await world.client().pause(6_000)
        if (String((item.records?.[0] ?? item).value) === 'c') throw new Error('the handler failed')
      }
    }
    await expect(world.settled(failing())).rejects.toThrow('the handler failed')
    await world.advance('6s')
    expect(await committed()).toEqual([2])
    expect(await drain(reader)).toEqual(['c', 'd'])
  },
)

it('finishes the current record with commit(), and with the signal', async () => {
  const { world, consumer, committed } = await start({ values })
  const reader = consumer(GROUP)
  const stop = new AbortController()
  const seen = []
  const read = async () => {
    for await (const { offset } of reader) {
      seen.push(offset)
      await reader.commit()
      break
    }
    for await (const { offset } of reader.records({ signal: stop.signal })) {
      seen.push(offset)
      stop.abort()
    }
    await reader.close()
  }
  await world.settled(read())
  expect([seen, await committed()]).toEqual([[0, 1], [2]])
})

it('closes from inside the loop without committing the record in hand', async () => {
  const { world, member, committed } = await start({ values })
  const running = member({}, async ({ offset }, reader) => offset === 1 && reader.close())
  await world.advance('5s')
  expect([running.values, running.error, await committed()]).toEqual([['a', 'b'], null, [1]])
  await expect(running.consumer.poll()).rejects.toMatchObject({ code: 'CLOSED' })
})

it('seeks to an offset, an end and a time, also in the middle of a batch', async () => {
  const { world, consumer, drain, write, member } = await start({ values })
  await write(['late'], 0, { timestampMs: 5_000 })
  const reader = consumer({})
  reader.assign([{ ...FIRST, offset: 3 }])
  const after = (offset) => {
    reader.seek({ ...FIRST, offset })
    return drain(reader)
  }
  expect(await drain(reader)).toEqual(['d', 'late'])
  expect(await after({ timestampMs: 2_000 })).toEqual(['late'])
  expect(await after('earliest')).toHaveLength(5)
  for (const end of ['latest', { timestampMs: 9_000 }])
    expect([await after(end), reader.position(FIRST)]).toEqual([[], 5])
  const skipping = member({}, async ({ offset }, own) => offset === 0 && own.seek({ ...FIRST, offset: 3 }))
  await world.advance('5s')
  expect(skipping.values).toEqual(['a', 'd', 'late'])
})

it('pauses in the middle of a batch, and keeps delivering the other partitions', async () => {
  const { world, write, member } = await start({ values, partitions: 2 })
  const running = member({}, async ({ value }, reader) => String(value) === 'b' && reader.pause([FIRST]))
  await world.advance('5s')
  await write(['other'], 1)
  await world.advance('1s')
  expect(running.values).toEqual(['a', 'b', 'other'])
  running.consumer.resume()
  await world.advance('1s')
  expect(running.values).toEqual(['a', 'b', 'other', 'c', 'd'])
})

it('gives the partitions turns', async () => {
  const { world, consumer, write } = await start({ partitions: 3 })
  for (const partition of [0, 1, 2]) await write(values, partition)
  const reader = consumer({ topics: [TOPIC], maxPollRecords: 2 })
  const turns = []
  while (turns.length < 6) turns.push((await world.settled(reader.poll()))[0].partition)
  expect(turns).toEqual([0, 1, 2, 0, 1, 2])
})

it('keeps the partitions that a new manual assignment repeats', async () => {
  const { consumer, drain, write } = await start({ values, partitions: 2 })
  await write(['other'], 1)
  const reader = consumer({})
  reader.assign([FIRST])
  expect(await drain(reader)).toEqual(values)
  reader.assign([FIRST, { topic: TOPIC, partition: 1 }])
  expect(await drain(reader)).toEqual(['other'])
})

const slowJson = { ...serializers.json(), deserialize: async (bytes) => JSON.parse(String(bytes)) }

it.each([serializers.json(), slowJson])('stops at a record that cannot be decoded', async (value) => {
  const { world, consumer, committed } = await start({ values: ['1', 'secret{', '3'] })
  const reader = consumer({ ...GROUP, topics: [defineTopic(TOPIC, { value })] })
  const poll = async () => (await world.settled(reader.poll()))[0].records.map((record) => record.value)
  expect(await poll()).toEqual([1])
  for (let attempt = 0; attempt < 2; attempt++) {
    const error = await poll().catch((thrown) => thrown)
    expect(error).toMatchObject({
      name: 'DecodeError',
      ...FIRST,
      offset: 1,
      field: 'value',
      retriable: false,
    })
    expect([error.cause.name, String(error.record.value)]).toEqual(['SyntaxError', 'secret{'])
    expect(error.message).not.toContain('secret')
  }
  await world.advance('6s')
  expect(await committed()).toEqual([1])
  reader.seek({ ...FIRST, offset: 2 })
  expect(await poll()).toEqual([3])
})

it('skips an undecodable record only if onDecodeError returns', async () => {
  const { world, member, committed } = await start({ values: ['{', '2', '{', '4'] })
  const onDecodeError = async ({ offset }) => {
    if (offset === 2) throw new Error('the dead letter topic is down')
  }
  const running = member({ serializers: { value: serializers.json() }, onDecodeError })
  await world.advance('10s')
  expect([running.values, running.error.message]).toEqual([['2'], 'the dead letter topic is down'])
  expect(await committed()).toEqual([2])
})

it('ends a poll on its timeout, its signal and close, and refuses a second one', async () => {
  const { world, consumer } = await start()
  const reader = consumer({ topics: [TOPIC] })
  expect(await world.settled(reader.poll({ timeoutMs: 0 }))).toEqual([])
  const stop = new AbortController()
  const aborted = reader.poll({ signal: stop.signal })
  await expect(reader.poll()).rejects.toThrow('already being read')
  stop.abort(new Error('enough'))
  await expect(world.settled(aborted)).rejects.toThrow('enough')
  expect(await world.settled(Promise.all([reader.poll(), reader.close()]))).toEqual([[], undefined])
})

it.each(['classic', 'consumer'])('leaves no timer behind with the %s protocol', async (protocol) => {
  const { world, drain } = await start({ values })
  const base = world.client().world
  const timers = new Set()
  const clock = {
    wallMs: () => base.clock.wallMs(),
    monotonicMs: () => base.clock.monotonicMs(),
    endOfTurn: (callback) => base.clock.endOfTurn(callback),
    schedule(delayMs, callback) {
      const timer = base.clock.schedule(delayMs, () => timers.delete(timer) && callback())
      timers.add(timer)
      return { cancel: () => timers.delete(timer) && timer.cancel() }
    },
  }
  const reader = new Consumer(new Cluster({ ...base, clock }, { bootstrap: ['node-1'] }), {
    ...GROUP,
    protocol,
  })
  expect(await drain(reader)).toEqual(values)
  await world.settled(reader.close())
  // The broker's side of each connection closes within a long poll.
  await world.advance('600ms')
  expect(timers.size).toBe(0)
})

it.each([
  [{ fromBeginning: true }, "use offsetReset: 'earliest'"],
  [{ sessionTimeout: 1 }, 'use sessionTimeoutMs'],
  [{ 'max.poll.interval.ms': 1 }, 'use maxPollIntervalMs'],
  [{ topics: [] }, 'non-empty array'],
  [{ autoCommit: true }, 'needs a groupId'],
  [{ ...GROUP, serverAssignor: 'range' }, "needs protocol: 'consumer'"],
  [{ sessionTimeoutMs: 1_000, heartbeatIntervalMs: 1_000 }, 'less than sessionTimeoutMs'],
])('refuses the options %j', (options, message) => {
  expect(() => new Consumer(null, options)).toThrow(message)
})

it('refuses calls that do not fit the consumer', async () => {
  const { consumer } = await start()
  const [alone, member] = [consumer({}), consumer(GROUP)]
  expect(() => member.assign([FIRST])).toThrow('without the topics option')
  expect(() => member.seek({ ...FIRST, offset: 0 })).toThrow('orders-0 is not assigned')
  expect(() => alone.assign([{ ...FIRST, offset: '5' }])).toThrow('an offset must be')
  await expect(alone.commit()).rejects.toThrow('needs a consumer with a groupId')
  await expect(member.commit([{ ...FIRST, offset: 1n }])).rejects.toThrow('numbers as offsets')
})
