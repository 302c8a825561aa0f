import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { type Broker, type BrokerOptions, createBroker } from '../../../src/broker/node/broker.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { Network } from '../../../src/runtime/network.ts'
import { nodeNetwork } from '../../../src/runtime/node/network/network.ts'
import { createNodeWorld } from '../../../src/runtime/node/world.ts'
import { noPeers } from '../../../src/runtime/peers.ts'

function brokerAt(
  port: number,
  directory: string,
  network: Network = nodeNetwork,
  options: BrokerOptions = {},
): Broker {
  const overrides = Object.entries({ 'log.dirs': directory, listeners: `PLAINTEXT://127.0.0.1:${port}` })
  const loaded = loadConfig({ files: [], environment: {}, overrides })
  if (!loaded.ok) throw new Error(loaded.problems.join())
  return createBroker(loaded.config, { ...createNodeWorld(silentLog, noPeers), network }, options)
}

const directories: string[] = []

afterEach(() => {
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true })
})

/** A log directory after a clean shutdown, and its marker. */
async function cleanlyStopped() {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-start-'))
  directories.push(directory)
  const marker = (): string => readFileSync(join(directory, '.kafka_cleanshutdown'), 'utf8')
  const first = brokerAt(0, directory)
  await first.start()
  await first.stop()
  return { directory, marker, left: marker() }
}

it('a failed startup keeps the clean-shutdown marker', async () => {
  const { directory, marker, left } = await cleanlyStopped()
  const other = await nodeNetwork.listen('127.0.0.1', 0, (connection) => connection.destroy())
  await expect(brokerAt(other.port, directory).start()).rejects.toThrow('in use by another program')
  expect(marker()).toBe(left)
  await other.close()
})

it('a stop while the logs are loading keeps the clean-shutdown marker', async () => {
  const { directory, marker, left } = await cleanlyStopped()
  const broker = brokerAt(0, directory)
  const started = expect(broker.start()).rejects.toThrow('stopped')
  await broker.stop()
  expect(marker()).toBe(left)
  await started
  expect(broker.endpoints).toEqual([])
})

it('a stop while the listeners are opening leaves no port open', async () => {
  const { directory, marker, left } = await cleanlyStopped()
  let open = 0
  const network: Network = {
    ...nodeNetwork,
    async listen(...where) {
      await broker.stop()
      const listener = await nodeNetwork.listen(...where)
      open++
      return {
        ...listener,
        close() {
          open--
          return listener.close()
        },
      }
    },
  }
  const broker = brokerAt(0, directory, network)
  await expect(broker.start()).rejects.toThrow('stopped')
  expect([open, marker()]).toEqual([0, left])
})

it('a stop while the node catches up opens no further port', async () => {
  const { directory } = await cleanlyStopped()
  let opened = 0
  const network: Network = {
    ...nodeNetwork,
    listen(...where) {
      opened++
      return nodeNetwork.listen(...where)
    },
  }
  const broker = brokerAt(0, directory, network, { followed: () => void broker.stop() })
  await expect(broker.start()).rejects.toThrow('stopped')
  expect(opened).toBe(0)
})

it('a stop while the broker waits to be unfenced ends the startup', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-start-'))
  directories.push(directory)
  const broker = brokerAt(0, directory, nodeNetwork, {
    followed: ({ brokers }) => {
      if (brokers.size > 0) void broker.stop()
    },
  })
  await expect(broker.start()).rejects.toThrow('stopped')
})
