/**
 * A leader's responses to followers, producers and consumers, with real handlers on an in-memory network and
 * clock.
 */

import { describe, expect, it } from 'vitest'
import { nearestReplica } from '../../../src/broker/fetch/preferred-replica.ts'
import { throttledPartitions } from '../../../src/broker/partitions/replication-throttle.ts'
import { unchangedPartition } from '../../../src/coordination/metadata/partitions/unchanged-partition.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { offsetForLeaderEpoch } from '../../../src/protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { markerBatch, testBatch } from '../../storage/support/batches.ts'
import { type ReplicaCluster, startReplicas } from './replica-cluster.ts'
import { batch, fetchFrom, produceTo } from './replication-requests.ts'

const RACK_AWARE = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

/** A cluster in which the test sends one follower's fetches in place of its fetcher. */
async function withManualFollower(): Promise<ReplicaCluster> {
  const made = await startReplicas({
    assignments: [[1, 2]],
    racks: [null, null],
    logConfig: { hasLeaderAcks: true },
  })
  made.network.partition('host-1', 'host-2')
  await made.run(10)
  return made
}

describe('a follower fetch', () => {
  it('reads to the log end and confirms everything below its offset', async () => {
    const made = await withManualFollower()
    const client = await made.connect(1)
    const produced = produceTo(client, made.topicId, { count: 4 })
    const other = await made.connect(1)
    const replica = { id: 2, epoch: 2n }
    await made.run(10)
    const first = await made.settle(fetchFrom(other, made.topicId, { replica, leaderEpoch: 0 }))
    expect(first.part).toMatchObject({ errorCode: 0, highWatermark: 0n })
    expect(first.part?.records?.length).toBeGreaterThan(0)
    const consumer = await made.settle(fetchFrom(other, made.topicId))
    expect(consumer.part?.records?.length ?? 0).toBe(0)
    const at = { replica, leaderEpoch: 0, offset: 4, lastFetchedEpoch: 0 }
    const second = await made.settle(fetchFrom(other, made.topicId, at))
    expect(second.part).toMatchObject({ errorCode: 0, highWatermark: 4n })
    expect((await made.settle(produced)).errorCode).toBe(0)
  })

  it('gets no records from an ISR member that lost committed ones, until the controller has decided', async () => {
    const made = await withManualFollower()
    const client = await made.connect(1)
    await made.settle(produceTo(client, made.topicId, { count: 2, acks: 1 }))
    await made.settle(produceTo(client, made.topicId, { count: 2, acks: 1 }))
    const fetchAt = async (offset: number) => {
      const at = { replica: { id: 2, epoch: 2n }, leaderEpoch: 0, offset, lastFetchedEpoch: 0 }
      return (await made.settle(fetchFrom(client, made.topicId, at))).part
    }
    expect(await fetchAt(4)).toMatchObject({ errorCode: 0, highWatermark: 4n })
    const lost = await fetchAt(2)
    expect([lost?.errorCode, lost?.records?.length ?? 0]).toEqual([107, 0])
    await made.run(100)
    expect(made.node(1).partition().assigned.isr).toEqual([1])
    expect(await fetchAt(2)).toMatchObject({ errorCode: 0, highWatermark: 4n })
  })

  it("is rejected with Kafka's error codes", async () => {
    const made = await withManualFollower()
    const client = await made.connect(1)
    const codes = async (options: Parameters<typeof fetchFrom>[2]) => {
      const { answer, part } = await made.settle(fetchFrom(client, made.topicId, options))
      return [answer.errorCode, part?.errorCode]
    }
    // A node that does not exist, or the leader itself.
    expect(await codes({ replica: { id: 7, epoch: 7n } })).toEqual([31, undefined])
    expect(await codes({ replica: { id: 1, epoch: 1n } })).toEqual([31, undefined])
    // An earlier incarnation of that broker (KIP-903).
    expect(await codes({ replica: { id: 2, epoch: 1n }, leaderEpoch: 0 })).toEqual([0, 6])
    expect(await codes({ replica: { id: 2, epoch: 2n }, leaderEpoch: 3 })).toEqual([0, 75])
    made.elect(1)
    expect(await codes({ replica: { id: 2, epoch: 2n }, leaderEpoch: 0 })).toEqual([0, 74])
    expect(await codes({ replica: { id: 2, epoch: 2n }, leaderEpoch: 1, offset: 9 })).toEqual([0, 1])
  })

  it('from a non-replica gets UNKNOWN_LEADER_EPOCH', async () => {
    const made = await startReplicas({ assignments: [[1, 2]] })
    const client = await made.connect(1)
    const replica = { id: 3, epoch: 3n }
    const fetched = await made.settle(fetchFrom(client, made.topicId, { replica, leaderEpoch: 0 }))
    expect(fetched.part?.errorCode).toBe(75)
    const older = await made.settle(fetchFrom(client, made.topicId, { replica }))
    expect(older.part?.errorCode).toBe(6)
  })

  it('gets the diverging epoch', async () => {
    const made = await withManualFollower()
    const client = await made.connect(1)
    await made.settle(produceTo(client, made.topicId, { count: 4, acks: 1 }))
    made.elect(1)
    await made.settle(produceTo(client, made.topicId, { count: 2, acks: 1 }))
    const at = { replica: { id: 2, epoch: 2n }, leaderEpoch: 1, offset: 5, lastFetchedEpoch: 0 }
    const { part } = await made.settle(fetchFrom(client, made.topicId, at))
    expect(part).toMatchObject({ errorCode: 0, divergingEpoch: { epoch: 0, endOffset: 4n } })
    // A diverged position does not count as progress.
    expect(made.node(1).partition().log.highWatermark).toBe(0)
  })

  it('gets the high watermark again after a truncation', async () => {
    const made = await withManualFollower()
    const client = await made.connect(1)
    await made.settle(produceTo(client, made.topicId, { count: 4, acks: 1 }))
    // The follower led briefly and appended nothing.
    made.elect(2)
    made.elect(1)
    const at = { replica: { id: 2, epoch: 2n }, leaderEpoch: 2, offset: 4, maxWaitMs: 30_000 }
    const ask = (lastFetchedEpoch: number, id: number, epoch: number) =>
      made.settle(
        fetchFrom(client, made.topicId, {
          ...at,
          lastFetchedEpoch,
          session: { id, epoch, names: true },
        }),
      )
    await ask(0, 0, -1)
    const { answer, part: parted } = await ask(1, 0, 0)
    expect(parted).toMatchObject({ highWatermark: 4n, divergingEpoch: { epoch: 0, endOffset: 4n } })
    const beganMs = made.clock.nowMs
    const { part } = await ask(0, answer.sessionId, 1)
    expect(part).toMatchObject({ errorCode: 0, highWatermark: 4n, divergingEpoch: { endOffset: -1n } })
    expect(made.clock.nowMs - beganMs).toBeLessThan(1_000)
  })

  it('completes early when another request is queued on its connection', async () => {
    const made = await withManualFollower()
    const client = await made.connect(1)
    const options = { replica: { id: 2, epoch: 2n }, leaderEpoch: 0, maxWaitMs: 30_000 }
    const first = await made.settle(
      fetchFrom(client, made.topicId, { ...options, session: { id: 0, epoch: 0 } }),
    )
    const session = { id: first.answer.sessionId, epoch: 1 }
    let answered = false
    const parked = fetchFrom(client, made.topicId, { ...options, session }).then(() => {
      answered = true
    })
    await made.run(1_000)
    expect(answered).toBe(false)
    const next = fetchFrom(client, made.topicId)
    expect(await made.until(() => answered)).toBeLessThan(10)
    await made.settle(Promise.all([parked, next]))
  })
})

