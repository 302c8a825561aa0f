/** In Produce v7 and below, the records decide whether a batch with known sequence numbers is a retry. */
import { describe, expect, it } from 'vitest'
import { Admin, Consumer } from '../../../src/client/internal.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { readBatchInfo } from '../../../src/storage/segment/batch-info.ts'
import { forwardingCluster, TOPIC } from './support.ts'

const OUT_OF_ORDER = 'OUT_OF_ORDER_SEQUENCE_NUMBER'
/** A name, the cluster's options, and the node that receives the batches. */
const WRITE_PATHS = [
  ['at the leader', {}, 1],
  ['through another broker', { nodes: 3 }, 2],
  [
    'in a topic that recompresses',
    { configs: { 'compression.type': 'lz4', 'message.timestamp.type': 'LogAppendTime' } },
    1,
  ],
]

async function start(options = {}, node = 1) {
  const cluster = await forwardingCluster({ nodes: 1, ...options })
  const connection = cluster.connect(node)
  const post = (baseSequence, values, more = {}) =>
    connection.send(values, { producerId: 7_000n, producerEpoch: 1, baseSequence, ...more })
  return { ...cluster, post, send: (...batch) => cluster.run(post(...batch)) }
}

it.each(WRITE_PATHS)('stores other records, and a retry once, %s', async (_name, options, node) => {
  const { send, read, log } = await start(options, node)
  expect(await send(0, ['a', 'b'])).toBe(0)
  expect(await send(0, ['c', 'd'])).toBe(2)
  expect(log(1)).not.toContain('as a retry')
  expect(await send(0, ['a', 'b'], { compression: 'gzip' })).toBe(0)
  expect(await send(0, ['c', 'd'])).toBe(2)
  expect(log(1)).toContain('Acknowledged a batch as a retry')
  expect(await send(0, ['e', 'f', 'g'])).toBe(4)
  expect(await send(0, ['h'])).toBe(7)
  expect(await send(1, ['i'])).toBe(8)
  expect(await read()).toEqual([...'abcdefghi'])
})

describe.each([
  ['at the leader', {}, 1, 'none'],
  ['through another broker', { nodes: 3 }, 2, 'gzip'],
  [
    'in a topic that recompresses',
    { configs: { 'compression.type': 'lz4', 'message.timestamp.type': 'LogAppendTime' } },
    1,
    'snappy',
  ],
])('a retry that regroups its records, %s', (_name, options, node, compression) => {
  /** Each batch is a base sequence, one letter per record, and the offset in its response. */
  it.each([
    ['is longer', ['0 ab 0', '0 abc 0', '0 abc 0', '3 d 3'], 'abcd'],
    ['is shorter', ['0 abc 0', '0 ab 0', '2 cd 2', '4 e 4'], 'abcde'],
    ['lies inside a batch', ['0 abcd 0', '1 bc 1', '3 d 3', '4 e 4'], 'abcde'],
    ['spans several batches', ['0 ab 0', '2 c 2', '3 de 3', '1 bcdef 1'], 'abcdef'],
    ['continues with other records', ['0 ab 0', '2 cd 2', '0 abxy 0'], 'abcdxy'],
    ['is new after a batch that set the sequence back', ['0 abcd 0', '0 x 4', '1 b 5', '2 c 6'], 'abcdxbc'],
    ['is still recognized in that batch', ['0 abc 0', '0 xy 3', '1 yz 4'], 'abcxyz'],
    ['is new if it differs within the overlap', ['0 ab 0', '0 acd 2'], 'abacd'],
  ])('%s', async (_case, batches, expected) => {
    const { send, read } = await start(options, node)
    for (const [sequence, letters, offset] of batches.map((batch) => batch.split(' ')))
      expect(await send(Number(sequence), [...letters], { compression })).toBe(Number(offset))
    expect(await read()).toEqual([...expected])
  })
})

it('recognizes regrouped records where the sequence wraps', async () => {
  const { send, read } = await start()
  await send(2 ** 31 - 2, [...'abc'])
  expect([await send(2 ** 31 - 1, [...'bcd']), await send(2, 'e')]).toEqual([1, 4])
  expect(await read()).toEqual([...'abcde'])
})

