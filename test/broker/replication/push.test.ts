/** Pushes and their acknowledgements, with real handlers, connections and logs on an in-memory network and clock. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { HIGH_WATERMARK_DELAY_MS, PUSH_MS_MAX } from '../../../src/broker/fetch/follower-fetch.ts'
import { FollowerPush } from '../../../src/broker/fetch/follower-push.ts'
import { ClientConnection } from '../../../src/broker/network/client-connection.ts'
import { PeerConnection } from '../../../src/broker/peers/peer-connection.ts'
import { FOLLOWER_HOLD_MS_MAX } from '../../../src/broker/replication/replica-fetcher.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { replicaPush } from '../../../src/protocol/extensions/replica-push.ts'
import { decodeResponse } from '../../../src/protocol/header.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { append, holdSyncs, startReplicas } from './replica-cluster.ts'
import { produceTo } from './replication-requests.ts'

const { acknowledge, versionOf } = PeerConnection.prototype
const { send } = FollowerPush.prototype
const LARGE = 'x'.repeat(100_000)

afterEach(() => void vi.restoreAllMocks())

/** Node 1 leads two partitions, and has parked the Fetch of node 2. */
async function start(settings = {}, logConfig = undefined) {
  const assignments = [
    [1, 2],
    [1, 2],
  ]
  const made = await startReplicas({
    assignments,
    racks: [null, null],
    settings,
    logConfig: { hasLeaderAcks: true, ...logConfig },
  })
  const client = await made.connect(1)
  await made.run(200)
  const requests = () => made.node(2).metric('kafka_server_fetcherstats_requests_total')
  const requestsBefore = requests()
  return {
    made,
    client,
    leader: made.node(1).partition().log,
    follower: made.node(2).partition().log,
    pushes: vi.spyOn(ClientConnection.prototype, 'sendInterim'),
    acknowledgements: vi.spyOn(PeerConnection.prototype, 'acknowledge'),
    fetches: () => requests() - requestsBefore,
    produce: (options = {}) => made.settle(produceTo(client, made.topicId, options)),
  }
}