describe('producers', () => {
  it('below min ISR, get error 19 before the append and 20 after it', async () => {
    const made = await startReplicas({
      settings: { 'min.insync.replicas': '2', 'replica.lag.time.max.ms': '2000' },
      logConfig: { hasLeaderAcks: true },
    })
    const client = await made.connect(1)
    made.network.partition('host-1', 'host-2')
    made.network.partition('host-1', 'host-3')
    const produced = made.settle(produceTo(client, made.topicId))
    expect((await produced).errorCode).toBe(20)
    expect(made.assigned().isr).toEqual([1])
    expect(made.node(1).partition().log.highWatermark).toBe(0)
    expect((await made.settle(produceTo(client, made.topicId))).errorCode).toBe(19)
    expect((await made.settle(produceTo(client, made.topicId, { acks: 1 }))).errorCode).toBe(0)
    expect(made.node(1).metric('kafka_server_replicamanager_underminisrpartitioncount')).toBe(1)
    made.network.join('host-1', 'host-2')
    await made.until(() => made.node(1).partition().log.highWatermark === 2)
    expect((await made.settle(produceTo(client, made.topicId))).errorCode).toBe(0)
    expect(made.node(1).metric('kafka_server_replicamanager_underreplicatedpartitions')).toBe(1)
    expect(made.node(1).metric('kafka_server_replicamanager_isrshrinks_total')).toBe(1)
    expect(made.node(1).metric('kafka_server_replicamanager_isrexpands_total')).toBe(1)
  })

  it('get no success if one image both shrinks the ISR and raises its minimum', async () => {
    const made = await withManualFollower()
    const client = await made.connect(1)
    const produced = produceTo(client, made.topicId, { count: 4 })
    await made.run(10)
    const config = { resourceType: 2, resourceName: 't', name: 'min.insync.replicas', value: '2' }
    const inSync = {
      ...unchangedPartition(made.topicId, 0),
      isr: [1],
      eligibleLeaderReplicas: [2],
    }
    made.commit([
      { type: 'ConfigRecord', value: config },
      { type: 'PartitionChangeRecord', value: inSync },
    ])
    expect((await made.settle(produced)).errorCode).toBe(20)
  })

  it('are rejected by a follower, and by a leader that was deposed while they waited', async () => {
    const made = await startReplicas()
    const follower = await made.connect(2)
    expect((await made.settle(produceTo(follower, made.topicId))).errorCode).toBe(6)
    made.network.partition('host-1', 'host-2')
    const leader = await made.connect(1)
    const waiting = produceTo(leader, made.topicId)
    await made.run(20)
    made.elect(2)
    expect((await made.settle(waiting)).errorCode).toBe(6)
    expect((await made.settle(produceTo(leader, made.topicId))).errorCode).toBe(6)
  })
})

