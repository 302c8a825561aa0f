/** The transactional producer against a simulated cluster, on both protocols. */
import { describe, expect, it } from 'vitest'
import { AbortableTransactionError, ProducerFencedError } from '../../../src/client/client-error.ts'
import { committedOffsets } from '../../../src/client/group/offsets.ts'
import { Producer, type Transaction } from '../../../src/client/producer/producer.ts'
import { type SimulatedCluster, startSimulation } from '../../../src/embedded/start-simulation.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'

const topics = [{ name: 'orders', partitions: 2, configs: { 'max.message.bytes': 1_000 } }]

function records(...values: string[]) {
  return values.map((value, index) => ({ value: Buffer.from(value), partition: index % 2 }))
}

async function visible(world: SimulatedCluster): Promise<string[]> {
  // The markers may follow the EndTxn response.
  await world.advance(100)
  const { output } = await sluiceIn(world, 'consume orders -b --isolation-level read_committed')
  return output.split('\n').slice(0, -1).sort()
}

describe.each(['classic', 'epoch-bump'] as const)('with the %s protocol', (protocol) => {
  function producerOf(world: SimulatedCluster, options = {}): Producer {
    return new Producer(world.client(undefined, options), {
      transactionalId: 'app',
      transactionTimeoutMs: 20_000,
      forceClassicProtocol: protocol === 'classic',
    })
  }

  async function write(
    world: SimulatedCluster,
    producer: Producer,
    ...values: string[]
  ): Promise<Transaction> {
    const transaction = await world.settled(producer.beginTransaction())
    await world.settled(transaction.send('orders', records(...values)))
    return transaction
  }

  it('commits and aborts across partitions', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world)
    const first = await write(world, producer, 'a', 'b')
    expect(await visible(world)).toEqual([])
    await world.settled(first.commit())
    await world.settled((await write(world, producer, 'c', 'd')).abort())
    // The commit waits for a send that the caller does not await.
    await world.settled(producer.transaction((transaction) => void transaction.send('orders', records('e'))))
    expect(await visible(world)).toEqual(['a', 'b', 'e'])
    expect(producer.transactionSession).toMatchObject({
      protocol,
      producerEpoch: protocol === 'classic' ? 0 : 3,
    })
  })

  it('commits offsets with the transaction', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world)
    const partition = { topic: 'orders', partition: 0 }
    const stableOffsets = () => world.settled(committedOffsets(world.client(), 'team', [partition], true))
    for (const [offset, end] of [
      [5, 'commit'],
      [9, 'abort'],
    ] as const) {
      const transaction = await world.settled(producer.beginTransaction())
      await world.settled(transaction.sendOffsets([{ ...partition, offset }], { groupId: 'team' }))
      if (end === 'commit')
        await expect(stableOffsets()).rejects.toMatchObject({ code: 'UNSTABLE_OFFSET_COMMIT' })
      await world.settled(transaction[end]())
      expect(await stableOffsets()).toMatchObject([{ offset: 5 }])
    }
  })

  it('is fenced by a successor', async () => {
    await using world = await startSimulation({ topics })
    const [zombie, successor] = [producerOf(world), producerOf(world)]
    const old = await write(world, zombie, 'old')
    await world.settled(successor.initTransactions())
    await expect(world.settled(old.commit())).rejects.toBeInstanceOf(ProducerFencedError)
    await expect(zombie.beginTransaction()).rejects.toBeInstanceOf(ProducerFencedError)
    await world.settled((await write(world, successor, 'new')).commit())
    expect(await visible(world)).toEqual(['new'])
  })

  it('reports fencing rather than the send that it made fail', async () => {
    await using world = await startSimulation({ topics })
    const running = producerOf(world).transaction(async (transaction) => {
      await transaction.send('orders', records('old'))
      await producerOf(world).initTransactions()
      await transaction.send('orders', records('older'))
    })
    await expect(world.settled(running)).rejects.toBeInstanceOf(ProducerFencedError)
  })

  it('cannot commit after a failed send, and continues after the abort', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world)
    const transaction = await world.settled(producer.beginTransaction())
    const failure = await world
      .settled(transaction.send('orders', records('small', 'x'.repeat(2_000))))
      .catch((error: unknown) => error)
    expect(failure).toBeInstanceOf(AbortableTransactionError)
    expect(failure).toMatchObject({ code: 'MESSAGE_TOO_LARGE' })
    const late = await transaction.send('orders', records('late')).catch((error: unknown) => error)
    expect(late).toMatchObject({ name: failure.name, code: failure.code, message: failure.message })
    await expect(world.settled(transaction.commit())).rejects.toBe(late)
    await world.settled(transaction.abort())
    await world.settled((await write(world, producer, 'a', 'b')).commit())
    expect(await visible(world)).toEqual(['a', 'b'])
  })

  it('aborts if the callback throws, or a send that it did not await fails', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world)
    const throwing = producer.transaction(async (transaction) => {
      await transaction.send('orders', records('a'))
      throw new Error('out of stock')
    })
    await expect(world.settled(throwing)).rejects.toThrow('out of stock')
    const invalid = producer.transaction((transaction) => {
      void transaction.send('orders', records('b'))
      void transaction.send('orders', { value: 7 })
    })
    await expect(world.settled(invalid)).rejects.toMatchObject({
      name: 'AbortableTransactionError',
      code: 'INVALID_RECORD',
    })
    const sent = await world.settled(
      producer.transaction((transaction) => transaction.send('orders', records('c'))),
    )
    expect(sent).toMatchObject([{ partition: 0 }])
    expect(await visible(world)).toEqual(['c'])
  })

  it('splits a batch within a transaction', async () => {
    await using world = await startSimulation({ topics })
    const values = Array.from({ length: 40 }, (_, index) => String(index).padStart(200, '0'))
    await world.settled((await write(world, producerOf(world), ...values)).commit())
    expect(await visible(world)).toEqual(values)
  })

  it('continues its sequence after splitting a batch that was retried', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world)
    world.fail('Produce', { code: 'NOT_LEADER_OR_FOLLOWER', times: 1 })
    const values = Array.from({ length: 16 }, (_, index) => String(index).padStart(300, '0'))
    for (const half of [values.slice(0, 8), values.slice(8)])
      await world.settled((await write(world, producer, ...half)).commit())
    expect(await visible(world)).toEqual(values)
  })

  it('keeps a delayed EndTxn request from committing the next transaction', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world, { requestTimeoutMs: 1_000 })
    const first = await write(world, producer, 'a')
    const delay = world.delay('EndTxn', { ms: 3_000, times: 1 })
    await world.settled(first.commit())
    const second = await write(world, producer, 'b')
    await world.advance(3_000)
    await world.settled(second.abort())
    expect(delay.count).toBe(1)
    expect(await visible(world)).toEqual(['a'])
  })

  it('completes an unconfirmed commit before the next transaction', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world, { retryMs: 0 })
    await world.settled(producerOf(world).initTransactions())
    world.fail('EndTxn', { code: 'COORDINATOR_NOT_AVAILABLE', times: 1 })
    const run = (value: string) =>
      world.settled(producer.transaction((transaction) => transaction.send('orders', records(value))))
    await expect(run('a')).rejects.toMatchObject({ name: 'DeliveryError', mayHaveBeenWritten: true })
    await world.settled((await world.settled(producer.beginTransaction())).commit())
    expect(await visible(world)).toEqual(['a'])
  })

  it('aborts an open transaction when it closes', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world)
    const transaction = await write(world, producer, 'open')
    await world.settled(producer.close())
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'CLOSED' })
    await world.settled(new Producer(world.client()).send('orders', records('behind it')))
    expect(await visible(world)).toEqual(['behind it'])
  })

  it('rejects calls out of order, and ends an empty transaction without a request', async () => {
    await using world = await startSimulation({ topics })
    const producer = producerOf(world)
    await expect(producer.send('orders', records('a'))).rejects.toThrow('use transaction.send')
    const transaction = await world.settled(producer.beginTransaction())
    await expect(producer.beginTransaction()).rejects.toThrow('has not ended')
    await transaction.commit()
    expect(producer.transactionSession.producerEpoch).toBe(0)
    await producer.beginTransaction()
    await expect(transaction.send('orders', records('a'))).rejects.toThrow('the transaction is committed')
    await expect(new Producer(world.client()).beginTransaction()).rejects.toThrow('transactionalId')
  })
})
