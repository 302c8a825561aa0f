/** A deposed leader would keep serving a consumer as a follower, from its own stale log. */
import { expect, it } from 'vitest'
import { requestElections } from '../../src/client/admin/cluster/cluster.ts'
import { describePartitions } from '../../src/client/admin/topics.ts'
import { Consumer } from '../../src/client/consumer/consumer.ts'
import { Producer } from '../../src/client/producer/producer.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { Simulation } from '../../src/simulation/simulation.ts'
import { createTopic, reassign } from './admin-calls.ts'

const TOPIC = 'orders'
const HEARD_MS = 3_000

it('switches to the new leader although the old one still responds', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const writer = simulation.client('writer', { retryMs: 60_000, requestTimeoutMs: 2_000 })
  const configs = { 'min.insync.replicas': '2' }
  await simulation.settled(createTopic(writer, { name: TOPIC, partitions: 1, replicationFactor: 3, configs }))
  const described = async () => (await simulation.settled(describePartitions(writer, TOPIC)))[0]
  const producer = new Producer(writer, { idempotent: true, requestTimeoutMs: 1_000 })
  const send = (text: string) =>
    simulation.settled(producer.send(TOPIC, [{ partition: 0, value: Buffer.from(text) }]))
  const consumer = new Consumer(simulation.client('reader', { requestTimeoutMs: 2_000 }), { topics: [TOPIC] })
  const shown = async (): Promise<(string | undefined)[]> => {
    const [batch] = await simulation.settled(consumer.poll({ timeoutMs: 4_000 }))
    return batch?.records.map(({ value }) => value?.toString()) ?? []
  }

  await send('before')
  expect(await shown()).toEqual(['before'])

  const before = await described()
  const deposed = before?.leaderId ?? 0
  const replicas = (before?.replicaNodes ?? []).toSorted(
    (one, other) => Number(one === deposed) - Number(other === deposed),
  )
  await simulation.settled(reassign(writer, [{ topic: TOPIC, partition: 0, replicas }]))
  await simulation.pass(HEARD_MS)
  await simulation.settled(requestElections(writer, [{ topic: TOPIC, partitions: [0] }], false))
  await simulation.pass(HEARD_MS)
  expect((await described())?.leaderId).toBe(replicas[0])

  // The old leader has become a follower. Now isolate it.
  for (const other of simulation.nodes.filter(({ id }) => id !== deposed)) {
    simulation.links.cut(`node-${deposed}`, `node-${other.id}`)
    simulation.links.cut(`node-${other.id}`, `node-${deposed}`)
  }
  await send('after')
  expect(await shown()).toEqual(['after'])
}, 30_000)
