/** Producing in batches (v2) and in streams (v3), in virtual time. */
import { once } from 'node:events'
import { request as httpRequest } from 'node:http'
import { describe, expect, it, onTestFinished } from 'vitest'
import { restLimits } from '../../../src/services/rest/limits.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { splitObjects } from '../../../src/services/rest/v3/json-stream.ts'
import { lowerLimits } from '../limits.ts'
import { clientOf, typed, useProxy } from './support.ts'

const t = useProxy()
const stored = (topic, format = 'binary', partition = 0) =>
  t.ok(`GET /topics/${topic}/partitions/${partition}/records?format=${format}`)

describe('a batch', () => {
  it.each([
    ['binary', 'YQ', 'YQ=='],
    ['binary', 'YWI=', 'YWI='],
    ['binary', '', ''],
    ['binary', 'YWJjZ', 400],
    ['binary', 'Y=', 400],
    ['binary', 1234, 400],
    ['string', 'é', 'w6k='],
    ['string', 'YQ==', 'WVE9PQ=='],
    ['string', '\ud800', 400],
    ['string', 1, 400],
    ['json', false, 'ZmFsc2U='],
    ['json', null, null],
  ])('in format %s stores %j as %j', async (format, value, expected) => {
    const topic = await t.topicWith()
    const { status } = await t.call(`POST /topics/${topic}`, { records: [{ value }] }, typed(format))
    expect(status === 200 ? (await stored(topic))[0].value : status).toBe(expected)
  })

  it("is binary under v2's plain media type, and ignores a schema there", async () => {
    const topic = await t.topicWith()
    const body = { value_schema_id: 99, records: [{ value: 'YQ==' }] }
    const { headers } = await t.call(`POST /topics/${topic}`, body, {
      'content-type': 'application/vnd.kafka.v2+json',
    })
    expect([(await stored(topic))[0].value, headers.get('content-type')]).toEqual([
      'YQ==',
      expect.stringContaining('vnd.kafka.v2'),
    ])
    expect(await t.codeOf(`POST /topics/${topic}`, body)).toBe(415)
  })

  it("goes to the path's partition, whatever its records say", async () => {
    const topic = await t.topicWith([], 2)
    const body = {
      records: [
        { value: 1, partition: 0 },
        { value: 2, partition: -1 },
      ],
    }
    const { offsets } = await t.ok(`POST /topics/${topic}/partitions/1`, body, typed('json'))
    expect(offsets).toMatchObject([
      { partition: 1, offset: 0 },
      { partition: 1, offset: 1 },
    ])
    expect(await t.codeOf(`POST /topics/${topic}/partitions/2`, body, typed('json'))).toBe(40402)
  })

  it('registers no schema of keys if a value is invalid, and frames no null', async () => {
    const topic = await t.topicWith()
    const body = (value) => ({
      key_schema: '"string"',
      value_schema: '"int"',
      records: [
        { key: 'k', value },
        { key: null, value: 1 },
      ],
    })
    expect((await t.call(`POST /topics/${topic}`, body('x'), typed('avro'))).body.message).toContain(
      'records[0].value does not match',
    )
    expect((await t.registry.call(`GET /subjects?subjectPrefix=${topic}-`)).body).toEqual([])

    const { key_schema_id: id } = await t.ok(`POST /topics/${topic}`, body(null), typed('avro'))
    expect(await stored(topic, 'avro')).toMatchObject([
      { key: 'k', value: null },
      { key: null, value: 1 },
    ])
    expect((await t.registry.call(`GET /subjects/${topic}-key/versions/1`)).body.id).toBe(id)
    expect(
      await t.codeOf(
        `POST /topics/${topic}`,
        { value_schema_id: id, records: [{ value: 'x' }] },
        typed('protobuf'),
      ),
    ).toBe(42205)
  })

  it('reports a failure of some records beside the offsets of the others, and a refusal of all as its status', async () => {
    await using own = await t.virtual.start(startRestProxy, { 'producer.delivery.timeout.ms': 1_000 })
    const { call } = clientOf(own)
    const topic = await t.topicWith([], 2)
    const failing = async (code, times, partitions) => {
      const fault = t.virtual.cluster.fail('Produce', { code, topic, ...times })
      const { body } = await call(
        `POST /topics/${topic}`,
        { records: partitions.map((partition) => ({ value: 1, partition })) },
        typed('json'),
      )
      fault.end()
      return body.offsets?.map(({ error_code }) => error_code) ?? body.error_code
    }

    expect(await failing('TOPIC_AUTHORIZATION_FAILED', {}, [0, 1])).toBe(40301)
    expect(await failing('INVALID_RECORD', {}, [0, 1])).toEqual([50002, 50002])
    expect(await failing('NOT_ENOUGH_REPLICAS', {}, [0])).toEqual([50003])
    const small = await t.topicWith([], 2, { 'max.message.bytes': '200' })
    const records = [
      { value: 'x'.repeat(300), partition: 0 },
      { value: 1, partition: 1 },
    ]
    expect((await call(`POST /topics/${small}`, { records }, typed('json'))).body.offsets).toEqual([
      { partition: null, offset: null, error_code: 50002, error: expect.any(String) },
      { partition: 1, offset: 0, error_code: null, error: null },
    ])
  })

  it('is acknowledged as producer.acks says', async () => {
    const topic = await t.topicWith()
    const offsetWith = async (acks) => {
      await using own = await t.virtual.start(startRestProxy, { 'producer.acks': acks })
      return (await own.call(`POST /topics/${topic}`, { records: [{ value: 1 }] }, typed('json'))).body
        .offsets[0].offset
    }
    expect([await offsetWith('all'), await offsetWith(1), await offsetWith(0)]).toEqual([0, 1, -1])
  })
})

