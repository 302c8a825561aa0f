import { expect, it } from 'vitest'
import { ReusedConnections } from '../../../src/broker/peers/reused-connections.ts'

function connectionsOf() {
  const opened: { isClosed: boolean }[] = []
  const timers = new Set<() => void>()
  const schedule = (_ms: number, callback: () => void) => {
    timers.add(callback)
    return { cancel: () => timers.delete(callback) }
  }
  const services = {
    world: { clock: { schedule } },
    config: { nodeId: 1, interBrokerListener: 'L' },
    quorum: { image: { brokers: new Map([[2, { endPoints: [{ name: 'L', host: 'node2', port: 1 }] }]]) } },
    async connectToBroker() {
      const connection = { isClosed: false, close: () => (connection.isClosed = true) }
      opened.push(connection)
      return connection
    },
  }
  const connections = new ReusedConnections(() => services, 'test', 1_000)
  const use = (work = async () => {}) => connections.use(2, work)
  return { connections, use, opened, timers, closed: () => opened.map(({ isClosed }) => isClosed) }
}

it('shares one connection, and closes it when its users have paused', async () => {
  const { use, timers, closed } = connectionsOf()
  await Promise.all([use(), use()])
  await use()
  expect({ closed: closed(), timers: timers.size }).toEqual({ closed: [false], timers: 1 })
  for (const expire of timers) expire()
  await use()
  expect(closed()).toEqual([true, false])
})

it('opens another after a failure, or when the broker has closed it', async () => {
  const { use, opened, closed } = connectionsOf()
  await expect(use(() => Promise.reject(new Error('timeout')))).rejects.toThrow('timeout')
  await use()
  opened[1].isClosed = true
  await use()
  expect(closed()).toEqual([true, true, false])
})

it('closes a connection that was still opening at the shutdown', async () => {
  const { connections, use, closed } = connectionsOf()
  const using = use()
  connections.close()
  await using
  expect(closed()).toEqual([true])
})
