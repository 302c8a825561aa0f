/** Follower replication, with real handlers, connections and logs on an in-memory network and clock. */

import { describe, expect, it } from 'vitest'
import { unchangedPartition } from '../../../src/coordination/metadata/partitions/unchanged-partition.ts'
import { append, holdSyncs, type ReplicaCluster, startReplicas } from './replica-cluster.ts'
import { produceTo } from './replication-requests.ts'

const RACK_AWARE = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

function ends(made: ReplicaCluster, index = 0): number[] {
  return [...made.nodes.values()].map((node) => node.partition(index).log.logEndOffset)
}

function highWatermarks(made: ReplicaCluster, index = 0): number[] {
  return [...made.nodes.values()].map((node) => node.partition(index).log.highWatermark)
}

describe.each(['true', 'false'])('replication with replica.push.enable=%s', (push) => {
  const start: typeof startReplicas = (options = {}) =>
    startReplicas({ ...options, settings: { 'replica.push.enable': push, ...options.settings } })

  it('acknowledges acks=all when every ISR member has persisted it, with byte-identical logs', async () => {
    const made = await start()
    const client = await made.connect(1)
    const answers = Array.from({ length: 20 }, (_, i) =>
      produceTo(client, made.topicId, { count: 3, value: `r${i}` }),
    )
    const settled = await made.settle(Promise.all(answers))
    expect(settled.map(({ errorCode, baseOffset }) => [errorCode, Number(baseOffset)])).toEqual(
      Array.from({ length: 20 }, (_, i) => [0, 3 * i]),
    )
    for (const node of made.nodes.values())
      expect(node.partition().log.durableOffset).toBeGreaterThanOrEqual(60)
    await made.until(() => highWatermarks(made).every((offset) => offset === 60))
    expect(made.node(2).bytes()).toEqual(made.node(1).bytes())
    expect(made.node(3).bytes()).toEqual(made.node(1).bytes())
    expect(made.node(1).bytes().length).toBeGreaterThan(0)
  })

  it('counts only persisted records, but fetches without waiting for the sync', async () => {
    const made = await start()
    const { storage } = made.node(2)
    const { later } = storage
    const held = holdSyncs(made, 2)
    append(made, 1, 2)
    await made.until(() => made.node(2).partition().log.logEndOffset === 2)
    append(made, 1, 3)
    await made.until(() => made.node(2).partition().log.logEndOffset === 5)
    await made.run(100)
    expect(made.node(3).partition().log.durableOffset).toBe(5)
    expect(made.node(2).partition().log.durableOffset).toBe(0)
    expect(made.node(1).partition().log.highWatermark).toBe(0)
    storage.later = later
    for (const callback of held.splice(0)) callback()
    const tookMs = await made.until(() => made.node(1).partition().log.highWatermark === 5)
    // The completed sync is reported at once, even though the leader has nothing to send.
    expect(tookMs).toBeLessThan(20)
  })

  it('reports a partial sync at once while the rest is syncing', async () => {
    const made = await start()
    const held = holdSyncs(made, 2)
    append(made, 1, 2)
    await made.until(() => made.node(2).partition().log.logEndOffset === 2)
    const first = held.splice(0)
    append(made, 1, 3)
    await made.until(() => made.node(2).partition().log.logEndOffset === 5)
    for (const synced of first) synced()
    const tookMs = await made.until(() => made.node(1).partition().log.highWatermark === 2)
    expect(made.node(2).partition().log.durableOffset).toBe(2)
    expect(tookMs).toBeLessThanOrEqual(2)
  })

  it('releases response memory once the log has written it', async () => {
    const made = await start()
    const name = 'sluice_replication_receive_memory_bytes'
    const copySome = async () => {
      const until = made.node(1).partition().log.logEndOffset + 400
      for (let i = 0; i < 100; i++) {
        append(made, 1, 4)
        if (i % 10 === 0) await made.run(1)
      }
      await made.until(() => made.node(2).partition().log.highWatermark === until)
      return made.node(2).metric(name)
    }
    const first = await copySome()
    for (let round = 0; round < 5; round++) expect(await copySome()).toBeLessThanOrEqual(2 * first)
    expect(first).toBeLessThan(1_000_000)
    expect(made.node(2).bytes()).toEqual(made.node(1).bytes())
    made.node(2).fetchers.stop()
    await made.run(10)
    expect(made.node(2).metric(name)).toBe(0)
  })

  it('sends about one request per response, which carries the persisted offset', async () => {
    const made = await start()
    const client = await made.connect(1)
    const requests = 'kafka_server_fetcherstats_requests_total'
    const before = made.node(2).metric(requests)
    for (let i = 0; i < 50; i++)
      expect((await made.settle(produceTo(client, made.topicId))).errorCode).toBe(0)
    expect(made.node(2).metric(requests) - before).toBeLessThanOrEqual(60)
  })

  it('is idle while there is nothing to replicate', async () => {
    const made = await start({ assignments: Array.from({ length: 50 }, () => [1, 2, 3]) })
    await made.run(1_000)
    const before = made.node(2).metric('kafka_server_fetcherstats_requests_total')
    await made.run(5_000)
    expect(made.node(2).metric('kafka_server_fetcherstats_requests_total') - before).toBeLessThanOrEqual(11)
  })

  it.each([
    ['at once where consumers may read from them', RACK_AWARE, 20],
    ['in a while elsewhere', '', 120],
  ])('sends followers a high watermark without new records: %s', async (_where, selector, msMax) => {
    const made = await start({ settings: { 'replica.selector.class': selector } })
    append(made, 1)
    await made.until(() => made.node(1).partition().log.highWatermark === 1)
    const tookMs = await made.until(() => highWatermarks(made).every((offset) => offset === 1))
    expect(tookMs).toBeLessThan(msMax)
  })

  it('adds a new partition while a fetch is in flight', async () => {
    const made = await start({
      assignments: [
        [1, 2],
        [1, 3],
      ],
    })
    await made.run(1_000)
    made.commit([
      {
        type: 'PartitionChangeRecord',
        value: {
          ...unchangedPartition(made.topicId, 1),
          replicas: [1, 3, 2],
          directories: Array.from(
            { length: 3 },
            (_, i) => made.image.brokers.get(i + 1)?.directories[0] ?? '',
          ),
        },
      },
    ])
    expect(await made.until(() => made.assigned(1).isr.includes(2))).toBeLessThan(50)
  })

  it('continues with other partitions when one cannot be fetched', async () => {
    const made = await start({
      assignments: [
        [1, 2, 3],
        [1, 2, 3],
      ],
    })
    // The leader now has a newer epoch than the follower, so this partition gets errors.
    made.node(2).ignoresMetadata = true
    made.elect(1, 1)
    append(made, 1, 4, 0)
    append(made, 1, 4, 1)
    await made.until(() => made.node(2).partition(0).log.logEndOffset === 4)
    expect(made.node(2).partition(1).log.logEndOffset).toBe(0)
    await made.until(() => made.node(3).partition(1).log.logEndOffset === 4)
  })
})