describe('a sequence gap', () => {
  const sequenced = (baseSequence: number) => ({
    producer: { producerId: 9n, producerEpoch: 0, baseSequence },
  })

  it('is rejected permanently by a leader whose followers keep fetching', async () => {
    const made = await startReplicas()
    const client = await made.connect(1)
    expect((await made.settle(produceTo(client, made.topicId, sequenced(0)))).errorCode).toBe(0)
    await made.run(5_000)
    expect((await made.settle(produceTo(client, made.topicId, sequenced(7)))).errorCode).toBe(45)
  })

  it('is redirected by a leader that may have been deposed, because its successor may have the missing batches', async () => {
    const made = await startReplicas()
    const client = await made.connect(1)
    expect((await made.settle(produceTo(client, made.topicId, sequenced(0)))).errorCode).toBe(0)
    made.network.partition('host-1', 'host-2')
    await made.run(5_000)
    expect((await made.settle(produceTo(client, made.topicId, sequenced(7)))).errorCode).toBe(6)
  })

  it('is rejected by a sole replica', async () => {
    const made = await startReplicas({ assignments: [[1]], racks: [null] })
    const client = await made.connect(1)
    expect((await made.settle(produceTo(client, made.topicId, sequenced(0)))).errorCode).toBe(0)
    expect((await made.settle(produceTo(client, made.topicId, sequenced(7)))).errorCode).toBe(45)
  })
})

