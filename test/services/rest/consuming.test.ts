/** Consumer instances, pages of records and live tails, in virtual time. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { restLimits } from '../../../src/services/rest/limits.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { lowerLimits } from '../limits.ts'
import { clientOf, typed, useProxy } from './support.ts'

const t = useProxy()
const valuesOf = (records) => records.map(({ value }) => value)
let groupCount = 0

async function instance(options = {}, { call, ok } = t, group = `group-${groupCount++}`) {
  const defaults = { format: 'string', 'auto.offset.reset': 'earliest' }
  const { base_uri } = await ok(`POST /consumers/${group}`, { ...defaults, ...options })
  const at = (request) => request.replace(' ', ` ${new URL(base_uri).pathname}`)
  onTestFinished(() => call(at('DELETE ')))
  return {
    group,
    at,
    call: (request, body?) => call(at(request), body),
    ok: (request, body?) => ok(at(request), body),
    poll: async (query = '') => valuesOf(await ok(at(`GET /records${query}`))),
    assign: (topic, ...partitions) =>
      ok(at('POST /assignments'), { partitions: partitions.map((partition) => ({ topic, partition })) }),
    committed: async () => (await t.virtual.run(t.admin.listGroupOffsets(group))).map(({ offset }) => offset),
  }
}

async function withOpenTransaction(topic) {
  const producer = t.virtual.client().producer({ transactionalId: topic })
  const end = Promise.withResolvers()
  const sent = Promise.withResolvers()
  const done = producer.transaction(async (transaction) => {
    sent.resolve(await transaction.send(topic, { value: 'open' }))
    await end.promise
  })
  await t.virtual.run(sent.promise)
  return () => t.virtual.run(Promise.all([end.resolve(), done]))
}

describe('an instance', () => {
  it('is named by name, by id or at random, at the advertised URL', async () => {
    await using own = await t.virtual.start(startRestProxy, {
      'advertised.listeners': 'https://front.example/',
    })
    const { ok } = clientOf(own)
    expect(await ok('POST /consumers/a%20b', { name: 'n/1', id: 'other' })).toEqual({
      instance_id: 'n/1',
      base_uri: 'https://front.example/consumers/a%20b/instances/n%2F1',
    })
    expect((await ok('POST /consumers/g', { name: '', id: 'old' })).instance_id).toBe('old')
    expect((await ok('POST /consumers/g')).instance_id).not.toBe((await ok('POST /consumers/g')).instance_id)
  })

  it('needs a registry for a schema format, of the key too', async () => {
    await using own = await t.virtual.start(startRestProxy)
    const { codeOf } = clientOf(own)
    const topic = await t.topicWith()
    expect([
      await codeOf('POST /consumers/g', { 'key.format': 'avro' }),
      await codeOf('POST /consumers/g', []),
    ]).toEqual([42204, 422])
    expect(await codeOf(`GET /topics/${topic}/events?format=avro&key_format=string`)).toBe(422)
    expect(
      await codeOf(
        `POST /topics/${topic}`,
        { value_schema: '"int"', records: [{ value: 1 }] },
        typed('avro'),
      ),
    ).toBe(422)
  })

  it('starts at the end by default, and at the beginning with the older name smallest', async () => {
    const topic = await t.topicWith(['a'])
    const late = await instance({ 'auto.offset.reset': null })
    const early = await instance({ 'auto.offset.reset': 'SMALLEST', 'fetch.min.bytes': '-1' })
    for (const one of [late, early]) await one.assign(topic, 0)
    expect([await late.poll(), await early.poll()]).toEqual([[], ['a']])
  })

  it('reads only committed records, unless it is told otherwise', async () => {
    const topic = await t.topicWith(['a'])
    const commit = await withOpenTransaction(topic)
    const careful = await instance()
    const eager = await instance({ 'isolation.level': 'read_uncommitted' })
    for (const one of [careful, eager]) await one.assign(topic, 0)
    expect([await careful.poll(), await eager.poll()]).toEqual([['a'], ['a', 'open']])
    await commit()
    expect(await careful.poll('?timeout=5000')).toEqual(['open'])
  })

  it("waits for the request's timeout, or else its own, and at most a minute", async () => {
    const one = await instance({ 'consumer.request.timeout.ms': 700 })
    await one.assign(await t.topicWith(), 0)
    const waits = []
    for (const query of ['', '?timeout=-1', '?timeout=0', '?timeout=300', '?timeout=99000'])
      waits.push(await t.elapsedMs(() => one.poll(query)))
    expect(waits).toEqual([700, 700, 0, 300, 60_000])
  })

  it('waits for its partitions in its first poll only, and for at most 15 s', async () => {
    const one = await instance()
    await one.ok('POST /subscription', { topics: [await t.topicWith()] })
    const delay = t.virtual.cluster.delay('JoinGroup', { ms: 2_000, times: 1 })
    await one.ok('POST /subscription', { topics: [await t.topicWith(['a'])] })
    expect(await one.poll('?timeout=500')).toEqual(['a'])
    delay.end()

    const quiet = await instance()
    await quiet.ok('POST /subscription', { topics: [await t.topicWith()] })
    expect(await t.elapsedMs(() => quiet.poll('?timeout=0'))).toBeLessThan(1_000)

    const stuck = t.virtual.cluster.fail('JoinGroup', { code: 'COORDINATOR_LOAD_IN_PROGRESS' })
    await quiet.ok('POST /subscription', { topics: [await t.topicWith()] })
    expect([
      await t.elapsedMs(() => quiet.poll('?timeout=0')),
      await t.elapsedMs(() => quiet.poll('?timeout=0')),
    ]).toEqual([15_000, 0])
    stuck.end()
  })

  it('has either a subscription or an assignment', async () => {
    const topic = await t.topicWith(['a'])
    const one = await instance()
    const codeOf = async (...request) => (await one.call(...request)).body.error_code
    expect(await codeOf('GET /records')).toBe(40903)
    expect(await codeOf('POST /subscription', { topics: [topic], topic_pattern: '.*' })).toBe(40903)
    for (const body of [{}, { topics: [1] }, { topic_pattern: '(' }, { topic_pattern: 'a'.repeat(1_001) }])
      expect(await codeOf('POST /subscription', body)).toBe(422)

    await one.assign(topic, 0)
    expect(await one.ok('GET /assignments')).toEqual({ partitions: [{ topic, partition: 0 }] })
    expect(await codeOf('POST /subscription', { topics: [topic] })).toBe(40903)
    await one.ok('DELETE /subscription')
    await one.ok('POST /subscription', { topic_pattern: 'a'.repeat(1_000) })
    await one.ok('POST /subscription', { topics: [topic, 'later'] })
    expect(await one.ok('GET /subscription')).toEqual({ topics: [topic, 'later'] })
    await one.poll()
    await one.ok('POST /subscription', { topic_pattern: topic.slice(1) })
    expect([await one.poll(), await one.ok('GET /subscription')]).toEqual([[], { topics: [] }])
  })

  it('seeks to the beginning and to the end', async () => {
    const topic = await t.topicWith(['a', 'b'])
    const one = await instance()
    const partitions = [{ topic, partition: '0' }]
    await one.assign(topic, 0)
    await one.ok('POST /positions/end', { partitions })
    expect(await one.poll()).toEqual([])
    await one.ok('POST /positions/beginning', { partitions })
    expect(await one.poll()).toEqual(['a', 'b'])
  })

  it('delivers next what did not fit, in every partition, and counts keys too', async () => {
    const topic = await t.topicWith(
      [0, 0, 1, 1].map((partition, index) => ({ partition, key: 'k', value: `${index}` })),
      2,
    )
    const one = await instance()
    await one.assign(topic, 0, 1)
    const polls = [
      await one.poll('?max_bytes=2'),
      await one.poll('?max_bytes=5'),
      await one.poll('?max_bytes=0'),
    ]
    expect(polls.map(({ length }) => length)).toEqual([1, 2, 1])
    expect(polls.flat().sort()).toEqual(['0', '1', '2', '3'])

    lowerLimits(restLimits, { responseBytesMax: 4 })
    await one.ok('POST /positions/beginning', {
      partitions: [0, 1].map((partition) => ({ topic, partition })),
    })
    expect(await one.poll('?max_bytes=1000')).toHaveLength(2)
  })

  it('commits what it has returned when it is deleted, unless automatic commits are off', async () => {
    const topic = await t.topicWith(['a', 'b'])
    const committed = []
    for (const configs of [
      { 'auto.commit.enable': true },
      { 'auto.commit.enable': 'FALSE' },
      { 'enable.auto.commit': 'false' },
      { 'enable.auto.commit': false, 'auto.commit.enable': true },
    ]) {
      const one = await instance(configs)
      await one.ok('POST /subscription', { topics: [topic] })
      await one.poll('?max_bytes=1')
      await one.ok('DELETE ')
      committed.push(await one.committed())
      expect(
        (await t.virtual.run(t.admin.listGroups())).find(({ groupId }) => groupId === one.group)?.state,
      ).not.toBe('Stable')
    }
    expect(committed).toEqual([[1], [], [], []])
  })

  it('commits an offset with its metadata without having partitions', async () => {
    const topic = await t.topicWith(['a'])
    const one = await instance()
    expect(
      await one.ok('POST /offsets', { offsets: [{ topic, partition: 0, offset: 0, metadata: 'm' }] }),
    ).toEqual([])
    await one.assign(topic, 0)
    expect(await one.ok('GET /offsets')).toEqual({
      offsets: [{ topic, partition: 0, offset: 1, metadata: 'm' }],
    })

    const getWith = async (body) =>
      (await t.virtual.fetch(t.proxy.url + one.at(' /offsets').trim(), { body })).status
    lowerLimits(restLimits, { bodyBytesMax: 2 })
    expect([await getWith('{}'), await getWith('{ }')]).toEqual([200, 413])
  })

  it('loses no record when a client leaves during a poll, and runs its requests one at a time', async () => {
    const topic = await t.topicWith()
    const one = await instance()
    await one.assign(topic, 0)
    const leave = new AbortController()
    const left = t.virtual
      .fetch(t.proxy.url + one.at(' /records?timeout=50000').trim(), { signal: leave.signal })
      .catch(() => 'left')
    await t.virtual.pass(100)
    const queued = t.elapsedMs(() => one.ok('GET /assignments'))
    await t.virtual.pass(1_000)
    leave.abort()
    expect([await left, await queued]).toEqual(['left', 1_000])

    await t.send(topic, ['a'])
    expect(await one.poll()).toEqual(['a'])
  })

  it('returns the records again that it was decoding when the client left or the registry was down', async () => {
    const topic = await t.topicWith()
    await t.ok(`POST /topics/${topic}`, { value_schema: '"long"', records: [{ value: 7 }] }, typed('avro'))
    await using own = await t.virtual.start(startRestProxy, { 'schema.registry.url': t.registry.url })
    const one = await instance(
      { format: 'avro' },
      {
        ...clientOf(own),
        call: (request, body) => (request.startsWith('DELETE') ? null : own.call(request, body)),
      },
    )
    await one.assign(topic, 0)

    own.cutOff(t.registry.host)
    expect((await one.call('GET /records')).body.error_code).toBe(40801)
    expect((await own.call(`GET /topics/${topic}/partitions/0/records?format=avro`)).body.error_code).toBe(
      40801,
    )
    const leave = new AbortController()
    const left = t.virtual
      .fetch(own.url + one.at(' /records').trim(), { signal: leave.signal })
      .catch(() => 'left')
    await t.virtual.pass(500)
    leave.abort()
    await t.virtual.pass(500)
    t.virtual.heal()
    expect([await left, await one.poll()]).toEqual(['left', [7]])
  })

  it('ends after its idle timeout, but not during a poll, and frees its place', async () => {
    await using own = await t.virtual.start(startRestProxy, {
      'consumer.instance.timeout.ms': 20_000,
      'consumer.instances.max': 1,
    })
    const { call, ok } = clientOf(own)
    const path = '/consumers/idle/instances/i'
    await ok('POST /consumers/idle', { name: 'i' })
    await ok(`POST ${path}/assignments`, { partitions: [{ topic: await t.topicWith(), partition: 0 }] })
    await ok(`GET ${path}/records?timeout=45000`)
    await t.virtual.pass(19_000)
    expect((await call('POST /consumers/idle', {})).status).toBe(429)

    await t.virtual.pass(11_000)
    expect((await call(`GET ${path}/assignments`)).body.error_code).toBe(40403)
    await ok('POST /consumers/idle', {})
  })

  it('does not commit the records of its last poll when it expires', async () => {
    await using own = await t.virtual.start(startRestProxy, { 'consumer.instance.timeout.ms': 5_000 })
    const { ok } = clientOf(own)
    const path = '/consumers/expired/instances/i'
    const topic = await t.topicWith(['a'])
    await ok('POST /consumers/expired', { name: 'i', format: 'string', 'auto.offset.reset': 'earliest' })
    await ok(`POST ${path}/subscription`, { topics: [topic] })
    expect(valuesOf(await ok(`GET ${path}/records`))).toEqual(['a'])
    await t.virtual.pass(11_000)

    const next = await instance({}, t, 'expired')
    await next.ok('POST /subscription', { topics: [topic] })
    expect(await next.poll()).toEqual(['a'])
  })

  describe('whose client is silent', () => {
    const inEach = (value) => [0, 1, 2, 3].map((partition) => ({ partition, value }))

    async function subscribed(topic, group?) {
      const one = await instance({}, t, group)
      await one.ok('POST /subscription', { topics: [topic] })
      return one
    }

    async function take(one, count) {
      const values = []
      while (values.length < count) values.push(...(await one.poll()))
      return values.sort()
    }

    it.each([
      ['with records in hand', false, 4],
      ['after an empty poll', true, 0],
    ])('leaves its partitions to a new member, %s', async (_, hasFinished, repeatedCount) => {
      const topic = await t.topicWith(inEach('first'), 4)
      const gone = await subscribed(topic)
      expect(await gone.poll()).toHaveLength(4)
      if (hasFinished) expect(await gone.poll()).toEqual([])

      const next = await subscribed(topic, gone.group)
      await t.send(topic, inEach('second'))
      const elapsedMs = await t.elapsedMs(async () =>
        expect(await take(next, repeatedCount + 4)).toEqual([
          ...Array(repeatedCount).fill('first'),
          ...Array(4).fill('second'),
        ]),
      )
      expect(elapsedMs).toBeLessThan(30_000)

      expect(await next.poll()).toEqual([])
      await gone.ok('POST /offsets')
      expect(await gone.poll()).toEqual([])
      expect((await gone.ok('GET /assignments')).partitions).toHaveLength(2)
    })

    it('loses no record if it has started at the end, and has not committed yet', async () => {
      const topic = await t.topicWith(['old'])
      const options = { 'auto.offset.reset': 'latest', 'auto.commit.enable': false }
      const slow = await instance(options)
      await slow.ok('POST /subscription', { topics: [topic] })
      expect(await slow.poll()).toEqual([])
      await t.send(topic, [{ value: 'a' }])
      expect(await slow.poll()).toEqual(['a'])
      await t.send(topic, [{ value: 'b' }])

      const next = await instance(options, t, slow.group)
      await next.ok('POST /subscription', { topics: [topic] })
      expect([...(await next.poll('?timeout=10000')), ...(await next.poll('?timeout=10000'))]).toEqual([
        'a',
        'b',
      ])
    })

    it('stays in a group that does not rebalance', async () => {
      const slow = await subscribed(await t.topicWith(['a']))
      expect(await slow.poll()).toEqual(['a'])
      await t.virtual.pass(60_000)
      await slow.ok('POST /offsets')
      expect(await slow.committed()).toEqual([1])
    })

    it('may take twice its longest pause during a rebalance', async () => {
      const topic = await t.topicWith(['a'])
      const slow = await subscribed(topic)
      await t.virtual.pass(30_000)
      expect(await slow.poll()).toEqual(['a'])

      const other = await subscribed(topic, slow.group)
      const elapsedMs = await t.elapsedMs(async () => {
        for (let count = 0; count < 3; count++) expect(await other.poll('?timeout=10000')).toEqual([])
      })
      expect(elapsedMs).toBe(45_000)
      await slow.ok('POST /offsets')
      expect(await slow.committed()).toEqual([1])
    })
  })

  it('ends its poll, commits and leaves its group when the proxy stops', async () => {
    const own = await t.virtual.start(startRestProxy)
    const path = '/consumers/stopping/instances/i'
    await own.call('POST /consumers/stopping', { name: 'i', 'auto.offset.reset': 'earliest' })
    await own.call(`POST ${path}/subscription`, { topics: [await t.topicWith(['a'])] })
    await own.call(`GET ${path}/records`)
    const polls = [
      own.call(`GET ${path}/records?timeout=50000`),
      own.call(`GET ${path}/records?timeout=50000`),
    ]
    await t.virtual.pass(100)

    expect(await t.elapsedMs(own.close)).toBeLessThan(1_000)
    expect((await Promise.all(polls)).map(({ body }) => body.error_code)).toEqual([50003, 50003])
    expect(await t.virtual.run(t.admin.describeGroups(['stopping']))).toMatchObject([{ state: 'Empty' }])
    expect(await t.virtual.run(t.admin.listGroupOffsets('stopping'))).toMatchObject([{ offset: 1 }])
  })
})

describe('a page of records', () => {
  const page = async (topic, query) =>
    valuesOf(await t.ok(`GET /topics/${topic}/partitions/0/records?format=string&${query}`)).join('')

  it.each([
    ['', 'bcd'],
    ['offset=earliest&count=2', 'bc'],
    ['offset=0', 'bcd'],
    ['offset=2', 'cd'],
    ['offset=-1', 'd'],
    ['offset=-9', 'bcd'],
    ['offset=9', ''],
    ['offset=latest', ''],
    ['timestamp=1735689000002&offset=3', 'cd'],
    ['timestamp=1735689000009', ''],
  ])('with "%s" has "%s", of a log that starts at offset 1', async (query, expected) => {
    const topic = await t.topicWith(
      [...'abcd'].map((value, index) => ({ value, timestampMs: 1_735_689_000_000 + index })),
    )
    await t.virtual.run(t.admin.deleteRecords([{ topic, partition: 0, offset: 1 }]))
    expect(await page(topic, query)).toBe(expected)
  })

  it('ends before an open transaction, and passes its marker without waiting for records', async () => {
    const topic = await t.topicWith(['a'])
    const commit = await withOpenTransaction(topic)
    expect(await page(topic, '')).toBe('a')
    await commit()
    await t.virtual.pass(100)
    expect(await page(topic, '')).toBe('aopen')
  })

  it('ends at the size limit, and fails if the records do not arrive', async () => {
    const topic = await t.topicWith([...'abc'])
    const { text } = await t.call(`GET /topics/${topic}/partitions/0/records?format=string&count=1`)
    lowerLimits(restLimits, { responseBytesMax: 2 * (text.length - 2) })
    expect(await page(topic, '')).toBe('ab')

    const delay = t.virtual.cluster.delay('Fetch', { ms: 20_000, topic })
    expect((await t.call(`GET /topics/${topic}/partitions/0/records`)).body).toEqual({
      error_code: 50003,
      message: `Reading ${topic}-0 timed out.`,
    })
    delay.end()
    for (const query of ['count=0', 'count=5001', 'offset=soon'])
      expect(await t.codeOf(`GET /topics/${topic}/partitions/0/records?${query}`)).toBe(422)
  })

  it('has each record on one line, in the format of Accept, with a schema id from a header too', async () => {
    const topic = await t.topicWith([
      { value: '{\n"a": 1.10\r\n}' },
      { value: '[1, 2]' },
      { value: null },
      { value: Buffer.of(0xff) },
    ])
    const { text, body } = await t.call(`GET /topics/${topic}/partitions/0/records`, undefined, {
      accept: typed('json')['content-type'],
    })
    expect(text).toMatch(/"value":\{"a":1.10\},.*"value":\[1, 2\],/)
    expect(body.slice(2)).toMatchObject([
      { key: null, value: null },
      { value: '/w==', error: expect.any(String) },
    ])

    const { guid } = (await t.registry.call('POST /subjects/any/versions', { schema: '"int"' })).body
    const headers = [
      { key: '__value_schema_id', value: Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex') },
      { key: 'z', value: 'z' },
    ]
    const framed = await t.topicWith([{ value: Buffer.of(14), headers }])
    expect(valuesOf(await t.ok(`GET /topics/${framed}/partitions/0/records?format=avro`))).toEqual([7])
  })
})

describe('a live tail', () => {
  const eventsOf = ({ text }) => [...text.matchAll(/^data: (.*)/gm)].map(([, json]) => JSON.parse(json).value)

  it('follows one partition or all, and resumes each partition that the last id names', async () => {
    const topic = await t.topicWith([{ value: 'a' }, { value: 'b' }, { value: 'c', partition: 1 }], 2)
    using one = await t.open(`GET /topics/${topic}/events?format=string&partition=1&offset=earliest`)
    using resumed = await t.open(`GET /topics/${topic}/events?format=string`, { 'last-event-id': '0:1' })
    await t.send(topic, ['d'])
    await t.virtual.pass(1_000)

    expect(one.headers).toMatchObject({ 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
    expect([eventsOf(one), eventsOf(resumed)]).toEqual([['c'], ['b', 'd']])
    expect(resumed.text).toMatch(/id: 0:3,1:1\n\n$/)
    expect(await t.codeOf(`GET /topics/${topic}/events?partition=2`)).toBe(40402)
  })

  it('repeats its id while it is quiet, and ends with an error event', async () => {
    const topic = await t.topicWith()
    using tail = await t.open(`GET /topics/${topic}/events`)
    await t.virtual.pass(16_000)
    expect(tail.text).toBe('id: 0:0\n\n'.repeat(2))

    const fault = t.virtual.cluster.fail('Fetch', { code: 'TOPIC_AUTHORIZATION_FAILED', topic })
    await t.virtual.until(() => tail.hasEnded)
    fault.end()
    expect(tail.text).toMatch(/event: error\ndata: \{"error_code":40301,/)
  })

  it('reads no faster than its client', async () => {
    const topic = await t.topicWith()
    using tail = await t.open(`GET /topics/${topic}/events?format=string`)
    tail.body.pause()
    for (let count = 0; count < 12; count++) await t.send(topic, ['x'.repeat(400_000)])
    await t.virtual.pass(1_000)

    const fetches = t.virtual.cluster.delay('Fetch', { ms: 1, topic })
    await t.virtual.pass(2_000)
    expect(fetches.count).toBe(0)
    fetches.end()
    tail.body.resume()
    await t.virtual.until(() => tail.text.endsWith('id: 0:12\n\n'))
  })

  it('counts against the limit of readers until its client leaves, and then stops fetching', async () => {
    const topic = await t.topicWith()
    lowerLimits(restLimits, { readersMax: 1 })
    const proxy = await t.virtual.start(startRestProxy)
    const pageStatus = async () => (await proxy.call(`GET /topics/${topic}/partitions/0/records`)).status
    await t.virtual.pass(100)
    {
      using _tail = await t.open(`GET /topics/${topic}/events`, {}, proxy.url)
      expect(await pageStatus()).toBe(429)
    }
    await t.virtual.pass(500)

    const fetches = t.virtual.cluster.delay('Fetch', { ms: 1, topic })
    await t.virtual.pass(2_000)
    expect([fetches.count, await pageStatus()]).toEqual([0, 200])
  })
})
