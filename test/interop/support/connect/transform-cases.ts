/** The records that both Java and Sluice pass through a converter, a chain of transforms, and another converter. */

const field = (name, type, more = {}) => ({ field: name, type, optional: false, ...more })
const logical = (name) => ({ name: `org.apache.kafka.connect.data.${name}`, version: 1 })
const schema = {
  type: 'struct',
  name: 'Order',
  fields: [
    field('id', 'int64'),
    field('n', 'int32'),
    field('ratio', 'double'),
    field('text', 'string'),
    field('note', 'string', { optional: true, default: 'none' }),
    field('at', 'int64', logical('Timestamp')),
    field('day', 'string'),
    field('price', 'bytes', { ...logical('Decimal'), parameters: { scale: '2' } }),
    field('inner', 'struct', { optional: true, fields: [field('ok', 'boolean')] }),
  ],
}
const payload =
  '{"id":9007199254740993,"n":300,"ratio":2.5,"text":"12","note":null,"at":1700000000123,"day":"2024-02-29 13:04:05+01:00","price":"BNI=","inner":{"ok":true}}'
const INPUTS = {
  struct: `{"schema":${JSON.stringify(schema)},"payload":${payload}}`,
  map: `{"schema":null,"payload":${payload}}`,
  string: '{"schema":{"type":"string"},"payload":"17"}',
  tombstone: '{"schema":null,"payload":null}',
}
const time = (name, target, more = {}) => [
  'TimestampConverter$Value',
  { field: name, 'target.type': target, ...more },
]
const STAGES = [
  [
    'InsertField$Value',
    { 'topic.field': 't', 'partition.field': 'p!', 'offset.field': 'o', 'timestamp.field': 'ts' },
  ],
  ['InsertField$Value', { 'static.field': 's', 'static.value': 'x' }],
  ['InsertField$Value', { 'static.field': 'id', 'static.value': 'x' }],
  ['ReplaceField$Value', { exclude: 'n', renames: 'id:key' }],
  ['ReplaceField$Value', { include: 'id,note' }],
  ['MaskField$Value', { fields: 'id,ratio,text,at,price' }],
  ['MaskField$Value', { fields: 'n,text', replacement: '7' }],
  ['MaskField$Value', { fields: 'inner' }],
  ['HoistField$Value', { field: 'all' }],
  ['ExtractField$Value', { field: 'id' }],
  ['ExtractField$Value', { field: 'absent' }],
  ['ExtractField$Value', { field: 'inner.ok', 'field.syntax.version': 'V2' }],
  ['ValueToKey', { fields: 'id,note' }],
  ['Flatten$Value', { delimiter: '_' }],
  ['SetSchemaMetadata$Value', { 'schema.name': 'New', 'schema.version': '2' }],
  ['Cast$Value', { spec: 'id:string,n:int8,ratio:int32,text:float64,at:int64' }],
  ['Cast$Value', { spec: 'id:int32,n:boolean,ratio:string,text:int16,price:string' }],
  ['Cast$Value', { spec: 'int32' }],
  ['Cast$Value', { spec: 'day:int32' }],
  time('at', 'string', { format: "EEE, d MMM yy hh:mm:ss.SSS a 'at' Z" }),
  time('at', 'Date'),
  time('at', 'Time'),
  time('at', 'unix', { 'unix.precision': 'seconds' }),
  time('id', 'Timestamp', { 'unix.precision': 'microseconds' }),
  time('day', 'Timestamp', { format: 'yyyy-MM-dd HH:mm:ssXXX' }),
  time('text', 'unix', { format: 'yyyy-MM-dd' }),
  ['RegexRouter', { regex: '(\\w+)\\.(.*)', replacement: '$2_$1' }],
  ['RegexRouter', { regex: 'orders', replacement: 'x' }],
  ['TimestampRouter', {}],
  ['Filter', {}],
  ['InsertHeader', { header: 'h', 'value.literal': 'v' }],
  ['HeaderFrom$Value', { fields: 'id,text', headers: 'a,b', operation: 'move' }],
  ['HeaderFrom$Value', { fields: 'ratio,inner', headers: 'a,b', operation: 'copy' }],
]
const CHAINS = [
  [],
  ...STAGES.map((stage) => [stage]),
  [
    ['ValueToKey', { fields: 'id' }],
    ['ExtractField$Key', { field: 'id' }],
    ['Cast$Key', { spec: 'string' }],
  ],
  [
    ['HoistField$Value', { field: 'a' }],
    ['Flatten$Value', {}],
  ],
  [
    ['InsertHeader', { header: 'h', 'value.literal': 'v' }],
    ['DropHeaders', { headers: 'h' }],
  ],
]

