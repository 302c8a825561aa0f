/** A key keeps its bytes under an equivalent schema that another converter has registered. */
import { describe, expect, it } from 'vitest'
import { schemas } from '../../../src/services/connect/api/index.ts'
import { open, registry } from './converters-support.ts'
import { struct } from './values.ts'

const named = struct({ n: schemas.int32() }, { name: 'shop.Named' })

describe.each([
  ['Avro', (text) => text.replace('"int"', '{"type":"int","connect.default":0},"default":0')],
  ['Protobuf', (text) => text.replace('message', 'option java_outer_classname = "Keys";\nmessage')],
  ['JsonSchema', (text) => text.replace('"integer"', '"integer","description":"The id"')],
])("keys with another converter's key schema in %s", (format, annotate) => {
  async function keysOf(topic, theirs, ours, configs = {}) {
    const first = await (await open(format, {}, true)).serialize(`${topic}-model`, ...theirs)
    const { schema, schemaType } = (await registry.call(`GET /subjects/${topic}-model-key/versions/1`)).body
    await registry.call(`PUT /config/${topic}-key`, { compatibility: 'NONE' })
    const { id } = (
      await registry.call(`POST /subjects/${topic}-key/versions`, { schema: annotate(schema), schemaType })
    ).body
    expect(id).toBeGreaterThan(first.readInt32BE(1))
    first.writeInt32BE(id, 1)
    return [first, await (await open(format, configs, true)).serialize(topic, ...ours)]
  }
  const key = [named, { n: 7 }]

  it.each(['true', 'false'])('keep its bytes, with auto.register.schemas=%s', async (register) => {
    const [theirs, ours] = await keysOf(`same${format}${register}`, key, key, {
      'auto.register.schemas': register,
    })
    expect(ours).toEqual(theirs)
  })

  it.each([
    ['name', { m: schemas.int32() }, { m: 7 }],
    ['type', { n: schemas.int64() }, { n: 7n }],
  ])('do not use it for a field of another %s', async (what, fields, value) => {
    const [theirs, ours] = await keysOf(`${what}${format}`, key, [
      struct(fields, { name: named.name }),
      value,
    ])
    expect(ours.readInt32BE(1)).not.toBe(theirs.readInt32BE(1))
  })
})