describe('leader changes', () => {
  it('followers switch to the new leader and truncate what only the old one had', async () => {
    const made = await startReplicas()
    append(made, 1, 3)
    await made.until(() => highWatermarks(made).every((offset) => offset === 3))
    made.node(1).ignoresMetadata = true
    made.network.partition('host-1', 'host-2')
    made.network.partition('host-1', 'host-3')
    const client = await made.connect(1)
    const lost = produceTo(client, made.topicId, { count: 5, value: 'lost' })
    await made.run(10)
    made.elect(2, 0, [2, 3])
    append(made, 2, 2)
    await made.until(() => made.node(3).partition().log.highWatermark === 5)
    expect(made.node(1).partition().log.logEndOffset).toBe(8)
    expect(made.node(1).partition().log.highWatermark).toBe(3)
    made.network.join('host-1', 'host-2')
    made.node(1).ignoresMetadata = false
    made.elect(2, 0, [2, 3])
    expect((await made.settle(lost)).errorCode).toBe(6)
    await made.until(() => made.assigned().isr.includes(1))
    await made.until(() => highWatermarks(made).every((offset) => offset === 5))
    expect(made.node(1).bytes()).toEqual(made.node(2).bytes())
    expect(made.node(1).metric('sluice_replication_cuts_below_high_watermark_total')).toBe(0)
  })

  it('a former follower appends in its own epoch, and the old leader follows it', async () => {
    const made = await startReplicas()
    append(made, 1, 2)
    await made.until(() => highWatermarks(made).every((offset) => offset === 2))
    made.elect(3)
    append(made, 3, 2)
    await made.until(() => highWatermarks(made).every((offset) => offset === 4))
    expect(made.node(1).partition().log.endOffsetForLeaderEpoch(0)).toEqual({ leaderEpoch: 0, endOffset: 2 })
    expect(made.node(1).partition().log.latestLeaderEpoch).toBe(1)
    expect(made.node(1).bytes()).toEqual(made.node(3).bytes())
  })

  it('a follower reconnects to a dead leader with a growing back-off', async () => {
    const made = await startReplicas()
    append(made, 1, 1)
    await made.until(() => ends(made).every((offset) => offset === 1))
    made.network.partition('host-1', 'host-2')
    await made.run(2_000)
    const dialledBefore = made.network.dialled
    await made.run(5_000)
    expect(made.network.dialled - dialledBefore).toBeLessThanOrEqual(6)
    append(made, 1, 1)
    made.network.join('host-1', 'host-2')
    await made.until(() => made.node(2).partition().log.logEndOffset === 2)
  })

  it('a follower reconnects to an unresponsive leader before TCP retransmits', async () => {
    const made = await startReplicas()
    append(made, 1, 1)
    await made.until(() => ends(made).every((offset) => offset === 1))
    made.network.stall('host-1', 'host-2')
    append(made, 1, 1)
    const tookMs = await made.until(() => made.node(2).partition().log.logEndOffset === 2)
    expect(tookMs).toBeLessThan(2_200)
  })

  it('it does so even after the leader was unreachable for a while', async () => {
    const made = await startReplicas()
    made.network.partition('host-1', 'host-2')
    await made.run(6_000)
    made.network.join('host-1', 'host-2')
    append(made, 1, 1)
    await made.until(() => made.assigned().isr.includes(2) && ends(made).every((offset) => offset === 1))
    await made.run(1_000)
    made.network.stall('host-1', 'host-2')
    append(made, 1, 1)
    const tookMs = await made.until(() => made.node(2).partition().log.logEndOffset === 2, 60_000)
    expect(tookMs).toBeLessThan(2_200)
  })
})

