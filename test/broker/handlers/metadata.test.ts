/** Automatic topic creation by concurrent clients. */
import { expect, it } from 'vitest'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { hostTurn } from '../../../src/runtime/node/timers/host-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'

it('returns the leader to every client that requests a new topic through a different broker', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
  await simulation.start()
  const clients = simulation.nodes.map(({ id }) => ({ id, client: simulation.client(`client-${id}`) }))
  for (const { client } of clients) await simulation.settled(client.refresh([]))
  for (let topic = 0; topic < 10; topic++) {
    const topics = [{ name: `orders-${topic}` }]
    const answers = await simulation.settled(
      Promise.all(
        clients.map(({ id, client }) =>
          client.request(id, metadata, { topics, allowAutoTopicCreation: true }),
        ),
      ),
    )
    expect(answers.map((answer) => answer.topics[0]?.errorCode)).toEqual([0, 0, 0])
  }
}, 30_000)
