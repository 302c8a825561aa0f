/** Keys must stay in their partitions when an application changes libraries. */
import { describe, expect, it, vi } from 'vitest'
import { seededRandom } from '../../faults/support/seeded-random.ts'
import { compare, kafkajs, outcomeOf, replacement, until } from '../support/differential.ts'
import { numbers, setUp } from './support.ts'

const metadataOf = (leaders: number[]) => leaders.map((leader, partitionId) => ({ partitionId, leader }))

describe.each(Object.keys(kafkajs.Partitioners))('%s', (name) => {
  it('places 10,000 seeded keys as kafkajs does', () => {
    const random = seededRandom(1)
    const below = (limit: number) => Math.floor(random() * limit)
    const calls = Array.from({ length: 10_000 }, (_, index) => {
      const bytes = Buffer.from(Array.from({ length: below(index % 50 === 0 ? 300 : 40) }, () => below(256)))
      const key = [bytes, bytes.toString('latin1'), bytes.toString('base64url'), below(1e9)][index % 4]
      return { topic: 't', partitionMetadata: metadataOf(Array(1 + below(100)).fill(1)), message: { key } }
    })
    expect(calls.map(replacement.Partitioners[name]())).toEqual(calls.map(kafkajs.Partitioners[name]()))
  })

  it.each([
    [
      [0, -1, 2, 1],
      [0, 2, 3],
    ],
    [[-1, 1], [1]],
    [
      [-1, -1, -1],
      [0, 1, 2],
    ],
  ])('with the leaders %j rotates each topic over %j', (leaders, expected) => {
    for (const { Partitioners } of [kafkajs, replacement]) {
      const partitioner = Partitioners[name]()
      const partitionMetadata = metadataOf(leaders).reverse()
      const next = (topic: string) => partitioner({ topic, partitionMetadata, message: { key: null } })
      for (let round = 0; round < 10; round++)
        expect(expected.map(() => ['a', 'b', 'c'].map(next)[0]).sort()).toEqual(expected)
    }
  })

  it('starts at a random partition', () => {
    const call = { topic: 't', partitionMetadata: metadataOf([1, 1]), message: {} }
    expect(new Set(numbers(100).map(() => replacement.Partitioners[name]()(call))).size).toBe(2)
  })
})

it('gives a custom partitioner the metadata and the original message, and passes its error on', () =>
  compare(async (stage) => {
    const message = { key: 'k', value: 'v', partition: 0, tenant: 1 }
    const calls = []
    const createPartitioner = vi.fn(() => (call) => {
      if (call.message !== message) throw new RangeError('no tenant')
      calls.push({
        ...call,
        partitionMetadata: call.partitionMetadata.toSorted((a, b) => a.partitionId - b.partitionId),
      })
      return message.tenant
    })
    const { producer, topic, send } = await setUp(stage, { partitions: 2, createPartitioner })
    const outcomes = [
      await outcomeOf(() => send('other')),
      await producer.send({ topic, messages: [message] }),
    ]
    return [outcomes, calls, createPartitioner.mock.calls]
  }))

it('notices new partitions after metadataMaxAge', () =>
  compare(async (stage) => {
    const { topic, send } = await setUp(stage, { metadataMaxAge: 50 })
    await send('a')
    await stage.client.admin.createPartitions([{ topic, count: 2 }])
    return until(async () => (await send('b', 'c')).length === 2)
  }))
