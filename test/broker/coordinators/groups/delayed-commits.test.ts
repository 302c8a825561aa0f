/** `offsets.commit.delay.ms`: what is acknowledged early, and what a crash or a planned move does to it. */

import { describe, expect, it } from 'vitest'
import { Client } from '../../../../src/client/client.ts'
import { commitOffsets, committedOffsets } from '../../../../src/client/group/offsets.ts'
import { Producer } from '../../../../src/client/producer/producer.ts'
import { itIsKnownToFail } from '../../../support/known-failure.ts'
import { startStage } from '../../backup/support/stage.ts'
import { classicMember } from '../../explain/classic-member.ts'

const DELAY = 'offsets.commit.delay.ms'
const ORDERS = { topic: 'orders', partition: 0 }
const OFFSETS = { topic: '__consumer_offsets', partition: 0 }

/** A member that has committed offset 10. The default delay is so long that only a rule stores a commit. */
async function start({ nodes = 3, settings = { [DELAY]: '60000' } } = {}) {
  const stage = await startStage({
    nodes,
    settings: { 'offsets.topic.num.partitions': '1', 'backup.enable': 'false', ...settings },
  })
  const { simulation, run, admin } = stage
  const cluster = simulation.client('member', { retryMs: 30_000, requestTimeoutMs: 8_000 })
  await run(admin.createTopics([{ name: 'orders', partitions: 2 }]))
  const { member, join } = classicMember(cluster)
  await run(join())
  const commitAll = (offsets) => run(commitOffsets(cluster, member.metadata, offsets))
  const commit = (offset: number, rest = {}) => commitAll([{ ...ORDERS, offset, ...rest }])
  await commit(10)
  const coordinator = simulation.node(await run(cluster.coordinator('g')))
  const logBytes = () => coordinator.segmentBytes(OFFSETS.topic, 0).length
  const fetch = async (partition = 0) => {
    const client = simulation.client('reader', { retryMs: 60_000, requestTimeoutMs: 2_000 })
    const found = await run(client.retrying(() => committedOffsets(client, 'g', [{ ...ORDERS, partition }])))
    return found[0]?.offset
  }

  return Object.assign(stage, {
    coordinator,
    followers: simulation.nodes.filter((node) => node !== coordinator),
    member,
    join,
    commit,
    commitAll,
    fetch,
    logBytes,
    async isWritten(work) {
      const before = logBytes()
      await work()
      return logBytes() > before
    },
    fetchAfterCrash(partition = 0) {
      coordinator.losePower()
      return fetch(partition)
    },
  })
}

it('stores every commit first by default', async () => {
  using stage = await start({ settings: {} })
  await stage.commit(11)
  expect(await stage.fetchAfterCrash()).toBe(11)
})

it('loses only the delayed commits in a crash', async () => {
  using stage = await start()
  await stage.commit(11)
  expect(await stage.fetchAfterCrash()).toBe(10)
})

it('stores the last of many commits within the delay of one group', async () => {
  using stage = await start({ settings: {} })
  const before = stage.logBytes()
  await stage.commit(11)
  const commitBytes = stage.logBytes() - before
  await stage.run(stage.admin.alterConfigs([{ type: 'group', name: 'g', set: { [DELAY]: 1_000 } }]))

  const startMs = stage.clock.monotonicMs()
  for (let offset = 12; offset <= 30; offset++) await stage.commit(offset)
  await stage.simulation.pass(startMs + 1_000 - stage.clock.monotonicMs())
  expect(stage.logBytes() - before).toBe(2 * commitBytes)
  expect(await stage.fetchAfterCrash()).toBe(30)
})

it('keeps the order of commits that name different numbers of partitions', async () => {
  using stage = await start()
  const both = (offset: number) =>
    stage.commitAll([1, 0].map((partition) => ({ ...ORDERS, partition, offset })))
  await both(11)
  expect(await stage.isWritten(() => both(12))).toBe(false)
  await stage.commit(13)
  expect([await stage.fetch(0), await stage.fetch(1)]).toEqual([13, 12])
})

it.each([
  ['an advance', false, (stage) => stage.commit(21)],
  ['an unchanged offset', false, (stage) => stage.commit(20)],
  ['an advance with new metadata', true, (stage) => stage.commit(21, { metadata: 'x' })],
  ['a rewind that is still ahead of the stored offset', true, (stage) => stage.commit(15)],
  ['a first commit', true, (stage) => stage.commit(1, { partition: 1 })],
  [
    'an advance beside a first commit',
    true,
    (stage) => stage.commitAll([0, 1].map((partition) => ({ ...ORDERS, partition, offset: 21 }))),
  ],
])('after a delayed commit, %s waits for the log: %s', async (_, isWritten, commit) => {
  using stage = await start()
  await stage.commit(20)
  expect(await stage.isWritten(() => commit(stage))).toBe(isWritten)
})

it('stores the first commit after a reset, and the commits of a tool', async () => {
  using stage = await start()
  await stage.commit(-1)
  expect(await stage.isWritten(() => stage.commit(5))).toBe(true)
  await stage.run(stage.member.leave())
  await stage.run(stage.admin.alterGroupOffsets('g', [{ ...ORDERS, offset: 50 }]))
  expect(await stage.fetchAfterCrash()).toBe(50)
})

it('does not let a delayed commit overwrite a later rewind', async () => {
  using stage = await start({ settings: { [DELAY]: '1000' } })
  await stage.commit(20)
  await stage.commit(5)
  await stage.simulation.pass(2_000)
  expect(await stage.fetchAfterCrash()).toBe(5)
})

