/** How the producer reads unusual responses, and what it says about its buffer and its transactions. */
import { describe, expect, it } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import { watch } from '../../support/manual-clock.ts'
import { startAdmin } from '../admin/support.ts'
import { spyOn } from '../consumer/support.ts'
import { storedValues } from './support.ts'

const RECORD = { value: 'v' }
const start = (options = {}) => startAdmin({ topics: ['t'], ...options })
const withResult = (changes) => (response) => ({
  ...response,
  responses: response.responses.map((topic) => ({
    ...topic,
    partitionResponses: topic.partitionResponses.map((one) => ({ ...one, ...changes })),
  })),
})

it.each([
  [{ errorCode: errorCode.DUPLICATE_SEQUENCE_NUMBER }, { offset: -1 }],
  [{ logAppendTimeMs: 0n }, { offset: 0, timestampMs: 0 }],
  [{ index: 9 }, { code: 'BAD_ANSWER', mayHaveBeenWritten: true }],
  [
    { errorCode: errorCode.INVALID_RECORD, errorMessage: 'whole' },
    { message: 't-0: whole', mayHaveBeenWritten: false },
  ],
  [
    {
      errorCode: errorCode.INVALID_RECORD,
      errorMessage: 'whole',
      recordErrors: [{ batchIndexErrorMessage: 'one' }, {}],
    },
    { message: 't-0: one' },
  ],
])('turns the result %o into %j', async (changes, expected) => {
  const { client, settled } = await start()
  spyOn('Produce', withResult(changes))
  expect(
    await settled(
      client
        .producer()
        .send('t', RECORD)
        .catch((error) => error),
    ),
  ).toMatchObject(expected)
})

it.each([
  ['CORRUPT_MESSAGE', 0],
  ['NOT_ENOUGH_REPLICAS', 1],
])('after %s looks the leader up %i times', async (code, count) => {
  const { client, world, settled } = await start()
  const producer = client.producer()
  await settled(producer.send('t', RECORD))
  const lookups = spyOn('Metadata')
  world.fail('Produce', { code, times: 1 })
  expect([await settled(producer.send('t', RECORD)), lookups.length]).toMatchObject([{ offset: 1 }, count])
})

it('takes no further partition into a request of 1 MiB, and starts the next with those that it left out', async () => {
  const { client, settled } = await start({ topics: [{ name: 't', partitions: 3 }] })
  const producer = client.producer({ maxInFlightRequests: 1 })
  await settled(
    producer.send(
      't',
      [0, 1, 2].map((partition) => ({ partition, value: '' })),
    ),
  )
  const requests = spyOn('Produce')
  await settled(
    producer.send(
      't',
      [0, 1, 2, 0, 1, 2].map((partition) => ({ partition, value: Buffer.alloc(600_000) })),
    ),
  )
  expect(requests.map(({ body }) => body.topicData[0].partitionData.map(({ index }) => index))).toEqual([
    [0, 1],
    [2, 0],
    [2, 1],
  ])
})

it('has room below bufferBytes, and refuses sends from twice as much', async () => {
  const { client, settled } = await start()
  // A record that waits for metadata counts 256 bytes beside its four.
  const producer = client.producer({ bufferBytes: 260 })
  expect([producer.bufferedBytes, producer.hasRoom]).toEqual([0, true])
  const sends = [producer.send('t', RECORD)]
  expect([producer.bufferedBytes, producer.hasRoom]).toEqual([260, false])
  sends.push(producer.send('t', RECORD))
  await expect(producer.send('t', RECORD)).rejects.toMatchObject({ code: 'BUFFER_FULL', retriable: true })
  await settled(Promise.all([...sends, producer.ready()]))
  expect(producer.bufferedBytes).toBe(0)
})

it('sends no request while it is idle, however old its metadata is', async () => {
  const { client, world, settled } = await start({ topics: ['t', 'u'] })
  const producer = client.producer({ metadataMaxAgeMs: 1_000 })
  await settled(Promise.all([producer.send('t', RECORD), producer.send('u', RECORD)]))
  const lookups = spyOn('Metadata')
  await world.advance(5_000)
  await settled(producer.send('u', RECORD))
  await world.advance(5_000)
  expect(lookups.map(({ body }) => body.topics)).toEqual([[{ name: 'u' }]])
})

it('passes bytes to a partitioner, and fails only the record for which it is wrong', async () => {
  const { client, settled } = await start()
  const seen = []
  const partitioner = ({ key, value }) => seen.push([key, String(value)]) && Number(value)
  const records = ['0', '1', '-1', '0.5'].map((text) => ({ value: new TextEncoder().encode(text) }))
  const error = await settled(client.producer({ partitioner }).send('t', records)).catch((thrown) => thrown)
  expect([seen[0], error.mayHaveBeenWritten]).toEqual([[null, '0'], true])
  expect(error.results.map(({ offset, code }) => offset ?? code)).toEqual([
    0,
    ...Array(3).fill('INVALID_RECORD'),
  ])
  expect(error.message).toBe('topic t: the partitioner returned 1, but the partitions are 0 to 0')
})