describe('returning replicas', () => {
  it('a killed follower rejoins the ISR soon after its restart', async () => {
    const made = await startReplicas()
    append(made, 1, 3)
    await made.until(() => highWatermarks(made).every((offset) => offset === 3))
    await made.node(2).kill()
    made.elect(1, 0, [1, 3])
    append(made, 1, 4)
    await made.until(() => made.node(1).partition().log.highWatermark === 7)
    await made.restart(2)
    expect(await made.until(() => made.assigned().isr.includes(2))).toBeLessThan(200)
    await made.until(() => made.node(2).partition().log.highWatermark === 7)
    expect(made.node(2).bytes()).toEqual(made.node(1).bytes())
  })

  it("a follower behind the leader's log start restarts there, even inside a batch", async () => {
    const made = await startReplicas()
    made.network.partition('host-1', 'host-2')
    made.elect(1, 0, [1, 3])
    append(made, 1, 10)
    append(made, 1, 10)
    await made.until(() => made.node(1).partition().log.highWatermark === 20)
    expect(made.node(1).partition().log.deleteRecordsBefore(15)).toBe(true)
    made.network.join('host-1', 'host-2')
    await made.until(() => made.node(2).partition().log.logEndOffset === 20, 10_000)
    await made.until(() => made.node(2).partition().log.logStartOffset === 15)
    append(made, 1, 1)
    await made.until(() => highWatermarks(made).every((offset) => offset === 21))
  })

  it('an unusable log leaves the ISR, and is kept until it may be replaced', async () => {
    const made = await startReplicas()
    for (let i = 0; i < 5; i++) append(made, 1, 2)
    await made.until(() => highWatermarks(made).every((offset) => offset === 10))
    const { log } = made.node(2).partition()
    log.markUnusable(6, 'checksum mismatch')
    await made.until(() => !made.assigned().isr.includes(2))
    append(made, 1, 2)
    await made.until(() => made.node(3).partition().log.highWatermark === 12)
    expect(log.logEndOffset).toBe(10)

    log.markReplaceable(made.assigned().leaderEpoch)
    await made.until(() => made.assigned().isr.includes(2))
    expect(made.node(2).partition().log.highWatermark).toBe(12)
    expect(made.node(2).bytes()).toEqual(made.node(1).bytes())
  })

  it('a replica whose directory failed leaves the ISR, even without new records', async () => {
    const made = await startReplicas({
      assignments: [
        [1, 2, 3],
        [1, 2, 3],
      ],
    })
    append(made, 1, 3)
    await made.until(() => highWatermarks(made).every((offset) => offset === 3))
    made.node(2).storage.disk.fault = (operation) => (operation === 'sync' ? 'EIO' : null)
    append(made, 1, 1, 1)
    await made.until(() => made.node(2).partition().log.isOffline)
    await made.until(() => !made.assigned().isr.includes(2), 60_000)
    const requests = made.node(2).metric('kafka_server_fetcherstats_requests_total')
    await made.run(5_000)
    expect(made.node(2).metric('kafka_server_fetcherstats_requests_total')).toBe(requests)
    expect(made.assigned().isr).toEqual([1, 3])
  })

  it('a replica that was reassigned away is deleted', async () => {
    const made = await startReplicas()
    append(made, 1, 2)
    await made.until(() => ends(made).every((offset) => offset === 2))
    made.commit([
      {
        type: 'PartitionChangeRecord',
        value: {
          ...unchangedPartition(made.topicId, 0),
          isr: [1, 2],
          replicas: [1, 2],
          directories: [1, 2].map((id) => made.image.brokers.get(id)?.directories[0] ?? ''),
        },
      },
    ])
    expect(made.node(3).registry.byName('t', 0)).toBe(6)
    await made.run(50)
    expect(made.node(3).storage.manager.log('t', 0)).toBeNull()
    append(made, 1, 1)
    await made.until(() => made.node(1).partition().log.highWatermark === 3)
  })
})
