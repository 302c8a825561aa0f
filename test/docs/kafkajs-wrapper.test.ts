/** The wrapper on the kafkajs page keeps the records that kafkajs without a gateway drops when a leader crashes. */

import { connect } from 'node:net'
import kafkajs from 'kafkajs'
import { expect, it } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { readPartition } from '../faults/support/read-partition.ts'
import { connectTo } from '../faults/support/test-client.ts'
import { read } from './pages.ts'

const PARTITIONS = 6
const [, WRAPPER] = /## The wrapper.*?```js\n(.*?)```/s.exec(read('docs/reference/kafkajs.md'))
const STOCK = 'const producer = kafka.producer(); const send = (record) => producer.send(record)'

/** Kills a node while its request is in flight, after the other two have responded. Resolves with the number of lost records. */
async function lostInCrash(code: string): Promise<number> {
  await using cluster = await startCluster({
    nodes: 3,
    topics: [{ name: 'orders', partitions: PARTITIONS }],
    configs: { 'produce.gateway.mode': 'never' },
  })
  const bootstrap = cluster.bootstrap.join()
  const sockets = []
  const socketFactory = ({ host, port, onConnect }) => {
    const socket = connect({ host, port }, onConnect)
    if (cluster.bootstrap[0].endsWith(`:${port}`)) sockets.push(socket)
    return socket
  }
  const retry = { initialRetryTime: 100, retries: 10 }
  const kafka = new kafkajs.Kafka({
    brokers: cluster.bootstrap,
    socketFactory,
    retry,
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const { producer, send } = new Function('kafka', `${code}; return { producer, send }`)(kafka)
  const sendToAll = (value) =>
    send({
      topic: 'orders',
      messages: Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value })),
    })
  await producer.connect()
  await sendToAll('first')

  for (const socket of sockets) socket.cork()
  const othersResponded = Promise.withResolvers()
  let responses = 0
  producer.on(producer.events.REQUEST, ({ payload }) => {
    if (payload.apiName === 'Produce' && ++responses === 2) othersResponded.resolve()
  })
  await Promise.all([sendToAll('second'), othersResponded.promise.then(() => cluster.kill(1))])
  await producer.disconnect()

  const reader = connectTo(bootstrap, 30_000)
  const stored = new Set()
  for (let partition = 0; partition < PARTITIONS; partition++)
    await readPartition(reader, 'orders', partition, 0, (value) => stored.add(`${partition} ${value}`))
  await reader.close()
  return 2 * PARTITIONS - stored.size
}

it('without a gateway, kafkajs resolves a send without the records of the crashed leader', async () => {
  expect(await lostInCrash(STOCK)).toBe(2)
})

it('the wrapper stores them', async () => {
  expect(await lostInCrash(WRAPPER)).toBe(0)
})