it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'])(
  'keeps the keys, headers and timestamps of the new records in a large batch with codec %s',
  async (compression) => {
    const { send, run, client } = await start()
    const records = Array.from({ length: 300 }, (_, index) => ({
      key: index % 3 === 0 ? null : Buffer.from(`key ${index}`),
      value: Buffer.from(`${index}`.padEnd(index % 100 === 50 ? 200_000 : index)),
      headers: [{ key: 'index', value: Buffer.from(`${index}`) }],
      timestampMs: Date.UTC(2020) - 1_000 * index,
    }))
    await send(0, records.slice(0, 130), { compression })
    await send(0, 'of another producer', { producerId: 7_001n, timestampMs: 1 })
    expect(await send(20, records.slice(20), { compression })).toBe(20)

    const response = await run(
      client.request(
        1,
        fetch,
        {
          maxWaitMs: 0,
          minBytes: 0,
          topics: [
            { topic: TOPIC, partitions: [{ partition: 0, fetchOffset: 131n, partitionMaxBytes: 2 ** 20 }] },
          ],
        },
        { versionMax: 12 },
      ),
    )
    const rest = response.responses[0].partitions[0].records
    expect(readBatchInfo(rest, 0)).toMatchObject({
      baseOffset: 131,
      baseSequence: 130,
      recordCount: 170,
      maxTimestampMs: records[130].timestampMs,
    })
    const consumer = new Consumer(client, {})
    consumer.assign([{ topic: TOPIC, partition: 0, offset: 131 }])
    const [fetched] = await run(consumer.poll({ timeoutMs: 1_000 }))
    expect(
      fetched.records.map(({ key, value, headers, timestampMs }) => ({ key, value, headers, timestampMs })),
    ).toEqual(records.slice(130))
    await run(consumer.close())
  },
)

it('compares keys, headers, nulls and the last byte of a large record, and no timestamps', async () => {
  const { send } = await start()
  const [a, empty] = [Buffer.from('a'), Buffer.alloc(0)]
  const large = (last) => ({ value: Buffer.from('x'.repeat(400_000) + last) })
  const header = (value) => ({ value: a, headers: [{ key: 'h', value }] })
  const records = [
    { value: a },
    { key: a, value: null },
    { key: a, value: empty },
    header(a),
    header(null),
    large('y'),
    large('z'),
  ]
  for (const [index, record] of records.entries()) {
    expect(await send(0, ['first', record])).toBe(2 * index)
    expect(await send(0, ['first', { ...record, timestampMs: 1 }])).toBe(2 * index)
  }
})

it('compares with a batch that is not written yet, and after a restart', async () => {
  const { post, send, run, simulation } = await start()
  expect(
    await run(Promise.all([post(0, 'a', { timestampMs: 1 }), post(0, 'a'), post(0, 'b'), post(1, 'c')])),
  ).toEqual([0, 0, 1, 2])
  await run(simulation.node(1).stop())
  await simulation.start()
  expect([await send(1, 'c'), await send(1, 'd')]).toEqual([2, 3])
})

it('recognizes the retry of a deleted batch', async () => {
  const { send, run, admin } = await start()
  await send(0, 'a', { timestampMs: 5 })
  await run(admin.deleteRecords([{ topic: TOPIC, partition: 0, offset: 1 }]))
  expect([await send(0, 'a', { timestampMs: 5 }), await send(0, 'b')]).toEqual([0, 1])
})

it('continues after a delayed request, and after a rollback of several batches', async () => {
  const { send, read } = await start()
  for (const [sequence, value] of [
    [0, 'a'],
    [1, 'b'],
    [0, 'c'],
    [2, 'd'],
    [0, 'e'],
    [1, 'f'],
  ])
    await send(sequence, value)
  expect(await read()).toEqual([...'abcdef'])
})

// kafkajs rolls back after the lost response for `b`, so a queued send takes its number and the retry gets a new one. Kafka 4.3 also
// stores `b` twice, and acknowledges that queued send without storing it.
it.each(WRITE_PATHS)(
  'loses none of four overlapping sends after a lost response, %s',
  async (_name, options, node) => {
    const { send, read } = await start(options, node)
    for (const [sequence, value] of [
      [0, 'a'],
      [1, 'b'],
      [1, 'c'],
      [2, 'd'],
      [3, 'b'],
    ])
      await send(sequence, value, { producerEpoch: 0 })
    expect(await read()).toEqual([...'abcdb'])
  },
)

