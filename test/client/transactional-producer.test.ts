/** The transactional producer against a simulated cluster, on both protocols. */
import { describe, expect, it } from 'vitest'
import { AbortableTransactionError, ProducerFencedError } from '../../src/client/client-error.ts'
import { committedOffsets } from '../../src/client/group/offsets.ts'
import { TransactionalProducer } from '../../src/client/transactional-producer.ts'
import { type SimulatedCluster, startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from '../cli/simulated-terminal.ts'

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
  async function initialized(
    world: SimulatedCluster,
    requestTimeoutMs = 30_000,
  ): Promise<TransactionalProducer> {
    const producer = new TransactionalProducer(world.client(undefined, { requestTimeoutMs }), {
      transactionalId: 'app',
      transactionTimeoutMs: 20_000,
      forceClassicProtocol: protocol === 'classic',
    })
    await world.settled(producer.init())
    return producer
  }

  async function write(
    world: SimulatedCluster,
    producer: TransactionalProducer,
    ...values: string[]
  ): Promise<void> {
    await world.settled(producer.begin())
    await world.settled(producer.send('orders', records(...values)))
  }

  it('commits and aborts across partitions', async () => {
    await using world = await startSimulation({ topics })
    const producer = await initialized(world)
    await write(world, producer, 'a', 'b')
    expect(await visible(world)).toEqual([])
    await world.settled(producer.commit())
    await write(world, producer, 'c', 'd')
    await world.settled(producer.abort())
    await world.settled(producer.begin())
    // The commit waits for a send in flight.
    await world.settled(Promise.all([producer.send('orders', records('e')), producer.commit()]))
    expect(await visible(world)).toEqual(['a', 'b', 'e'])
    expect(producer.session).toMatchObject({ protocol, producerEpoch: protocol === 'classic' ? 0 : 3 })
  })

  it('commits offsets with the transaction', async () => {
    await using world = await startSimulation({ topics })
    const producer = await initialized(world)
    const partition = { topic: 'orders', partition: 0 }
    const stableOffsets = () => world.settled(committedOffsets(world.client(), 'team', [partition], true))
    for (const [offset, end] of [
      [5, 'commit'],
      [9, 'abort'],
    ] as const) {
      await world.settled(producer.begin())
      await world.settled(producer.sendOffsets({ groupId: 'team' }, [{ ...partition, offset }]))
      if (end === 'commit')
        await expect(stableOffsets()).rejects.toMatchObject({ code: 'UNSTABLE_OFFSET_COMMIT' })
      await world.settled(producer[end]())
      expect(await stableOffsets()).toMatchObject([{ offset: 5 }])
    }
  })

  it('is fenced by a successor', async () => {
    await using world = await startSimulation({ topics })
    const zombie = await initialized(world)
    await write(world, zombie, 'old')
    const successor = await initialized(world)
    await expect(world.settled(zombie.commit())).rejects.toBeInstanceOf(ProducerFencedError)
    await expect(zombie.begin()).rejects.toBeInstanceOf(ProducerFencedError)
    await write(world, successor, 'new')
    await world.settled(successor.commit())
    expect(await visible(world)).toEqual(['new'])
  })

  it('cannot commit after a failed send, and continues after the abort', async () => {
    await using world = await startSimulation({ topics })
    const producer = await initialized(world)
    const failure = await write(world, producer, 'small', 'x'.repeat(2_000)).catch((error: unknown) => error)
    expect(failure).toBeInstanceOf(AbortableTransactionError)
    expect(failure).toMatchObject({ code: 'MESSAGE_TOO_LARGE' })
    await expect(producer.send('orders', records('late'))).rejects.toBe(failure)
    await expect(world.settled(producer.commit())).rejects.toBe(failure)
    await world.settled(producer.abort())
    await write(world, producer, 'a', 'b')
    await world.settled(producer.commit())
    expect(await visible(world)).toEqual(['a', 'b'])
  })

  it('keeps a delayed EndTxn request from committing the next transaction', async () => {
    await using world = await startSimulation({ topics })
    const producer = await initialized(world, 1_000)
    await write(world, producer, 'a')
    const delay = world.delay('EndTxn', { ms: 3_000, times: 1 })
    await world.settled(producer.commit())
    await write(world, producer, 'b')
    await world.advance(3_000)
    await world.settled(producer.abort())
    expect(delay.struck).toBe(1)
    expect(await visible(world)).toEqual(['a'])
  })

  it('rejects calls out of order, and ends an empty transaction without a request', async () => {
    await using world = await startSimulation({ topics })
    const producer = await initialized(world)
    await expect(producer.send('orders', records('a'))).rejects.toThrow('call begin first')
    await producer.begin()
    await expect(producer.begin()).rejects.toThrow('has not ended')
    await producer.commit()
    expect(producer.session.producerEpoch).toBe(0)
  })
})
