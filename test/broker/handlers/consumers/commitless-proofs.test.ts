/** A kafkajs group loses its start only if facts show that it reads on without commits. Each request is sent by hand. */
import { describe, expect, it } from 'vitest'
import { Client } from '../../../../src/client/index.ts'
import { findReaders } from '../../../../src/protocol/extensions/groups/commitless-reads.ts'
import { TOPIC } from '../../forwarding/support.ts'
import { groupCluster } from './raw-member.ts'

/** Every group starts at offset 3. */
async function stockCluster() {
  const cluster = await groupCluster()
  await cluster.send(3)
  async function start(options = {}) {
    const reader = await cluster.member({ software: null, ...options })
    await reader.join()
    expect(await reader.lookUpWithTicket()).toBe(3)
    return reader
  }
  /** Where a new member of the group begins. */
  async function restart(reader, node = 2): Promise<number> {
    await reader.leave()
    const next = await cluster.member({ software: null, groupId: reader.id.groupId, node })
    await next.join()
    return await next.lookUpWithTicket()
  }
  return { ...cluster, start, restart }
}

async function readOn(reader): Promise<void> {
  expect(await reader.fetch(3)).toHaveLength(2)
  await reader.fetch(5)
}

describe('a group gets the true end', () => {
  it('once it has fetched past records, also at its next coordinator', async () => {
    const { start, send, restart, moveCoordinator } = await stockCluster()
    const feed = await start()
    await send(2)
    await readOn(feed)
    await send(2)
    await moveCoordinator([3, 1, 2])
    expect(await restart(feed, 3)).toBe(7)
  })

  it('beside another group with its client id, if both read on', async () => {
    const { start, send, restart } = await stockCluster()
    const [feed, worker] = [await start(), await start({ groupId: 'worker' })]
    await send(2)
    await worker.fetch(3)
    await worker.commit(5)
    const waiting = worker.leader.poll({ 0: 5 })
    await readOn(feed)
    await send(2)
    expect(await waiting).toEqual({ 0: ['r', 'r'] })
    expect(await restart(feed)).toBe(7)
  })

  it('at a later fetch, when the group that made the proof ambiguous has left', async () => {
    const { start, send, restart, simulation } = await stockCluster()
    const [feed, paused] = [await start(), await start({ groupId: 'paused' })]
    await send(2)
    await readOn(feed)
    await paused.leave()
    await simulation.pass(6_000)
    await feed.fetch(5)
    await send(2)
    expect([await restart(feed), await restart(paused)]).toEqual([7, 3])
  })

  it('only until its first commit', async () => {
    const { start, send, restart } = await stockCluster()
    const reader = await start()
    await send(2)
    await readOn(reader)
    await reader.commit(0, 1)
    expect(await restart(reader)).toBe(3)
  })
})

