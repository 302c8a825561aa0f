/** A connection is reset in the middle of a fetch response, which kafkajs alone does not survive. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import kafkajs from 'kafkajs'
import { expect, it } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import * as replacement from '../../src/kafkajs/index.ts'
import { eventually } from '../support/wait.ts'
import { connectWithWholeResponses } from './support/stock-client.ts'

const VALUE = 'x'.repeat(10_000)
const CUT_BYTES = 5_000

/** Passes on only the start of the first large response. `cut` resolves with that connection. */
async function startCuttingProxy(brokerPort: number) {
  const cut = Promise.withResolvers()
  let hasCut = false
  const server = createServer((client) => {
    const broker = connect(brokerPort, '127.0.0.1')
    // Either side may end with a reset, which is what the clients are tested with.
    for (const socket of [client, broker]) socket.on('error', () => {})
    client.pipe(broker)
    client.on('close', () => broker.destroy())
    broker.on('data', (bytes) => {
      if (hasCut || bytes.length <= CUT_BYTES) return client.write(bytes)
      hasCut = true
      broker.destroy()
      client.write(bytes.subarray(0, CUT_BYTES), () => cut.resolve(client))
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { server, port: server.address().port, cut: cut.promise }
}

it.for([
  ['the replacement', replacement, ({ host, port, onConnect }) => connect({ host, port }, onConnect)],
  ['kafkajs with the sockets of the fault scenarios', kafkajs, connectWithWholeResponses],
])('%s reads the record after the reset', async ([, { Kafka }, connectTo]) => {
  await using cluster = await startCluster({ nodes: 1, topics: [{ name: 'orders', partitions: 1 }] })
  const proxy = await startCuttingProxy(Number(cluster.bootstrap[0].split(':').at(-1)))
  const sockets = []
  const socketFactory = ({ onConnect }) => {
    sockets.push(connectTo({ host: '127.0.0.1', port: proxy.port, onConnect }))
    return sockets.at(-1)
  }
  const kafka = new Kafka({
    brokers: cluster.bootstrap,
    socketFactory,
    connectionTimeout: 20_000,
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: VALUE }] })
  await producer.disconnect()

  const received = Promise.withResolvers()
  const consumer = kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => received.resolve(String(message.value)) })

  // A reset discards unread bytes, so the client must have read the first part.
  const cut = await proxy.cut
  const reader = sockets.find(({ localPort }) => localPort === cut.remotePort)
  await eventually(() => reader.bytesRead === cut.bytesWritten)
  cut.resetAndDestroy()

  expect(await received.promise).toBe(VALUE)
  await consumer.disconnect()
  proxy.server.close()
})
