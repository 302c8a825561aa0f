import { expect, it } from 'vitest'
import { AppendOrder } from '../../../src/broker/partitions/append-order.ts'

it('a pending append delays only its connection and its partition, even if it fails', async () => {
  const order = new AppendOrder()
  const [connection, partition, otherPartition] = [{}, {}, {}]
  const slow = Promise.withResolvers<void>()
  const ran: string[] = []
  const appends = [
    order.enqueue(connection, partition, () => slow.promise),
    order.enqueue(connection, otherPartition, async () => void ran.push('same connection')),
    order.enqueue({}, partition, async () => void ran.push('same partition')),
  ]
  await order.enqueue({}, otherPartition, async () => void ran.push('unrelated'))
  expect(ran).toEqual(['unrelated'])
  expect([order.isIdle(connection, {}), order.isIdle({}, partition)]).toEqual([false, false])
  slow.reject(new Error('failed'))
  await Promise.allSettled(appends)
  expect(ran).toHaveLength(3)
  expect(order.isIdle(connection, partition)).toBe(true)
})
