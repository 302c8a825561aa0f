/** A log that cannot be opened at startup is not treated as a stray. */
import { expect, it } from 'vitest'
import { Producer } from '../../../src/client/producer/producer.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

it('a log whose topic id cannot be written at startup keeps its records', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 1, hostTurn: promiseTurn })
  await simulation.start()
  const node = simulation.node(1)
  const client = simulation.client('client')
  const topic = { name: 't', partitions: 1, replicationFactor: 1, configs: {} }
  await simulation.settled(createTopic(client, topic))
  await simulation.settled(new Producer(client).send('t', [{ value: Buffer.from('x') }]))
  const { sizeBytes } = node.disk.status('/data/t-0/00000000000000000000.log') ?? {}
  await simulation.settled(node.stop())
  node.disk.remove('/data/t-0/partition.metadata')
  node.disk.fault = (_, path) => (path.startsWith('/data/t-0/partition.metadata') ? 'ENOSPC' : null)
  await simulation.start()
  node.repairDisk()
  await simulation.pass(20_000)
  expect(sizeBytes).toBeGreaterThan(0)
  expect(node.segmentBytes('t', 0).length).toBe(sizeBytes)
})
