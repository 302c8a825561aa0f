/** The change events that both Debezium's transforms and Sluice's receive. */

const field = (name, type, more = {}) => ({ field: name, type, optional: true, ...more })
const required = { optional: false }
const SOURCE = [
  field('connector', 'string', required),
  field('ts_ms', 'int64', required),
  field('snapshot', 'string', { name: 'io.debezium.data.Enum', default: 'false' }),
  field('table', 'string', required),
  field('lsn', 'int64'),
]
const KEY = JSON.stringify({
  schema: { type: 'struct', name: 'shop.orders.Key', fields: [field('id', 'int32', required)] },
  payload: { id: 1 },
})

function eventsOf(columns) {
  const row = { name: 'shop.orders.Value', fields: [field('id', 'int32', required), ...columns] }
  const fields = [
    field('before', 'struct', row),
    field('after', 'struct', row),
    field('source', 'struct', { ...required, name: 'Source', fields: SOURCE }),
    field('transaction', 'struct', { fields: [field('id', 'string', required)] }),
    field('op', 'string', required),
    field('ts_ms', 'int64'),
  ]
  const schema = { type: 'struct', name: 'shop.orders.Envelope', version: 2, fields }
  const source = { connector: 'postgresql', ts_ms: 5, snapshot: null, table: 'orders', lsn: null }
  return (op, before, after, transaction = null) =>
    JSON.stringify({ schema, payload: { before, after, source, transaction, op, ts_ms: 6 } })
}

const OTHERS = {
  tombstone: null,
  heartbeat: JSON.stringify({
    schema: { type: 'struct', name: 'Heartbeat', fields: [field('ts_ms', 'int64')] },
    payload: { ts_ms: 1 },
  }),
  schemaless: '{"schema":null,"payload":{"op":"c","after":{"id":1}}}',
}

const change = eventsOf([field('city', 'string'), field('note', 'string', { default: 'none' })])
const order = { id: 1, city: 'oslo', note: null }
const CHANGES = {
  create: change('c', null, order, { id: '7:8' }),
  update: change('u', null, { ...order, note: 'x' }),
  delete: change('d', order, null),
  truncate: change('t', null, null),
  ...OTHERS,
}

const TIME_TYPES = {
  ZonedTimestamp: 'string',
  ZonedTime: 'string',
  Timestamp: 'int64',
  MicroTimestamp: 'int64',
  NanoTimestamp: 'int64',
  Date: 'int32',
  MicroTime: 'int64',
}
const timed = eventsOf([
  ...Object.entries(TIME_TYPES).map(([name, type]) =>
    field(name, type, { name: `io.debezium.time.${name}` }),
  ),
  field('connect', 'int64', { name: 'org.apache.kafka.connect.data.Timestamp' }),
])
const timesAt = (ZonedTimestamp: string, ZonedTime = null) => {
  const ms = Date.parse(ZonedTimestamp)
  return {
    id: 1,
    ZonedTimestamp,
    ZonedTime,
    Timestamp: ms,
    MicroTimestamp: ms * 1000 + 7,
    NanoTimestamp: 9,
    Date: 1,
    MicroTime: 2,
    connect: ms,
  }
}
const SEASONS = {
  seasons: timed('u', timesAt('2024-01-15T23:30:00.120000Z'), timesAt('2024-07-15T10:00:00Z')),
  'change of offset': timed(
    'u',
    timesAt('2024-03-31T01:30:00.000000Z'),
    timesAt('2024-10-27T02:30:00.000001+00:00'),
  ),
  nulls: timed('d', { id: 1 }, null),
  ...OTHERS,
}
const TIMES = {
  update: timed(
    'u',
    timesAt('1969-12-31T23:59:59.5Z', '23:00:00.250Z'),
    timesAt('2024-07-15T10:00:00-03:00', '01:00:00+02:00'),
  ),
}
const TIME_RULES = [
  'source:orders',
  'source:other',
  'topic:other:Timestamp',
  'source:orders:Timestamp,source:orders:after.ZonedTime',
  'orders:connect',
]