describe.each(WRITE_PATHS)('a kafkajs sequence before the recent batches, %s', (_name, options, node) => {
  async function afterSix() {
    const cluster = await start(options, node)
    const send = (sequence, value, more = {}) => cluster.send(sequence, value, { producerEpoch: 0, ...more })
    for (const [sequence, value] of [...'abcdef'].entries()) await send(sequence, value)
    await cluster.simulation.pass(10)
    return { ...cluster, send }
  }

  it('is a rollback if the batch is newer than they are, and the producer continues from it', async () => {
    const { send, read } = await afterSix()
    for (const [sequence, value] of [...'ghijklmn'].entries()) {
      expect(await send(sequence, value)).toBe(6 + sequence)
      expect(await send(sequence, value)).toBe(6 + sequence)
    }
    expect(await read()).toEqual([...'abcdefghijklmn'])
  })

  it('is a delayed request otherwise, and so is one after a gap', async () => {
    const { send, read } = await afterSix()
    expect(await send(0, 'a', { timestampMs: 1 })).toBe(OUT_OF_ORDER)
    expect(await send(7, 'h', { timestampMs: 1 })).toBe(OUT_OF_ORDER)
    expect(await read()).toEqual([...'abcdef'])
  })
})

describe('a rollback of kafkajs', () => {
  async function afterBatches(sequences, offsetsMs = []) {
    const cluster = await start()
    const nowMs = cluster.simulation.client('clock').world.clock.wallMs()
    const send = (sequence, value, offsetMs = 60_000) =>
      cluster.send(sequence, value, { producerEpoch: 0, timestampMs: nowMs + offsetMs })
    for (const [index, sequence] of sequences.entries())
      expect(await send(sequence, `value ${index}`, offsetsMs[index] ?? 0)).toBe(index)
    return send
  }

  it('is not assumed for a delayed request with a later event time than the batches that overtook it', async () => {
    const send = await afterBatches([0, 1, 2, 3, 4, 5], [-1_000, ...Array(5).fill(-2_000)])
    expect(await send(0, 'value 0', -1_000)).toBe(OUT_OF_ORDER)
  })

  it('needs a timestamp after those of all recent batches, if the clock of the client is ahead', async () => {
    const send = await afterBatches([0, 1, 2, 3, 4, 5], [0, 60_000, 90_000, 60_000, 60_000, 60_000])
    expect(await send(0, 'value 0', 90_000)).toBe(OUT_OF_ORDER)
    expect(await send(0, 'new', 90_001)).toBe(6)
  })

  it('may lie between the recent batches', async () => {
    const send = await afterBatches([10, 11, 12])
    expect([await send(0, 'first'), await send(5, 'second', 70_000)]).toEqual([3, 4])
  })

  it('may cross the wrap of the sequence', async () => {
    const send = await afterBatches([2 ** 31 - 1, 0, 1, 2, 3, 4])
    expect(await send(2 ** 31 - 1, 'new')).toBe(6)
  })
})

it('still refuses a gap, a sequence before the recent batches, and an old epoch', async () => {
  const { send } = await start()
  for (let sequence = 0; sequence < 6; sequence++) await send(sequence, 'a')
  expect([await send(7, 'b'), await send(0, 'b')]).toEqual([OUT_OF_ORDER, OUT_OF_ORDER])
  expect(await send(5, 'b', { producerEpoch: 0 })).toBe('INVALID_PRODUCER_EPOCH')
  expect(await send(5, 'b', { producerEpoch: 2 })).toBe(OUT_OF_ORDER)
})

it("keeps Kafka's rules in version 8", async () => {
  const { send } = await start()
  const version = 8
  await send(0, 'a', { version })
  expect([await send(0, 'b', { version }), await send(0, ['b', 'c'], { version })]).toEqual([0, OUT_OF_ORDER])
})

