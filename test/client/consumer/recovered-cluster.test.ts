/** After `sluice recover`, new records reuse the offsets of those that the survivor missed. */
import { expect, it } from 'vitest'
import { recover } from '../../../src/broker/node/offline/recover.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../admin-calls.ts'

it('a consumer that kept running gets every new record', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn: promiseTurn })
  await simulation.start()
  const client = simulation.client('client')
  await simulation.settled(createTopic(client, { name: 't', partitions: 1, replicationFactor: 3 }))
  const write = (...values: string[]) =>
    simulation.settled(
      new Producer(client).send(
        't',
        values.map((value) => ({ value })),
      ),
    )
  const consumer = new Consumer(simulation.client('reader'), { topics: ['t'], retryTimeoutMs: Infinity })
  const read = async () => {
    const batches = await simulation.settled(consumer.poll({ timeoutMs: 20_000 }))
    return batches.flatMap(({ records }) => records.map(({ value }) => String(value)))
  }

  await write('kept')
  expect(await read()).toEqual(['kept'])
  const [survivor, ...others] = simulation.nodes
  await simulation.settled(survivor.stop())
  await write('missed 0', 'missed 1')
  expect(await read()).toEqual(['missed 0', 'missed 1'])

  // While it is paused, the log grows past its position, so that no fetch is out of range.
  consumer.pause()
  for (const node of others) node.kill()
  for (const node of others) node.wipe()
  const options = { directories: ['/data'], keep: [], execute: true }
  await simulation.settled(survivor.offline((world) => recover(world, options)))
  await simulation.start()
  await write('new 0', 'new 1', 'new 2')
  consumer.resume()
  expect(await read()).toEqual(['new 0', 'new 1', 'new 2'])
})
