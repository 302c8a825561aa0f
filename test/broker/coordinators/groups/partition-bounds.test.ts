/** The lookup of partitions' bounds, with leaders that are local, remote, being elected or silent. */
import { expect, it } from 'vitest'
import {
  BOUNDS_WAIT_MS_MAX,
  fetchBounds,
} from '../../../../src/broker/coordinators/groups/partition-bounds.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'

interface Log {
  leader: number
  readonly start: number
  readonly end: number
  code?: number
  readonly isHighWatermarkBehind?: boolean
}

/** Broker 1 looks up topic `t`. Broker 3 refuses connections, and `onPause` runs between the attempts. */
async function lookUp(logs: Log[], onPause = () => {}) {
  const seen = { waitedMs: 0 }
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
        const { start, end, code = 0, isHighWatermarkBehind } = logs[index]
        return {
          leaderError: () => code,
          isHighWatermarkBehind,
          records: { logStartOffset: start },
          readableOffset: () => end,
        }
      },
    },
    boundsConnections: {
      async use(brokerId: number, work) {
        if (brokerId !== 2) throw new Error('refused')
        return await work({
          request: async (_api, { topics }, take) =>
            take({
              topics: topics.map(({ name, partitions }) => ({ name, partitions: partitions.map(listed) })),
            }),
        })
      },
    },
  }
  const { found, unknown } = await fetchBounds(
    services,
    logs.map((_, partition) => ({ topic: 't', partition })),
  )
  const bounds = found.map(
    ({ partition, logStartOffset, endOffset }) => `${partition}: ${logStartOffset}-${endOffset}`,
  )
  return { bounds, unknown: unknown.map(({ partition }) => partition), ...seen }
}

it.each([1, 2])('finds the bounds of the partitions of broker %i', async (leader) => {
  expect(
    await lookUp([
      { leader, start: 0, end: 0 },
      { leader, start: 3, end: 7 },
    ]),
  ).toEqual({
    bounds: ['0: 0-0', '1: 3-7'],
    unknown: [],
    waitedMs: 0,
  })
})

it('waits for an election', async () => {
  const log = { leader: -1, start: 0, end: 0 }
  expect(await lookUp([log], () => (log.leader = 2))).toMatchObject({ bounds: ['0: 0-0'], waitedMs: 100 })
})

it.each([
  { leader: 3 },
  { leader: 1, code: errorCode.NOT_LEADER_OR_FOLLOWER },
  { leader: 1, isHighWatermarkBehind: true },
  { leader: 2, code: errorCode.NOT_LEADER_OR_FOLLOWER },
])('gives up on a partition with %j, and reports the others', async (fault) => {
  const bounds = { start: 0, end: 0 }
  expect(
    await lookUp([
      { ...fault, ...bounds },
      { leader: 2, ...bounds },
    ]),
  ).toEqual({
    bounds: ['1: 0-0'],
    unknown: [0],
    waitedMs: BOUNDS_WAIT_MS_MAX,
  })
})