describe('a stream', () => {
  async function produce(topic, ...records) {
    const body = records.map((record) => JSON.stringify(record)).join('')
    const { text } = await t.virtual
      .fetch(t.proxy.url + t.v3(` /topics/${topic}/records`).trim(), {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body,
      })
      .then(async (response) => ({ text: await response.text() }))
    return text
      .split('\r\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line))
  }

  function startStream(topic) {
    const request = httpRequest(t.proxy.url + t.v3(` /topics/${topic}/records`).trim(), {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      createConnection: () => t.virtual.socket(t.proxy.url),
    })
    // Ending the test destroys it.
    onTestFinished(() => void request.on('error', () => {}).destroy())
    return request
  }
  const endOf = async (topic) => (await t.ok(`GET /topics/${topic}/partitions/0/offsets`)).end_offset

  it('reports where each record is and what it holds', async () => {
    const topic = await t.topicWith([], 2)
    const record = {
      partition_id: 1,
      timestamp: 5,
      headers: [{ name: 'h' }],
      key: { type: 'json' },
      value: { type: 'string', data: 'ab', schema_id: 0 },
    }
    expect((await t.call(t.v3(`POST /topics/${topic}/records`), record)).body).toEqual({
      error_code: 200,
      cluster_id: t.clusterId,
      topic_name: topic,
      partition_id: 1,
      offset: 0,
      timestamp: '1970-01-01T00:00:00.005Z',
      value: { type: 'STRING', size: 2 },
    })
    expect(await stored(topic, 'string', 1)).toMatchObject([
      { key: null, value: 'ab', headers: [{ name: 'h', value: null }] },
    ])
  })

  it('takes a time with a zone from 1970 on', async () => {
    const times = [
      '1970-01-01T00:00Z',
      '2020-01-01T01:00:00.5+01:00',
      '1969-12-31T23:59:59Z',
      '2020-01-01T00:00:00',
      '2020-13-01T00:00Z',
      -1,
    ]
    const results = await produce(await t.topicWith(), ...times.map((timestamp) => ({ timestamp })))
    expect(results.map(({ timestamp, error_code }) => timestamp ?? error_code)).toEqual([
      '1970-01-01T00:00:00.000Z',
      '2020-01-01T00:00:00.500Z',
      400,
      400,
      400,
      400,
    ])
  })

  it('selects a schema by id, then by text, then by version, and else the latest of the subject', async () => {
    const topic = await t.topicWith()
    const register = async (subject, schema) =>
      (await t.registry.call(`POST /subjects/${subject}/versions`, { schema })).body.id
    const first = await register(`${topic}-value`, '"int"')
    const latest = await register(`${topic}-value`, '"long"')
    const other = await register('other', '"double"')
    const values = [
      {},
      { schema_version: 1, subject_name_strategy: 'topic_name' },
      { schema_id: other, schema: '"int"', type: 'AVRO' },
      { schema: '"int"', type: 'AVRO', schema_version: 2 },
      { subject: 'other', subject_name_strategy: 'RECORD_NAME' },
      { subject_name_strategy: 'RECORD_NAME' },
      { schema: '"int"' },
      { subject: 'absent' },
    ]
    const results = await produce(topic, ...values.map((value) => ({ value: { ...value, data: 1 } })))
    expect(results.map(({ value, error_code }) => value?.schema_id ?? error_code)).toEqual([
      latest,
      first,
      other,
      first,
      other,
      400,
      400,
      400,
    ])

    const [{ key }] = await produce(topic, { key: { type: 'JSONSCHEMA', schema: '{}', data: 1 } })
    expect(key).toMatchObject({ type: 'JSONSCHEMA', subject: `${topic}-key`, size: 6 })
  })

  it('reads no further while too many records wait for their acknowledgement', async () => {
    const topic = await t.topicWith()
    lowerLimits(restLimits, { streamedRecordsInFlightMax: 2 })
    const delay = t.virtual.cluster.delay('Produce', { ms: 1_000, topic })
    const results = await produce(topic, {}, {}, {}, {}, {})
    delay.end()
    expect(results.map(({ offset }) => offset)).toEqual([0, 1, 2, 3, 4])
    const seconds = results.map(({ timestamp }) =>
      Math.round((Date.parse(timestamp) - Date.parse(results[0].timestamp)) / 1_000),
    )
    expect(seconds).toEqual([0, 0, 1, 1, 2])
  })

  it('reads no further while its client does not read the results, and stops when that leaves', async () => {
    const topic = await t.topicWith()
    lowerLimits(restLimits, { streamedResultBytesMax: 20_000, streamedRecordsInFlightMax: 100 })
    const request = startStream(topic)
    request.end('{}'.repeat(5_000))
    await t.virtual.run(once(request, 'response'))
    await t.virtual.pass(2_000)
    const stalledAt = await endOf(topic)
    expect(stalledAt).toBeLessThan(5_000)

    request.on('error', () => {}).destroy()
    await t.virtual.pass(2_000)
    expect([await endOf(topic), t.proxy.logs.filter((line) => line.startsWith('error'))]).toEqual([
      stalledAt,
      [],
    ])
  })

  it('discards the rest after what is no record, so that a client that sends everything first gets the result', async () => {
    const request = startStream(await t.topicWith())
    request.end(`{}x${' '.repeat(2_000_000)}`)
    const [, [response]] = await t.virtual.run(
      Promise.all([once(request, 'finish'), once(request, 'response')]),
    )
    const text = (await t.virtual.run(response.toArray())).join('')
    expect(text.match(/"error_code":\d+/g)).toEqual(['"error_code":200', '"error_code":400'])
  })
})

describe('splitting a stream', () => {
  const split = async (chunks, bytesMax = 100) =>
    (
      await Array.fromAsync(
        splitObjects(
          chunks.map((chunk) => Buffer.from(chunk)),
          bytesMax,
        ),
      )
    ).map(String)

  it('finds the same objects wherever the chunks end', async () => {
    const objects = ['{"a":{"b":"}\\"{"}}', '{"c":"\\\\"}', '{}']
    const text = ` ${objects[0]}\r\n\t${objects[1]}${objects[2]} `
    for (let at = 0; at <= text.length; at++)
      expect(await split([text.slice(0, at), text.slice(at)])).toEqual(objects)
    expect(await split([...text])).toEqual(objects)
  })

  it('limits each object, also before it ends, and not the space between them', async () => {
    for (const chunks of [['  {"a":1}   {"a":1}'], ['   {"a"', ':1}', ' '.repeat(9), '{"a":1}']])
      expect(await split(chunks, 7)).toHaveLength(2)
    for (const chunks of [['{"a":12}'], ['{"a"', ':12}'], ['{"a":123']])
      await expect(split(chunks, 7)).rejects.toMatchObject({ status: 413 })
    await expect(split(['{"a":12'], 7)).rejects.toThrow('ends inside a record')
    await expect(split(['"a"'])).rejects.toThrow('sequence of JSON objects')
  })
})
