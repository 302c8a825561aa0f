/** A node's client port is chosen among free ports and stays the same across restarts. */
import { expect, it } from 'vitest'
import { ClientPort } from '../../src/embedded/real-time/client-port.ts'
import type { Clock } from '../../src/runtime/clock.ts'
import type { Connection, Network } from '../../src/runtime/network.ts'

/** A network with some ports in use, and a clock that advances only by waiting. */
function world() {
  const taken = new Set<number>()
  const tried: number[] = []
  let knock: (connection: Connection) => void = () => {}
  const network: Pick<Network, 'listen'> = {
    async listen(host, port, accept) {
      tried.push(port)
      if (taken.has(port)) throw new Error(`${port} is in use by another program`)
      knock = accept
      return { host, port, close: async () => {} }
    },
  }
  let nowMs = 0
  const clock: Clock = {
    wallMs: () => nowMs,
    monotonicMs: () => nowMs,
    schedule(delayMs, callback) {
      nowMs += delayMs
      callback()
      return { cancel() {} }
    },
    endOfTurn: (callback) => callback(),
  }
  let drawn = 0
  const random = { bytes: (sizeBytes: number) => Buffer.alloc(sizeBytes), below: () => drawn++ }
  const door = new ClientPort(network, random, clock)
  return { door, taken, tried, elapsedMs: () => nowMs, knock: (who: Connection) => knock(who) }
}

it('tries random ports until one is free', async () => {
  const { door, taken, tried } = world()
  for (const port of [12_000, 12_001]) taken.add(port)
  await door.open(() => {})
  expect(tried).toEqual([12_000, 12_001, 12_002])
  expect(door.port).toBe(12_002)
})

it('waits a limited time for its port to become free', async () => {
  const { door, taken, tried, elapsedMs } = world()
  await door.open(() => {})
  await door.close()
  await door.open(() => {})
  expect(tried).toEqual([12_000, 12_000])
  await door.close()
  taken.add(12_000)
  await expect(door.open(() => {})).rejects.toThrow('12000 is in use by another program')
  expect(elapsedMs()).toBe(10_000)
})

it('accepts connections only while open', async () => {
  const { door, knock } = world()
  const [letIn, turned]: [Connection[], Connection[]] = [[], []]
  const client = { destroy: () => turned.push(client) } as unknown as Connection
  await door.open((connection) => letIn.push(connection))
  knock(client)
  await door.close()
  knock(client)
  expect([letIn, turned]).toEqual([[client], [client]])
})
