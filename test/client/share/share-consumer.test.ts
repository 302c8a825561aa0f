/** The share consumer in virtual time, and the parts of it that a broker rarely exercises. */
import { expect, it } from 'vitest'
import { acknowledgementBatches } from '../../../src/client/share/acknowledgements.ts'
import { acquiredRecords } from '../../../src/client/share/acquired-records.ts'
import { PartitionLocks } from '../../../src/client/share/partition-locks.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { range } from '../processing/support.ts'
import { deliveries, QUEUE, startQueue } from './support.ts'

const SOURCE = { topicId: 'id', topic: 't', partition: 0 }
const TERM = { renewAtMs: 1, expiresAtMs: 2 }

function acquire(count: number, ranges: [number, number][], change = (bytes) => bytes) {
  const batch = buildBatch(
    range(count).map((n) => ({ key: null, value: Buffer.from(`${n}`), timestampMs: 0 })),
  )
  const acquired = ranges.map(([first, last]) => ({
    firstOffset: BigInt(first),
    lastOffset: BigInt(last),
    deliveryCount: 1,
  }))
  return acquiredRecords(SOURCE, change(batch), acquired)
}

it('accepts, releases and rejects, and releases the rest on close', async () => {
  const { client, settled } = await startQueue({ records: 5 })
  const consumer = client.shareConsumer({ ...QUEUE, maxPollRecords: 4 })
  const [a, b, c, d] = await settled(consumer.poll())
  expect(await settled(Promise.all([a.accept(), a.release(), b.release(), c.reject()]))).toEqual(
    Array(4).fill(true),
  )
  await settled(consumer.close())
  expect(await d.accept()).toBe(false)
  await expect(consumer.poll()).rejects.toMatchObject({ code: 'CLOSED' })
  const next = client.shareConsumer(QUEUE)
  expect(deliveries(await settled(next.poll()))).toEqual(['1#2', '3#2', '4#1'])
  expect(await settled(next.poll({ timeoutMs: 1_000 }))).toEqual([])
})

it('skips markers and aborted records, and releases the rest of a poll after a break', async () => {
  const { client, settled, configure, lag, sleep } = await startQueue({ records: 0 })
  await configure({ 'share.isolation.level': 'read_committed' })
  const producer = client.producer({ transactionalId: 't' })
  const send = (transaction, ...values) =>
    transaction.send(
      'input',
      values.map((value) => ({ value })),
    )
  await settled(
    producer.transaction((one) => send(one, '0').then(() => Promise.reject(new Error()))).catch(() => {}),
  )
  await settled(producer.transaction((one) => send(one, '1', '2')))
  const consumer = client.shareConsumer(QUEUE)
  const first = async () => {
    for await (const record of consumer) return (await record.accept()) && record
  }
  expect(deliveries([await settled(first()), await settled(first())])).toEqual(['1#1', '2#2'])
  await settled(Promise.all([consumer.poll({ timeoutMs: 1_000 }), sleep(2_000)]))
  expect(await lag()).toBe(0)
})

it('releases a record that it cannot decode, unless onDecodeError rejects it', async () => {
  const { client, producer, settled, lag } = await startQueue({ records: 1 })
  await settled(producer.send('input', { value: 'not JSON' }))
  const strict = client.shareConsumer(QUEUE)
  const [valid] = await settled(strict.poll())
  void valid.accept()
  await expect(settled(strict.poll())).rejects.toThrow('input-0 at offset 1: cannot decode')
  await settled(strict.close())
  const offsets = []
  const lenient = client.shareConsumer({ ...QUEUE, onDecodeError: ({ offset }) => offsets.push(offset) })
  expect(await settled(lenient.poll({ timeoutMs: 3_000 }))).toEqual([])
  expect([offsets, await lag()]).toEqual([[1], 0])
})

it('keeps a lock until it expires if the group disables renewal', async () => {
  const { cluster, client, settled, configure } = await startQueue({ records: 2 })
  await configure({ 'share.renew.acknowledge.enable': false, 'share.record.lock.duration.ms': 15_000 })
  const [early, late] = await settled(client.shareConsumer(QUEUE).poll())
  await cluster.advance('12s')
  expect(await settled(early.accept())).toBe(true)
  await cluster.advance('4s')
  expect(late.signal.reason.message).toContain('not renewed in time')
})

it('loses its locks with its session, and starts a new one', async () => {
  const { cluster, client, settled } = await startQueue({ records: 2 })
  const consumer = client.shareConsumer(QUEUE)
  const [first, second] = await settled(consumer.poll())
  cluster.fail('ShareAcknowledge', { code: 'SHARE_SESSION_NOT_FOUND', times: 1 })
  expect([await settled(first.accept()), second.signal.aborted]).toEqual([false, true])
  expect(deliveries(await settled(consumer.poll({ timeoutMs: 5_000 })))).toEqual(['0#2', '1#2'])
})

it('rejoins after it was fenced, and picks up a new partition', async () => {
  const { cluster, client, producer, settled } = await startQueue({ records: 1 })
  const consumer = client.shareConsumer(QUEUE)
  await settled(consumer.poll())
  cluster.fail('ShareGroupHeartbeat', { code: 'UNKNOWN_MEMBER_ID', times: 1 })
  await settled(client.admin.createPartitions([{ topic: 'input', count: 2 }]))
  await settled(producer.send('input', { partition: 1, value: '7' }))
  expect(deliveries(await settled(consumer.poll({ timeoutMs: 20_000 })))).toEqual(['7#1'])
})

it('picks the acquired records out of a batch, and reports the missing offsets', () => {
  const { records, missing } = acquire(5, [
    [4, 9],
    [1, 2],
  ])
  expect(records.map(({ record }) => record.offset)).toEqual([1, 2, 4])
  expect(missing).toEqual([{ firstOffset: 5, lastOffset: 9, type: 'gap' }])
  expect(acquire(5, [[1, 2]], (bytes) => bytes.fill(7, bytes.length - 2))).toMatchObject({
    records: [],
    missing: [{ firstOffset: 1, lastOffset: 2, type: 'release' }],
    error: { code: 'CORRUPT_MESSAGE' },
  })
})

it('saves the other acknowledgements of a request that one expired lock has failed', async () => {
  const state = new PartitionLocks(SOURCE, () => {})
  const results = state.acquire(acquire(8, [[0, 7]]), TERM, 3).map((lock) => lock.acknowledge('accept'))
  const requests = []
  while (state.hasAcknowledgements) {
    const sent = state.take(false)
    requests.push(
      acknowledgementBatches(sent)
        .map((batch) => `${batch.firstOffset}-${batch.lastOffset}`)
        .join(),
    )
    if (sent.some(({ firstOffset }) => firstOffset === 2)) state.onInvalidState(sent, 'expired')
    else state.onConfirmed(sent, TERM)
  }
  expect(requests).toEqual(['0-7', '0-3', '0-1', '2-3', '2-2', '3-3', '4-7'])
  expect(await Promise.all(results)).toEqual(range(8).map((offset) => offset !== 2))
})

it('does not apply the outcome of an earlier delivery to a later one', async () => {
  const state = new PartitionLocks(SOURCE, () => {})
  const result = state.acquire(acquire(1, [[0, 0]]), TERM, 3)[0].acknowledge('release')
  const [later] = state.acquire(acquire(1, [[0, 0]]), TERM, 3)
  expect([await result, state.take(false), later.isHeld]).toEqual([false, [], true])
})
