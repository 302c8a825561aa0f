/** `process`, `transform`, the queue API and the consumer give up a record only if it is at fault. */
import { describe, expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { faultyRegistry, framed, OUTAGE, SETUP_FAULTS } from '../../serde/faulty-registry.ts'
import { deliveries, QUEUE, startQueue } from '../share/support.ts'
import { copy, GROUP, headersOf, OPTIONS, outputOf, startWith, untilCommitted } from './support.ts'

const [[, LOGIN_REFUSED]] = SETUP_FAULTS

/** A client whose warnings and diagnostics are kept. */
function observed({ cluster }) {
  const connection = cluster.client()
  const warnings = []
  const stalls = []
  Object.assign(connection.world, {
    warn: (message) => warnings.push(message),
    publish: (event, message) => event === 'processing:stall' && stalls.push(message()),
  })
  return { client: new Client(connection), clock: connection.world.clock, warnings, stalls }
}

/** The second of three records has an unknown schema id. */
async function withRegistry(fault) {
  const test = await startQueue({})
  const own = observed(test)
  const registry = Object.assign(faultyRegistry(own.clock), { fault })
  const records = [framed(0), framed(1, 99), framed(2)].map((value) => ({ key: 'k', value }))
  await test.settled(test.producer.send('input', records))
  return { ...test, ...own, registry, topics: [registry.topic('input')] }
}

describe.each([
  ['process', GROUP],
  ['transform', OPTIONS],
])('%s', (call, base) => {
  const deadOffsets = async (test) =>
    (await test.read('dead')).map((record) => headersOf(record)['sluice.source.offset'])

  it.each(SETUP_FAULTS)('stops, and gives up no record, if the registry %s', async (_, fault) => {
    const test = await withRegistry(fault)
    const done = test.client[call]({ ...base, topics: test.topics, deadLetter: 'dead' }, () => {})
    await expect(test.settled(done)).rejects.toThrow(/^input-0 at offset 0: .* is not at fault: \w/)
    expect([await deadOffsets(test), (await test.committed())[0] ?? 0]).toEqual([[], 0])
  })

  it('outlasts an outage of the registry, and says so within 30 s', async () => {
    const test = await withRegistry(OUTAGE)
    const handled = []
    void test.client[call]({ ...base, topics: test.topics, deadLetter: 'dead' }, ({ value }) =>
      handled.push(value),
    )
    await test.cluster.advance('30s')
    expect(test.warnings).toEqual([expect.stringMatching(/retrying input-0 at offset 0: .*HTTP 503/)])
    test.registry.fault = null
    await untilCommitted(test, 3)
    expect([handled, await deadOffsets(test)]).toEqual([[0, 2], ['1']])
  })

  it('stops during an outage of the registry', async () => {
    const test = await withRegistry(OUTAGE)
    const stop = new AbortController()
    const done = test.client[call]({ ...base, topics: test.topics, signal: stop.signal }, () => {})
    await test.cluster.advance('5s')
    stop.abort()
    expect([await test.settled(done), (await test.committed())[0] ?? 0]).toEqual([undefined, 0])
  })

  it("follows the policy for the handler's own errors, also for a refused connection", async () => {
    const test = await startWith({ records: 1 })
    const refused = Object.assign(new Error('down'), { code: 'ECONNREFUSED', retriable: true })
    void test.client[call]({ ...base, deadLetter: 'dead' }, () => Promise.reject(refused))
    await untilCommitted(test, 1)
    expect(await deadOffsets(test)).toEqual(['0'])
  })

  it('follows the policy if the handler derives an invalid topic from its record', async () => {
    const test = await startWith({ records: 3 })
    const producer = test.client.producer()
    void test.client[call]({ ...base, deadLetter: 'dead' }, ({ value }, context) =>
      (call === 'transform' ? context : producer).send(`${value}` === '1' ? 'no name' : 'output', {
        value: 'x',
      }),
    )
    await untilCommitted(test, 3)
    expect([await deadOffsets(test), (await test.read('output')).length]).toEqual([['1'], 2])
  })

  it('names the record whose dead letter is refused', async () => {
    const test = await startWith({ records: 2 })
    const configs = { 'max.message.bytes': 100 }
    await test.cluster.settled(test.client.admin.createTopics([{ name: 'dead', configs }]))
    const done = test.client[call]({ ...base, deadLetter: 'dead' }, ({ value }) => value && JSON.parse('{'))
    await expect(test.cluster.settled(done)).rejects.toThrow(/^input-0 at offset 1: .*topic dead refuses it/)
  })

  it('reports input that was deleted before it was read, and a handler that does not return', async () => {
    const test = await startWith({ records: 5 })
    const { client, warnings, stalls } = observed(test)
    const position = { topic: 'input', partition: 0 }
    await test.cluster.settled(client.admin.alterGroupOffsets('g', [{ ...position, offset: 1 }]))
    await test.cluster.settled(client.admin.deleteRecords([{ ...position, offset: 4 }]))
    void client[call](base, () => new Promise(() => {}))
    await test.cluster.advance('30s')
    expect(warnings).toEqual([expect.stringContaining('Group g, input-0: offsets 1 to 3 were deleted')])
    expect(stalls).toEqual([{ groupId: 'g', ...position, offset: 4, error: null }])
  })
})

describe.each([
  ['awaits', (write) => write],
  ['does not await', () => {}],
])('a handler of transform that %s a write that is refused', (_, finish) => {
  const handler = (record, transaction) => {
    void copy(record, transaction)
    if (record.value % 4 === 3) return finish(transaction.send('output', { value: 'x'.repeat(2 ** 21) }))
  }

  it('has that input, and no other, sent to the dead letter topic', async () => {
    const test = await startWith({ records: 9 })
    void test.client.transform({ ...OPTIONS, deadLetter: 'dead' }, handler)
    await untilCommitted(test, 9)
    expect(await outputOf(test)).toEqual([0, 1, 2, 4, 5, 6, 8])
    expect((await test.read('dead')).map(({ value }) => Number(value))).toEqual([3, 7])
  })

  it('names that input without a dead letter topic', async () => {
    const test = await startWith({ records: 9 })
    await expect(test.cluster.settled(test.client.transform(OPTIONS, handler))).rejects.toMatchObject({
      name: 'ProcessingError',
      offset: 3,
      cause: { code: 'MESSAGE_TOO_LARGE' },
    })
  })
})

describe.each([
  ['refuses the login', LOGIN_REFUSED],
  ['is down', OUTAGE],
])('while the registry %s', (_, fault) => {
  it('a worker uses up no delivery, however long that lasts', async () => {
    const test = await withRegistry(fault)
    const jobs = []
    const rejected = []
    const onDecodeError = ({ offset }) => rejected.push(offset)
    const options = { ...QUEUE, topics: test.topics, maxProcessingMs: 500, onDecodeError }
    void test.client.work(options, (job) => jobs.push(job))
    await test.cluster.advance('40s')
    expect(test.warnings).toEqual([expect.stringContaining('is not at fault')])
    test.registry.fault = null
    await test.until(() => jobs.length === 2)
    expect([deliveries(jobs).sort(), rejected]).toEqual([['0#1', '2#1'], [1]])
  })

  it.each([
    ['a share consumer', 'shareConsumer'],
    ['a consumer', 'consumer'],
  ])('each poll of %s throws, and no record is passed over', async (_title, call) => {
    const test = await withRegistry(fault)
    const rejected = []
    const onDecodeError = ({ offset }) => rejected.push(offset)
    const consumer = test.client[call]({ ...QUEUE, topics: test.topics, onDecodeError })
    for (let poll = 0; poll < 7; poll++)
      await expect(test.settled(consumer.poll())).rejects.toThrow('at offset 0')
    test.registry.fault = null
    const records = (await test.settled(consumer.poll())).flatMap((one) => one.records ?? one)
    expect([records.map(({ value }) => value), rejected]).toEqual([[0, 2], [1]])
  })
})
