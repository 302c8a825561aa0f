/** A client whose first broker is isolated and returns stale metadata. */
import { expect, it } from 'vitest'
import { describePartitions } from '../../src/client/admin/topics.ts'
import { LATEST, lookUpOffset } from '../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../src/client/producer/producer.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { Simulation } from '../../src/simulation/simulation.ts'
import { addPartitions, createTopic, reassign } from './admin-calls.ts'

/** Long enough for the other brokers to elect new leaders. */
const FAILOVER_MS = 5_000

it('finds the new leader although the first broker still claims to lead', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const client = simulation.client('writer', { retryMs: 60_000, requestTimeoutMs: 2_000 })
  const topic = { name: 'orders', partitions: 3, replicationFactor: 3 }
  await simulation.settled(createTopic(client, { ...topic, configs: { 'min.insync.replicas': '2' } }))
  const led = (await simulation.settled(describePartitions(client, 'orders'))).find(
    ({ leaderId }) => leaderId === 1,
  )
  const partition = led?.partitionIndex ?? -1
  const producer = new Producer(client, { requestTimeoutMs: 1_000 })
  const send = () => producer.send('orders', [{ partition, value: Buffer.from('x') }])
  await simulation.settled(send())
  for (const other of ['node-2', 'node-3']) {
    simulation.links.cut('node-1', other)
    simulation.links.cut(other, 'node-1')
  }
  await simulation.settled(send())
  // Whichever broker it tries first.
  for (let asked = 0; asked < 6; asked++) {
    client.forget('orders')
    expect(await simulation.settled(client.leader('orders', partition))).not.toBe(1)
  }
}, 30_000)

it('finds the new coordinator although the first broker still claims to coordinate', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const client = simulation.client('reader', { retryMs: 60_000, requestTimeoutMs: 2_000 })
  let group = 0
  while ((await simulation.settled(client.coordinator(`g${group}`))) !== 1) group++
  for (const other of ['node-2', 'node-3']) {
    simulation.links.cut('node-1', other)
    simulation.links.cut(other, 'node-1')
  }
  await simulation.pass(FAILOVER_MS)
  const told = new Set<number>()
  for (let asked = 0; asked < 6; asked++) {
    client.forgetCoordinator(`g${group}`)
    told.add(await simulation.settled(client.coordinator(`g${group}`)))
  }
  expect(told.size).toBe(2)
}, 30_000)

it('finds a new topic that the first broker does not know', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  for (const other of ['node-2', 'node-3']) {
    simulation.links.cut('node-1', other)
    simulation.links.cut(other, 'node-1')
  }
  await simulation.pass(FAILOVER_MS)
  const admin = simulation.client('admin', { retryMs: 60_000, requestTimeoutMs: 2_000 })
  const topic = { name: 'orders', partitions: 1, replicationFactor: 2, configs: {} }
  await simulation.settled(admin.retrying(() => createTopic(admin, topic)))
  const client = simulation.client('reader')
  expect(await simulation.settled(client.topic('orders'))).toMatchObject({ name: 'orders' })
  await expect(simulation.settled(client.topic('others'))).rejects.toMatchObject({ retriable: false })
}, 30_000)

it('finds a new partition that one broker does not know (seed 673467)', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const admin = simulation.client('admin', { retryMs: 60_000, requestTimeoutMs: 2_000 })
  const topic = { name: 'orders', partitions: 1, replicationFactor: 2, configs: {} }
  await simulation.settled(createTopic(admin, topic))
  // Each client starts its rotation at a different broker.
  const clients = [0, 1, 2].map((asked) => simulation.client(`reader-${asked}`))
  for (const [asked, client] of clients.entries())
    for (let looked = 0; looked <= asked; looked++) {
      client.forget('orders')
      await simulation.settled(client.topic('orders'))
    }
  for (const other of ['node-2', 'node-3']) {
    simulation.links.cut('node-1', other)
    simulation.links.cut(other, 'node-1')
  }
  await simulation.pass(FAILOVER_MS)
  await simulation.settled(admin.retrying(() => addPartitions(admin, 'orders', 2), 60_000))
  for (const client of clients)
    expect(await simulation.settled(client.leader('orders', 1))).toBeGreaterThanOrEqual(1)
  await expect(simulation.settled(admin.leader('orders', 2))).rejects.toMatchObject({ retriable: false })
}, 30_000)

it('finds the new leader with acks=0 although the first broker does not know it', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const [admin, client] = [simulation.client('admin'), simulation.client('writer', { retryMs: 60_000 })]
  const topic = { name: 'orders', partitions: 3, replicationFactor: 3, configs: {} }
  await simulation.settled(createTopic(admin, topic))
  const led = (await simulation.settled(describePartitions(admin, 'orders'))).find(
    ({ leaderId }) => leaderId === 3,
  )
  const partition = led?.partitionIndex ?? -1
  const producer = new Producer(client, { acks: 0 })
  const send = () => simulation.settled(producer.send('orders', [{ partition, value: Buffer.from('x') }]))
  await send()
  for (const other of ['node-2', 'node-3']) {
    simulation.links.cut('node-1', other)
    simulation.links.cut(other, 'node-1')
  }
  const move = { topic: 'orders', partition, replicas: [2] }
  await simulation.settled(admin.retrying(() => reassign(admin, [move]), 60_000))
  await simulation.pass(FAILOVER_MS)
  while ((await simulation.settled(admin.leader('orders', partition))) !== 2) admin.forget('orders')
  const end = () => simulation.settled(lookUpOffset(admin, 'orders', partition, LATEST))
  const before = await end()
  for (let sent = 0; sent < 6; sent++) {
    await send()
    await simulation.pass(100)
  }
  expect(await end()).toBeGreaterThan(before)
}, 30_000)
