/** `sluice consume`: start positions, commits and when it exits. */
import { expect, it } from 'vitest'
import { Producer } from '../../src/client/producer/producer.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/records/builder.ts'
import { deleteRecordsBefore } from '../client/admin-calls.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('commits only the records that it printed', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b', 'c', 'd'] } })
  expect((await sluiceIn(world, 'consume orders -b -g team -n 1')).output).toBe('a\n')
  expect((await sluiceIn(world, 'consume orders -b -g team -n 2')).output).toBe('b\nc\n')
  expect((await sluiceIn(world, 'consume orders -b -g team')).output).toBe('d\n')
})

it('starts at the log start offset if the requested offset was deleted', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b', 'c'] } })
  await world.settled(deleteRecordsBefore(world.client(), 'orders', 0, 1))
  expect((await sluiceIn(world, 'consume orders --offset 0')).output).toBe('b\nc\n')
})

it('exits if all records are deleted during the fetch', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b', 'c'] } })
  world.delay('Fetch', { ms: 1_000, times: 1 })
  const cleaner = world.client()
  const removed = cleaner.pause(500).then(() => deleteRecordsBefore(cleaner, 'orders', 0, 3))
  expect(await sluiceIn(world, 'consume orders -b')).toMatchObject({ output: '', errors: '', exitCode: 0 })
  expect(await world.settled(removed)).toBe(3)
})

it('prints binary records unchanged', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const value = Buffer.from([0xff, 0xfe, 0x00, 0xc3, 0xbc])
  const headers = [{ key: 'ü', value: Buffer.from([0x80]) }]
  await world.settled(new Producer(world.client()).send('orders', [{ value, headers }]))
  expect((await sluiceIn(world, 'consume orders -b')).bytes).toEqual(
    Buffer.concat([value, Buffer.from('\n')]),
  )
  const { bytes } = await sluiceIn(world, 'consume orders -b --format ö%h')
  expect(bytes).toEqual(Buffer.concat([Buffer.from('öü='), Buffer.from([0x80])]))
})

it('continues from the log start offset if some records are deleted during the fetch', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b', 'c'] } })
  world.delay('Fetch', { ms: 1_000, times: 1 })
  const cleaner = world.client()
  const removed = cleaner.pause(500).then(() => deleteRecordsBefore(cleaner, 'orders', 0, 1))
  expect((await sluiceIn(world, 'consume orders --offset 0')).output).toBe('b\nc\n')
  expect(await world.settled(removed)).toBe(1)
})

it('waits at the log end if the requested offset is beyond it', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['old'] } })
  const writer = world.client()
  const sent = writer
    .pause(1_000)
    .then(() => new Producer(writer).send('orders', [{ value: Buffer.from('new') }]))
  expect((await sluiceIn(world, 'consume orders --offset 5 --follow -n 1')).output).toBe('new\n')
  await world.settled(sent)
})

it('exits if one partition is emptied while another keeps growing', async () => {
  const records = { orders: [0, 1].map((partition) => ({ partition, value: 'there' })) }
  await using world = await startSimulation({ topics: [{ name: 'orders', partitions: 2 }], records })
  world.delay('Fetch', { ms: 1_000, times: 1 })
  const other = world.client()
  const busy = async (): Promise<void> => {
    await other.pause(500)
    await deleteRecordsBefore(other, 'orders', 0, 1)
    for (let sent = 0; sent < 100; sent++) {
      await new Producer(other).send('orders', [{ partition: 1, value: Buffer.from('more') }])
      await other.pause(100)
    }
  }
  const writing = busy()
  const { output } = await sluiceIn(world, 'consume orders -b')
  expect(output.split('\n').length).toBeLessThan(50)
  await world.settled(writing)
})

it('rejects --group with --partition, --offset or --timestamp', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a'] } })
  for (const place of ['--partition 0', '--offset 0', '--timestamp 0']) {
    const { output, errors, exitCode } = await sluiceIn(world, `consume orders -b -g team ${place}`)
    expect({ output, errors, exitCode }).toEqual({
      output: '',
      errors: expect.stringContaining('cannot be combined'),
      exitCode: 1,
    })
  }
})

it('fails without --follow if a partition has no leader', async () => {
  const topics = [{ name: 'orders', partitions: 2, replicationFactor: 1 }]
  const records = { orders: [0, 1].map((partition) => ({ partition, value: `of ${partition}` })) }
  await using world = await startSimulation({ nodes: 3, topics, records })
  const lost = await world.settled(world.client().leader('orders', 0))
  world.delay('Fetch', { ms: 1_000, topic: 'orders' })
  const other = world.client()
  const killed = other.pause(500).then(() => world.kill(lost))
  expect(await sluiceIn(world, 'consume orders -b')).toMatchObject({
    output: 'of 1\n',
    errors: expect.stringContaining('LEADER_NOT_AVAILABLE'),
    exitCode: 4,
  })
  await killed
})

it.each(['', ' -g team'])('keeps following through a broker outage (options "%s")', async (options) => {
  await using world = await startSimulation({ topics: ['orders'] })
  const other = world.client()
  const sent = other
    .pause(2_000)
    .then(() => world.kill(1))
    .then(() => other.pause(40_000))
    .then(() => world.restart(1))
    .then(() => other.pause(2_000))
    .then(() => new Producer(other).send('orders', [{ value: Buffer.from('new') }]))
  expect(await sluiceIn(world, `consume orders -F -n 1${options}`)).toMatchObject({
    output: 'new\n',
    errors: '',
  })
  await world.settled(sent)
})

it('stops at an open transaction with --read-committed', async () => {
  const configs = { 'transaction.partition.verification.enable': false }
  await using world = await startSimulation({ configs, topics: ['orders'], records: { orders: ['a'] } })
  const client = world.client()
  const records = buildBatch([{ key: null, value: Buffer.from('undecided'), timestampMs: 0 }], {
    isTransactional: true,
    producerId: 1n,
    producerEpoch: 0,
    baseSequence: 0,
  })
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
  const body = { transactionalId: 'tx', acks: -1, timeoutMs: 1_000, topicData }
  const send = (leader: number) => client.request(leader, produce, body, { versionMax: 11 })
  const response = await world.settled(client.atLeader('orders', 0, send))
  expect(response.responses[0]?.partitionResponses[0]).toMatchObject({ errorCode: 0, baseOffset: 1n })
  expect(await sluiceIn(world, 'consume orders -b')).toMatchObject({ output: 'a\nundecided\n', exitCode: 0 })
  expect(await sluiceIn(world, 'consume orders -b --read-committed')).toMatchObject({
    output: 'a\n',
    exitCode: 0,
  })
  const atLevel = (flags: string) => sluiceIn(world, `consume orders -b --isolation-level ${flags}`)
  expect(await atLevel('read_committed')).toMatchObject({ output: 'a\n', exitCode: 0 })
  expect(await atLevel('read_uncommitted')).toMatchObject({ output: 'a\nundecided\n', exitCode: 0 })
})
