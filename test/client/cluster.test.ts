/** A client with stale cached metadata. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { Simulation } from '../../src/simulation/simulation.ts'
import { addPartitions } from './admin-calls.ts'

it('finds a partition that was added to a cached topic', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const client = world.client()
  expect(await world.settled(client.leader('orders', 0))).toBe(1)
  await world.settled(addPartitions(world.client(), 'orders', 2))
  expect(await world.settled(client.leader('orders', 1))).toBe(1)
  await expect(world.settled(client.leader('orders', 2))).rejects.toThrow('has no partition 2')
})

it('does not wait for a frozen broker repeatedly', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const client = simulation.client('reader', { requestTimeoutMs: 2_000 })
  await simulation.settled(client.refresh([]))
  simulation.node(1).freeze(simulation.queue.nowMs + 60_000)
  const refresh = () => simulation.settled(client.retrying(() => client.refresh([])))
  await refresh()
  const startMs = simulation.queue.nowMs
  for (let asked = 0; asked < 3; asked++) await refresh()
  expect(simulation.queue.nowMs - startMs).toBeLessThan(1_000)
})

it('tries another broker when the first accepts the connection but does not respond', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  simulation.node(1).freeze(simulation.queue.nowMs + 60_000)
  const startMs = simulation.queue.nowMs
  const client = simulation.client('operator')
  await simulation.settled(client.refresh([]))
  // Closing does not wait for that broker either.
  await simulation.settled(client.close())
  expect(simulation.queue.nowMs - startMs).toBeLessThan(2_000)
})
