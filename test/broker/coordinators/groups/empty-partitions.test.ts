/** The lookup of empty partitions, with leaders that are local, remote, being elected or silent. */
import { expect, it } from 'vitest'
import {
  EMPTY_PARTITIONS_RETRY_MS,
  EMPTY_PARTITIONS_WAIT_MS_MAX,
  findEmptyPartitions,
} from '../../../../src/broker/coordinators/groups/empty-partitions.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'

interface Log {
  leader: number
  readonly start: number
  readonly end: number
  code?: number
}

/** Broker 1 looks up topic `t`. Broker 3 refuses connections, and `onPause` runs between the attempts. */
async function lookUp(logs: Log[], onPause = () => {}) {
  const seen = { waitedMs: 0, openConnections: 0 }
  const clock = {
    monotonicMs: () => seen.waitedMs,
    schedule(delayMs: number, callback: () => void) {
      seen.waitedMs += delayMs
      onPause()
      queueMicrotask(callback)
      return { cancel() {} }
    },
  }
  const listed = ({ partitionIndex, timestamp }) => {
    const { start, end, code = 0 } = logs[partitionIndex]
    return { partitionIndex, errorCode: code, offset: BigInt(code ? -1 : timestamp === -2n ? start : end) }
  }
  const image = {
    brokers: new Map([2, 3].map((id) => [id, { endPoints: [{ name: 'L', host: `node${id}`, port: 1 }] }])),
    topicIds: new Map([['t', 'id']]),
    topics: new Map([['id', { partitions: new Map(logs.entries()) }]]),
  }
  const services = {
    world: { clock, log: { debug() {} } },
    config: { nodeId: 1, interBrokerListener: 'L' },
    quorum: { image },
    partitions: {
      byName(_topic: string, index: number) {
        const { start, end, code = 0 } = logs[index]
        return { leaderError: () => code, records: { logStartOffset: start }, log: { logEndOffset: end } }
      },
    },
    async connectToBroker(host: string) {
      if (host !== 'node2') throw new Error('refused')
      seen.openConnections++
      return {
        request: async (_api, { topics }, take) =>
          take({
            topics: topics.map(({ name, partitions }) => ({ name, partitions: partitions.map(listed) })),
          }),
        close: () => seen.openConnections--,
      }
    },
  }
  const found = await findEmptyPartitions(
    services,
    logs.map((_, partition) => ({ topic: 't', partition })),
  )
  const empty = Object.fromEntries([...found].map(([{ partition }, offset]) => [partition, offset]))
  return { empty, ...seen }
}

it.each([1, 2])('finds the empty partitions of broker %i', async (leader) => {
  const bounds = [
    { start: 0, end: 0 },
    { start: 0, end: 1 },
    { start: 7, end: 7 },
  ]
  expect(await lookUp(bounds.map((one) => ({ leader, ...one })))).toEqual({
    empty: { 0: 0n, 2: 7n },
    waitedMs: 0,
    openConnections: 0,
  })
})

it('waits for an election', async () => {
  const log = { leader: -1, start: 0, end: 0 }
  expect(await lookUp([log], () => (log.leader = 2))).toMatchObject({
    empty: { 0: 0n },
    waitedMs: EMPTY_PARTITIONS_RETRY_MS,
  })
})

it.each([
  { leader: 3 },
  { leader: 1, code: errorCode.NOT_LEADER_OR_FOLLOWER },
  { leader: 2, code: errorCode.NOT_LEADER_OR_FOLLOWER },
])('gives up on a partition with %j, and reports the others', async (fault) => {
  const bounds = { start: 0, end: 0 }
  expect(
    await lookUp([
      { ...fault, ...bounds },
      { leader: 2, ...bounds },
    ]),
  ).toEqual({
    empty: { 1: 0n },
    waitedMs: EMPTY_PARTITIONS_WAIT_MS_MAX,
    openConnections: 0,
  })
})