describe('a leader', () => {
  it('commits each record with one push and one acknowledgement', async () => {
    const { made, produce, pushes, acknowledgements, fetches, follower } = await start()
    for (let count = 0; count < 5; count++) expect((await produce()).errorCode).toBe(0)
    expect([pushes.mock.calls.length, acknowledgements.mock.calls.length, fetches()]).toEqual([5, 5, 0])
    expect(follower.highWatermark).toBe(4)
    await made.until(() => follower.highWatermark === 5, HIGH_WATERMARK_DELAY_MS)
    await made.run(300)
    expect([pushes.mock.calls.length, fetches()]).toEqual([6, 1])
    expect(made.node(2).bytes()).toEqual(made.node(1).bytes())
  })

  it('pushes the first records of a new epoch', async () => {
    const { made, produce, fetches } = await start()
    await produce()
    made.elect(1)
    await made.run(300)
    const before = fetches()
    for (let count = 0; count < 3; count++) await produce()
    expect(fetches()).toBe(before)
  })

  it('responds with a backlog instead of pushing it', async () => {
    const { produce, pushes } = await start()
    expect((await produce({ value: LARGE, count: 3 })).errorCode).toBe(0)
    expect(pushes).not.toHaveBeenCalled()
  })

  it('responds if the records exceed replica.fetch.max.bytes', async () => {
    const { made, leader, fetches } = await start({ 'replica.fetch.max.bytes': '1' })
    for (let count = 0; count < 3; count++) append(made, 1)
    await made.until(() => leader.highWatermark === 3, 50)
    expect(fetches()).toBe(2)
  })

  it('waits for replica.fetch.min.bytes only before the first push', async () => {
    const { made, leader, pushes } = await start({ 'replica.fetch.min.bytes': '300' })
    append(made, 1)
    await made.run(20)
    expect(pushes).not.toHaveBeenCalled()
    append(made, 1, 50)
    await made.run(20)
    append(made, 1)
    await made.until(() => leader.highWatermark === 52, 20)
  })

  it('sends a high watermark that moved while it read another partition', async () => {
    const { made, follower } = await start({ 'replica.push.enable': 'false' })
    const held = holdSyncs(made, 1)
    append(made, 1)
    await made.until(() => follower.logEndOffset === 1)
    const other = made.node(1).partition(1).log
    const read = other.read.bind(other)
    vi.spyOn(other, 'read').mockImplementationOnce((...values) =>
      made.clock.schedule(5, () => {
        for (const synced of held.splice(0)) synced()
        read(...values)
      }),
    )
    append(made, 1, 1, 1)
    expect(await made.until(() => follower.highWatermark === 1)).toBeLessThan(200)
  })

  it('closes only the connection if a push cannot be encoded', async () => {
    const { made, produce, pushes } = await start()
    const close = vi.spyOn(ClientConnection.prototype, 'close')
    vi.spyOn(FollowerPush.prototype, 'send').mockImplementationOnce(function (parts, release) {
      const withInvalidId = parts.map((part) => ({ ...part, target: { ...part.target, topicId: null } }))
      send.call(this, withInvalidId, release)
    })
    expect((await produce()).errorCode).toBe(0)
    expect(close).toHaveBeenCalledWith('internal error')
    expect(pushes).not.toHaveBeenCalled()
    expect(made.node(2).bytes()).toEqual(made.node(1).bytes())
  })

  it('does not push to a follower outside the ISR', async () => {
    const { made, produce, pushes, follower } = await start()
    made.controllerResponds = false
    made.elect(1, 0, [1])
    await made.run(50)
    await produce()
    await made.until(() => follower.logEndOffset === 1, 10)
    expect(pushes).not.toHaveBeenCalled()
  })

  it('pushes one window to a follower that reads nothing', async () => {
    const { made, produce, pushes } = await start()
    made.network.stall('host-1', 'host-2')
    for (let count = 0; count < 20; count++) await produce({ value: LARGE, acks: 1 })
    expect(pushes).toHaveBeenCalledTimes(Math.ceil(limits.pushWindowBytes / LARGE.length))
  })

  it('notices a silent follower long before replica.fetch.wait.max.ms', async () => {
    const made = await startReplicas({ settings: { 'replica.fetch.wait.max.ms': '20000' } })
    made.network.stall('host-1', 'host-2')
    made.network.stall('host-1', 'host-3')
    const silent = vi.spyOn(made.node(1).partition(), 'setFollowerSilent')
    append(made, 1)
    expect(await made.until(() => silent.mock.calls.length === 2)).toBeLessThan(1_000)
  })

  it("reports one partition's error after pushes of another", async () => {
    const { made, produce, fetches, pushes } = await start()
    await produce()
    made.node(2).ignoresMetadata = true
    made.elect(1, 1)
    // One Fetch gets the error, and the next forgets the partition.
    await made.run(20)
    const pushed = pushes.mock.calls.flatMap(
      ([frame]) => decodeResponse(replicaPush, 0, Buffer.concat(frame).subarray(4)).value.body.partitions,
    )
    expect(pushed.map(({ partitionIndex }) => partitionIndex)).toEqual([0, 0])
    expect((await produce()).errorCode).toBe(0)
    expect(fetches()).toBe(2)
  })

  it('keeps a follower in the ISR whose syncs always trail the appends', async () => {
    const { made } = await start({ 'replica.lag.time.max.ms': '600' })
    made.controllerResponds = false
    const { storage } = made.node(2)
    storage.later = (callback) => made.clock.schedule(40, callback)
    for (let ms = 0; ms < 2_000; ms += 4) {
      append(made, 1)
      await made.run(4)
    }
    expect(made.proposals).toEqual([])
    expect(made.node(1).metric('kafka_network_requestmetrics_errors_total{')).toBeNaN()

    holdSyncs(made, 2)
    await made.until(() => append(made, 1) ?? made.proposals.length > 0, 1_500)
  })
})

describe('an acknowledgement', () => {
  const withOffset = (persistedOffset: bigint) => (body) => ({
    ...body,
    partitions: [{ ...body.partitions[0], persistedOffset }],
  })

  it.for([
    ['of another Fetch', (body) => ({ ...body, sessionEpoch: body.sessionEpoch - 1 })],
    ['of another session', (body) => ({ ...body, sessionId: body.sessionId ^ 1 })],
    [
      'of an unknown partition',
      (body) => ({ ...body, partitions: [{ ...body.partitions[0], partitionIndex: 9 }] }),
    ],
    ['of more than was pushed', withOffset(2n)],
    ['of less than before', withOffset(-1n)],
  ])('%s is ignored, and the next Fetch makes up for it', async ([, change]) => {
    const { made, leader, acknowledgements, fetches } = await start()
    acknowledgements.mockImplementation(function (body) {
      acknowledge.call(this, change(body))
    })
    append(made, 1)
    await made.run(PUSH_MS_MAX / 2)
    expect([acknowledgements.mock.calls.length, leader.highWatermark, fetches()]).toEqual([1, 0, 0])
    expect(made.node(1).partition().leader.progressOf(2).endOffset).toBe(0)
    await made.until(() => leader.highWatermark === 1, PUSH_MS_MAX)
  })

  it('from another connection is ignored', async () => {
    const { made, client, leader, acknowledgements } = await start()
    acknowledgements.mockImplementation(() => {})
    append(made, 1)
    await made.until(() => acknowledgements.mock.calls.length === 1)
    const [[body]] = acknowledgements.mock.calls
    const refused = await made.settle(client.request(replicaPush, { ...body, sessionId: body.sessionId ^ 1 }))
    // It gets no response, and fails when the connection closes.
    client.request(replicaPush, body).catch(() => {})
    await made.run(20)
    expect([refused.errorCode, leader.highWatermark]).toEqual([errorCode.FETCH_SESSION_ID_NOT_FOUND, 0])
  })

  it('counts although it arrives during a read', async () => {
    const { made, leader } = await start()
    const held = holdSyncs(made, 2)
    append(made, 1)
    await made.until(() => held.length > 0)
    const first = held.splice(0)
    const read = leader.read.bind(leader)
    vi.spyOn(leader, 'read').mockImplementationOnce((...values) =>
      made.clock.schedule(10, () => read(...values)),
    )
    append(made, 1)
    for (const synced of first) synced()
    expect(await made.until(() => leader.highWatermark === 1)).toBeLessThan(20)
  })
})

