/** `onReset` reports each position that the reset policy replaces, and no other. */
import { expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { describeReset } from '../../../src/client/internal.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'

const PARTITION = { topic: 't', partition: 0 }

async function start(options = {}) {
  const world = await startSimulation({ topics: ['t'] })
  const client = new Client(world.client())
  const producer = client.producer()
  const write = (count) => world.settled(producer.send('t', Array(count).fill({ value: 'x' })))
  await write(10)

  const resets = []
  const consumer = client.consumer({
    groupId: 'g',
    autoCommit: false,
    onReset: (one) => resets.push(one),
    ...options,
  })
  const next = async () => (await world.settled(consumer.poll()))[0].records[0].offset
  return {
    world,
    client,
    consumer,
    resets,
    write,
    next,
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
}

it('reports records that were deleted before they were read, before it delivers the next', async () => {
  await using test = await start()
  await test.world.settled(test.client.admin.alterGroupOffsets('g', [{ ...PARTITION, offset: 2 }]))
  await test.world.settled(test.client.admin.deleteRecords([{ ...PARTITION, offset: 7 }]))
  test.consumer.assign([PARTITION])
  expect(await test.next()).toBe(7)
  expect(test.resets).toEqual([{ ...PARTITION, cause: 'deleted', offset: 2, nextOffset: 7 }])
  expect(describeReset(test.resets[0])).toMatch(/^t-0: offsets 2 to 6 were deleted/)
})

it('reports a position beyond the end as a truncated log', async () => {
  await using test = await start()
  test.consumer.assign([{ ...PARTITION, offset: 15 }])
  expect(await test.next()).toBe(0)
  expect(test.resets).toEqual([{ ...PARTITION, cause: 'truncated', offset: 15, nextOffset: 0 }])
})

it('reports a recreated topic, also if that is longer than the old one', async () => {
  await using test = await start()
  test.consumer.assign([PARTITION])
  await test.next()
  test.consumer.pause()
  await test.world.settled(test.client.admin.deleteTopics(['t']))
  await test.world.settled(test.client.admin.createTopics([{ name: 't', partitions: 1 }]))
  await test.write(20)
  test.consumer.resume()
  expect(await test.next()).toBe(0)
  expect(test.resets).toEqual([{ ...PARTITION, cause: 'recreated', offset: 10, nextOffset: 0 }])
})

it('reports neither a first position nor a seek', async () => {
  await using test = await start()
  await test.world.settled(test.client.admin.deleteRecords([{ ...PARTITION, offset: 7 }]))
  test.consumer.assign([PARTITION])
  expect(await test.next()).toBe(7)
  test.consumer.seek({ ...PARTITION, offset: 'earliest' })
  expect([await test.next(), test.resets]).toEqual([7, []])
})

it('lets poll throw what the callback throws', async () => {
  await using test = await start({
    onReset() {
      throw new Error('lost')
    },
  })
  test.consumer.assign([{ ...PARTITION, offset: 15 }])
  await expect(test.next()).rejects.toThrow('lost')
})
