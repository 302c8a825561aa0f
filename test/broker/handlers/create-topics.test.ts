/** CreateTopics for a topic that may already exist. */
import { expect, it } from 'vitest'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { hostTurn } from '../../../src/runtime/node/timers/host-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'

const TOPIC_ALREADY_EXISTS = 36

it('reports an existing topic promptly while an unfenced broker is silent', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const [client, other] = [simulation.client('client'), simulation.client('other')]
  for (const one of [client, other]) await simulation.settled(one.refresh([]))
  const create = async (name: string, by = client): Promise<number | undefined> => {
    const topic = { name, numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }
    const request = { topics: [topic], timeoutMs: 30_000, validateOnly: false }
    return (await by.request(2, createTopics, request)).topics[0]?.errorCode
  }
  await simulation.settled(create('orders'))
  // The last node is the controller.
  for (const host of ['node-2', 'node-3']) {
    simulation.links.cut('node-1', host)
    simulation.links.cut(host, 'node-1')
  }
  // A change that the silent broker does not receive.
  const another = create('payments', other)
  await simulation.pass(100)
  const sinceMs = simulation.queue.nowMs
  expect(await simulation.settled(create('orders'))).toBe(TOPIC_ALREADY_EXISTS)
  expect(simulation.queue.nowMs - sinceMs).toBeLessThan(1_500)
  expect(await simulation.settled(another)).toBe(0)
}, 30_000)
