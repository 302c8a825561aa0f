/** Which failures of a serializer are the record's fault. */
import { expect, it } from 'vitest'
import { blameOf } from '../../src/common/failures.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { avroSerializer, jsonSchemaSerializer } from '../../src/serde/index.ts'
import { faultyRegistry, framed, OUTAGE, SETUP_FAULTS } from './faulty-registry.ts'
import { proto3 } from './support.ts'

const CONTEXT = { topic: 't', field: 'value' }
const registryWith = (options?) => faultyRegistry(createNodeClock(), options)
const blamed = (call) =>
  Promise.resolve()
    .then(call)
    .then(
      () => 'nothing',
      (error) => blameOf(error, 'record'),
    )

it.each([...SETUP_FAULTS, ['is down', OUTAGE]])('blames no record if the registry %s', async (_, fault) => {
  const { client } = Object.assign(registryWith(), { fault })
  const serializer = avroSerializer(client, { schema: '"int"' })
  const expected = fault === OUTAGE ? 'transient' : 'setup'
  expect(await blamed(() => serializer.deserialize(framed(1), CONTEXT))).toBe(expected)
  expect(await blamed(() => serializer.serialize(1, CONTEXT))).toBe(expected)
})

it('blames the record for an unknown id, another format, and a payload or a value that does not fit', async () => {
  const { client } = registryWith()
  const serializer = avroSerializer(client, { id: 1 })
  const calls = [
    () => serializer.deserialize(framed(1, 2), CONTEXT),
    () => serializer.deserialize(Buffer.from('{}'), CONTEXT),
    () => serializer.deserialize(framed(1).subarray(0, 5), CONTEXT),
    () => jsonSchemaSerializer(client).deserialize(framed(1), CONTEXT),
    () => serializer.serialize('text', CONTEXT),
  ]
  expect(await Promise.all(calls.map(blamed))).toEqual(Array(5).fill('record'))
})

it('blames the set-up for what the options cause', async () => {
  const { client } = registryWith()
  const withoutToken = registryWith({ auth: { token: () => Promise.reject(new Error('expired')) } }).client
  const calls = [
    () => avroSerializer(client, { id: 2 }).serialize(1, CONTEXT),
    () => avroSerializer(client, { schema: '"int"', autoRegister: false }).serialize(1, CONTEXT),
    () => avroSerializer(client, { subjectNameStrategy: 'record' }).serialize(1, CONTEXT),
    () => jsonSchemaSerializer(client, { id: 1 }).serialize(1, CONTEXT),
    () => avroSerializer(client, { readerSchema: '{' }).deserialize(framed(1), CONTEXT),
    () => avroSerializer(withoutToken).deserialize(framed(1), CONTEXT),
    () => proto3('message A {}').codec('B'),
  ]
  expect(await Promise.all(calls.map(blamed))).toEqual(Array(7).fill('setup'))
})
