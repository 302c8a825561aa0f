/** The offsets of a deleted topic never apply to a new topic of the same name. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { BrokerConnection } from '../../../src/client/network/connection.ts'
import { createTopic, deleteTopic } from '../admin-calls.ts'
import { FIRST, GROUP, start, TOPIC } from './support.ts'

const OLD = ['old 0', 'old 1']
const NEW = ['new 0', 'new 1', 'new 2']

async function startWithOldRecords() {
  const test = await start({ values: OLD, configs: { 'transaction.state.log.num.partitions': 1 } })
  const { world, admin, write } = test
  const recreate = async () => {
    await world.settled(deleteTopic(admin, TOPIC))
    await world.settled(createTopic(admin, { name: TOPIC, partitions: 1, replicationFactor: 1 }))
    await write(NEW)
  }
  return { ...test, recreate }
}

/** Reads the old records and pauses, so that no fetch reveals the recreation. */
async function pausedAfterOld({ world, consumer }, options = {}) {
  const reader = consumer({ ...GROUP, autoCommit: false, ...options })
  const [batch] = await world.settled(reader.poll())
  expect(batch.nextOffset).toBe(OLD.length)
  reader.pause()
  await world.advance('2s')
  return reader
}

/** Holds back the client's Metadata requests for topics, until the returned function is called. */
function holdTopicMetadata(client) {
  const { promise: released, resolve } = Promise.withResolvers()
  const refresh = client.refresh.bind(client)
  client.refresh = async (topics) => (topics?.length ? released.then(() => refresh(topics)) : refresh(topics))
  return resolve
}

function limitOffsetApis(versionMax: number): void {
  const { versionOf } = BrokerConnection.prototype
  const spy = vi.spyOn(BrokerConnection.prototype, 'versionOf').mockImplementation(function (
    api,
    wanted = Infinity,
  ) {
    const isLimited = api.name === 'OffsetCommit' || api.name === 'OffsetFetch'
    return versionOf.call(this, api, isLimited ? Math.min(wanted, versionMax) : wanted)
  })
  onTestFinished(() => spy.mockRestore())
}

describe.each([10, 9])('with version %i of the offset APIs', (version) => {
  it.each([
    ['of the position', undefined],
    ['of an explicit offset', [{ ...FIRST, offset: 2 }]],
  ])('a commit %s fails', async (_, offsets) => {
    limitOffsetApis(version)
    const test = await startWithOldRecords()
    const reader = await pausedAfterOld(test)
    await test.recreate()
    await expect(test.world.settled(reader.commit(offsets))).rejects.toMatchObject({
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: expect.stringMatching(/orders-0.*the topic was deleted/),
    })
    expect(await test.committed()).toEqual([])
  })

  it('the next member gets all new records after the automatic commit of a closing one', async () => {
    limitOffsetApis(version)
    const test = await startWithOldRecords()
    const reader = await pausedAfterOld(test, { autoCommit: true, autoCommitIntervalMs: 60_000 })
    await test.recreate()
    await test.world.settled(reader.poll({ timeoutMs: 0 }))
    await test.world.settled(reader.close())
    expect(await test.drain(test.consumer(GROUP), 5_000)).toEqual(NEW)
  })
})

it('a consumer does not start a new topic at the offset that it fetched for the old one', async () => {
  const test = await startWithOldRecords()
  const { world, consumer, drain } = test
  await world.settled(consumer({ groupId: GROUP.groupId }).commit([{ ...FIRST, offset: 2 }]))

  const client = world.client()
  const release = holdTopicMetadata(client)
  const reader = new Client(client).consumer({ groupId: GROUP.groupId })
  reader.assign([FIRST])
  expect(await drain(reader)).toEqual([])

  await test.recreate()
  release()
  expect(await drain(reader)).toEqual(NEW)
})

it('a transaction with an old offset aborts', async () => {
  const test = await startWithOldRecords()
  const { world } = test
  const reader = await pausedAfterOld(test)
  await test.recreate()

  const producer = new Client(world.client()).producer({ transactionalId: 't' })
  const transaction = await world.settled(producer.beginTransaction())
  const sent = transaction.sendOffsets([{ ...FIRST, offset: 2 }], reader.groupMetadata)
  await expect(world.settled(sent)).rejects.toThrow('the topic was deleted and created again')
  await expect(world.settled(transaction.commit())).rejects.toMatchObject({
    name: 'AbortableTransactionError',
  })
  await world.settled(transaction.abort())
  expect(await test.committed()).toEqual([])
})

it('process does not commit the offset of an old record that is still running', async () => {
  const { world, recreate, committed } = await startWithOldRecords()
  const cluster = world.client()
  const client = new Client(cluster)
  const { promise: released, resolve } = Promise.withResolvers()
  const started = []
  // A classic group would rebalance, and so wait for the handler.
  const done = client.process(
    { ...GROUP, consumer: { ...GROUP.consumer, protocol: 'consumer' }, commitIntervalMs: 20_000 },
    async ({ value }) => {
      started.push(String(value))
      if (String(value) !== 'old 0') await released
    },
  )
  await world.advance('5s')
  // A consumer that sees no topic at all would give up the partition, and wait for the handler.
  const release = holdTopicMetadata(cluster)
  await recreate()
  release()
  await world.advance('30s')
  expect(started).toEqual([...OLD, ...NEW])
  expect(await committed()).toEqual([])

  resolve()
  await world.settled(Promise.all([client.close(), done]))
  expect(await committed()).toEqual([NEW.length])
})

it('transform continues at the start of the new topic', async () => {
  const { world, recreate, committed } = await startWithOldRecords()
  const client = new Client(world.client())
  const { promise: recreated, resolve } = Promise.withResolvers()
  const handled = []
  const done = client.transform({ ...GROUP, transactionalId: 't' }, async ({ value }) => {
    handled.push(String(value))
    if (String(value) === 'old 1') await recreated
  })
  await world.advance('5s')
  await recreate()
  await world.advance('5s')
  resolve()
  await world.advance('10s')
  await world.settled(Promise.all([client.close(), done]))
  expect(handled).toEqual([...OLD, ...NEW])
  expect(await committed()).toEqual([NEW.length])
})
