/** The transforms that are not Kafka's own, and whom the errors of all transforms and converters blame. */
import { describe, expect, it } from 'vitest'
import { blameOf } from '../../../src/common/failures.ts'
import { Decimal, parseConfig, schemas, Timestamp } from '../../../src/services/connect/api/index.ts'
import { parseExactJson } from '../../../src/services/connect/converters/exact-json.ts'
import { Plugins } from '../../../src/services/connect/plugins/plugins.ts'
import { EXTREMES, toData } from './extremes.ts'
import { recordingLog, TestClock } from './test-clock.ts'
import { struct } from './values.ts'

async function create(name, properties = {}, { clock = new TestClock(), log = recordingLog() } = {}) {
  const plugin = await new Plugins().load('transformation', name)
  const transform = plugin.create(parseConfig(plugin.config, properties), { clock, log })
  return (record) => transform({ topic: 't', value: null, ...record })
}

describe("Confluent's Filter", () => {
  const filter = (condition, more = {}) =>
    create('io.confluent.connect.transforms.Filter$Value', {
      'filter.condition': `$[?(${condition})]`,
      'filter.type': 'include',
      ...more,
    })
  const value = parseExactJson(
    '{"n":5,"s":"5","t":"abc","b":true,"f":false,"z":null,"l":[1,"x"],"o":{"k":1.50}}',
  )

  // As JsonPath 2.9 evaluates them.
  it.each([
    ...[
      "@.n == '5'; @.s == 5; @.n == '5.0'; @.t != 5; @.t < 'b'; @.b == true; @.f; @.z; !@.q; @.z == null; @.q != null",
      "@.n =~ /5/; @.t =~ /ABC/i; @.b =~ /true/; @.l =~ /x/; @.n in [5,6]; @.s in [5]; @.n in ['5']; @.o.k == 1.5",
      "@['o']['k'] >= 1.5; @.l[1] == 'x'; @.l[-1] == 'x'; @.l != 1; $.n == 5; @.n == 5 || @.n == 1 && @.n == 2",
    ].flatMap((line) => line.split('; ').map((condition) => [condition, true])),
    ...[
      "@.s == 5.0; @.n != '5'; @.t == 5; @.s < 6; @.n < '6'; @.b == 'true'; @.b < 1; !@.z; @.q; @.q == null; @.z != null",
      "@.t =~ /b/; @.n nin [5]; @.l == 1; !(@.n == 5); @.o == 'x'",
    ].flatMap((line) => line.split('; ').map((condition) => [condition, false])),
  ])('takes %s as %s', async (condition, matches) => {
    expect((await filter(condition))({ value }) !== null).toBe(matches)
    expect((await filter(condition, { 'filter.type': 'exclude' }))({ value }) !== null).toBe(!matches)
  })

  it.each([
    [schemas.float32(), Math.fround(0.1), '== 0.1'],
    [schemas.int64(), 2n ** 63n - 1n, '> 9223372036854775806'],
    [schemas.decimal(2), Decimal.from('9.90'), '<= 9.9'],
    [schemas.timestamp(), new Timestamp(5_000_000n), '== 5'],
    [
      schemas.map(schemas.string(), schemas.array(schemas.date())),
      new Map([["it's", [new Timestamp(0n)]]]),
      "['it\\'s'][0] == 0",
    ],
  ])('compares a typed field exactly: $2', async (schema, a, test) => {
    expect((await filter(`@.a${test}`))({ valueSchema: struct({ a: schema }), value: { a } })).not.toBeNull()
  })

  it.each([null, {}, { a: null }])('lets missing.or.null.behavior decide about %j', async (missing) => {
    const apply = async (behavior) =>
      (await filter('!(@.a > 1)', { 'missing.or.null.behavior': behavior }))({ value: missing })
    await expect(apply('fail')).rejects.toMatchObject({
      name: 'DataError',
      message: expect.stringContaining('has no @.a'),
    })
    expect([await apply('include'), await apply('exclude')]).toEqual([expect.anything(), null])
  })

  it.each([
    '@.a.length() > 1',
    '@..a',
    '@.a[*]',
    '@.a == @.b',
    '@.a size 1',
    "@.a === '5'",
    "@.a == '\\n'",
    '@.a =~ /(/',
    '@.a)].b[?(@',
  ])('refuses %s', (condition) => expect(filter(condition)).rejects.toThrow(/^filter.condition: /))
})

