/** A refused record can be told from the records that shared its batch, call or transaction. */
import { describe, expect, it } from 'vitest'
import { AbortableTransactionError, Client } from '../../../src/client/index.ts'
import { failuresIn, Producer, refusalsIn } from '../../../src/client/internal.ts'
import { blameOf } from '../../../src/common/failures.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'

const topics = [{ name: 't', configs: { 'max.message.bytes': 1_000, 'cleanup.policy': 'compact' } }]
const good = (value) => ({ key: 'k', value })
const failureOf = (world, send) => world.settled(send.then(() => null).catch((error) => error))
const refused = (error) => refusalsIn(error).map(({ index, error }) => `${index} ${error.code}`)

describe.each([
  ['too large', good('x'.repeat(2_000)), 'MESSAGE_TOO_LARGE'],
  ['without the key that compaction needs', { value: 'x' }, 'INVALID_RECORD'],
  ['too far in the future', { ...good('x'), timestampMs: 2 ** 47 }, 'INVALID_TIMESTAMP'],
])('a record that is %s', (_, bad, code) => {
  it('fails alone, and the rest of its batch is delivered in order', async () => {
    await using world = await startSimulation({ topics })
    const producer = new Producer(world.client(), {})
    const error = await failureOf(
      world,
      producer.send('t', [good('a'), good('b'), bad, good('c'), good('d')]),
    )
    expect(refused(error)).toEqual([`2 ${code}`])
    expect((await sluiceIn(world, 'consume t -b')).output).toBe('a\nb\nc\nd\n')
  })

  it('is named by its own send in a transaction, and by no other', async () => {
    await using world = await startSimulation({ topics })
    const producer = new Producer(world.client(), { transactionalId: 'app' })
    const transaction = await world.settled(producer.beginTransaction())
    const sends = [[good('a'), bad, good('b')], [good('c')], good('d')].map((records) =>
      transaction.send('t', records).catch((error) => error),
    )
    const errors = [
      ...(await world.settled(Promise.all(sends))),
      await failureOf(world, transaction.commit()),
    ]
    expect(errors.map(refused)).toEqual([[`1 ${code}`], [], [], []])
    expect(errors.map((error) => error instanceof AbortableTransactionError && blameOf(error))).toEqual(
      Array(4).fill('record'),
    )
  })
})

it('names a record that the producer itself refuses, and sends none of its array', async () => {
  await using world = await startSimulation({ topics })
  const producer = new Producer(world.client(), {})
  const error = await failureOf(world, producer.send('t', [good('a'), { ...good('b'), timestampMs: -5 }]))
  expect(refused(error)).toEqual(['1 INVALID_RECORD'])
  expect((await sluiceIn(world, 'consume t -b')).output).toBe('')
})

it('blames no record of a batch if the broker names none', async () => {
  await using world = await startSimulation({ topics })
  world.fail('Produce', { code: 'INVALID_RECORD', times: 1 })
  const error = await failureOf(world, new Producer(world.client(), {}).send('t', [good('a'), good('b')]))
  expect([error.code, refused(error)]).toEqual(['INVALID_RECORD', []])
})

describe('a pinned topic', () => {
  it.each([
    ['deleted', false],
    ['created again', true],
  ])('receives nothing once it was %s, and only its own records fail', async (_, isRecreated) => {
    await using world = await startSimulation({ topics: ['t', 'u'] })
    const client = new Client(world.client())
    const producer = client.producer({ transactionalId: 'app' })
    const [{ topicId }] = await world.settled(client.admin.describeTopics(['t']))
    producer.pinTopic('t', topicId)
    await world.settled(producer.transaction((transaction) => transaction.send('t', good('a'))))
    await world.settled(client.admin.deleteTopics(['t']))
    if (isRecreated) await world.settled(client.admin.createTopics([{ name: 't', partitions: 1 }]))

    const transaction = await world.settled(producer.beginTransaction())
    const errors = await world.settled(
      Promise.all(['t', 'u'].map((topic) => transaction.send(topic, good('b')).catch((error) => error))),
    )
    expect(errors.map((error) => failuresIn(error).map(({ error }) => error.code))).toEqual([
      ['UNKNOWN_TOPIC_OR_PARTITION'],
      [],
    ])
    const ends = await world.settled(
      client.admin.listOffsets(await world.settled(client.admin.listTopics()), 'latest'),
    )
    expect(ends.filter(({ topic }) => topic === 't').map(({ offset }) => offset)).toEqual(
      isRecreated ? [0] : [],
    )
  })
})
