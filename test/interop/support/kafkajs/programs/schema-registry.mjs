/** Records in the three formats of @kafkajs/confluent-schema-registry, from an ES module. */
import assert from 'node:assert/strict'
import { SchemaRegistry } from '@kafkajs/confluent-schema-registry'
import { Kafka } from 'kafkajs'
import { brokers, report, until } from './support.cjs'

const SCHEMAS = {
  AVRO: JSON.stringify({
    type: 'record',
    name: 'Order',
    namespace: 'shop',
    fields: [{ name: 'item', type: 'string' }],
  }),
  JSON: JSON.stringify({ type: 'object', properties: { item: { type: 'string' } } }),
  PROTOBUF: 'syntax = "proto3"; package shop; message Order { string item = 1; }',
}

await report(async () => {
  const kafka = new Kafka({ brokers })
  const writer = new SchemaRegistry({ host: process.env.REGISTRY_URL })
  const producer = kafka.producer()
  await producer.connect()
  for (const [type, schema] of Object.entries(SCHEMAS)) {
    const { id } = await writer.register({ type, schema }, { subject: type })
    await producer.send({
      topic: 'orders',
      messages: [{ key: 'alice', value: await writer.encode(id, { item: type }) }],
    })
  }

  const orders = []
  const reader = new SchemaRegistry({ host: process.env.REGISTRY_URL })
  const consumer = kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 200 })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => orders.push(await reader.decode(message.value)) })
  await until(() => orders.length === 3)

  await Promise.all([producer.disconnect(), consumer.disconnect()])
  assert.deepEqual(
    orders.map(({ item }) => item),
    Object.keys(SCHEMAS),
  )
  return orders
})
