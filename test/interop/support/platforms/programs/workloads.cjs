/**
 * What each library must do on every platform. The caller passes the library, so that its own `import` or `require` is what
 * a bundler or a test runner sees. target.ts prepares the cluster, and judges the reports.
 */
const CODECS = { none: 'None', gzip: 'GZIP', snappy: 'Snappy', lz4: 'LZ4', zstd: 'ZSTD' }
/** A small batch is compressed on the event loop, and a large one in the thread pool. */
const BATCH_SIZES = [2, 300]

const valueAt = (offset) => `${offset} `.padEnd(1_000, 'tea ')
const valuesFrom = (offset, count) => Array.from({ length: count }, (_, index) => valueAt(offset + index))

/** A bundler must not inline the variable. */
const readTarget = (name = 'PLATFORM_TARGET') => JSON.parse(process.env[name])

/** Counts the records of each topic that are intact and in order. */
class Tally {
  constructor(totals) {
    this.counts = Object.fromEntries(Object.keys(totals).map((topic) => [topic, 0]))
    this.remaining = Object.values(totals).reduce((sum, count) => sum + count)
  }

  /** Returns whether this was the last record. */
  add(topic, value) {
    if (String(value) === valueAt(this.counts[topic])) this.counts[topic]++
    return --this.remaining === 0
  }
}

/** Appends to the topic of each codec, and returns the number of records in every topic to be read. */
async function appendAll(library, { preloaded }, send) {
  const totals = { 'large-snappy': preloaded['large-snappy'] }
  for (const codec of Object.keys(CODECS)) {
    const topic = `${library}-${codec}`
    totals[topic] = preloaded[topic]
    for (const size of BATCH_SIZES) {
      const records = valuesFrom(totals[topic], size).map((value) => ({ value }))
      await send(topic, codec, records)
      totals[topic] += size
    }
  }
  return totals
}

/** Bun and Deno have their own TLS, which must not ignore an unknown authority. */
async function requireDistrust(connecting) {
  const { message } = await connecting.then(
    () => new Error('It connected'),
    (error) => error,
  )
  if (!/cert/i.test(message)) throw new Error(`An untrusted broker was not refused: ${message}`)
}

async function useClient({ Client }) {
  const target = readTarget()
  const { brokers, ...security } = target.options
  const distrustful = new Client({ bootstrap: brokers, ...security, ssl: true })
  await requireDistrust(distrustful.admin.describeCluster().finally(() => distrustful.close()))

  const client = new Client({ bootstrap: brokers, ...security })
  const totals = await appendAll('client', target, (topic, compression, records) =>
    client.producer({ compression }).send(topic, records),
  )

  const tally = new Tally(totals)
  for await (const { topic, value } of client.consumer({ groupId: 'client', topics: Object.keys(totals) }))
    if (tally.add(topic, value)) break
  await client.close()
  return tally.counts
}

async function useReplacement({ Kafka, CompressionTypes, logLevel }) {
  const target = readTarget()
  const options = { ...target.options, connectionTimeout: 30_000, logLevel: logLevel.NOTHING }
  await requireDistrust(new Kafka({ ...options, ssl: true, retry: { retries: 0 } }).admin().connect())

  const kafka = new Kafka(options)
  const producer = kafka.producer({ transactionalId: 'replacement', idempotent: true })
  await producer.connect()
  const transaction = await producer.transaction()
  const totals = await appendAll('replacement', target, (topic, codec, messages) =>
    transaction.send({ topic, messages, compression: CompressionTypes[CODECS[codec]] }),
  )
  await transaction.commit()
  await producer.disconnect()

  const tally = new Tally(totals)
  const consumer = kafka.consumer({ groupId: 'replacement', maxWaitTimeInMs: 200 })
  await consumer.connect()
  await consumer.subscribe({ topics: Object.keys(totals), fromBeginning: true })
  await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error))
    const eachMessage = async ({ topic, message }) => tally.add(topic, message.value) && resolve()
    consumer.run({ eachMessage }).catch(reject)
  }).finally(() => consumer.disconnect())
  return tally.counts
}

/** Returns what was read back in each format, as text, because the id needs 64 bits. */
async function useSerde({ Client, defineTopic }, serde) {
  const { options, registryUrl } = readTarget()
  const { brokers, ...security } = options
  const client = new Client({ bootstrap: brokers, ...security })
  const registry = new serde.RegistryClient({ url: registryUrl })
  const serializers = {
    avro: serde.avroSerializer(registry, {
      schema: { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] },
    }),
    json: serde.jsonSchemaSerializer(registry, {
      schema: { type: 'object', properties: { id: { type: 'integer' } } },
    }),
    protobuf: serde.protobufSerializer(registry, {
      schema: 'syntax = "proto3"; message Order { int64 id = 1; }',
    }),
  }

  const ids = {}
  for (const [format, value] of Object.entries(serializers)) {
    const topic = defineTopic(format, { value })
    await client.producer().send(topic, { value: { id: BigInt('9007199254740993') } })
    for await (const record of client.consumer({ topics: [topic] })) {
      ids[format] = String(record.value.id)
      break
    }
  }
  await client.close()
  return ids
}

module.exports = { BATCH_SIZES, CODECS, readTarget, useClient, useReplacement, useSerde, valuesFrom }