it('checks the name of a topic, and does nothing for no records or an aborted signal', async () => {
  const { client, settled } = await start()
  const producer = client.producer()
  for (const name of ['', 'x'.repeat(250)])
    await expect(producer.send(name, RECORD)).rejects.toThrow(`1 to 249 characters, not ${name.length}`)
  await expect(producer.send(RECORD)).rejects.toThrow("send needs a topic's name")
  await expect(producer.send('t', RECORD, { signal: AbortSignal.abort('no') })).rejects.toBe('no')
  expect([await producer.send('x'.repeat(249), []), producer.bufferedBytes]).toEqual([[], 0])
  await settled(producer.close())
  for (const call of [producer.ready(), producer.initTransactions()])
    await expect(call).rejects.toMatchObject({ code: 'CLOSED' })
})

it('lingers again after a flush', async () => {
  const { client, world, settled } = await start()
  const producer = client.producer({ lingerMs: 1_000 })
  await settled(Promise.all([producer.send('t', RECORD), producer.flush()]))
  const send = watch(producer.send('t', RECORD))
  await world.advance(900)
  expect(send.state).toBe('pending')
  await world.advance(200)
  expect(send.state).toBe('resolved')
})

describe.each([true, false])('a transaction with forceClassicProtocol %s', (forceClassicProtocol) => {
  async function begin() {
    const test = await start()
    const producer = test.client.producer({ transactionalId: 'x', forceClassicProtocol })
    const transaction = await test.settled(producer.beginTransaction())
    return { ...test, producer, transaction }
  }

  it('aborts when it is disposed while open, and only then', async () => {
    const { world, producer, transaction, settled } = await begin()
    await settled(transaction.send('t', { value: 'aborted' }))
    await settled(transaction[Symbol.asyncDispose]())
    await settled(transaction.abort())
    await expect(transaction.commit()).rejects.toThrow('the transaction is aborted')
    const next = await settled(producer.beginTransaction())
    void next.send('t', { value: 'kept' })
    await settled(next.commit())
    await settled(next[Symbol.asyncDispose]())
    expect(await storedValues(world, 't')).toEqual(['kept'])
  })

  it('can only abort after TRANSACTION_ABORTABLE from its commit', async () => {
    const { world, producer, transaction, settled } = await begin()
    await settled(transaction.send('t', RECORD))
    world.fail('EndTxn', { code: 'TRANSACTION_ABORTABLE', times: 1 })
    await expect(settled(transaction.commit())).rejects.toMatchObject({ name: 'AbortableTransactionError' })
    await expect(transaction.send('t', RECORD)).rejects.toMatchObject({ name: 'AbortableTransactionError' })
    await settled(transaction.abort())
    await settled(producer.transaction((next) => next.send('t', { value: 'next' })))
    expect(await storedValues(world, 't')).toEqual(['next'])
  })

  it('makes the producer unusable after a fatal error', async () => {
    const { world, producer, transaction, settled } = await begin()
    world.fail('Produce', { code: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' })
    const fatal = { code: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' }
    await expect(settled(transaction.send('t', RECORD))).rejects.toMatchObject(fatal)
    for (const call of [
      transaction.abort(),
      transaction.send('t', RECORD),
      producer.initTransactions(),
      producer.beginTransaction(),
    ])
      await expect(call).rejects.toMatchObject(fatal)
  })

  it('adds a group once, and takes a new epoch only in the protocol that bumps it', async () => {
    const { producer, transaction, settled } = await begin()
    const additions = spyOn('AddOffsetsToTxn')
    const offsets = [{ topic: 't', partition: 0, offset: 1 }]
    await settled(Promise.all([1, 2].map(() => transaction.sendOffsets(offsets, { groupId: 'g' }))))
    await settled(transaction.commit())
    await settled(producer.beginTransaction())
    expect([additions.length, producer.transactionSession.producerEpoch]).toEqual(
      forceClassicProtocol ? [1, 0] : [0, 1],
    )
  })

  it('is aborted if the signal of its begin aborts', async () => {
    const { world, producer, transaction, settled } = await begin()
    await settled(transaction.abort())
    await expect(producer.beginTransaction({ signal: AbortSignal.abort('no') })).rejects.toBe('no')
    await world.advance(100)
    await settled(producer.transaction((next) => next.send('t', RECORD)))
    expect(await storedValues(world, 't')).toEqual(['v'])
  })
})

it('creates no topic with allowAutoTopicCreation: false', async () => {
  const { client, admin, settled } = await start()
  const sending = client.producer({ allowAutoTopicCreation: false }).send('typo', RECORD)
  await expect(settled(sending)).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  expect(await admin.listTopics()).toEqual(['t'])
})
