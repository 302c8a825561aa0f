/** Exchanges records with Confluent's JavaScript and Python serializers, which register their schemas in Sluice's registry. */
import { deepStrictEqual, rejects } from 'node:assert'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import {
  avroSerializer,
  jsonSchemaSerializer,
  protobufSerializer,
  RegistryClient,
  readFrame,
  registrySerializer,
} from 'sluice/serde'
import { startCluster } from 'sluice/testing'
import { temporaryDirectory } from '../../../../src/runtime/node/files/temporary-directory.ts'
import { ORDER, orderOptions, SHOP } from '../../../serde/shop-schemas.ts'
import { execute } from '../../../support/processes.ts'
import { buf, pythonPath, requirePeer } from './peers.ts'

/** The last message needs message indexes. Its neighbours bring in a well-known import, a map and a oneof. */
const ORDER_PROTO = `${SHOP.PROTOBUF.order}
  import "google/protobuf/timestamp.proto";
  message Audit {
    message Entry { string note = 1; Money total = 2; }
    map<string, google.protobuf.Timestamp> seen = 1;
    oneof by { string user = 2; int64 job = 3; }
    optional bool done = 4;
  }`

const CASES = [
  { type: 'AVRO', serializerOf: avroSerializer },
  { type: 'JSON', serializerOf: jsonSchemaSerializer },
  { type: 'PROTOBUF', serializerOf: protobufSerializer, message: 'shop.Order' },
  { type: 'PROTOBUF', serializerOf: protobufSerializer, message: 'shop.Audit.Entry' },
]

async function javascript(job) {
  const confluent = requirePeer('@confluentinc/schemaregistry')
  const client = new confluent.SchemaRegistryClient({ baseURLs: [job.url] })
  const name = { AVRO: 'Avro', JSON: 'Json', PROTOBUF: 'Protobuf' }[job.type]
  const deserializer = new confluent[`${name}Deserializer`](client, confluent.SerdeType.VALUE, {})
  const decoded = await deserializer.deserialize(job.readTopic, Buffer.from(job.record, 'hex'))
  let [config, value] = [{ useLatestVersion: true, validate: true }, job.value]
  if (job.type === 'PROTOBUF') {
    const { create, createFileRegistry, createMutableRegistry, fromBinary } =
      requirePeer('@bufbuild/protobuf')
    const types = createFileRegistry(
      fromBinary(
        requirePeer('@bufbuild/protobuf/wkt').FileDescriptorSetSchema,
        Buffer.from(job.descriptors, 'hex'),
      ),
    )
    config = { autoRegisterSchemas: true, registry: createMutableRegistry(types) }
    value = create(types.getMessage(job.message), value)
  } else
    await client.register(`${job.writeTopic}-value`, {
      schemaType: job.type,
      schema: job.schema,
      references: job.references,
    })
  const encoded = await new confluent[`${name}Serializer`](
    client,
    confluent.SerdeType.VALUE,
    config,
  ).serialize(job.writeTopic, value)
  client.close()
  return {
    decoded: JSON.parse(JSON.stringify(decoded, (key, item) => (key === '$typeName' ? undefined : item))),
    encoded: encoded.toString('hex'),
  }
}

async function python(job) {
  const command = ['python3', join(import.meta.dirname, 'confluent.py')]
  const env = { ...process.env, PYTHONPATH: pythonPath() }
  return JSON.parse(await execute(command, { env, input: JSON.stringify(job) }))
}

function compiledDescriptors(): string {
  const { path, remove } = temporaryDirectory('sluice-buf-')
  writeFileSync(join(path, 'money.proto'), SHOP.PROTOBUF.money)
  writeFileSync(join(path, 'order.proto'), ORDER_PROTO)
  try {
    return buf(path).toString('hex')
  } finally {
    remove()
  }
}

/** A topic that validates schema ids takes the record, and refuses it without its frame. */
async function checkValidation(brokers, topic: string, value: Buffer) {
  const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING })
  const admin = kafka.admin()
  const producer = kafka.producer()
  try {
    const configEntries = [{ name: 'confluent.value.schema.validation', value: 'true' }]
    await admin.createTopics({ topics: [{ topic, configEntries }] })
    await producer.connect()
    await producer.send({ topic, messages: [{ value }] })
    await rejects(producer.send({ topic, messages: [{ value: 'plain' }] }), { type: 'INVALID_RECORD' })
  } finally {
    await Promise.all([admin.disconnect(), producer.disconnect()])
  }
}

export async function exchangeWithConfluent(): Promise<boolean> {
  await using cluster = await startCluster({ registry: true })
  const url = cluster.registryUrl
  const registry = new RegistryClient({ url })
  const descriptors = compiledDescriptors()
  let failures = 0
  for (const peer of [javascript, python]) {
    for (const { type, serializerOf, message } of CASES) {
      const options = await orderOptions(registry, type)
      if (message) {
        // Confluent's serializers register an import under its path.
        await registry.register('money.proto', { schemaType: type, schema: SHOP.PROTOBUF.money })
        Object.assign(options, {
          schema: ORDER_PROTO,
          references: [{ name: 'money.proto', subject: 'money.proto', version: 1 }],
        })
      }
      const [readTopic, writeTopic] = ['sluice', peer.name].map((writer) => `${writer}-${message ?? type}`)
      try {
        const record = await serializerOf(registry, { ...options, message }).serialize(ORDER, {
          topic: readTopic,
          field: 'value',
        })
        const { decoded, encoded } = await peer({
          url,
          type,
          ...options,
          message,
          descriptors,
          readTopic,
          writeTopic,
          value: ORDER,
          record: record.toString('hex'),
        })
        const theirs = Buffer.from(encoded, 'hex')
        deepStrictEqual(decoded, ORDER)
        deepStrictEqual(
          await registrySerializer(registry).deserialize(theirs, { topic: writeTopic, field: 'value' }),
          ORDER,
        )
        deepStrictEqual(readFrame(theirs).id, readFrame(record).id)
        await checkValidation(cluster.bootstrap, writeTopic, theirs)
        console.log(
          `Confluent's ${peer.name} client, ${message ?? type}: both directions, with the same id, and validated`,
        )
      } catch (error) {
        failures++
        console.log(`Confluent's ${peer.name} client, ${message ?? type}: FAILED`, error)
      }
    }
  }
  return failures === 0
}