const headers = [
  { key: 'h', value: 'first' },
  { key: 'h', value: 'last' },
]
const NOW = Timestamp.from('2025-01-01T00:00:00Z')

it.each([
  ['NullFilter', {}, {}, null],
  ['NullFilter', {}, { value: '' }, { value: '' }],
  ['TombstoneHandler', { behavior: 'ignore' }, {}, null],
  ['TombstoneHandler', { behavior: 'fail' }, {}, 'is a tombstone'],
  ['TombstoneHandler', { behavior: 'fail' }, { value: 0 }, { value: 0 }],
  ['Drop$Key', {}, { key: 1, keySchema: schemas.int8(), value: 2 }, { key: null, keySchema: null, value: 2 }],
  [
    'Drop$Value',
    { 'schema.behavior': 'retain' },
    { value: 1, valueSchema: schemas.int8() },
    { value: null, valueSchema: schemas.int8() },
  ],
  [
    'Drop$Value',
    { 'schema.behavior': 'force_optional' },
    { valueSchema: schemas.int8() },
    { valueSchema: { optional: true } },
  ],
  ['Drop$Value', { 'schema.behavior': 'validate' }, { valueSchema: schemas.int8() }, 'is not optional'],
  ['ExtractTopic$Key', {}, { key: 'k' }, { topic: 'k' }],
  ['ExtractTopic$Value', { field: 'a.b' }, { value: { 'a.b': 'x' } }, { topic: 'x' }],
  [
    'ExtractTopic$Value',
    { field: '$["a"].b', 'field.format': 'JSON_PATH' },
    { value: { a: { b: 'x' } } },
    { topic: 'x' },
  ],
  ['ExtractTopic$Value', { field: 'a', 'skip.missing.or.null': 'true' }, {}, { topic: 't' }],
  ['ExtractTopic$Value', { field: 'a' }, { value: {} }, 'is missing or null'],
  ['ExtractTopic$Value', { field: 'a', 'skip.missing.or.null': 'true' }, { value: { a: 1 } }, 'not a string'],
  ['ExtractTopic$Header', { field: 'h' }, { headers }, { topic: 'last' }],
  ['ExtractTimestamp$Value', { 'field.name': 'a' }, { value: { a: 5n } }, { timestampMs: 5 }],
  [
    'ExtractTimestamp$Value',
    { 'field.name': 'a' },
    { value: { a: new Timestamp(5_000_001n) } },
    { timestampMs: 5 },
  ],
  ['ExtractTimestamp$Value', { 'field.name': 'a' }, { value: { a: -1 } }, 'must be a timestamp'],
  [
    'TimestampNowField$Value',
    { fields: 'a,b,d' },
    {
      valueSchema: struct({ a: schemas.int8(), b: schemas.timestamp(), c: schemas.int8() }),
      value: { a: 1, b: null, c: 1 },
    },
    {
      valueSchema: struct({
        b: schemas.timestamp(),
        c: schemas.int8(),
        a: schemas.timestamp(),
        d: schemas.timestamp(),
      }),
      value: { a: NOW, b: NOW, c: 1, d: NOW },
    },
  ],
  ['TimestampRouter', { 'timestamp.format': 'YYYYMM' }, { timestampMs: 0 }, { topic: 't-197001' }],
  [
    'TimestampConverter$Value',
    { 'target.type': 'unix', format: 'EEE MMM dd HH:mm:ss zzz yyyy' },
    { value: 'Thu Jan 01 01:00:05 BST 1970' },
    { value: 5_000n },
  ],
  [
    'TimestampConverter$Value',
    { 'target.type': 'unix', format: 'HH z' },
    { value: '01 IST' },
    'does not match',
  ],
])('%s with %j: case %#', async (name, properties, record, expected) => {
  const transform = await create(name, properties)
  if (typeof expected === 'string') expect(() => transform(record)).toThrow(expected)
  else expect([transform(record)]).toMatchObject([expected])
})

