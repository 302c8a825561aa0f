/** The check of where the keys of joined topics are, without a cluster. */
import { expect, it } from 'vitest'
import { partitionOfKey } from '../../src/client/internal.ts'
import { defineTopic, serializers } from '../../src/streams/index.ts'
import { PlacementCheck } from '../../src/streams/topics/placement-check.ts'
import { topologyOf } from './support.ts'

const JOINS = {
  inPlace: (builder, a, b) => builder.stream(a).join(builder.table(b), () => 1),
  rekeyed: (builder, a, b) =>
    builder
      .stream(a)
      .selectKey(String)
      .join(builder.table(b), () => 1),
  foreignKey: (builder, a, b) => builder.table(a).joinOnForeignKey(builder.table(b), String, () => 1),
}
const homeOf = (key: string) => partitionOfKey(Buffer.from(key), 2)

/** Of the topics `a` and `b`, with two partitions each. `serialized` has the keys that the check has serialized. */
function checkOf(join, serialize = (key) => Buffer.from(key)) {
  const serialized = []
  const key = { ...serializers.string, serialize: (text) => serialized.push(text) && serialize(text) }
  const { graph } = topologyOf((builder) =>
    join(builder, ...['a', 'b'].map((name) => defineTopic(name, { key, value: key }))),
  )
  const catalog = new Map(['a', 'b'].map((name) => [name, { partitionCount: 2 }]))
  const warnings = new Set()
  const check = new PlacementCheck(graph, catalog, ({ topic, offset }) => warnings.add(`${topic}@${offset}`))

  let offset = 0
  const read = (topic: string, text: string, partition = homeOf(text)) =>
    check.check({
      raw: { topic, partition, offset: offset++, key: Buffer.from(text) },
      record: { key: text },
    })
  return {
    check,
    read,
    serialized,
    warnings,
    misplace: (topic, text = 'x') => read(topic, text, 1 - homeOf(text)),
  }
}

it.each([
  ['rekeyed', ['b@1']],
  ['foreignKey', ['b@1']],
  ['inPlace', []],
])('reports the first misplaced key of the side that a %s join looks up', (join, expected) => {
  const { check, misplace, warnings } = checkOf(JOINS[join])
  check.check({ raw: { topic: 'b', key: null }, record: { key: null } })
  check.check({ raw: { topic: 'b', key: Buffer.from('x') }, record: null })
  for (const topic of ['a', 'b', 'b']) misplace(topic)
  expect([...warnings]).toEqual(expected)
})

it('trusts a topic once sixteen different keys are in their place', () => {
  const { read, misplace, warnings } = checkOf(JOINS.inPlace)
  misplace('b')
  for (let index = 0; index < 30; index++) read('a', `k${index % 15}`)
  expect([...warnings]).toEqual([])
  read('a', 'k15')
  expect([...warnings]).toEqual(['b@0'])
})

it('samples the records after the first thousand', () => {
  const { read, serialized } = checkOf(JOINS.rekeyed)
  for (let index = 1; index <= 1_200; index++) read('b', String(index))
  expect(serialized.slice(998)).toEqual(['999', '1000', '1010', '1111'])
})

it.each([
  ['inPlace', ['plain']],
  ['rekeyed', ['\0framed', 'plain']],
])('serializes a key that may have a schema id only if a %s join does', (join, expected) => {
  const { read, serialized } = checkOf(JOINS[join])
  for (const key of ['\0framed', 'plain']) read('b', key)
  expect(serialized).toEqual(expected)
})

it.each([
  ['is asynchronous', () => Promise.reject(new Error('down'))],
  ['fails', () => JSON.parse('{')],
])('says nothing if the serializer %s', (_, serialize) => {
  const { read, warnings } = checkOf(JOINS.rekeyed, serialize)
  for (const partition of [0, 1]) read('b', 'x', partition)
  expect([...warnings]).toEqual([])
})