describe('consumers', () => {
  it('are sent to the nearest replica, which serves them up to its high watermark (KIP-392)', async () => {
    const settings = { 'replica.selector.class': RACK_AWARE }
    const made = await startReplicas({ racks: ['east', 'west', 'west'], settings })
    const leader = await made.connect(1)
    await made.settle(produceTo(leader, made.topicId, { count: 3 }))
    const sent = await made.settle(fetchFrom(leader, made.topicId, { rackId: 'west' }))
    expect(sent.part).toMatchObject({ errorCode: 0, preferredReadReplica: 2, highWatermark: 3n })
    expect(sent.part?.records?.length ?? 0).toBe(0)
    const home = await made.settle(fetchFrom(leader, made.topicId, { rackId: 'east' }))
    expect(home.part?.preferredReadReplica).toBe(-1)
    expect(home.part?.records?.length).toBeGreaterThan(0)
    await made.until(() => made.node(2).partition().log.highWatermark === 3)
    const near = await made.connect(2)
    const read = await made.settle(fetchFrom(near, made.topicId, { rackId: 'west' }))
    expect(read.part).toMatchObject({ errorCode: 0, preferredReadReplica: -1, highWatermark: 3n })
    expect(read.part?.records).toEqual(home.part?.records)
    // A consumer that is ahead of this follower waits instead of resetting its offset.
    const ahead = await made.settle(fetchFrom(near, made.topicId, { rackId: 'west', offset: 9 }))
    expect(ahead.part?.errorCode).toBe(78)
  })

  it('wait at a follower, and are woken when its high watermark moves', async () => {
    const made = await startReplicas({ settings: { 'replica.selector.class': RACK_AWARE } })
    const leader = await made.connect(1)
    const near = await made.connect(2)
    const waiting = fetchFrom(near, made.topicId, { maxWaitMs: 20_000 })
    await made.run(20)
    const beganMs = made.clock.nowMs
    await made.settle(produceTo(leader, made.topicId))
    const { part } = await made.settle(waiting)
    expect(part?.records?.length).toBeGreaterThan(0)
    expect(made.clock.nowMs - beganMs).toBeLessThan(60)
  })

  it('get no aborted records from a follower that truncates the abort marker during the read', async () => {
    const made = await withManualFollower()
    const { log } = made.node(2).partition()
    const producer = { producerId: 7n, producerEpoch: 0 }
    const marker = markerBatch({ ...producer, commits: false })
    for (const records of [testBatch({ ...producer, baseSequence: 0, attributes: 0x10 }), marker])
      log.append(records, { origin: 'coordinator', leaderEpoch: 0, nowMs: 1 })
    await made.run(10)
    // A restart has the same effect: the producer snapshot ends the transaction, even if its marker is unreplicated.
    log.setHighWatermark(2)
    expect(log.lastStableOffset).toBe(2)

    const read = log.read.bind(log)
    log.read = (...args) => log.truncateTo(1, () => read(...args))
    const { part } = await made.settle(fetchFrom(await made.connect(2), made.topicId, { isolationLevel: 1 }))
    expect(part).toMatchObject({ errorCode: 0, lastStableOffset: 0n })
    expect(part?.records?.length ?? 0).toBe(0)
  })

  it('get no latest offset until a new leader knows it', async () => {
    const made = await startReplicas()
    const first = await made.connect(1)
    await made.settle(produceTo(first, made.topicId, { count: 4 }))
    made.network.partition('host-2', 'host-1')
    made.network.partition('host-2', 'host-3')
    // The followers have the records, but may not know that they are committed.
    const { log } = made.node(2).partition()
    const knew = log.highWatermark
    made.elect(2)
    const client = await made.connect(2)
    const latest = async (timestamp: bigint, replicaId = -1) => {
      const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }]
      const answer = await made.settle(
        client.request(listOffsets, { replicaId, topics: [{ name: 't', partitions }] }),
      )
      const found = answer.topics[0]?.partitions[0]
      return [found?.errorCode, Number(found?.offset)]
    }
    expect(knew).toBeLessThan(4)
    expect(await latest(-1n)).toEqual([78, -1])
    expect(await latest(-2n)).toEqual([0, 0])
    expect(await latest(-1n, 1)).toEqual([0, 4])
    made.network.join('host-2', 'host-1')
    made.network.join('host-2', 'host-3')
    await made.until(() => log.highWatermark === 4)
    expect(await latest(-1n)).toEqual([0, 4])
  })
})

describe('other requests', () => {
  it('OffsetForLeaderEpoch returns the log end to a replica and the high watermark to a consumer', async () => {
    const made = await withManualFollower()
    const client = await made.connect(1)
    await made.settle(produceTo(client, made.topicId, { count: 3, acks: 1 }))
    const endOf = async (replicaId: number) => {
      const partitions = [{ partition: 0, currentLeaderEpoch: 0, leaderEpoch: 0 }]
      const topics = [{ topic: 't', partitions }]
      const answer = await made.settle(client.request(offsetForLeaderEpoch, { replicaId, topics }))
      return answer.topics[0]?.partitions[0]?.endOffset
    }
    expect(await endOf(2)).toBe(3n)
    expect(await endOf(-1)).toBe(0n)
  })

  it('DeleteRecords completes when every live replica has deleted', async () => {
    const made = await startReplicas()
    const client = await made.connect(1)
    for (let i = 0; i < 3; i++) await made.settle(produceTo(client, made.topicId, { count: 2 }))
    const request = (timeoutMs: number, offset: bigint) =>
      client.request(deleteRecords, {
        topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }],
        timeoutMs,
      })
    const done = await made.settle(request(5_000, 2n))
    expect(done.topics[0]?.partitions[0]).toMatchObject({ errorCode: 0, lowWatermark: 2n })
    for (const node of made.nodes.values()) expect(node.partition().log.logStartOffset).toBe(2)
    made.network.partition('host-1', 'host-3')
    const late = await made.settle(request(500, 4n))
    expect(late.topics[0]?.partitions[0]?.errorCode).toBe(7)
  })
})