// As Guava converts them.
it.each([
  ['LOWER_HYPHEN', 'my-TOPIC_v2.aB--x my_TOPIC_v2.aB__x myTopic_v2.abX MyTopic_v2.abX MY_TOPIC_V2.AB__X'],
  [
    'LOWER_UNDERSCORE',
    'my-TOPIC-v2.aB--x my-TOPIC_v2.aB--x my-topicV2.ab--x My-topicV2.ab--x MY-TOPIC_V2.AB--X',
  ],
  [
    'LOWER_CAMEL',
    'my--t-o-p-i-c_v2.a-b--x my-_t_o_p_i_c_v2.a_b--x my-TOPIC_v2.aB--x My-TOPIC_v2.aB--x MY-_T_O_P_I_C_V2.A_B--X',
  ],
  [
    'UPPER_UNDERSCORE',
    'my-topic-v2.ab--x my-topic_v2.ab--x my-topicV2.ab--x My-topicV2.ab--x my-TOPIC_v2.aB--x',
  ],
])('ChangeTopicCase converts from %s', async (from, expected) => {
  const topics = []
  for (const to of ['LOWER_HYPHEN', 'LOWER_UNDERSCORE', 'LOWER_CAMEL', 'UPPER_CAMEL', 'UPPER_UNDERSCORE'])
    topics.push((await create('ChangeTopicCase', { from, to }))({ topic: 'my-TOPIC_v2.aB--x' }).topic)
  expect(topics.join(' ')).toBe(expected)
})

it('TombstoneHandler warns of the first tombstone, and of every tenfold count', async () => {
  const log = recordingLog()
  const transform = await create('TombstoneHandler', {}, { log })
  for (let count = 0; count < 99; count++) expect(transform({})).toBeNull()
  expect(log.lines.map((line) => line.split(' ').at(-1))).toEqual(['1', '10'])
})

it("TimestampConverter takes the century from the worker's clock, and refuses to parse a week's year", async () => {
  const clock = Object.assign(new TestClock(), { epochMs: Date.parse('2150-01-01') })
  const convert = await create('TimestampConverter$Value', { 'target.type': 'Date', format: 'yy' }, { clock })
  expect(String(convert({ value: '60' }).value)).toMatch(/^2160-/)
  await expect(create('TimestampConverter$Value', { 'target.type': 'Date', format: 'YYYY' })).rejects.toThrow(
    'use yyyy',
  )
})

