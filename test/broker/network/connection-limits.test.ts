import { expect, it, onTestFinished } from 'vitest'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { createBroker } from '../../../src/broker/node/broker.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { Connection } from '../../../src/runtime/network.ts'
import { createNodeWorld } from '../../../src/runtime/node/world.ts'
import { noPeers } from '../../../src/runtime/peers.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { FakeSocket } from './support/fake-socket.ts'

it.each([
  [1_024, {}, 512],
  [1_024, { 'max.connections': '600' }, 600],
  [1_024, { 'max.connections.per.ip': '7' }, 7],
  [100_000, {}, 10_000],
  [100_000, { 'max.connections': '10020' }, 10_020],
  [100_000, { 'max.connections': '20000', 'max.connections.per.ip': '10010' }, 10_010],
])('with %i descriptors and %j, accepts %i connections', async (descriptorsMax, configs, expected) => {
  const folder = testDirectory()
  const loaded = loadConfig({
    files: [],
    environment: {},
    overrides: Object.entries({ ...configs, 'log.dirs': folder, listeners: 'PLAINTEXT://127.0.0.1:0' }),
  })
  if (!loaded.ok) throw new Error(loaded.problems.join())
  const world = createNodeWorld(silentLog, noPeers)
  let connect = (_: Connection): void => {}
  const listen: typeof world.network.listen = (host, port, accept) => {
    connect = accept
    return world.network.listen(host, port, accept)
  }
  const broker = createBroker(loaded.config, {
    ...world,
    descriptorsMax,
    network: { ...world.network, listen },
  })
  await broker.start()
  onTestFinished(() => broker.stop())

  const connections = Array.from({ length: expected + 5 }, () => new FakeSocket())
  for (const connection of connections) connect(connection)
  expect(connections.filter((connection) => !connection.destroyed).length).toBe(expected)
})