describe('a group keeps its start', () => {
  it('if it gets records and does not fetch past them', async () => {
    const { start, send, restart } = await stockCluster()
    const failing = await start()
    await send(2)
    for (const _ of [1, 2, 3]) await failing.fetch(3)
    expect(await restart(failing)).toBe(3)
  })

  it('if it fetches past only a part of its response, as a second fetcher does during a handler', async () => {
    const { start, send, restart } = await stockCluster()
    const worker = await start()
    for (const _ of [1, 2, 3]) await send(1)
    for (const offset of [3, 4, 5]) await worker.fetch(offset)
    expect(await restart(worker)).toBe(3)
  })

  it('while it is paused, beside a group with its client id whose coordinator sees another address', async () => {
    const { start, member, send, restart } = await stockCluster()
    const paused = await start()
    const other = await member({ software: null, groupId: 'other', hostAtCoordinator: 'translated' })
    await other.join()
    await send(2)
    await readOn(other)
    expect(await restart(paused)).toBe(3)
  })

  it.each(['stays', 'leaves', 'leaves and keeps its connection'])(
    'while it is paused, and another group with its client id reads on and %s',
    async (end) => {
      const { start, send, restart, simulation } = await stockCluster()
      const [paused, other] = [await start(), await start({ groupId: 'other' })]
      await send(2)
      await readOn(other)
      if (end !== 'stays') await other.leave({ keepsConnections: end !== 'leaves' })
      await simulation.pass(6_000)
      if (end === 'stays') await other.fetch(5)
      expect(await restart(paused)).toBe(3)
    },
  )

  it('if a stopped consumer with its client id has left an idle connection beside a running one', async () => {
    const { start, send, restart, simulation } = await stockCluster()
    const [paused, stopped, running] = [
      await start(),
      await start({ groupId: 'a' }),
      await start({ groupId: 'b' }),
    ]
    await send(2)
    await readOn(stopped)
    await stopped.leave({ keepsConnections: true })
    await simulation.pass(100)
    await readOn(running)
    expect(await restart(paused)).toBe(3)
  })

  it('if its commit of those records has failed', async () => {
    const { start, send, restart } = await stockCluster()
    const worker = await start()
    await send(2)
    await worker.fetch(3)
    worker.id.generationId++
    expect(await worker.commit(5)).toBe('ILLEGAL_GENERATION')
    await worker.fetch(5)
    expect(await restart(worker)).toBe(3)
  })

  it('if its commit may have been lost with its connection', async () => {
    const { start, send, member } = await stockCluster()
    const worker = await start()
    await send(2)
    await worker.fetch(3)
    worker.coordinator.drop()
    const reconnected = await member({ software: null })
    Object.assign(reconnected.id, worker.id)
    await reconnected.beat()
    await worker.fetch(5)
    await reconnected.join()
    expect(await reconnected.lookUpWithTicket()).toBe(3)
  })

  it('if it has passed only aborted records and their marker', async () => {
    const { start, restart, run, client } = await stockCluster()
    const worker = await start()
    const producer = new Client(client).producer({ transactionalId: 'aborting' })
    const aborting = producer.transaction(async (transaction) => {
      await transaction.send(TOPIC, { partition: 0, value: '<aborted>' })
      throw new Error('abort')
    })
    await expect(run(aborting)).rejects.toThrow('abort')
    await run(producer.close())
    expect(await run(worker.leader.poll({ 0: 3 }, { isolationLevel: 1 }))).toEqual({ 0: ['aborted'] })
    await worker.fetch(5)
    expect(await restart(worker)).toBe(3)
  })
})

it('gives a node of 0.8.0 no reason to move a start, or to remove a member', async () => {
  const { connect, run, admin } = await groupCluster()
  const [{ topicId }] = await run(admin.describeTopics([TOPIC]))
  const id = { topicId, partition: 0 }
  const query = {
    principal: '',
    clientId: 'app',
    clientHost: '/app',
    queried: [id],
    starts: [],
    handedOver: [],
  }
  const { clients } = await run(connect(2).request(findReaders, 0, { clients: [query] }))
  expect(clients).toMatchObject([
    { isConnected: true, reads: [], groupCounts: [{ ...id, count: 2 ** 31 - 1 }] },
  ])
})

describe('a ticket', () => {
  it("goes to the member's connection, and not to another with its client id", async () => {
    const { start, member } = await stockCluster()
    const [reader, admin] = [await start(), await member({ software: null })]
    expect((await reader.offsetEntries()).length).toBeGreaterThan(1)
    expect(await admin.offsetEntries()).toEqual([0])
  })

  it('waits for the heartbeat of a member that has reconnected, which must not look up the true end', async () => {
    const { start, member, simulation } = await stockCluster()
    const reader = await start()
    reader.crash()
    await simulation.pass(100)
    const [caller, monitor] = [
      await member({ software: null }),
      await member({ software: null, clientId: 'web' }),
    ]
    expect({
      ofItsPartitions: await caller.offsetEntries(),
      ofTheTopic: await caller.offsetEntries([0, 1, 2]),
      ofAnotherClient: await monitor.offsetEntries(),
    }).toEqual({ ofItsPartitions: [], ofTheTopic: [0, 1, 2], ofAnotherClient: [0] })

    Object.assign(caller.id, reader.id)
    await caller.beat()
    expect(await caller.lookUpWithTicket()).toBe(3)
  })
})