describe('in transactions', () => {
  async function afterFirst(committed) {
    const cluster = await start()
    const { batch, begin, end } = await cluster.transactional()
    const send = (values, timestampMs) => cluster.send(0, values, { ...batch, timestampMs })
    await cluster.run(begin())
    expect([await send('a', 100), await send('a', 200)]).toEqual([0, 0])
    await cluster.run(end(committed))
    await cluster.run(begin())
    return { send, commit: () => cluster.run(end(true)).then(() => cluster.read()) }
  }

  it('stores records again that were aborted', async () => {
    const { send, commit } = await afterFirst(false)
    expect([await send('a', 100), await send('a', 300)]).toEqual([2, 2])
    expect(await commit()).toEqual(['a'])
  })

  it.each([
    ['all ports', [9092, 9093]],
    ['the quorum port', [9093]],
  ])(
    'stores aborted records again that reach a deposed leader, which is cut off on %s',
    async (_name, ports) => {
      const { connect, simulation, run, read, transactional } = await forwardingCluster()
      const { batch, begin, end } = await transactional()
      const send = () => connect(1).send('a', { ...batch, baseSequence: 0 })
      await run(begin())
      await run(send())

      for (const port of ports)
        for (const other of ['node-2', 'node-3']) {
          simulation.links.block({ from: 'node-1', to: other, port })
          simulation.links.block({ from: other, to: 'node-1', port })
        }
      await simulation.pass(3_000)
      await run(end(false, connect(2)))
      await simulation.pass(300)
      await run(begin(connect(2)))
      const sent = send()
      await simulation.pass(100)
      simulation.links.heal()

      const result = await run(sent)
      await run(end(true, connect(2)))
      expect({ result, values: await read() }).toEqual({ result: 2, values: ['a'] })
    },
  )

  it('stores aborted records again that reach a leader whose partition was reassigned during its pause', async () => {
    const { connect, simulation, run, read, transactional, move } = await forwardingCluster({
      extraBrokers: 1,
    })
    const { batch, begin, end } = await transactional()
    await move([1, 2, 3], 0, '__transaction_state')
    await move([4, 1, 2, 3])
    await simulation.pass(1_500)
    const [coordinator, leader] = [connect(1), connect(4)]
    const send = () => leader.send('a', { ...batch, baseSequence: 0 })
    const admin = new Admin(simulation.client('operator', { bootstrap: ['node-1:9092'] }))
    await run(begin(coordinator))
    await run(send())
    await simulation.pass(100)

    simulation.node(4).freeze(simulation.queue.nowMs + 500)
    const reassigned = admin.alterReassignments([{ topic: TOPIC, partition: 0, replicas: [1, 2, 3] }])
    await simulation.pass(200)
    expect(await run(end(false, coordinator))).toBe('NONE')
    await simulation.pass(50)
    expect(await run(begin(coordinator))).toBe('NONE')
    const result = await run(send())
    await run(reassigned)
    await run(end(true, coordinator))
    expect({ result, values: await read() }).toEqual({ result: 2, values: ['a'] })
  })

  it.each([
    ['a cluster of one', 1, 1],
    ['the leader', 3, 1],
    ['another broker', 3, 2],
  ])(
    'acknowledges a retry soon after the leader was paused, if it is sent to %s',
    async (_name, nodes, node) => {
      const { simulation, run, timed, post, transactional } = await start({ nodes }, node)
      const { batch, begin } = await transactional()
      await run(begin())
      await run(post(0, 'a', batch))

      simulation.node(1).freeze(simulation.queue.nowMs + 1_000)
      const { result, ms } = await timed(post(0, 'a', batch))
      expect({ result, isSoon: ms < 2_000 }).toEqual({ result: 0, isSoon: true })
    },
  )

  it('stores the whole of a longer batch whose first records were aborted', async () => {
    const { send, commit } = await afterFirst(false)
    expect([await send(['a', 'b'], 100), await send(['a', 'b', 'c'], 100)]).toEqual([2, 2])
    expect(await commit()).toEqual(['a', 'b', 'c'])
  })

  it('stores all aborted batches again that shared a sequence number', async () => {
    const { transactional, send, run, read } = await start()
    const { batch, begin, end } = await transactional()
    for (const committed of [false, true]) {
      await run(begin())
      await send(0, 'a', { ...batch, timestampMs: 1 })
      await send(0, 'b', { ...batch, timestampMs: 2 })
      await run(end(committed))
    }
    expect(await read()).toEqual(['a', 'b'])
  })

  it('takes committed records for new ones only if they are newer', async () => {
    const { send, commit } = await afterFirst(true)
    expect([await send('a', 100), await send('a', 300)]).toEqual([0, 2])
    expect(await commit()).toEqual(['a', 'a'])
  })

  it('keeps out a delayed request from before the recent batches, whatever their event times', async () => {
    const { transactional, send, run, read } = await start()
    const { batch, begin, end } = await transactional()
    await run(begin())
    await send(0, 'aborted', { ...batch, timestampMs: 200 })
    await run(end(false))
    await run(begin())
    for (const [index, value] of [...'abcde'].entries())
      await send(1 + index, value, { ...batch, timestampMs: 100 })
    expect(await send(0, 'aborted', { ...batch, timestampMs: 200 })).toBe(OUT_OF_ORDER)
    expect(await send(0, 'f', batch)).toBe(7)
    await run(end(true))
    expect(await read()).toEqual([...'abcdef'])
  })

  it('keeps a delayed request of an aborted transaction out of the next', async () => {
    const { send, commit } = await afterFirst(false)
    expect([await send('b', 300), await send('delayed', 250), await send('c', 300)]).toEqual([
      2,
      OUT_OF_ORDER,
      3,
    ])
    expect(await commit()).toEqual(['b', 'c'])
  })
})
