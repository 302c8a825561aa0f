/** kafkajs assigners, such as that of NestJS, declare subscription version 1 but write the fields of version 0. */
import kafkajs, { type PartitionAssigner } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import { offsetDelete } from '../../../src/protocol/messages/offset-delete.ts'
import { startBroker } from '../support/broker-process.ts'
import { kafkaOf } from '../support/kafkajs-client.ts'
import { RawConnection } from '../support/raw-connection.ts'
import { createTopic } from '../support/raw-requests.ts'

const assigner: PartitionAssigner = (config) => ({
  ...kafkajs.PartitionAssigners.roundRobin(config),
  version: 1,
})

test('OffsetDelete refuses only the topics in such a subscription', async () => {
  const broker = await startBroker()
  onTestFinished(() => broker.close())
  const raw = await RawConnection.open(broker.port)
  const topics = ['subscribed', 'other'].map((name) => ({ name, partitions: [{ partitionIndex: 0 }] }))
  for (const { name } of topics) await createTopic(raw, name, 1)
  const consumer = kafkaOf(broker).consumer({
    groupId: 'g',
    partitionAssigners: [assigner],
    maxWaitTimeInMs: 50,
  })
  await consumer.subscribe({ topic: 'subscribed' })
  await consumer.run({ eachMessage: async () => {} })
  const response = await raw.request(offsetDelete, 0, { groupId: 'g', topics })
  await consumer.disconnect()
  raw.close()
  const codes = response.topics.map(({ name, partitions }) => [name, partitions[0]?.errorCode])
  expect(Object.fromEntries(codes)).toEqual({ subscribed: errorCode.GROUP_SUBSCRIBED_TO_TOPIC, other: 0 })
})
