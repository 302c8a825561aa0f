/** A Moleculer service on @moleculer/channels, which checks kafkajs's version, commits by hand, retries and dead-letters. */
const { Middleware } = require('@moleculer/channels')
const { ServiceBroker } = require('moleculer')
const { brokers, report, until } = require('./support.cjs')

report(async () => {
  const attempts = {}
  const deadLetters = []
  const broker = new ServiceBroker({
    middlewares: [Middleware({ adapter: { type: 'Kafka', options: { kafka: { brokers } } } })],
  })
  const kafka = { fromBeginning: true, maxWaitTimeInMs: 200 }
  broker.createService({
    name: 'billing',
    channels: {
      orders: {
        kafka,
        maxRetries: 3,
        deadLettering: { enabled: true, queueName: 'failures' },
        handler({ item }) {
          attempts[item] = (attempts[item] ?? 0) + 1
          if (item === 'milk') throw new Error('sold out')
        },
      },
      failures: { kafka, handler: (order, { key, headers }) => deadLetters.push({ order, key, headers }) },
    },
  })

  await broker.start()
  for (const item of ['tea', 'coffee', 'milk'])
    await broker.sendToChannel('orders', { item }, { key: 'alice' })
  await until(() => deadLetters.length > 0)
  await broker.stop()
  return { attempts, deadLetters }
})