describe('a follower', () => {
  it.for(['replica.push.enable=false', 'an earlier leader'])('only fetches with %s', async (cause) => {
    if (cause === 'an earlier leader')
      vi.spyOn(PeerConnection.prototype, 'versionOf').mockImplementation(function (api) {
        return api === replicaPush ? null : versionOf.call(this, api)
      })
    const { produce, pushes, acknowledgements } = await start({
      'replica.push.enable': String(cause === 'an earlier leader'),
    })
    expect((await produce()).errorCode).toBe(0)
    expect([pushes.mock.calls, acknowledgements.mock.calls]).toEqual([[], []])
  })

  it.for([0, 1])('leaves no gap in a compacted log if it misses push %i', async (missed) => {
    const { made, leader, follower, pushes, produce } = await start({}, { compacts: true })
    const appendKeyed = async () => {
      await produce({ acks: 1, key: 'k' })
      await made.run(10)
    }
    if (missed === 1) await appendKeyed()
    pushes.mockImplementationOnce((_, release) => release())
    await appendKeyed()
    await appendKeyed()
    expect([follower.logEndOffset, leader.highWatermark]).toEqual([missed, missed])
    await made.until(() => leader.highWatermark === missed + 2, PUSH_MS_MAX)
    expect(made.node(2).bytes()).toEqual(made.node(1).bytes())
  })

  it('copies again what its full disk rolled back', async () => {
    const { made, leader, produce } = await start()
    await produce()
    const { disk } = made.node(2).storage
    disk.capacityBytes = disk.usedBytes()
    await produce({ acks: 1 })
    await made.run(3)
    expect(leader.highWatermark).toBe(1)
    disk.capacityBytes = Number.POSITIVE_INFINITY
    expect((await produce()).baseOffset).toBe(2n)
    expect(made.node(2).bytes()).toEqual(made.node(1).bytes())
  })

  it('fetches again at once when the pushes end during a sync', async () => {
    const { made, fetches } = await start()
    holdSyncs(made, 2)
    append(made, 1)
    await made.run(PUSH_MS_MAX + FOLLOWER_HOLD_MS_MAX / 2)
    expect(fetches()).toBe(1)
    await made.run(300)
    expect(fetches()).toBe(1)
  })

  it('reconnects after a malformed push', async () => {
    const { made, produce, pushes } = await start()
    const { dialled } = made.network
    pushes.mockImplementationOnce(function (_, release) {
      this.socket.write([Buffer.from('0000000400000000', 'hex')], release)
    })
    expect((await produce()).errorCode).toBe(0)
    expect(made.network.dialled).toBe(dialled + 1)
  })
})

it.for(['true', 'false'])(
  'a follower with slower syncs rejoins the ISR under steady load, with replica.push.enable=%s',
  async (push) => {
    const made = await startReplicas({ settings: { 'replica.push.enable': push } })
    for (const { id, storage } of made.nodes.values())
      storage.later = (done) => made.clock.schedule(id === 3 ? 20 : 2, done)
    const appendUntil = (holds) => made.until(() => append(made, 1) ?? holds())
    made.network.partition('host-1', 'host-3')
    made.elect(1, 0, [1, 2])
    await appendUntil(() => made.node(1).partition().log.highWatermark > 50)
    made.network.join('host-1', 'host-3')
    expect(await appendUntil(() => made.assigned().isr.length === 3)).toBeLessThan(500)
  },
)
