/** A share consumer's locks and acknowledgements, and what its session and membership send. */
import { describe, expect, it } from 'vitest'
import { acknowledgementBatches } from '../../../src/client/share/acknowledgements.ts'
import { acquiredRecords } from '../../../src/client/share/acquired-records.ts'
import { PartitionLocks } from '../../../src/client/share/partition-locks.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { watch } from '../../support/manual-clock.ts'
import { spyOn } from '../consumer/support.ts'
import { deliveries, QUEUE, startQueue } from './support.ts'

const TERM = { renewAtMs: 1, expiresAtMs: 2 }
const shown = (list) => list.map(({ firstOffset, type }) => `${type} ${firstOffset}`)

function acquire(count, missing = []) {
  const partition = new PartitionLocks({ topicId: 'id', topic: 't', partition: 0 }, () => {})
  const records = Array.from({ length: count }, (_, offset) => ({
    record: { topic: 't', partition: 0, offset },
    deliveryCount: 1,
  }))
  return { partition, locks: partition.acquire({ records, missing }, TERM, 9) }
}

it('merges only neighbouring acknowledgements of one type, in order', () => {
  const list = [
    [5, 5, 'accept'],
    [0, 2, 'accept'],
    [1, 1, 'accept'],
    [3, 3, 'accept'],
    [6, 6, 'reject'],
  ]
  const batches = acknowledgementBatches(
    list.map(([firstOffset, lastOffset, type]) => ({ firstOffset, lastOffset, type })),
  )
  expect(
    batches.map(
      ({ firstOffset, lastOffset, acknowledgeTypes }) => `${firstOffset}-${lastOffset} ${acknowledgeTypes}`,
    ),
  ).toEqual(['0-3 1', '5-5 1', '6-6 3'])
})

it('releases the offsets from a corrupt batch on, which a gap would archive', () => {
  const batch = (baseOffset) => buildBatch([{ key: null, value: null, timestampMs: 1 }], { baseOffset })
  const corrupt = batch(2)
  corrupt[corrupt.length - 1] ^= 1
  const ranges = [
    [2n, 2n],
    [0n, 1n],
  ].map(([firstOffset, lastOffset]) => ({ firstOffset, lastOffset, deliveryCount: 1 }))
  const { records, missing, error } = acquiredRecords(
    { topic: 't', partition: 0 },
    Buffer.concat([batch(1), corrupt]),
    ranges,
  )
  expect([records.length, shown(missing), error.code]).toEqual([1, ['gap 0', 'release 2'], 'CORRUPT_MESSAGE'])
})

describe('the locks of a partition', () => {
  it('send only the first outcome, renew the rest, and resolve when the broker confirms', async () => {
    const { partition, locks } = acquire(2, [{ firstOffset: 7, lastOffset: 7, type: 'gap' }])
    const results = [locks[0].acknowledge('accept'), locks[0].acknowledge('reject')]
    locks[0].abandon('too late')
    const sent = partition.take(true)
    expect([shown(sent), partition.hasAcknowledgements]).toEqual([['gap 7', 'accept 0', 'renew 1'], false])
    partition.onConfirmed(sent, { renewAtMs: 5, expiresAtMs: 6 })
    expect([await Promise.all(results), partition.held(), locks[0].signal.aborted]).toMatchObject([
      [true, true],
      [{ renewAtMs: 5, expiresAtMs: 6 }],
      false,
    ])
    expect([partition.take(false), partition.hasLocks]).toEqual([[], true])
  })

  it('are bisected after a refusal until the expired one is alone', async () => {
    const { partition, locks } = acquire(3)
    const results = locks.map((lock) => lock.acknowledge('accept'))
    const requests = []
    while (partition.hasAcknowledgements) {
      const sent = partition.take(false)
      requests.push(sent.map(({ firstOffset }) => firstOffset).join(''))
      if (requests.at(-1).includes('1')) partition.onInvalidState(sent, 'expired')
      else partition.onConfirmed(sent, TERM)
    }
    expect([requests, await Promise.all(results), partition.hasLocks]).toEqual([
      ['012', '0', '12', '1', '2'],
      [true, false, true],
      false,
    ])
  })

  it('do not renew a record that was acknowledged meanwhile, and retry only outcomes', () => {
    const { partition, locks } = acquire(2)
    partition.onInvalidState(partition.take(true), 'expired')
    void locks[0].acknowledge('release')
    expect([shown(partition.take(true)), shown(partition.take(true))]).toEqual([[], ['renew 1']])
    partition.retryOutcomes(partition.take(true))
    expect(shown(partition.take(false))).toEqual(['release 0'])
  })

  it('abort their signals with the first reason when they are lost, and send nothing more', async () => {
    const { partition, locks } = acquire(3, [{ firstOffset: 7, lastOffset: 7, type: 'gap' }])
    const { signal } = locks[0]
    locks[0].abandon('slow')
    const pending = locks[1].acknowledge('accept')
    partition.loseAll('gone')
    expect([signal.reason.message, locks[2].signal.reason.message]).toEqual([
      't-0 at offset 0: the lock is lost: slow',
      't-0 at offset 2: the lock is lost: gone',
    ])
    expect([await pending, await locks[2].acknowledge('accept'), partition.take(true)]).toEqual([
      false,
      false,
      [],
    ])
  })
})

