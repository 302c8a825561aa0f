/** Which topics belong to a connector's present config. */
import { expect, it } from 'vitest'
import { topicFilterOf } from '../../../src/services/connect/config/topic-use.ts'

const capture = {
  'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
  'topic.prefix': 'shop',
  'table.include.list': 'public.b',
}
const captured = [
  'shop.public.a',
  'shop.public.b',
  'old.public.b',
  'shop.transaction',
  '__debezium-heartbeat.shop',
]
const current = ['shop.public.b', 'shop.transaction', '__debezium-heartbeat.shop']
const transform = (type: string) => ({ ...capture, transforms: 't', 'transforms.t.type': type })

it.each([
  ['a capture', capture, captured, current],
  ['a capture that unwraps its events', transform('ExtractNewRecordState'), captured, current],
  ['a capture that routes its events', transform('ByLogicalTableRouter'), captured, captured],
  [
    'a table whose topic has another name',
    { ...capture, 'table.include.list': 'public.größe' },
    ['shop.public.gr__e'],
    ['shop.public.gr__e'],
  ],
  ['a list from a provider', { ...capture, 'table.include.list': `\${env:TABLES}` }, captured, captured],
  [
    'a JDBC source',
    { 'connector.class': 'JdbcSource', 'topic.prefix': 'db-', 'table.whitelist': 'public.B' },
    ['db-a', 'db-b', 'b'],
    ['db-b'],
  ],
  ['a file source', { 'connector.class': 'FileStreamSource', topic: 'b' }, ['a', 'b'], ['b']],
  ["another's plugin", { 'connector.class': 'com.example.Source', topic: 'b' }, ['a', 'b'], ['a', 'b']],
])('of %s', (_name, config, used, expected) => {
  expect(used.filter(topicFilterOf('source', config))).toEqual(expected)
})
