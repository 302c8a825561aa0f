/** Sends the same generated fetches to a gateway and to a broker that leads every partition, and compares the responses. */
import { expect, it } from 'vitest'
import { errorName } from '../../../src/protocol/errors.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { baseOffset, batchSizeBytes, lastOffset } from '../../../src/protocol/records/batch.ts'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { forwardingCluster, TOPIC } from './support.ts'

const FIRST_SEED = Number(process.env.PROPERTY_SEED ?? 1)
const SEED_COUNT = process.env.FULL_COUNTS ? 100 : 4
const FETCH_COUNT = 60
const PARTITIONS = [0, 1, 2, 3, 4, 5]
/** Each write of a history has this much time to itself, so that the network's delays do not decide which fetch sees it. */
const STEP_MS = 100
const VALUE_BYTES = [10, 10, 300, 300, 2_000, 9_000]

/** A consumer's fetches, with the writes before and during each. */
function generateHistory(seed: number) {
  const random = new SeededRandom(seed)
  const writes = (count: number) =>
    Array.from({ length: count }, () => ({
      kind: random.pick(['plain', 'plain', 'plain', 'plain', 'transactional', 'commit', 'abort']),
      partition: random.pick(PARTITIONS),
      valueBytes: random.pick(VALUE_BYTES),
    }))
  const isolationLevel = random.below(2)
  return Array.from({ length: FETCH_COUNT }, () => {
    const waitSteps = random.pick([0, 2, 8, 8])
    const maxBytes = random.pick([2_500, 12_000, 30_000, 1_000_000, 1_000_000])
    return {
      before: writes(random.pick([0, 0, 1, 4, 25])),
      pauseMs: random.pick([0, 0, 0, 50, 1_500]),
      during: writes(random.below(waitSteps + 1)),
      partitions: PARTITIONS.map((partition) => ({ partition, rank: random.below(1_000) }))
        .filter(() => random.chance(0.95))
        .sort((a, b) => a.rank - b.rank)
        .map(({ partition }) => ({
          partition,
          seek: random.chance(0.03) ? random.pick([0, 0, 99_999]) : null,
        })),
      partitionMaxBytes: random.pick([1_000, 5_000, 1_000_000, 1_000_000]),
      request: {
        isolationLevel,
        maxWaitMs: waitSteps === 0 ? 0 : (waitSteps + 1) * 3 * STEP_MS,
        minBytes: Math.min(maxBytes, random.pick([0, 1, 1, 1, 500, 3_000, 12_000])),
        maxBytes,
      },
    }
  })
}

function describePartition({ partitionIndex, errorCode, records, abortedTransactions }) {
  const batches = []
  for (let at = 0; at < (records?.length ?? 0); at += batchSizeBytes(records, at))
    batches.push([baseOffset(records, at), lastOffset(records, at)])
  const aborted = abortedTransactions?.map(({ firstOffset }) => Number(firstOffset)) ?? null
  return { partition: partitionIndex, error: errorName(errorCode), batches, aborted }
}

/** The consumer is connected to `nodeId`. Resolves with each response, and the number of writes for which it has waited. */
async function play(history, nodeId: number, leaderOf: (partition: number) => number) {
  const replicas = PARTITIONS.map((partition) =>
    [0, 1, 2].map((at) => ((leaderOf(partition) + at - 1) % 3) + 1),
  )
  const cluster = await forwardingCluster({ extraBrokers: 1, replicas })
  const { simulation, run, connect } = cluster
  const transaction = await cluster.transactional()
  const writer = connect(1)
  let sequence = 0
  let isOpen = false
  let lastOffsetInTransaction = 0

  async function write({ kind, partition, valueBytes }) {
    const value = 'x'.repeat(valueBytes)
    if (kind === 'plain') await writer.send(value, { partition })
    else if (kind === 'transactional') {
      if (!isOpen) expect(await transaction.begin()).toBe('NONE')
      isOpen = true
      lastOffsetInTransaction = await writer.send(value, { ...transaction.batch, baseSequence: sequence++ })
    } else if (isOpen) {
      isOpen = false
      expect(await transaction.end(kind === 'commit')).toBe('NONE')
      // The marker follows the response.
      await writer.poll({ 0: lastOffsetInTransaction }, { isolationLevel: 1 })
    }
  }

  const consumer = connect(nodeId)
  const offsets = PARTITIONS.map(() => 0)
  const responses = []
  for (const { before, pauseMs, during, partitions, partitionMaxBytes, request } of history) {
    for (const one of before) await run(write(one))
    await simulation.pass(pauseMs + (before.length > 0 ? STEP_MS : 0))

    for (const { partition, seek } of partitions) offsets[partition] = seek ?? offsets[partition]
    const wanted = partitions.map(({ partition }) => ({
      partition,
      fetchOffset: BigInt(offsets[partition]),
      partitionMaxBytes,
    }))
    let isPending = true
    const fetching = consumer
      .request(fetch, 11, { ...request, topics: [{ topic: TOPIC, partitions: wanted }] })
      .finally(() => {
        isPending = false
      })
    const deadlineMs = simulation.queue.nowMs + request.maxWaitMs
    const waitForStep = () => run(Promise.race([fetching, cluster.client.pause(STEP_MS)]))
    let writeCount = 0
    await waitForStep()
    for (; isPending && writeCount < during.length; writeCount++) {
      await run(write(during[writeCount]))
      await waitForStep()
    }
    const step = isPending ? 'deadline' : writeCount
    await run(fetching)
    if (step === 'deadline') expect(simulation.queue.nowMs).toBeCloseTo(deadlineMs, -2)

    // A leader omits the partitions that are still empty.
    const received = (await fetching).responses
      .flatMap((topic) => topic.partitions.map(describePartition))
      .filter(({ error, batches }) => error !== 'NONE' || batches.length > 0)
    for (const { partition, error, batches } of received)
      offsets[partition] = error === 'NONE' ? (batches.at(-1)?.[1] ?? offsets[partition] - 1) + 1 : 0
    responses.push({ step, received })
  }
  return responses
}

it.each(Array.from({ length: SEED_COUNT }, (_, index) => FIRST_SEED + index))(
  'a gateway responds when and with what a leader does, with seed %i',
  async (seed) => {
    const history = generateHistory(seed)
    const expected = await play(history, 1, () => 1)
    // Node 2 leads a third of the partitions, and node 4 has no replica. Node 1 leads the one with transactions.
    const actual = await play(history, seed % 2 === 0 ? 2 : 4, (partition) => (partition % 3) + 1)

    for (const [at, { request, partitionMaxBytes }] of history.entries())
      expect(actual[at], JSON.stringify({ at, partitionMaxBytes, ...request })).toEqual(expected[at])
    expect(new Set(expected.map(({ step }) => step)).size).toBeGreaterThan(1)
  },
  60_000,
)
