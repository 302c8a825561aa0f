import { expect, it, onTestFinished } from 'vitest'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { createBroker } from '../../../src/broker/node/broker.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { createNodeWorld } from '../../../src/runtime/node/world.ts'
import { noPeers } from '../../../src/runtime/peers.ts'
import { testDirectory } from '../../support/test-directory.ts'

it.each([
  [{}, 'localhost'],
  [{ listeners: 'PLAINTEXT://127.0.0.1:9092' }, '127.0.0.1'],
])('with %j, binds %s', async (configs, expected) => {
  const directory = testDirectory()
  const overrides = Object.entries({ ...configs, 'log.dirs': directory })
  const loaded = loadConfig({ files: [], environment: {}, overrides })
  if (!loaded.ok) throw new Error(loaded.problems.join())
  const world = createNodeWorld(silentLog, noPeers)
  const hosts: string[] = []
  const listen: typeof world.network.listen = async (host, port) => {
    hosts.push(host)
    return { host, port, close: async () => {} }
  }
  const broker = createBroker(loaded.config, { ...world, network: { ...world.network, listen } })
  await broker.start()
  onTestFinished(() => broker.stop())
  expect(hosts).toEqual([expected])
})
