/** Looking for a tunnel costs a cluster with working addresses nothing that lasts. */

import { expect, it, onTestFinished, vi } from 'vitest'
import { findTunnel } from '../../src/client/network/tunnel.ts'
import { openSimulation } from '../../src/embedded/virtual/open-simulation.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'

const OPTIONS = { clientId: 'cli', connectTimeoutMs: 5_000, requestTimeoutMs: 30_000 }

async function start(nodes: number) {
  const { cluster: world, simulation } = await openSimulation({ nodes }, hostTurn)
  onTestFinished(() => world.close())
  const cluster = world.client('cli')
  const bootstrap = await world.settled(cluster.connection(null))
  const { clock, network } = cluster.world
  const timers = new Set()
  const schedule = (delayMs, callback) => {
    const timer = clock.schedule(delayMs, () => timers.delete(timer) && callback())
    timers.add(timer)
    return { cancel: () => timers.delete(timer) && timer.cancel() }
  }
  const open = new Set()
  const connect = vi.fn(async (...address) => {
    const socket = await network.connect(...address)
    const end = socket.end.bind(socket)
    open.add(socket)
    return Object.assign(socket, { end: () => open.delete(socket) && end() })
  })
  const watched = { clock: { monotonicMs: () => clock.monotonicMs(), schedule }, network: { connect } }
  return {
    world,
    simulation,
    bootstrap,
    timers,
    open,
    connect,
    find: () => world.settled(findTunnel(watched, OPTIONS, bootstrap)),
  }
}

it('stops at the first other address that works, and leaves nothing to keep the process alive', async () => {
  const { world, simulation, timers, open, find } = await start(3)
  simulation.node(3).freeze(1_000)
  const startMs = world.nowMs
  expect(await find()).toBeNull()
  expect(world.nowMs - startMs).toBeLessThan(100)
  await world.advance('1100ms')
  expect({ timers: timers.size, sockets: open.size }).toEqual({ timers: 0, sockets: 0 })
})

it('probes nothing of a single broker at its own address', async () => {
  const { connect, find } = await start(1)
  expect(await find()).toBeNull()
  expect(connect).not.toHaveBeenCalled()
})

it("leaves a failed connection to the caller's own request", async () => {
  const { bootstrap, find } = await start(3)
  bootstrap.close()
  expect(await find()).toBeNull()
})

it('probes nothing of a cluster that cannot serve a tunnel, as Kafka cannot', async () => {
  const { bootstrap, connect, find } = await start(3)
  vi.spyOn(bootstrap, 'offersSharedAddress', 'get').mockReturnValue(false)
  expect(await find()).toBeNull()
  expect(connect).not.toHaveBeenCalled()
})

it('finds a tunnel after its wait for silent addresses, and closes its own connections', async () => {
  const { world, simulation, open, find } = await start(3)
  for (const host of ['node-2', 'node-3']) simulation.links.cut('cli', host)
  const startMs = world.nowMs
  expect(await find()).toMatchObject({
    address: { host: 'node-1', port: 9092 },
    clientId: 'cli;sluice.address=node-1:9092',
    unusable: { host: 'node-2' },
  })
  expect(world.nowMs - startMs).toBeLessThan(2_000)
  expect(open.size).toBe(0)
})
