// Payments in Avro. The consumer has a newer schema than the producer, and no digit is rounded on the way.
//
//   node examples/serde/payments.js [HOST:PORT,...] [REGISTRY_URL]
//
// It needs a broker and a registry: sluice start --with registry
import { Client, defineTopic } from 'sluice/client'
import { avroSerializer, RegistryClient } from 'sluice/serde'

const [bootstrap = 'localhost:9092', url = 'http://127.0.0.1:8081'] = process.argv.slice(2)

const first = {
  type: 'record',
  name: 'Payment',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'amount', type: { type: 'bytes', logicalType: 'decimal', precision: 20, scale: 2 } },
    { name: 'at', type: { type: 'long', logicalType: 'timestamp-micros' } },
  ],
}
const second = { ...first, fields: [...first.fields, { name: 'currency', type: 'string', default: 'EUR' }] }

const registry = new RegistryClient({ url })
const written = defineTopic('payments', { value: avroSerializer(registry, { schema: first }) })
const read = defineTopic('payments', { value: avroSerializer(registry, { schema: second }) })

const client = new Client({ bootstrap })
try {
  await client.admin.createTopics([{ name: 'payments' }], { ifNotExists: true })
  // The first send registers the schema under the subject payments-value.
  await client.producer().send(written, {
    value: { id: 9007199254740993n, amount: '123456789012345678.90', at: '2026-03-01T12:00:00.000001Z' },
  })
  for await (const { value } of client.consumer({ groupId: 'ledger', topics: [read] })) {
    console.log(`Payment ${value.id}: ${value.amount} ${value.currency} at ${value.at}`)
    break
  }
} finally {
  await client.close()
}
