import { describe, expect, it } from 'vitest'
import { errorName } from '../../../src/protocol/errors.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { range, startArchive, startEmpty } from './support/archive.ts'

const BOTH = { replicas: [[1], [1]] }

describe('a fetch', () => {
  it('reads every tiered partition of its request', async () => {
    using archive = await startArchive(BOTH)
    await archive.write(0, 25, { partition: 1 })
    await archive.untilLocalStart(10, 1)
    await archive.until(
      async () => expect((await archive.fetch([0, 0])).results).toEqual(['records', 'records']),
      1_000,
    )
  })

  it('waits for tiered records, even if it asks for no wait', async () => {
    using archive = await startArchive()
    expect((await archive.fetch([5], { maxWaitMs: 0 })).results).toEqual(['records'])
  })

  it('does not delay the tail of one partition for the history of another', async () => {
    using archive = await startArchive(BOTH)
    await archive.write(0, 1, { partition: 1 })
    archive.store.faults = { isDown: true }
    const { results, tookMs } = await archive.fetch([0, 0], { maxWaitMs: 5_000 })
    expect(results).toEqual(['empty', 'records'])
    expect(tookMs).toBeLessThan(50)
  })

  it('gets a retriable error while the bucket is down, and health says why', async () => {
    using archive = await startArchive()
    archive.store.faults = { isDown: true }
    const seen = new Set()
    for (let count = 0; count < 12; count++) seen.add((await archive.fetch([0])).results[0])
    expect(seen).toEqual(new Set(['empty', 'KAFKA_STORAGE_ERROR']))
    expect(await archive.warnings()).toEqual([expect.stringContaining('Tiered storage fails on broker 1')])

    archive.store.faults = {}
    expect(await archive.numbers()).toEqual(range(0, 55))
    await archive.until(async () => expect(await archive.warnings()).toEqual([]))
  })

  it('is out of range only below the log start offset', async () => {
    using archive = await startArchive()
    await archive.deleteBefore(15)
    expect((await archive.fetch([14])).results).toEqual(['OFFSET_OUT_OF_RANGE'])
    expect(await archive.numbers()).toEqual(range(15, 55))
  })

  it.each([
    ['has a changed byte', (body) => body.fill('y', 5_000, 5_001)],
    ['has a changed index', (body) => body.fill(body.at(-12) ^ 1, body.length - 12, body.length - 11)],
    ['is cut short', (body) => body.subarray(0, 500_000)],
    ['holds another segment', (_, other) => other],
    ['is missing', () => null],
  ])('never serves an object that %s', async (_, alter) => {
    using archive = await startArchive()
    const { objects } = archive.store
    const [key] = archive.keys('.10-20.segment')
    const body = objects.get(key)
    const altered = alter(Buffer.from(body), objects.get(archive.keys('.20-30.segment')[0]))
    if (altered === null) objects.delete(key)
    else objects.set(key, altered)

    expect((await archive.fetch([10])).results).toEqual(['KAFKA_STORAGE_ERROR'])
    expect((await archive.fetch([20])).results).toEqual(['records'])
    await archive.until(async () => expect(await archive.warnings()).toEqual([expect.stringContaining(key)]))
    objects.set(key, body)
    expect(await archive.numbers()).toEqual(range(0, 55))
  })
})

describe('read-ahead', () => {
  /** One tiered segment with 120 records in 12 blocks. */
  async function startLarge() {
    const archive = await startEmpty({ configs: { 'segment.bytes': '12050000' } })
    await archive.write(0, 135)
    await archive.untilLocalStart(120)
    return archive
  }

  it('loads several blocks with each request', async () => {
    using archive = await startLarge()
    const before = archive.store.requestCounts.get
    expect(await archive.numbers()).toEqual(range(0, 135))
    // The index, the first block and two spans.
    expect(archive.store.requestCounts.get - before).toBe(4)
  })

  it('serves the blocks around one that is altered', async () => {
    using archive = await startLarge()
    archive.store.objects.get(archive.keys('.0-120.segment')[0])[3_500_000] ^= 1
    const results = []
    for (const offset of [9, 19, 29, 39, 49]) results.push(...(await archive.fetch([offset])).results)
    expect(results).toEqual(['records', 'records', 'records', 'KAFKA_STORAGE_ERROR', 'records'])
  })
})

describe('tiered records', () => {
  it('are hidden if their transaction was aborted, wherever its marker is', async () => {
    using archive = await startEmpty()
    const { client, run } = archive
    const transact = async (id: string, from: number, to: number) => {
      const transaction = await run(client.producer({ transactionalId: id }).beginTransaction())
      await archive.write(from, to, { via: transaction })
      return transaction
    }
    const long = await transact('long', 100, 103)
    await run((await transact('short', 200, 202)).abort())
    await run((await transact('kept', 0, 25)).commit())
    await archive.simulation.pass(2_000)
    // Nothing above the last stable offset is uploaded.
    expect(archive.storedRanges()).toEqual([])

    await run(long.abort())
    await archive.write(25, 55)
    await archive.until(async () => (await archive.offsetAt(-4)) > 35)
    expect(await archive.numbers()).toEqual(range(0, 55))
  })

  it('reach a share group', async () => {
    using archive = await startArchive()
    const { admin, client, run } = archive
    await run(
      admin.alterConfigs([{ type: 'group', name: 'g', set: { 'share.auto.offset.reset': 'earliest' } }]),
    )
    const consumer = client.shareConsumer({ groupId: 'g', topics: ['t'] })
    const seen = []
    await archive.until(async () => {
      const records = await run(consumer.poll({ timeoutMs: 500 }))
      seen.push(...records.map(({ offset }) => offset))
      await run(Promise.all(records.map((record) => record.accept())))
      expect(seen).toEqual(range(0, 55))
    })
  })

  it('are read through a cache that is smaller than they are', async () => {
    using archive = await startArchive({ ...BOTH, settings: { 'remote.log.cache.bytes': '4194304' } })
    await archive.write(0, 55, { partition: 1 })
    await archive.untilLocalStart(40, 1)
    const consumer = archive.client.consumer({})
    consumer.assign([0, 1].map((partition) => ({ topic: 't', partition, offset: 0 })))
    let count = 0
    await archive.until(async () => {
      for (const { records } of await archive.run(consumer.poll({ timeoutMs: 500 }))) count += records.length
      return count === 110
    })
  })
})

describe('lookups of timestamps in a bucket that hangs', () => {
  it('delay no other request, and end with an error', async () => {
    using archive = await startArchive({ settings: { 'remote.list.offsets.request.timeout.ms': '1000' } })
    const { simulation, run } = archive
    archive.store.faults = { isDown: true }
    const lookups = range(0, 20).map((index) => lookUp(simulation.client(`reader-${index}`)))
    await simulation.pass(200)

    const startedMs = simulation.queue.nowMs
    await archive.write(55, 56)
    expect([await archive.offsetAt(-1), await archive.offsetAt(-2)]).toEqual([56, 0])
    expect(simulation.queue.nowMs - startedMs).toBeLessThan(200)
    expect(new Set(await run(Promise.all(lookups), 1_500))).toEqual(new Set(['KAFKA_STORAGE_ERROR']))
  })
})

async function lookUp(cluster) {
  const partitions = [{ partitionIndex: 0, timestamp: 1n }]
  const { topics } = await cluster.request(1, listOffsets, {
    replicaId: -1,
    topics: [{ name: 't', partitions }],
  })
  return errorName(topics[0].partitions[0].errorCode)
}
