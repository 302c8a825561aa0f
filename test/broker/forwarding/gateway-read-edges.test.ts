/** Forwarded reads of large batches, across a move of the leader, and for a consumer that disconnects. */
import { afterEach, expect, it, vi } from 'vitest'
import { LeaderFetch } from '../../../src/broker/forwarding/leader-fetch.ts'
import { RemotePartition } from '../../../src/broker/forwarding/remote-partition.ts'
import { forwardingCluster, TOPIC } from './support.ts'

afterEach(() => vi.restoreAllMocks())

it('requests about one response from each leader if no second batch fits', async () => {
  const maxBytes = 10_000
  const replicas = Array.from({ length: 30 }, (_, partition) => [(partition % 3) + 1])
  const { connect, run } = await forwardingCluster({ replicas })
  const connection = connect(1)
  for (const partition of replicas.keys()) await run(connection.send('<a>'.padEnd(6_000), { partition }))

  const onResponse = vi.spyOn(RemotePartition.prototype, 'onResponse')
  await run(connection.poll(Object.fromEntries(replicas.map((_, partition) => [partition, 0])), { maxBytes }))
  const forwardedBytes = onResponse.mock.calls.reduce((sum, [{ records }]) => sum + (records?.length ?? 0), 0)
  expect(forwardedBytes).toBeLessThan(4 * maxBytes)
})

it('hides a move of the leader from a waiting fetch', async () => {
  const { connect, run, admin, simulation, controller } = await forwardingCluster({
    extraBrokers: 1,
  })
  const controllerId = await controller()
  const leaderId = (controllerId % 3) + 1
  const partition = leaderId - 1
  const polling = connect(4).poll({ [partition]: 0 }, { maxWaitMs: 20_000 })
  await simulation.pass(100)
  // The old leader knows of the move before the gateway does.
  simulation.links.cut(`node-${controllerId}`, 'node-4')
  const moving = admin.alterReassignments([{ topic: TOPIC, partition, replicas: [controllerId] }])
  await simulation.pass(500)
  await run(connect(controllerId).send('<a>', { partition }))
  simulation.links.heal()
  expect(await run(polling)).toEqual({ [partition]: ['a'] })
  await run(moving)
})

it('reads from the leader for a consumer in its rack if it has no replica', async () => {
  const settings = { 'broker.rack': 'a', 'replica.selector.class': 'RackAwareReplicaSelector' }
  const { connect, run } = await forwardingCluster({ settings, replicas: [[2]] })
  await run(connect(2).send('<a>'))
  expect(await run(connect(1).poll({ 0: 0 }, { rackId: 'a' }))).toEqual({ 0: ['a'] })
})

it('stops reading for a consumer that disconnects while a leader is silent', async () => {
  const { connect, run, simulation } = await forwardingCluster({ extraBrokers: 1 })
  const consumer = connect(4)
  await run(consumer.send('<a>'))
  simulation.links.cut('node-2', 'node-4')
  const polling = consumer.poll({ 0: 0, 1: 0, 2: 0 }, { minBytes: 100_000 }).catch(String)
  await simulation.pass(100)
  consumer.disconnect()
  await run(polling)
  await simulation.pass(100)

  const onResponse = vi.spyOn(RemotePartition.prototype, 'onResponse')
  const send = vi.spyOn(LeaderFetch.prototype, 'send')
  await simulation.pass(20_000)
  expect(onResponse).not.toHaveBeenCalled()
  expect(send.mock.calls.length).toBeLessThan(10)
  expect(simulation.node(4).isRunning).toBe(true)
})
