/** Transactions with @platformatic/kafka, which sends the batched AddPartitionsToTxn versions as a client. */
import { Producer, stringSerializers } from '@platformatic/kafka'
import { expect, onTestFinished, test } from 'vitest'
import { startBroker } from '../support/broker-process.ts'
import { kafkaOf, readTopic } from '../support/kafkajs-client.ts'
import { RawConnection } from '../support/raw-connection.ts'
import { createTopic } from '../support/raw-requests.ts'
import { RawProducer } from '../support/raw-transactions.ts'

test('commits, aborts and is fenced', async () => {
  const broker = await startBroker()
  const raw = await RawConnection.open(broker.port)
  const producer = new Producer({
    clientId: 'modern',
    bootstrapBrokers: [broker.bootstrap],
    serializers: stringSerializers,
    idempotent: true,
    transactionalId: 'tx',
  })
  onTestFinished(async () => {
    raw.close()
    await producer.close(true)
    await broker.close()
  })
  await createTopic(raw, 'ledger')
  const send = async (value: string) => {
    const transaction = await producer.beginTransaction()
    await transaction.send({ messages: [{ topic: 'ledger', value }] })
    return transaction
  }
  await (await send('first')).commit()
  await (await send('aborted')).abort()
  await (await send('second')).commit()
  const zombie = await send('fenced')
  const successor = await RawProducer.start(raw, 'tx')
  await expect(zombie.commit()).rejects.toMatchObject({ errors: [{ apiId: 'PRODUCER_FENCED' }] })
  await successor.send('ledger', 'third', 0, 12)
  await successor.end(true, 5)
  const received = await readTopic(kafkaOf(broker), 'ledger', 3)
  expect(received.map(({ message }) => String(message.value))).toEqual(['first', 'second', 'third'])
}, 30_000)