const outbox = eventsOf([
  ...['aggregatetype', 'aggregateid', 'type'].map((name) => field(name, 'string', required)),
  field('payload', 'string', { name: 'io.debezium.data.Json' }),
  field('n', 'int32'),
  field('at', 'int64', { name: 'io.debezium.time.MicroTimestamp' }),
  field('ms', 'int64', { name: 'io.debezium.time.Timestamp' }),
])
const message = {
  id: 1,
  aggregatetype: 'Order',
  aggregateid: 'k',
  type: 'Paid',
  payload: '{"a":1}',
  n: 2,
  at: 9999,
  ms: 8,
}
const withPayload = (payload) => outbox('c', null, { ...message, payload })
const INSERTS = { create: outbox('c', null, message), null: withPayload(null), blank: withPayload(' ') }
const MESSAGES = {
  ...INSERTS,
  read: outbox('r', null, message),
  update: outbox('u', null, message),
  delete: outbox('d', message, null),
  truncate: outbox('t', null, null),
  ...OTHERS,
}
const PAYLOADS = Object.fromEntries(
  [
    '{"s":"x","b":true,"i":1,"l":9007199254740993,"d":1.5,"n":null,"o":{"p":{"q":1}},"e":{}}',
    '{"a":[1,2],"b":[],"d":[["x"]],"e":[null,"x"]}',
    '{"a":[null]}',
    '{"a":[{"x":1},{"y":"z"},{"x":null}]}',
    '{"a":[{"x":1},{"x":2}]}',
    '{"whole":10.0,"price":9.90}',
    '{"a":[1,3000000000]}',
    '{"a":[1,2.5]}',
    '{"a":[1,"x"]}',
    '{"huge":123456789012345678901234567890}',
    '{"fine":0.12345678901234567890123}',
    '[{"x":1}]',
    '[]',
    'text',
    '{broken',
  ].map((payload) => [payload, withPayload(payload)]),
)

const JSON_CONVERTER = ['JsonConverter', { 'replace.null.with.default': 'false' }]
const groupsOf = (name, inputs, configs) =>
  configs.map((config) => ({
    reader: JSON_CONVERTER,
    chain: [[`io.debezium.transforms.${name}`, config]],
    writer: JSON_CONVERTER,
    key: KEY,
    inputs,
  }))
const mode = (name) => ({ 'delete.tombstone.handling.mode': name })
const placement = (list) => ({ 'table.fields.additional.placement': list })
const EXPAND = { 'table.expand.json.payload': 'true' }
const MERGE = { 'topic.regex': '(.*)\\.orders', 'topic.replacement': '1-$1.all' }

export const DEBEZIUM_GROUPS = [
  ...groupsOf('ExtractNewRecordState', CHANGES, [
    {},
    ...['drop', 'tombstone', 'delete-to-tombstone', 'rewrite', 'rewrite-with-tombstone'].map((name) => ({
      ...mode(name),
      'add.headers': 'op,table',
    })),
    {
      ...mode('rewrite'),
      'add.fields': 'op,table:from,lsn,source.ts_ms,ts_ms,id,snapshot',
      'add.fields.prefix': '_',
    },
    { 'add.headers': 'source.ts_ms:at,lsn,id', 'add.headers.prefix': '', 'route.by.field': 'city' },
    { 'add.fields': 'op' },
    { ...mode('rewrite'), 'replace.null.with.default': 'false', 'add.fields': 'snapshot' },
  ]),
  ...groupsOf('ExtractNewRecordState', { create: CHANGES.create }, [
    { 'add.fields': 'absent,op', 'add.headers': 'absent' },
    { 'route.by.field': 'absent' },
  ]),
  ...groupsOf('outbox.EventRouter', MESSAGES, [{}, { 'table.op.invalid.behavior': 'fatal' }]),
  ...groupsOf('outbox.EventRouter', INSERTS, [
    { 'route.tombstone.on.empty.payload': 'true', 'table.field.event.timestamp': 'at' },
    { ...placement('type:header:kind,n:partition'), 'table.field.event.timestamp': 'ms' },
    { ...placement('type:envelope:kind,n:envelope'), 'table.field.event.schema.version': 'n' },
    { ...placement('type:envelope'), ...EXPAND },
    { ...placement('absent:header'), 'table.field.additional.missing': 'ignore' },
    {
      'route.by.field': 'type',
      'route.topic.regex': 'P(.*)',
      'route.topic.replacement': 'x.$1',
      'table.field.event.key': 'n',
    },
    { 'route.topic.regex': 'other', 'table.field.event.id': 'type' },
  ]),
  ...groupsOf('outbox.EventRouter', PAYLOADS, [
    EXPAND,
    { ...EXPAND, 'table.json.payload.null.behavior': 'optional_bytes' },
  ]),
  ...groupsOf('TimezoneConverter', SEASONS, [
    { 'converted.timezone': 'Europe/Paris' },
    { 'converted.timezone': 'UTC' },
  ]),
  ...groupsOf('TimezoneConverter', TIMES, [
    { 'converted.timezone': '-08:00' },
    ...TIME_RULES.flatMap((rules) =>
      ['include.list', 'exclude.list'].map((list) => ({ 'converted.timezone': '+05:30', [list]: rules })),
    ),
  ]),
  ...groupsOf('ByLogicalTableRouter', { delete: CHANGES.delete, ...OTHERS }, [
    MERGE,
    { ...MERGE, 'key.enforce.uniqueness': 'false', 'schema.name.adjustment.mode': 'avro' },
    { ...MERGE, 'key.field.name': 'shard', 'key.field.regex': '(.*)\\..*', 'key.field.replacement': '$1' },
    { ...MERGE, 'topic.regex': 'other' },
  ]),
]
