/** Sends and consumes in every way that a tracer instruments, with one failure on each side. */
const assert = require('node:assert/strict')
const { CompressionTypes, Kafka } = require('kafkajs')
const { brokers, until } = require('./support.cjs')

const records = (topic, ...keys) => ({
  topic,
  messages: keys.map((key) => ({ key, value: 'tea', partition: 0 })),
})

async function produce(kafka, observe) {
  const producer = kafka.producer()
  observe('Producer', producer)
  await producer.connect()
  await producer.send({ ...records('orders', 'a', 'b'), compression: CompressionTypes.GZIP })
  await producer.sendBatch({ topicMessages: [records('orders', 'c'), records('invoices', 'd', 'e')] })
  await assert.rejects(
    producer.send({
      topic: 'orders',
      messages: [{ key: 'large', partition: 0, value: 'x'.repeat(2_000_000) }],
    }),
  )
  await producer.disconnect()

  const transactional = kafka.producer({ transactionalId: 'checkout', idempotent: true })
  await transactional.connect()
  for (const outcome of ['abort', 'commit']) {
    const transaction = await transactional.transaction()
    await transaction.send(records('orders', outcome))
    await transaction[outcome]()
  }
  await transactional.disconnect()
}

/** `observe` receives a producer and the consumers before they connect. Resolves to the keys that the handlers saw. */
module.exports = async (observe = () => {}) => {
  const kafka = new Kafka({ brokers })
  await produce(kafka, observe)

  const keys = []
  async function consume(topic, lastKey, handlers) {
    const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 200 })
    observe('Consumer', consumer)
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run(handlers)
    await until(() => keys.includes(lastKey))
    await consumer.disconnect()
  }
  await consume('orders', 'commit', {
    async eachMessage({ message }) {
      if (keys.push(String(message.key)) === 2) throw new Error('not yet')
    },
  })
  await consume('invoices', 'e', {
    eachBatch: async ({ batch }) => keys.push(...batch.messages.map(({ key }) => String(key))),
  })

  assert.deepEqual(keys, ['a', 'b', 'b', 'c', 'commit', 'd', 'e'])
  return keys
}