describe('a share consumer', () => {
  async function start(options = {}, records = 2) {
    const test = await startQueue({ records })
    const consumer = test.client.shareConsumer({ ...QUEUE, ...options })
    return { ...test, consumer, polled: await test.settled(consumer.poll()) }
  }

  it('fetches only while it is polled, and briefly while it holds locks', async () => {
    const { cluster, consumer, polled, settled } = await start({ fetchMaxWaitMs: 700, maxPollRecords: 7 })
    const fetches = spyOn('ShareFetch')
    await cluster.advance(1_000)
    expect(fetches).toEqual([])
    await settled(consumer.poll({ timeoutMs: 250 }))
    await settled(Promise.all(polled.map((record) => record.accept())))
    await settled(consumer.poll({ timeoutMs: 250 }))
    expect([
      ...new Set(fetches.map(({ body }) => `${body.maxWaitMs} ${body.maxRecords} ${body.topics.length}`)),
    ]).toEqual(['100 7 0', '700 7 0'])
  })

  it('renews its locks at a third of their duration', async () => {
    const { cluster, polled } = await start()
    const renewals = spyOn('ShareAcknowledge')
    await cluster.advance(35_000)
    expect([renewals.map(({ body }) => body.isRenewAck), polled[0].isLocked]).toEqual([
      [true, true, true],
      true,
    ])
  })

  it('sends its subscription only to join or after a failure, and nothing after it has left', async () => {
    const { cluster, consumer, settled } = await start()
    const heartbeats = spyOn('ShareGroupHeartbeat', (response) => ({
      ...response,
      heartbeatIntervalMs: 8_000,
    }))
    cluster.fail('ShareGroupHeartbeat', { code: 'COORDINATOR_LOAD_IN_PROGRESS', times: 1 })
    await cluster.advance(11_000)
    await settled(consumer.close())
    await cluster.advance(11_000)
    expect(
      heartbeats.map(({ body }) => (body.memberEpoch < 0 ? 'leave' : 'subscribedTopicNames' in body)),
    ).toEqual([false, true, false, 'leave'])
    await expect(consumer.poll()).rejects.toMatchObject({ code: 'CLOSED' })
  })

  it('sends nothing if it closes before it is read', async () => {
    const test = await startQueue({})
    const lookups = spyOn('FindCoordinator')
    await test.settled(test.client.shareConsumer(QUEUE).close())
    expect(lookups).toEqual([])
  })

  it.each([
    ['NOT_LEADER_OR_FOLLOWER', false],
    ['KAFKA_STORAGE_ERROR', true],
  ])('after an acknowledgement fails with %s keeps its other locks: %s', async (name, isLocked) => {
    const { polled, settled } = await start()
    spyOn('ShareAcknowledge', (response) => ({
      ...response,
      responses: response.responses.map((topic) => ({
        ...topic,
        partitions: [{ partitionIndex: 0, errorCode: errorCode[name], errorMessage: null }],
      })),
    }))
    expect([await settled(polled[0].accept()), polled[1].isLocked]).toEqual([false, isLocked])
  })

  it('reports a partition that it may not read, and explains a cluster without share groups', async () => {
    const { cluster, client, consumer, settled } = await start()
    const [{ topicId }] = await settled(client.admin.describeTopics(['input']))
    spyOn('ShareFetch', (response) => ({
      ...response,
      responses: [
        { topicId, partitions: [{ partitionIndex: 0, errorCode: errorCode.TOPIC_AUTHORIZATION_FAILED }] },
      ],
    }))
    await expect(settled(consumer.poll())).rejects.toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
    cluster.fail('ShareGroupHeartbeat', { code: 'UNSUPPORTED_VERSION' })
    await expect(settled(client.shareConsumer(QUEUE).poll())).rejects.toThrow(
      'share groups need the feature share.version 1',
    )
  })

  it('ends its loop quietly when the signal aborts, and skips a record whose lock is lost', async () => {
    const test = await startQueue({ records: 2 })
    const stop = new AbortController()
    const seen = []
    const loop = async () => {
      for await (const record of test.client
        .shareConsumer({ ...QUEUE, maxProcessingMs: 500 })
        .records({ signal: stop.signal })) {
        if (seen.push(record) === 1) await test.sleep(1_000)
        await record.accept()
      }
    }
    const running = watch(loop())
    await test.until(() => seen.length === 3)
    await test.cluster.advance(100)
    stop.abort()
    await test.cluster.advance(100)
    expect([deliveries(seen), running.state]).toEqual([['0#1', '0#2', '1#2'], 'resolved'])
  })
})

it('a worker refuses a retry delay that is not a duration, and releases the job', async () => {
  const test = await startQueue({ records: 1 })
  const fail = () => Promise.reject(new Error('no'))
  await expect(test.settled(test.client.work({ ...QUEUE, retryDelayMs: () => -1 }, fail))).rejects.toThrow(
    'retryDelayMs of work must return',
  )
  expect(deliveries(await test.settled(test.client.shareConsumer(QUEUE).poll()))).toEqual(['0#2'])
})
