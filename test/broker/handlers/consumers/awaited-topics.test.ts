/** A group that has subscribed to a topic before its creation. */
import { expect, it } from 'vitest'
import { Client } from '../../../../src/client/index.ts'
import { TOPIC } from '../../forwarding/support.ts'
import { groupCluster } from './raw-member.ts'

it.each(['classic', 'consumer'])('gets its first records with the %s protocol', async (protocol) => {
  const { simulation, run, until, client: cluster } = await groupCluster()
  const client = new Client(cluster)
  const options = { groupId: 'g', offsetReset: 'latest', protocol, waitForTopics: true }
  const consumer = client.consumer({ ...options, topics: [TOPIC, 'later'] })
  const values: string[] = []
  const reading = (async () => {
    for await (const { value } of consumer) values.push(String(value))
  })()
  await simulation.pass(8_000)

  const producer = client.producer()
  await run(producer.send(TOPIC, { value: 'joined' }))
  await run(client.admin.createTopics([{ name: 'later', partitions: 2 }]))
  for (const partition of [0, 1])
    await run(producer.send('later', { partition, value: `first-${partition}` }))
  await until('three records', 60_000, () => values.length >= 3)
  await run(consumer.close())
  await run(reading)
  expect(values.sort()).toEqual(['first-0', 'first-1', 'joined'])
})