const JSON_CONVERTER = ['JsonConverter', {}]
const typed = (type, json, more = {}) => `{"schema":${JSON.stringify({ type, ...more })},"payload":${json}}`
const plain = (json) => `{"schema":null,"payload":${json}}`
const struct = (fields, json, more = {}) => typed('struct', json, { fields, ...more })
const decimal = { ...logical('Decimal'), parameters: { scale: '2' } }
const optional = { optional: true }

/** `inputs` is a list, or an object that names them. */
const group = (chain, inputs, { reader = JSON_CONVERTER, writer = JSON_CONVERTER } = {}) => ({
  reader,
  chain,
  writer,
  inputs,
})

const INTEGERS = [
  typed('int32', 0),
  typed('int32', -129),
  typed('int64', '9223372036854775807'),
  typed('boolean', true),
  typed('double', -2.9),
  ...['0.4', '2147483648.5', '-2147483649.5', '9.223372036854775807E18', '-1e30'].map((json) =>
    typed('double', json),
  ),
  ...['"-128"', '"128"', '"+7"', '"1.5"', '"TRUE"', '""'].map((json) => typed('string', json)),
  typed('int32', 19782, logical('Date')),
  typed('int32', null, optional),
  typed('array', '[1]', { items: { type: 'int32' } }),
  typed('bytes', '"AQ=="'),
  plain(7),
  plain('"7"'),
  plain('{"a":1}'),
]
const FLOATS = [
  '0',
  '-0.0',
  '0.001',
  '0.00099',
  '9999999',
  '1e7',
  '0.1',
  '16777217',
  '1.17549435E-38',
  '3.4028235e38',
]
const DEFAULTS = struct(
  [
    field('a', 'int32', { ...optional, default: 5 }),
    field('b', 'string', optional),
    field('p', 'bytes', decimal),
  ],
  '{"a":null,"b":null,"p":"+y4="}',
)
const KEEPS_NULLS = ['JsonConverter', { 'replace.null.with.default': 'false' }]
const KINDS = [
  field('flag', 'boolean'),
  field('list', 'array', { items: { type: 'int8' } }),
  field('map', 'map', { keys: { type: 'string' }, values: { type: 'int8' } }),
  field('blob', 'bytes'),
  field('small', 'int8'),
  field('real', 'float'),
  field('none', 'string', optional),
]
const KINDS_JSON = '{"flag":true,"list":[1],"map":{"a":1},"blob":"AQ==","small":1,"real":1.5,"none":null}'
const NESTED = struct(
  [
    field('a', 'struct', { ...optional, fields: [field('b.c', 'struct', { fields: [field('d', 'int8')] })] }),
    field('e', 'struct', { fields: [field('f', 'int8', { ...optional, default: 3 }), field('g', 'int8')] }),
  ],
  '{"a":null,"e":{"f":null,"g":1}}',
)

