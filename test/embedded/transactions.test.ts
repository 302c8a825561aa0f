/** Transactions in a test cluster: `advance` fires their timeouts, and `fail` reaches their APIs. */
import { expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { errorCode } from '../../src/protocol/errors.ts'
import { RawConnection } from '../cluster/support/raw-connection.ts'
import { createTopic, fetchFrom } from '../cluster/support/raw-requests.ts'
import { RawProducer } from '../cluster/support/raw-transactions.ts'

it('times out a transaction and expires its id when the test advances the time', async () => {
  await using cluster = await startCluster()
  const connect = async (): Promise<RawConnection> => {
    const connection = await RawConnection.open(Number(cluster.bootstrap[0]?.split(':')[1]))
    onTestFinished(() => connection.close())
    return connection
  }
  await createTopic(await connect(), 'ledger')
  const producer = await RawProducer.start(await connect(), 'tx', 600_000)
  expect(await producer.send('ledger', 'a', 0, 12)).toBe(0)
  cluster.fail('EndTxn', { code: 'COORDINATOR_NOT_AVAILABLE', times: 1 })
  expect(await producer.end(true, 5)).toBe(errorCode.COORDINATOR_NOT_AVAILABLE)
  const stateAfter = async (duration: '9m' | '2m' | '8d'): Promise<string | number | undefined> => {
    await cluster.advance(duration)
    producer.connection = await connect()
    return producer.state()
  }
  expect(await stateAfter('9m')).toBe('Ongoing')
  expect(await stateAfter('2m')).toBe('CompleteAbort')
  expect((await fetchFrom(producer.connection, 'ledger', { isolationLevel: 1 })).lastStableOffset).toBe(2n)
  expect(await stateAfter('8d')).toBe(errorCode.TRANSACTIONAL_ID_NOT_FOUND)
}, 60_000)
