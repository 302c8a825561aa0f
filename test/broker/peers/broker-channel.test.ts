import { expect, it } from 'vitest'
import { BrokerChannel } from '../../../src/broker/peers/broker-channel.ts'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'
import { limits } from '../../../src/runtime/limits.ts'

it('keeps a batch within the budget of its request, and sends a larger item alone', async () => {
  const broker = { epoch: 1n, endPoints: [{ name: 'PLAINTEXT', host: 'node-2', port: 9092 }] }
  const services = {
    config: { nodeId: 1, interBrokerListener: 'PLAINTEXT' },
    quorum: { image: { ...emptyImage, brokers: new Map([[2, broker]]) } },
    connectToBroker: async () => ({ close() {} }),
  }
  const batches: (readonly number[])[] = []
  const exchange = async (_connection: unknown, items: readonly number[]) => {
    batches.push(items)
    return items
  }
  // Each item is its own count of elements.
  const channel = new BrokerChannel(
    () => services as never,
    'test',
    exchange,
    (item) => item,
  )
  const half = limits.transactionElementsPerRequestMax / 2
  const occupying = Array(limits.transactionConnectionsPerBrokerMax).fill(1)
  const items = [...occupying, half, half, half, 3 * half, 1]

  expect(await Promise.all(items.map((item) => channel.send(2, item)))).toEqual(items)
  expect(batches.slice(occupying.length)).toEqual([[half, half], [half], [3 * half], [1]])
})

it('sends nothing on a connection that the other broker has closed for being idle', async () => {
  const broker = { epoch: 1n, endPoints: [{ name: 'PLAINTEXT', host: 'node-2', port: 9092 }] }
  const connections = []
  const services = {
    config: { nodeId: 1, interBrokerListener: 'PLAINTEXT' },
    quorum: { image: { ...emptyImage, brokers: new Map([[2, broker]]) } },
    connectToBroker: async () => connections[connections.push({ isClosed: false, close() {} }) - 1],
  }
  const exchange = async (connection) => [connections.indexOf(connection)]
  const channel = new BrokerChannel(
    () => services,
    'test',
    exchange,
    () => 1,
  )
  expect([await channel.send(2, 'a'), await channel.send(2, 'b')]).toEqual([0, 0])
  connections[0].isClosed = true
  expect(await channel.send(2, 'c')).toBe(1)
})