const TRANSFORMS = [
  ...CHAINS.map((chain) => group(chain, INPUTS)),
  ...['int8', 'int32', 'int64', 'float32', 'boolean', 'string'].map((spec) =>
    group([['Cast$Value', { spec }]], INTEGERS),
  ),
  ...['float32', 'float64'].map((spec) =>
    group(
      [['Cast$Value', { spec }]],
      ['" 1e3 "', '".5"', '"NaN"', '"-Infinity"', '"1,5"', '"0x1"'].flatMap((json) => [
        typed('string', json),
        plain(json),
      ]),
    ),
  ),
  ...['', 'int32,int64', 'a:int32,int64', 'a:b:int32', 'a:date', ' a : INT8 '].map((spec) =>
    group([['Cast$Value', { spec }]], [plain('{"a":1}')]),
  ),
  ...[
    ['Cast$Value', { spec: 'a:string,b:int8,p:int32' }],
    ['Cast$Value', { spec: 'p:float64' }],
    ['MaskField$Value', { fields: 'a,b,p' }],
    ['ExtractField$Value', { field: 'a' }],
    ['ReplaceField$Value', { blacklist: 'b,p' }],
    ['InsertField$Value', { 'topic.field': 't?' }],
    ['HeaderFrom$Value', { fields: 'a', headers: 'h', operation: 'copy' }],
  ].flatMap(([name, config]) =>
    [config, { ...config, 'replace.null.with.default': 'false' }].map((own) =>
      group([[name, own]], { defaults: DEFAULTS }, { reader: KEEPS_NULLS, writer: KEEPS_NULLS }),
    ),
  ),
  ...[
    { fields: 'flag,list,map,small,real,none' },
    { fields: 'blob' },
    { fields: 'small,real,none', replacement: '9' },
    { fields: 'small', replacement: '300' },
    { fields: 'flag', replacement: '9' },
    { fields: '' },
  ].map((config) =>
    group([['MaskField$Value', config]], {
      kinds: struct(KINDS, KINDS_JSON),
      'plain kinds': plain(KINDS_JSON),
    }),
  ),
  group([['Flatten$Value', {}]], {
    nested: NESTED,
    'optional struct': struct([field('a', 'int8')], '{"a":1}', optional),
    'null struct': struct([field('a', 'int8')], null, optional),
    kinds: struct(KINDS, KINDS_JSON),
    'plain kinds': plain(KINDS_JSON),
  }),
  ...['a.`b.c`.d', 'e.f', 'e.g.h', 'e.absent'].map((name) =>
    group([['ExtractField$Value', { field: name, 'field.syntax.version': 'V2' }]], {
      nested: NESTED,
      'plain nested': plain('{"a":{"b.c":{"d":4}},"e":{"g":1}}'),
    }),
  ),
  group([['ExtractField$Value', { field: 'a.b' }]], [plain('{"a.b":1,"a":{"b":2}}')]),
  ...[{ 'schema.version': '3' }, { 'schema.name': 'N' }, {}].map((config) =>
    group(
      [['SetSchemaMetadata$Value', config]],
      [typed('int8', 1, { name: 'Old', version: 1 }), typed('int8', null, optional)],
    ),
  ),
  ...[
    ['InsertField$Value', { 'static.field': 's' }],
    ['ReplaceField$Value', { renames: 'a' }],
    ['ReplaceField$Value', { whitelist: 'a,b', exclude: 'b' }],
    ['ValueToKey', { fields: '' }],
    ['ValueToKey', { fields: 'absent' }],
    ['DropHeaders', { headers: '' }],
    ['HeaderFrom$Value', { fields: 'a,b', headers: 'h', operation: 'copy' }],
    ['RegexRouter', { regex: '(', replacement: 'x' }],
    ['RegexRouter', { regex: '(?<db>\\w+)\\.(x)?.*', replacement: `\${db}$2\\$1` }],
    ['RegexRouter', { regex: '.*?', replacement: 'x' }],
    [
      'TimestampRouter',
      { 'topic.format': `\${timestamp}.\${topic}.\${topic}`, 'timestamp.format': "yy'W'MMdd-HH" },
    ],
    time('a', 'string'),
  ].map((stage) => group([stage], [plain('{"a":1,"b":2}')])),
  group(
    [
      ['ValueToKey', { fields: 'a,b' }],
      ['HeaderFrom$Key', { fields: 'a', headers: 'h', operation: 'move' }],
      ['InsertHeader', { header: 'i', 'value.literal': 'v' }],
      ['DropHeaders', { headers: 'i' }],
    ],
    [plain('{"a":1,"b":2}')],
  ),
]

const INSTANTS = [
  typed('int64', -1500),
  typed('int64', 1709211845123, logical('Timestamp')),
  typed('int32', 19782, logical('Date')),
  typed('int32', 3723004, logical('Time')),
  typed('int32', 5),
  typed('int64', null, optional),
  typed('int64', null, { ...optional, default: 86400001 }),
  typed('string', '"2024"'),
  plain(1709211845123),
  plain(1.5),
]
const DATES = {
  yyyyMMddHHmmss: ['20240229130405', '2024022913', '20241301000000'],
  'd MMMM yyyy h:mm a': [
    '1 march 2024 12:05 AM',
    '1 March 2024 12:05 PM',
    '1 Mar 2024 1:05 pm',
    '1 Mxy 2024 1:05 PM',
  ],
  "yyyy-MM-dd'T'HH:mm:ss.SSSZ": ['1969-12-31T23:59:59.999-0130', '2024-02-30T00:00:00.5+0000 and more'],
  'EEE dd.MM.yy': ['Mon 01.01.24', 'Fri 31.12.99'],
}
const TIMES = [
  ...['Date', 'Time', 'Timestamp'].map((target) => group([time('', target)], INSTANTS)),
  ...['seconds', 'microseconds', 'nanoseconds'].map((unit) =>
    group([time('', 'unix', { 'unix.precision': unit })], INSTANTS.slice(0, 3)),
  ),
  ...['EEEE d MMMM yyyy h:m:s.S a z', "yy-M-dd'T'HH''hh XXX"].map((format) =>
    group(
      [time('', 'string', { format })],
      [0, 43200000, 1709211845003].map((ms) => typed('int64', ms)),
    ),
  ),
  ...Object.entries(DATES).map(([format, texts]) =>
    group(
      [time('', 'unix', { format })],
      texts.map((text) => plain(`"${text}"`)),
    ),
  ),
]

const PREDICATES = [
  ...['shop\\..*', 'shop'].map((pattern) => group([['TopicNameMatches', { pattern }]], [plain(1)])),
  ...['h', 'H'].map((name) =>
    group(
      [
        ['InsertHeader', { header: 'h', 'value.literal': 'v' }],
        ['HasHeaderKey', { name }],
      ],
      [plain(1)],
    ),
  ),
  group([['RecordIsTombstone', {}]], [plain(0), plain(null)]),
]

