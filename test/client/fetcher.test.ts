/** Fetching several partitions while one is unavailable. */
import { expect, it } from 'vitest'
import { deleteRecordsBefore } from '../../src/client/admin/topics.ts'
import { EARLIEST } from '../../src/client/consumer/list-offsets.ts'
import { Fetcher, type FetcherOptions } from '../../src/client/fetcher.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'

const OPTIONS: FetcherOptions = {
  maxWaitMs: 100,
  minBytes: 1,
  maxBytes: 65_536,
  maxBytesPerPartition: 65_536,
  readCommitted: false,
  resetTo: EARLIEST,
}

it('skips no records that arrived together with an unrecoverable error', async () => {
  const records = { orders: [0, 1].map((partition) => ({ partition, value: `of ${partition}` })) }
  await using world = await startSimulation({ topics: [{ name: 'orders', partitions: 2 }], records })
  await world.settled(deleteRecordsBefore(world.client(), 'orders', 1, 1))
  const fetcher = new Fetcher(world.client('reader', { retryMs: 500 }), OPTIONS)
  fetcher.assign([0, 1].map((partition) => ({ topic: 'orders', partition, offset: 0 })))
  const values: string[] = []
  const poll = async () => {
    for (const part of await world.settled(fetcher.poll()))
      values.push(...part.records.map(({ value }) => String(value)))
  }
  const fault = world.fail('ListOffsets', { code: 'LEADER_NOT_AVAILABLE' })
  await poll()
  fault.end()
  await poll()
  await poll()
  expect(values).toEqual(['of 0'])
  expect(fetcher.positions.map(({ offset }) => offset)).toEqual([1, 1])
})

it('keeps fetching despite a leaderless partition, and fetches it once it has a leader', async () => {
  const records = { orders: [0, 1].map((partition) => ({ partition, value: `of ${partition}` })) }
  const topics = [{ name: 'orders', partitions: 2, replicationFactor: 1 }]
  await using world = await startSimulation({ nodes: 3, topics, records })
  const client = world.client('reader', { retryMs: 500 })
  const lost = await world.settled(client.leader('orders', 0))
  await world.kill(lost)
  await world.settled(client.pause(5_000))
  const fetcher = new Fetcher(client, OPTIONS)
  fetcher.assign([0, 1].map((partition) => ({ topic: 'orders', partition, offset: 0 })))
  const values: string[] = []
  const poll = async () => {
    for (const part of await world.settled(fetcher.poll()))
      values.push(...part.records.map(({ value }) => String(value)))
  }
  for (let turn = 0; turn < 10; turn++) await poll()
  expect(fetcher.hasFailed).toBe(true)
  expect(values).toEqual(['of 1'])
  await world.restart(lost)
  for (let turn = 0; turn < 10; turn++) await poll()
  expect(values).toEqual(['of 1', 'of 0'])
})
