/** A forwarder without a replica knows no high watermark, from which the next leader could search for its write. */
import { expect, it } from 'vitest'
import { KafkajsProducer } from '../../../src/simulation/workload/kafkajs/producer.ts'
import { forwardingCluster, TOPIC } from './support.ts'

it('kafkajs loses nothing when the leader behind such a forwarder is killed in a long epoch', async () => {
  const { simulation, run, read, connect, move } = await forwardingCluster({ extraBrokers: 1 })
  for (const node of simulation.nodes) node.disk.capacityBytes = 2 ** 28
  await move([4, 2, 3])
  const { world } = simulation.client('shop')
  const producer = new KafkajsProducer(world, {
    clientId: 'shop',
    topic: TOPIC,
    allowAutoTopicCreation: false,
    idempotent: false,
    bootstrap: [{ host: 'node-3', port: 9092 }],
  })
  await run(producer.connect())
  const send = (label) => producer.send([0, 1].map((key) => ({ key, label: `${label}-${key}` })))
  await run(send('before'))
  await move([1, 2, 3])
  const other = connect(1)
  for (let at = 0; at < 20; at++) await run(other.send('x'.padEnd(1e6)))
  await run(send('forwarded'))
  simulation.node(1).kill()
  await run(send('during'))
  await run(send('after'))
  expect((await read()).filter((value) => value !== 'x')).toEqual([
    'before-0',
    'forwarded-0',
    'during-0',
    'after-0',
  ])
})