const mapOf = (keys, json) =>
  typed('map', json, { keys: { type: keys }, values: { type: 'double', ...optional } })
const VALUES = [
  ...FLOATS.flatMap((json) => [typed('float', json), typed('double', json)]),
  typed('boolean', false),
  typed('int16', -32768),
  typed('int32', 2147483647),
  typed('int64', '-9223372036854775808'),
  typed('string', '"é€\\n"'),
  typed('string', null, optional),
  typed('bytes', '"+y4="', decimal),
  typed('array', '[1,null]', { items: { type: 'float', ...optional } }),
  mapOf('string', '{"a":1}'),
  mapOf('int8', '[[1,null]]'),
  struct(
    [field('a', 'double'), field('b', 'string', optional), field('c', 'struct', { fields: [] })],
    '{"a":1,"c":{},"d":2}',
  ),
  plain('{"a":[1,"b",null,true,0.5]}'),
]
const MALFORMED = [
  ...[127, -128, 128, -129, '"1"', '1.0', '1.5', null].map((json) => typed('int8', json)),
  ...['9223372036854775808', '1e3', true].map((json) => typed('int64', json)),
  ...['"NaN"', '"-Infinity"', '"1"', '9007199254740993'].map((json) => typed('double', json)),
  typed('string', 1),
  typed('boolean', '"true"'),
  typed('bytes', '"#"'),
  typed('bytes', 1),
  ...['12.34', '12', '"BNI="'].map((json) => typed('bytes', json, decimal)),
  typed('bytes', '"AQ=="', logical('Decimal')),
  typed('int8', null, { default: 4 }),
  typed('int8', 1, { doc: 'd', version: 2, parameters: { p: 'q' } }),
  typed('array', '{}', { items: { type: 'int8' } }),
  typed('array', '[]'),
  ...['[[1]]', '[1]', '1'].map((json) => mapOf('int8', json)),
  struct([field('a', 'int8')], '{}'),
  struct([field('a', 'int8')], '[]'),
  struct([{ type: 'int8' }], '{}'),
  typed('struct', '{}'),
  typed('float64', 1),
  '{"schema":1,"payload":1}',
  '{"payload":1}',
  '{"schema":null,"payload":1,"more":2}',
  '[1]',
  '{"schema"',
  '',
  null,
]
const NUMBERS = {
  Boolean: 'boolean',
  Short: 'int16',
  Integer: 'int32',
  Long: 'int64',
  Float: 'float',
  Double: 'double',
}
const BYTES = [
  ...['00', '02', 'fffe', 'bfc00000', 'c004000000000000', ''].map((hex) => Buffer.from(hex, 'hex')),
  null,
]
const PLAIN_JSON = ['JsonConverter', { 'schemas.enable': 'false' }]
const LATIN1 = ['StringConverter', { 'converter.encoding': 'ISO-8859-1' }]

const CONVERTERS = [
  ...[PLAIN_JSON, ['StringConverter', {}]].map((writer) => group([], VALUES, { writer })),
  group([], VALUES.slice(FLOATS.length * 2)),
  group([], MALFORMED),
  group([], ['{"a":[1,-2.5,"\\u0041"]}', 'null', '9223372036854775807', ' true ', '{a:1}'], {
    reader: PLAIN_JSON,
  }),
  group([], ['7', '"7"'], { reader: ['JsonConverter', { 'schema.content': '{"type":"int8"}' }] }),
  group([], [typed('bytes', '"+y4="', decimal), typed('bytes', '"AQ=="')], {
    writer: ['JsonConverter', { 'decimal.format': 'NUMERIC' }],
  }),
  group([], { defaults: DEFAULTS }, { reader: KEEPS_NULLS }),
  group([], { defaults: DEFAULTS }, { writer: KEEPS_NULLS }),
  group([], [typed('string', '"é€🙂"')], { writer: LATIN1 }),
  ...[LATIN1, ['StringConverter', {}], ['ByteArrayConverter', {}]].map((reader) =>
    group([], ['é', '', null], { reader }),
  ),
  group([], [typed('bytes', '"AP8="'), typed('string', '"a"'), plain(null)], {
    writer: ['ByteArrayConverter', {}],
  }),
  ...Object.entries(NUMBERS).flatMap(([name, type]) => [
    group([], BYTES, { reader: [`${name}Converter`, {}] }),
    group(
      [],
      [
        typed(type, type === 'boolean' ? true : -2),
        typed(type, null, optional),
        typed('int8', 1),
        plain('"1"'),
      ],
      { writer: [`${name}Converter`, {}] },
    ),
  ]),
]

export const GROUPS = [...TRANSFORMS, ...TIMES, ...PREDICATES, ...CONVERTERS]