it('a Produce request that times out reports which partitions have committed', async () => {
  const made = await startReplicas({
    assignments: [
      [1, 2],
      [1, 3],
    ],
  })
  const client = await made.connect(1)
  made.network.partition('host-1', 'host-3')
  const partitionData = [0, 1].map((index) => ({ index, records: batch() }))
  const topicData = [{ topicId: made.topicId, partitionData }]
  const request = { transactionalId: null, acks: -1, timeoutMs: 500, topicData }
  const answer = await made.settle(client.request(produce, request))
  const parts = answer.responses[0]?.partitionResponses ?? []
  expect(parts.map(({ errorCode, baseOffset }) => [errorCode, baseOffset])).toEqual([
    [0, 0n],
    [7, -1n],
  ])
})

describe('a replica whose log directory has failed', () => {
  it('resigns as the leader', async () => {
    const made = await startReplicas({ assignments: [[1, 2]] })
    const client = await made.connect(1)
    made.node(1).storage.disk.fault = (operation) => (operation === 'write' ? 'EIO' : null)
    const { errorCode } = await made.settle(produceTo(client, made.topicId, { count: 1 }))
    expect(errorCode).toBe(56)
    await made.run(limits.isrTickMs)
    expect(made.givenUp).toEqual([1])
  })

  it("does not rejoin the ISR, even at the leader's log end offset", async () => {
    const made = await startReplicas({ assignments: [[1, 2]] })
    const client = await made.connect(1)
    expect((await made.settle(produceTo(client, made.topicId, { count: 1 }))).errorCode).toBe(0)
    made.node(1).storage.disk.fault = (operation) => (operation === 'write' ? 'EIO' : null)
    await made.settle(produceTo(client, made.topicId, { count: 1 }))
    made.elect(2, 0, [2])
    await made.run(2 * limits.isrTickMs)
    expect(made.assigned().isr).toEqual([2])
  })
})

describe('throttles', () => {
  it('parse their replica lists as Kafka does', () => {
    expect(throttledPartitions('*', 1)).toBe('all')
    expect(throttledPartitions('0:1,1:2, 2:1', 1)).toEqual(new Set([0, 2]))
    expect(throttledPartitions('', 1)).toEqual(new Set())
  })

  it.each(['leader', 'follower'])(
    '%s: limit a lagging replica to the rate, but never an ISR member',
    async (side) => {
      const made = await startReplicas({ settings: { 'replica.fetch.max.bytes': '1000' } })
      const config = (resourceType: number, resourceName: string, name: string, value: string) =>
        ({ type: 'ConfigRecord', value: { resourceType, resourceName, name, value } }) as const
      made.commit([
        config(4, '', `${side}.replication.throttled.rate`, '1000'),
        config(2, 't', `${side}.replication.throttled.replicas`, '*'),
      ])
      const client = await made.connect(1)
      made.network.partition('host-1', 'host-3')
      made.elect(1, 0, [1, 2])
      for (let i = 0; i < 40; i++) {
        const produced = await made.settle(produceTo(client, made.topicId, { value: 'x'.repeat(100) }))
        expect(produced.errorCode).toBe(0)
      }
      const { sizeBytes } = made.node(1).partition().log
      made.network.join('host-1', 'host-3')
      const tookMs = await made.until(() => made.node(3).partition().log.logEndOffset === 40, 60_000)
      expect(sizeBytes).toBeGreaterThan(5_000)
      expect(tookMs).toBeGreaterThan(sizeBytes - 3_000)
      expect(tookMs).toBeLessThan(sizeBytes + 1_000)
      await made.until(() => made.assigned().isr.includes(3))
      for (let i = 0; i < 20; i++) {
        const produced = await made.settle(produceTo(client, made.topicId, { value: 'x'.repeat(100) }))
        expect(produced.errorCode).toBe(0)
      }
    },
  )
})

describe('the nearest replica', () => {
  const replica = (id: number, rack: string | null, endOffset = 10, logStartOffset = 0) => ({
    id,
    rack,
    endOffset,
    logStartOffset,
  })

  it('is the leader if it is in the rack or no replica is, otherwise the most caught-up one', () => {
    const all = [replica(1, 'a'), replica(2, 'b', 8), replica(3, 'b', 9), replica(4, 'b', 3)]
    expect(nearestReplica('a', 5, 1, all)).toBe(1)
    expect(nearestReplica('b', 5, 1, all)).toBe(3)
    expect(nearestReplica('b', 9, 1, all)).toBe(3)
    expect(nearestReplica('b', 10, 1, all)).toBe(1)
    expect(nearestReplica('c', 5, 1, all)).toBe(1)
    expect(nearestReplica('b', 5, 1, [...all, replica(5, 'b', 20, 6)])).toBe(3)
  })
})
