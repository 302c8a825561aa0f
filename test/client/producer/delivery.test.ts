/** The producer against simulated brokers with injected faults. */
import { expect, it } from 'vitest'
import { listReassignments } from '../../../src/client/admin/cluster/cluster.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { LATEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { hostTurn } from '../../../src/runtime/node/timers/host-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic, reassign } from '../admin-calls.ts'

it('does not lose an idempotent send that follows one with an unknown outcome', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 1, hostTurn })
  await simulation.start()
  const admin = simulation.client('admin')
  const topic = { name: 'orders', partitions: 1, replicationFactor: 1, configs: {} }
  await simulation.settled(createTopic(admin, topic))
  const client = simulation.client('writer', { retryMs: 0, requestTimeoutMs: 500 })
  const producer = new Producer(client, { retries: 0, requestTimeoutMs: 100 })
  const send = (text: string) => producer.send('orders', [{ partition: 0, value: Buffer.from(text) }])
  await simulation.settled(send('first'))
  simulation.links.cut('node-1', 'writer')
  const lost = send('its answer is lost')
  await expect(simulation.settled(lost)).rejects.toMatchObject({
    code: 'TIMED_OUT',
    mayHaveBeenWritten: true,
  })
  simulation.links.heal()
  await simulation.settled(send('last'))

  const consumer = new Consumer(admin, { topics: ['orders'] })
  const values = (await simulation.settled(consumer.poll())).flatMap(({ records }) =>
    records.map(({ value }) => String(value)),
  )
  expect(values).toEqual(['first', 'its answer is lost', 'last'])
}, 30_000)

it('identifies the topic correctly with acks=0', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const client = world.client()
  await world.settled(new Producer(client, { acks: 0 }).send('orders', [{ value: Buffer.from('x') }]))
  await world.advance('100ms')
  expect(await world.settled(lookUpOffset(client, 'orders', 0, LATEST))).toBe(1)
})

it('counts headers towards the batch size', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const record = { value: Buffer.alloc(500), headers: [{ key: 'trace', value: Buffer.alloc(500) }] }
  const records = Array.from({ length: 2_000 }, () => record)
  const sent = await world.settled(new Producer(world.client()).send('orders', records))
  expect(sent.at(-1)?.offset).toBe(1_999)
})

it('keeps the batches of a large send consecutive', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const producer = new Producer(world.client(), { batchBytes: 100 })
  const sends = [2, 1].map((count) => producer.send('orders', Array(count).fill({ value: Buffer.alloc(90) })))
  const sent = await world.settled(Promise.all(sends))
  expect(sent.map((batches) => batches.map(({ offset }) => offset))).toEqual([[0, 1], [2]])
})

it('keeps sends in order when the first retries its metadata lookup', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  world.fail('Metadata', { topic: 'orders', code: 'LEADER_NOT_AVAILABLE', times: 1 })
  const producer = new Producer(world.client())
  const sends = ['first', 'second'].map((text) => producer.send('orders', [{ value: Buffer.from(text) }]))
  const sent = await world.settled(Promise.all(sends))
  expect(sent.map(([batch]) => batch?.offset)).toEqual([0, 1])
})

it('finds the new leader with acks=0', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
  const [admin, client] = [world.client(), world.client()]
  const producer = new Producer(client, { acks: 0 })
  const send = (text: string) => world.settled(producer.send('orders', [{ value: Buffer.from(text) }]))
  await send('first')
  const replicas = [3 - (await world.settled(client.leader('orders', 0)))]
  await world.settled(reassign(admin, [{ topic: 'orders', partition: 0, replicas }]))
  while ((await world.settled(listReassignments(admin))).length > 0) await world.settled(admin.pause(100))
  const end = () => world.settled(lookUpOffset(admin, 'orders', 0, LATEST))
  const before = await end()
  await send('refused by the leader that was')
  await world.settled(admin.pause(1_000))
  await send('last')
  await world.settled(admin.pause(1_000))
  expect([before, await end()]).toEqual([1, 2])
})

it('retries on the new leader after a silent one used up the retry time', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const client = simulation.client('writer', { retryMs: 5_000 })
  const topic = { name: 'orders', partitions: 1, replicationFactor: 3, configs: {} }
  await simulation.settled(createTopic(client, topic))
  const producer = new Producer(client)
  const send = () => simulation.settled(producer.send('orders', [{ value: Buffer.from('x') }]))
  await send()
  const leader = await simulation.settled(client.leader('orders', 0))
  simulation.node(leader).freeze(simulation.queue.nowMs + 100_000)
  expect(await send()).toMatchObject([{ offset: 1 }])
}, 30_000)