describe('a coordinator that cannot replicate', () => {
  const hangFollowers = ({ followers }) => {
    for (const node of followers) node.hangDisk(['sync'])
  }

  it('acknowledges commits for no longer than the delay', async () => {
    using stage = await start({ settings: { [DELAY]: '400' } })
    hangFollowers(stage)
    const startMs = stage.clock.monotonicMs()
    let lastMs = startMs
    const commitForever = async () => {
      for (let offset = 11; ; offset++) {
        await stage.commit(offset)
        lastMs = stage.clock.monotonicMs()
        await stage.simulation.pass(20)
      }
    }
    await expect(commitForever()).rejects.toMatchObject({ code: 'COORDINATOR_NOT_AVAILABLE' })
    expect(lastMs - startMs).toBeGreaterThan(300)
    expect(lastMs - startMs).toBeLessThan(420)
  })

  it('acknowledges no advance on top of an unstored rewind', async () => {
    using stage = await start({ settings: { [DELAY]: '60000', 'offsets.commit.timeout.ms': '100' } })
    hangFollowers(stage)
    for (const offset of [2, 3])
      await expect(stage.commit(offset)).rejects.toMatchObject({ code: 'COORDINATOR_NOT_AVAILABLE' })
  })
})

it('stores its first commit after a failover', async () => {
  using stage = await start()
  await stage.fetchAfterCrash()
  await stage.run(stage.coordinator.start())
  await stage.simulation.pass(30_000)
  await stage.until(() => stage.commit(11).then(() => true))
  expect(await stage.fetchAfterCrash()).toBe(11)
})

describe('a delayed commit is stored', () => {
  const moveTo = async (stage, nodes) => {
    await stage.run(stage.admin.alterReassignments([{ ...OFFSETS, replicas: nodes.map(({ id }) => id) }]))
    await stage.until(async () => {
      stage.cluster.forgetCoordinator('g')
      return (await stage.run(stage.cluster.coordinator('g'))) === nodes[0].id
    })
  }

  it.each([
    ['before it is fetched', async (stage) => expect(await stage.fetch()).toBe(11)],
    ['before a rebalance ends', (stage) => stage.run(stage.join(['orders', 'other']))],
    ['before a controlled shutdown', (stage) => stage.run(stage.coordinator.stop())],
    ['before a preferred election', (stage) => moveTo(stage, [...stage.followers, stage.coordinator])],
    ['before a reassignment', (stage) => moveTo(stage, stage.followers)],
  ])('%s', async (_, act) => {
    using stage = await start()
    await stage.commit(11)
    await act(stage)
    if (stage.coordinator.isRunning) stage.coordinator.losePower()
    expect(await stage.fetch()).toBe(11)
  })

  it('before a restore point', async () => {
    using stage = await start({ settings: { [DELAY]: '60000', 'backup.enable': 'true' } })
    await stage.sluice('backup create')
    expect(await stage.isWritten(() => stage.commit(11))).toBe(false)
    await stage.sluice('backup create')
    expect(await stage.fetchAfterCrash()).toBe(11)
  })

  it('before the only node stops', async () => {
    using stage = await start({ nodes: 1 })
    await stage.commit(11)
    await stage.run(stage.coordinator.stop())
    await stage.run(stage.coordinator.start())
    expect(await stage.fetch()).toBe(11)
  })
})

it('does not fall back to an offset that retention has deleted, from which a consumer starts at the end', async () => {
  using stage = await start()
  const { run, admin, simulation, cluster } = stage
  const records = Array.from({ length: 60 }, () => ({ partition: 0, value: 'v' }))
  await run(new Producer(cluster).send('orders', records))
  await run(admin.deleteRecords([{ ...ORDERS, offset: 40 }]))
  await simulation.pass(15_000)
  await stage.commit(51)
  stage.coordinator.losePower()
  expect(await stage.fetch()).toBeGreaterThanOrEqual(40)
})

it('stores a commit that overrides the higher offset of an open transaction', async () => {
  using stage = await start()
  const producer = new Producer(stage.simulation.client('p', { retryMs: 60_000 }), { transactionalId: 't' })
  const transaction = await stage.run(producer.beginTransaction())
  await stage.run(transaction.sendOffsets([{ ...ORDERS, offset: 100 }], stage.member.metadata))
  await stage.commit(50)
  stage.coordinator.losePower()
  await stage.run(transaction.commit())
  await stage.simulation.pass(10_000)
  expect(await stage.fetch()).toBe(50)
})

// A known limit: the election does not wait for the coordinator.
itIsKnownToFail(
  'keeps a commit through a preferred election while its coordinator is paused',
  'expected 11 to be 12',
  async () => {
    using stage = await start({
      settings: { [DELAY]: '1000', 'leader.imbalance.check.interval.seconds': '1' },
    })
    const { run, simulation, admin } = stage
    const preferring = (first: number) => [{ ...OFFSETS, replicas: [...new Set([first, 1, 2, 3])] }]
    const controller = (await run(admin.describeQuorum())).leaderId
    const coordinator = simulation.node((controller % 3) + 1)
    await run(admin.alterReassignments(preferring(coordinator.id)))
    await simulation.pass(3_000)
    await stage.until(() => stage.commit(11).then(() => true))
    await stage.commit(12)

    coordinator.freeze(simulation.queue.nowMs + 1_200)
    const operator = new Client(simulation.client('operator', { bootstrap: [`node-${controller}:9092`] }))
    await run(operator.admin.alterReassignments(preferring(controller)))
    await simulation.pass(3_000)
    expect(await stage.fetch()).toBe(12)
  },
)
