/** Transform chains, the records to apply each to, and Sluice's results. */
import { parseConfig } from '../../../src/services/connect/api/index.ts'
import { Plugins } from '../../../src/services/connect/plugins/plugins.ts'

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

export const CASES = CHAINS.flatMap((chain) =>
  Object.entries(INPUTS).map(([kind, input]) => ({
    name: `${JSON.stringify(chain)} on a ${kind}`,
    chain,
    input,
  })),
)

async function create(kind, name, properties = {}) {
  const plugin = await new Plugins().load(kind, name)
  return plugin.create(parseConfig(plugin.config, properties), { isKey: false, properties })
}

export async function applyInSluice({ chain, input }) {
  const [json, simple] = [await create('converter', 'Json'), await create('converter', 'SimpleHeader')]
  const data = json.deserialize('t', Buffer.from(input))
  let record = {
    topic: 'shop.orders',
    partition: 3,
    offset: 42,
    timestampMs: 1700000000123,
    value: data.value,
    valueSchema: data.schema,
  }
  for (const [name, properties] of chain) {
    record = (await create('transformation', name, properties))(record)
    if (record === null) return 'dropped'
  }
  const { topic, key = null, keySchema = null, value, valueSchema, headers = [] } = record
  const texts = headers.map(
    (header) => `${header.key}=${simple.serialize('t', header.schema ?? null, header.value)}`,
  )
  return [topic, json.serialize('t', keySchema, key), json.serialize('t', valueSchema, value), texts]
}