describe('errors', () => {
  const SECRET = '987654'
  const operands = [
    ...Object.values(EXTREMES).flatMap(([schema, values]) =>
      values.slice(0, 6).map((json) => [schema, toData(schema, json)]),
    ),
    [schemas.string(), `${SECRET}x`],
    [schemas.int8(), Number(SECRET)],
    [schemas.decimal(1), Decimal.from(`${SECRET}.125`)],
    [schemas.int64(), Decimal.from(`${SECRET}.5`)],
    [schemas.string(), null],
  ].flatMap(([schema, value]) => [
    [schema, value],
    [null, value],
    [struct({ a: schema }), { a: value }],
    [null, { a: value }],
  ])

  /** The errors that blame something else, or quote the record. */
  function strayErrors(inputs, apply) {
    return inputs.flatMap((input) => {
      try {
        apply(input)
        return []
      } catch (error) {
        return blameOf(error) === 'record' && !error.message.includes(SECRET)
          ? []
          : [String(error).slice(0, 200)]
      }
    })
  }

  it.each([
    ...['int8', 'int64', 'float32', 'boolean', 'string'].flatMap((type) => [
      ['Cast$Value', { spec: type }],
      ['Cast$Value', { spec: `a:${type}` }],
    ]),
    ...['string', 'unix', 'Date', 'Time'].map((type) => [
      'TimestampConverter$Value',
      { 'target.type': type, format: 'yyyy z', field: 'a' },
    ]),
    ['MaskField$Value', { fields: 'a' }],
    ['MaskField$Value', { fields: 'a', replacement: 'x' }],
    ['Flatten$Value', {}],
    ['ExtractField$Value', { field: 'a.b', 'field.syntax.version': 'V2' }],
    ['InsertField$Value', { 'topic.field': 'a' }],
    ['ReplaceField$Value', { renames: 'a:b' }],
    ['ValueToKey', { fields: 'b' }],
    ['HeaderFrom$Value', { fields: 'a', headers: 'a', operation: 'move' }],
    [
      'Filter$Value',
      { 'filter.condition': '$[?(@.a > 1 || @.a =~ /x/ || @.a == 1)]', 'filter.type': 'include' },
    ],
    ['ExtractTopic$Value', { field: 'a' }],
    ['ExtractTimestamp$Value', { 'field.name': 'a' }],
    ['TimestampNowField$Value', { fields: 'a' }],
  ])('of %s with %j blame the record, and do not quote it', async (name, properties) => {
    const transform = await create(name, properties)
    expect(
      new Set(strayErrors(operands, ([valueSchema, value]) => transform({ valueSchema, value }))),
    ).toEqual(new Set())
  })

  const open = async (name, properties = {}, isKey = false) => {
    const plugin = await new Plugins().load('converter', name)
    return plugin.create(parseConfig(plugin.config, properties), { isKey, properties })
  }

  it.each([
    'Json',
    'String',
    'ByteArray',
    'SimpleHeader',
    'Boolean',
    'Short',
    'Integer',
    'Long',
    'Float',
    'Double',
  ])('of the %s converter blame the record, and do not quote it', async (name) => {
    const converter = await open(name)
    const envelopes = ['int8', 'int64', 'bytes', 'double', 'map', 'struct'].flatMap((type) =>
      ['', 'Decimal', 'Timestamp', 'Date'].flatMap((logical) =>
        [`${SECRET}.5`, `"${SECRET}!"`, `${SECRET}e99999`, `[${SECRET}]`, `${SECRET} x`].map(
          (payload) =>
            `{"schema":{"type":"${type}","name":"org.apache.kafka.connect.data.${logical}","parameters":{"scale":"0"}},"payload":${payload}}`,
        ),
      ),
    )
    const errors = [
      ...strayErrors(operands, ([schema, value]) => converter.serialize('t', schema, value)),
      ...strayErrors(envelopes, (text) => converter.deserialize('t', Buffer.from(text))),
    ]
    expect(new Set(errors)).toEqual(new Set())
  })

  it.each([
    ['InsertField$Value', { 'offset.field': 'o' }],
    ['RegexRouter', { regex: '(.*)', replacement: '$2' }],
  ])('of %s with %j, which every record would get, blame the config', async (name, properties) => {
    const transform = await create(name, properties)
    expect(() => transform({ value: {} })).toThrow(expect.objectContaining({ name: 'ConfigError' }))
  })

  it.each([
    [true, 'order-1', 'Not valid JSON. If the keys are plain text, set key.converter=StringConverter'],
    [false, 'a line', 'Not valid JSON. If the values are plain text, set value.converter=StringConverter'],
    [true, '17', 'For plain JSON, set key.converter.schemas.enable=false'],
    [false, '\0\0\0\0\x01\x02', 'set value.converter to AvroConverter'],
    [true, '\0\0\0\x01', 'set key.converter to ByteArrayConverter'],
    [false, '{"a":', /^Not valid JSON( at position \d+)?$/],
  ])('of the JSON converter advise another one: key %s, %j', async (isKey, text, message) => {
    const converter = await open('Json', {}, isKey)
    expect(() => converter.deserialize('t', Buffer.from(text))).toThrow(message)
  })
})
