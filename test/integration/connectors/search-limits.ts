/** The Elasticsearch sink at the limits of a real server, which the fake does not have. */
import { expect, it, onTestFinished } from 'vitest'
import { logicalTypeOf, testSink } from '../../../src/services/connect/api/index.ts'
import { elasticsearchSink } from '../../../src/services/connect/connectors/elasticsearch/connector.ts'
import { EXTREMES, rowsOf, toData } from '../../services/connect/extremes.ts'
import { struct } from '../../services/connect/values.ts'

/** Takes `_source` back to the notation of `EXTREMES`. */
function fromSource(schema, json) {
  const logical = logicalTypeOf(schema)
  if (json === null) return null
  if (logical?.unit !== undefined && json.includes('-', 1)) {
    const [, seconds, fraction = ''] = /^([^.]*)(?:\.(\d+)Z)?$/.exec(json)
    const ms = BigInt(Date.parse(logical.kind === 'date' ? seconds : `${seconds}Z`))
    const unit = { days: 86_400_000_000_000n, micros: 1_000n, nanos: 1n }[logical.unit]
    return String((ms * 1_000_000n + BigInt(fraction.padEnd(9, '0'))) / unit)
  }
  if (schema.type === 'bytes' && logical === null) return Buffer.from(json, 'base64').toString('hex')
  if (schema.type === 'array') return json.map((item) => fromSource(schema.items, item))
  if (schema.type === 'map') return Array.isArray(json) ? json.map(Object.values) : Object.entries(json)
  if (schema.type !== 'struct') return json
  return Object.fromEntries(schema.fields.map(({ name, schema: own }) => [name, fromSource(own, json[name])]))
}

export function searchLimitCases(server) {
  const sink = (configs, options) =>
    testSink(elasticsearchSink, { 'connection.url': server().url, ...configs }, options)

  it('stores the extremes of every type exactly, or reports them', async () => {
    await using writer = await sink({}, { toleratesErrors: true })
    const cases = Object.entries(EXTREMES).map(([name, type]) => ({ name, ...rowsOf(type) }))
    const valueSchema = struct(
      Object.fromEntries(cases.map(({ name, schema }) => [name, { ...schema, optional: true }])),
    )
    const records = cases.flatMap(({ name, schema, rows }) =>
      rows.map((row, index) => ({
        topic: 'extremes',
        key: `${name}.${index}`,
        valueSchema,
        value: { [name]: toData(schema, row) },
      })),
    )
    await writer.put(records)

    const refused = new Set(writer.errors.map(({ record }) => record.key))
    for (const { key, value } of records.filter((record) => !refused.has(record.key))) {
      const { name, schema } = cases.find((one) => one.name in value)
      const text = await server().call(`GET /extremes/_source/${key}`)
      // Numbers are read as their text, so that none is rounded.
      const source = JSON.parse(text, (_, item, { source }) => (typeof item === 'number' ? source : item))
      expect({ [name]: toData(schema, fromSource(schema, source[name])) }, key).toEqual(value)
    }

    // JSON has no NaN, and the server takes no empty field name or year beyond its range.
    expect([...refused].join(' ')).toBe(
      'infinite32.0 infinite32.1 infinite32.2 infinite32.3 infinite64.0 infinite64.1 infinite64.2 infinite64.3 ' +
        'date.3 date.4 millis.3 micros.3 micros.4 mapOfEmptyKey.0 mapOfEmptyKey.1',
    )
    expect(writer.halts).toEqual([])
  })

  it('skips no record while the cluster may not have more shards', async () => {
    await server().call('PUT /roomy', {})
    const limit = (count) =>
      server().call('PUT /_cluster/settings', { persistent: { 'cluster.max_shards_per_node': count } })
    await limit(1)
    onTestFinished(() => limit(null))

    await using writer = await sink({ 'behavior.on.malformed.documents': 'warn' }, { toleratesErrors: true })
    await writer.put(['crowded', 'roomy'].map((topic) => ({ topic, key: 'k', value: { n: 1 } })))
    expect(writer.halts).toMatchObject([{ error: { message: expect.stringContaining('shards open') } }])
    expect([await writer.commit(), writer.errors]).toMatchObject([[{ offset: 0 }, { offset: 1 }], []])
  })
}
