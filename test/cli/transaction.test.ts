/** `sluice transaction …` against a simulated cluster. */
import { expect, it } from 'vitest'
import { Producer } from '../../src/client/producer/producer.ts'
import { type SimulatedCluster, startSimulation } from '../../src/embedded/start-simulation.ts'
import { produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/records/builder.ts'
import { sluiceIn } from './simulated-terminal.ts'

const MINUTE_MS = 60_000
const topics = [{ name: 'orders', partitions: 2 }]

/** Leaves a transaction open in one partition. */
async function open(
  world: SimulatedCluster,
  transactionalId: string,
  partition = 0,
): Promise<{ producerId: bigint; commit(): Promise<void> }> {
  const options = { transactionalId, transactionTimeoutMs: 10 * MINUTE_MS, forceClassicProtocol: true }
  const producer = new Producer(world.client(), options)
  const transaction = await world.settled(producer.beginTransaction())
  await world.settled(transaction.send('orders', [{ partition, value: Buffer.from(transactionalId) }]))
  return { ...producer.transactionSession, commit: () => transaction.commit() }
}

/** Writes to orders-0 without adding it to a transaction. Only a broker without partition verification accepts it. */
async function writeUntracked(world: SimulatedCluster, producerId: bigint): Promise<void> {
  const client = world.client()
  const record = {
    key: null,
    value: Buffer.from('hanging'),
    timestampMs: client.world.clock.wallMs(),
  }
  const records = buildBatch([record], {
    isTransactional: true,
    producerId,
    producerEpoch: 0,
    baseSequence: 0,
  })
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
  const body = { transactionalId: 'any', acks: -1, timeoutMs: 1_000, topicData }
  const send = (leader: number) => client.request(leader, produce, body, { versionMax: 11 })
  const response = await world.settled(client.atLeader('orders', 0, send))
  expect(response.responses[0]?.partitionResponses[0]?.errorCode).toBe(0)
}

async function rows(world: SimulatedCluster, words: string): Promise<unknown[]> {
  const { output, errors } = await sluiceIn(world, `transaction ${words} -o json`)
  expect(errors).toBe('')
  return JSON.parse(output)
}

it('lists and describes the transactions of all coordinators', async () => {
  await using world = await startSimulation({
    nodes: 3,
    topics,
    configs: { 'transaction.state.log.num.partitions': 3 },
  })
  const { producerId } = await open(world, 'a')
  await world.settled((await open(world, 'b', 1)).commit())
  await world.advance(1_000)
  const a = { transactionalId: 'a', producerId: Number(producerId), state: 'Ongoing' }
  const b = { transactionalId: 'b', state: 'CompleteCommit' }
  expect(await rows(world, 'list')).toMatchObject([a, b])
  expect(await rows(world, 'list --state Ongoing')).toMatchObject([a])
  expect(await rows(world, 'list --transactional-id-pattern b.*')).toMatchObject([b])
  expect(await rows(world, `list --duration-filter ${MINUTE_MS}`)).toEqual([])
  expect(await rows(world, 'describe a')).toMatchObject([
    {
      ...a,
      producerEpoch: 0,
      timeoutMs: 10 * MINUTE_MS,
      durationMs: expect.any(Number),
      partitions: 'orders-0',
    },
  ])
  expect(await rows(world, 'describe b')).toMatchObject([{ ...b, durationMs: null, partitions: '' }])
  expect(await rows(world, 'describe-producers -t orders -p 0')).toMatchObject([
    { producerId: a.producerId, startOffset: 0 },
  ])
})

it('escapes control characters in tables, and keeps them in JSON', async () => {
  await using world = await startSimulation({ topics })
  const transactionalId = 'a\n\u001b[2Jb'
  await open(world, transactionalId)
  expect((await sluiceIn(world, 'transaction list')).output).toMatch(
    /^TRANSACTIONAL-ID +COORDINATOR +PRODUCER-ID +STATE\na\\u000a\\u001b\[2Jb +1 +\d+ +Ongoing\n$/,
  )
  expect(await rows(world, 'list')).toMatchObject([{ transactionalId }])
})

it('finds hanging transactions and aborts them, which unblocks read_committed consumers', async () => {
  await using world = await startSimulation({
    topics,
    configs: { 'transaction.partition.verification.enable': false },
  })
  // One producer is unknown to the coordinator. The other's transaction includes only the other partition.
  await writeUntracked(world, 777n)
  await world.advance(15 * MINUTE_MS)
  const { producerId } = await open(world, 'partial', 1)
  await writeUntracked(world, producerId)
  await world.settled((await open(world, 'blocked')).commit())
  await world.advance(5.5 * MINUTE_MS)
  const committed = async () =>
    (await sluiceIn(world, 'consume orders -b --isolation-level read_committed')).output
  expect(await committed()).toBe('')

  const old = { topic: 'orders', partition: 0, producerId: 777, startOffset: 0, durationMinutes: 20 }
  const recent = { partition: 0, producerId: Number(producerId), startOffset: 1, durationMinutes: 5 }
  expect(await rows(world, 'find-hanging')).toMatchObject([old])
  expect(await rows(world, 'find-hanging --broker-id 1 --max-transaction-timeout 0')).toMatchObject([
    old,
    recent,
  ])
  expect(await rows(world, 'find-hanging -t orders -p 1 --max-transaction-timeout 0')).toEqual([])

  expect(await sluiceIn(world, 'transaction abort -t orders -p 0 --start-offset 0 --execute')).toMatchObject({
    output: 'Aborted the transaction of producer 777 at offset 0 of orders-0\n',
    exitCode: 0,
  })
  const abort = 'transaction abort -t orders -p 0 --start-offset 1'
  expect(await sluiceIn(world, `${abort} --dry-run`)).toMatchObject({
    output: expect.stringMatching(/^Would abort/),
    errors: expect.stringContaining('wrote in that transaction: up to 4 records'),
  })
  expect(JSON.parse((await sluiceIn(world, `${abort} --execute -o json`)).output)).toMatchObject([
    { startOffset: 1 },
  ])
  expect(await rows(world, 'find-hanging --max-transaction-timeout 0')).toEqual([])
  expect(await committed()).toBe('blocked\n')
})

it('refuses to abort a running transaction in one partition, because its commit would succeed', async () => {
  await using world = await startSimulation({ topics })
  const running = await open(world, 'running')
  expect(await sluiceIn(world, 'transaction abort -t orders -p 0 --start-offset 0 --execute')).toMatchObject({
    errors: expect.stringContaining('does not hang'),
    exitCode: 1,
  })
  await world.settled(running.commit())
  expect((await sluiceIn(world, 'consume orders -b --isolation-level read_committed')).output).toBe(
    'running\n',
  )
})

it.each([
  [
    'describe missing',
    'transaction missing: the transactional id does not exist (TRANSACTIONAL_ID_NOT_FOUND)',
  ],
  ['list --state Open', '"Open" is not a transaction state (INVALID_REQUEST)'],
  ['find-hanging -p 0', '--partition requires --topic'],
  ['find-hanging --broker-id 9', 'broker 9 is not in the cluster metadata'],
  ['abort -t orders -p 0 --start-offset 3', 'no open transaction starts at offset 3 of orders-0'],
])('reports an error for %s', async (words, message) => {
  await using world = await startSimulation({ topics })
  expect(await sluiceIn(world, `transaction ${words}`)).toMatchObject({
    errors: `sluice: ${message}\n`,
    exitCode: /^(describe|abort)/.test(words) ? 3 : 1,
  })
})
