/** Session epochs and correlation ids pass the largest int32 on the wire, between clients and brokers and among brokers. */
import { expect, it, vi } from 'vitest'
import { FetchSessions } from '../../../src/broker/fetch/fetch-sessions.ts'
import { Dispatcher } from '../../../src/broker/requests/dispatcher.ts'
import { ShareSessions } from '../../../src/broker/share/share-sessions.ts'
import { PUSH_CORRELATION_ID } from '../../../src/protocol/extensions/replica-push.ts'
import { decodeRequestHeader } from '../../../src/protocol/header.ts'
import { int32Counter } from '../../../src/protocol/int32-counter.ts'
import { input, range } from '../../client/processing/support.ts'
import { QUEUE, startQueue } from '../../client/share/support.ts'

const INT32_MAX = 2 ** 31 - 1
const WRAP = [INT32_MAX - 1, INT32_MAX, 1, 2].join()

it('wraps every counter without an error, a new session or a new connection', async () => {
  const { next } = int32Counter
  vi.spyOn(int32Counter, 'next').mockImplementation((value) => (value === 10 ? INT32_MAX - 1 : next(value)))
  const { client, producer, settled, sleep } = await startQueue({ nodes: 2 })
  const consumer = client.consumer({ topics: [input] })
  const worker = client.shareConsumer(QUEUE)
  async function exchange(value: number): Promise<void> {
    await producer.send(input, [{ key: 'k', value }])
    expect(await consumer.poll()).toMatchObject([{ records: [{ value }] }])
    const [record] = await worker.poll()
    expect([record.value, record.deliveryCount, await record.accept()]).toEqual([value, 1, true])
    // A follower gets records by push, and sends its next request only after a while.
    await sleep(150)
  }
  await settled(exchange(-1))

  const fetches = vi.spyOn(FetchSessions.prototype, 'open')
  const shareRequests = vi.spyOn(ShareSessions.prototype, 'resume')
  const shareOpenings = vi.spyOn(ShareSessions.prototype, 'open')
  const headersByConnection = new Map()
  const { dispatch } = Dispatcher.prototype
  vi.spyOn(Dispatcher.prototype, 'dispatch').mockImplementation(function (connection, exchange) {
    const { clientId, correlationId } = decodeRequestHeader(exchange.frame).value
    const seen = headersByConnection.get(connection) ?? []
    headersByConnection.set(connection, seen)
    if (correlationId !== PUSH_CORRELATION_ID) seen.push({ clientId, correlationId })
    dispatch.call(this, connection, exchange)
  })
  for (const value of range(20)) await settled(exchange(value))

  for (const isFollower of [false, true]) {
    const requests = fetches.mock.calls.filter(([, , , replicaId]) => replicaId >= 0 === isFollower)
    const sessions = Map.groupBy(requests, ([{ sessionId }]) => sessionId).values()
    const epochs = [...sessions].map((calls) => calls.map(([{ sessionEpoch }]) => sessionEpoch).join())
    expect(epochs).toContainEqual(expect.stringContaining(WRAP))
  }
  expect(fetches.mock.results.filter(({ value }) => value.kind === 'error')).toEqual([])
  expect(shareRequests.mock.calls.map(([, , epoch]) => epoch).join()).toContain(WRAP)
  expect(shareOpenings).not.toHaveBeenCalled()
  const wrapped = [...headersByConnection.values()]
    .filter((headers) =>
      headers
        .map(({ correlationId }) => correlationId)
        .join()
        .includes(WRAP),
    )
    .map(([{ clientId }]) => clientId)
  expect(wrapped).toEqual(expect.arrayContaining(['client-1', expect.stringContaining('-fetcher-')]))
})
