/** A queue keeps delivering when its topic grows, and when a deletion of its state arrives late. */
import { expect, it } from 'vitest'
import { sendStateCommands } from '../../../src/broker/coordinators/share/state-requests.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { addPartitions } from '../../client/admin-calls.ts'
import { input, range, sorted } from '../../client/processing/support.ts'
import { QUEUE, startQueue } from '../../client/share/support.ts'

async function drain({ settled }, consumer, timeoutMs: number): Promise<number[]> {
  const values = []
  for (;;) {
    const records = await settled(consumer.poll({ timeoutMs }))
    if (records.length === 0) return sorted(values)
    await settled(Promise.all(records.map((record) => record.accept())))
    values.push(...records.map(({ value }) => value))
  }
}

/** Sends the deletion as another broker's group coordinator would. */
async function deleteState({ cluster, settled }, stateEpoch: number): Promise<number> {
  const client = cluster.client()
  const { topicId } = await settled(client.topic('input'))
  const connection = { request: async (api, body, read) => read(await client.request(1, api, body)) }
  const command = { type: 'delete', id: { groupId: 'g', topicId, partition: 0 }, stateEpoch }
  const [result] = await settled(sendStateCommands(connection, [command]))
  return result.errorCode
}

it('delivers the first records of added partitions, although the group starts at the latest offset', async () => {
  const queue = await startQueue({ records: 3, partitions: 2 })
  const { cluster, client, producer, settled } = queue
  const consumer = client.shareConsumer({ groupId: 'g', topics: [input], offsetReset: 'latest' })
  expect(await drain(queue, consumer, 10_000)).toEqual([])

  await settled(addPartitions(cluster.client(), 'input', 4))
  await settled(
    producer.send(
      input,
      range(20).map((value) => ({ value, partition: 2 + (value % 2) })),
    ),
  )
  expect(await drain(queue, consumer, 20_000)).toEqual(range(20))
})

it('refuses a deletion from an earlier epoch', async () => {
  const queue = await startQueue({ records: 3 })
  const consumer = queue.client.shareConsumer(QUEUE)
  expect(await drain(queue, consumer, 5_000)).toEqual([0, 1, 2])
  await queue.settled(consumer.close())

  expect(await deleteState(queue, 1)).toBe(errorCode.FENCED_STATE_EPOCH)
  await queue.settled(queue.producer.send(input, { value: 3 }))
  expect(await drain(queue, queue.client.shareConsumer(QUEUE), 5_000)).toEqual([3])
})

it('starts again after a deletion without an epoch has removed its state', async () => {
  const queue = await startQueue({ records: 3 })
  const consumer = queue.client.shareConsumer(QUEUE)
  expect(await drain(queue, consumer, 5_000)).toEqual([0, 1, 2])
  await queue.settled(consumer.close())

  expect(await deleteState(queue, -1)).toBe(0)
  expect(await drain(queue, queue.client.shareConsumer(QUEUE), 45_000)).toEqual([0, 1, 2])
})
