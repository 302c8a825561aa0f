import { describe, expect, it } from 'vitest'
import { NotController } from '../../../src/broker/quorum/errors.ts'
import { configNames, QuorumCluster, setConfig, setLargeConfig } from './support/quorum-cluster.ts'

describe('a quorum of three', () => {
  it('elects one leader that every node knows', async () => {
    const cluster = await QuorumCluster.started()
    const { id } = cluster.theLeader
    await cluster.until(
      () => cluster.up.every(({ quorum }) => quorum.status.leaderId === id),
      'all know the leader',
    )
    expect(cluster.up.filter(({ quorum }) => quorum.isActive).length).toBe(1)
    const epochs = new Set(cluster.up.map(({ quorum }) => quorum.status.leaderEpoch))
    expect(epochs.size).toBe(1)
  })

  it('applies a command on every node, with identical logs', async () => {
    const cluster = await QuorumCluster.started()
    expect(await cluster.set('a')).toBe('a')
    await Promise.all([cluster.set('b'), cluster.set('c')])
    await cluster.untilAllApply(['a', 'b', 'c'])
    await cluster.run(1_000)
    const ends = cluster.up.map(({ log }) => [log.logEndOffset, log.durableOffset, log.highWatermark])
    expect(new Set(ends.flat()).size).toBe(1)
  })

  it("rejects commands on followers, with the leader's id", async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    await cluster.untilAllApply(['a'])
    for (const node of cluster.others) {
      const refused = await cluster.settled(
        node.quorum.submit(setConfig('b')).catch((error: unknown) => error),
      )
      expect(refused).toBeInstanceOf(NotController)
      if (refused instanceof NotController) expect(refused.leaderId).toBe(cluster.theLeader.id)
    }
  })

  it('reports leadership and resignation in turn', async () => {
    const cluster = new QuorumCluster()
    const told: string[] = []
    for (const id of [1, 2, 3]) {
      await cluster.node(id).start()
      cluster.node(id).quorum.onLeadership({
        lead: (epoch) => told.push(`${id} leads ${epoch}`),
        resign: () => told.push(`${id} resigns`),
      })
    }
    await cluster.until(() => cluster.leader() !== null, 'a leader')
    const first = cluster.theLeader
    const { activeEpoch } = first.quorum
    cluster.cut(first, cluster.otherThan(first))
    cluster.cut(first, cluster.otherThan(first, cluster.otherThan(first)))
    await cluster.until(
      () => cluster.up.some((node) => node !== first && node.quorum.isActive),
      'another leader',
    )
    await cluster.until(() => !first.quorum.isActive, 'the first one resigns')
    const second = cluster.theLeader
    expect(told).toContain(`${second.id} leads ${second.quorum.activeEpoch}`)
    expect(told.filter((line) => line.startsWith(`${first.id} `))).toEqual([
      `${first.id} leads ${activeEpoch}`,
      `${first.id} resigns`,
    ])
  })

  it('replaces a killed leader within half a second, and a silent one within two', async () => {
    for (const seed of [1, 2, 3, 4, 5, 6, 7, 8]) {
      const cluster = await QuorumCluster.started({ seed })
      await cluster.set('a')
      const killed = cluster.theLeader
      killed.kill()
      const afterKill = await cluster.until(() => cluster.leader() !== null, 'another leader')
      expect(afterKill).toBeLessThan(500)
      await cluster.set('b')
      await killed.start()
      await cluster.untilAllApply(['a', 'b'])
      const silent = cluster.theLeader
      for (const node of cluster.others) cluster.cut(silent, node)
      const afterSilence = await cluster.until(() => cluster.leader() !== silent, 'another leader still')
      expect(afterSilence).toBeLessThan(2_000)
      cluster.network.heal()
      await cluster.set('c')
      await cluster.untilAllApply(['a', 'b', 'c'])
    }
  })

  it('activates a caught-up leader at once, and responds after the commit', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    await cluster.untilAllApply(['a'])
    cluster.theLeader.kill()
    await cluster.until(() => cluster.leader() !== null, 'another leader')
    const { quorum } = cluster.theLeader
    const beginOffset = quorum.appliedOffset
    await cluster.settled(quorum.submit(setConfig('b')))
    // The LeaderChange record and the change.
    expect([quorum.appliedOffset, quorum.status.highWatermark]).toEqual([beginOffset + 2, beginOffset + 2])
  })

  it('keeps acknowledged changes across repeated leader crashes', async () => {
    const cluster = await QuorumCluster.started({ seed: 1 })
    const acknowledged: string[] = []
    for (let round = 0; round < 10; round++) {
      const leader = cluster.theLeader
      const waiting = Array.from({ length: 20 }, (_, i) => leader.quorum.submit(setConfig(`r${round}-${i}`)))
      for (const promise of waiting) promise.then((name) => acknowledged.push(name)).catch(() => {})
      await cluster.run(cluster.roll(8))
      leader.kill(round % 2 === 0 ? cluster.roll : undefined)
      await cluster.until(() => cluster.leader() !== null, 'another leader')
      await leader.start()
      await cluster.settled(leader.quorum.whenCaughtUp())
      for (const node of cluster.up) {
        const names = configNames(node)
        expect(names).toEqual(expect.arrayContaining(acknowledged))
      }
      await cluster.run(300)
      expect(new Set(cluster.up.map((node) => configNames(node).join())).size).toBe(1)
    }
    expect(acknowledged.length).toBeGreaterThan(20)
  })

  it('confirms a command that the next leader commits', async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const cluster = await QuorumCluster.started({ seed })
      const deposed = cluster.theLeader
      await cluster.untilAllApply([])
      // The followers receive the change, but their responses are lost.
      for (const { id } of cluster.others) cluster.network.cutOneWay(`node-${id}`, `node-${deposed.id}`)
      const reply = deposed.quorum.submit(setConfig('kept')).catch((error: unknown) => error)
      await cluster.run(10)
      for (const node of cluster.others) cluster.cut(deposed, node)
      await cluster.until(() => (cluster.leader() ?? deposed) !== deposed, 'another leader')
      await cluster.until(() => !deposed.quorum.isActive, 'the first one resigns')
      cluster.network.heal()
      expect(await cluster.settled(reply), `seed ${seed}`).toBe('kept')
      expect(configNames(deposed)).toEqual(['kept'])
    }
  })

  it('rejects uncommitted commands when leadership is lost', async () => {
    const cluster = await QuorumCluster.started()
    const leader = cluster.theLeader
    await cluster.set('a')
    for (const node of cluster.others) cluster.cut(leader, node)
    const lost = leader.quorum.submit(setConfig('lost')).catch((error: unknown) => error)
    const error = await cluster.settled(lost)
    expect(error).toBeInstanceOf(NotController)
    await cluster.until(() => cluster.leader() !== null, 'another leader')
    await cluster.set('b')
    cluster.network.heal()
    await cluster.untilAllApply(['a', 'b'])
  })

  it("resigns during a write and accepts the new leader's entries instead", async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const old = cluster.theLeader
    for (const node of cluster.others) cluster.cut(old, node)
    await cluster.until(() => cluster.leader() !== old && cluster.leader() !== null, 'another leader')
    expect(old.quorum.isActive).toBe(true)
    await cluster.set('b')
    cluster.network.heal()
    // Too large to write within the turn, and slow, so the new leader's entries arrive during the write.
    old.slowNextWriteMs = 300
    const lost = old.quorum.submit(setLargeConfig('lost')).catch((error: unknown) => error)
    expect(await cluster.settled(lost)).toBeInstanceOf(NotController)
    await cluster.set('c')
    await cluster.untilAllApply(['a', 'b', 'c'])
    await cluster.run(500)
    expect(new Set(cluster.up.map(({ log }) => log.logEndOffset)).size).toBe(1)
    expect(old.quorum.failure).toBeNull()
  })

  it('commits nothing without a majority, and resumes when it returns', async () => {
    const cluster = await QuorumCluster.started()
    const leader = cluster.theLeader
    const [a, b] = cluster.others
    a?.kill()
    b?.kill()
    const stuck = leader.quorum.submit(setConfig('stuck')).catch(() => 'rejected')
    expect(await cluster.settled(stuck)).toBe('rejected')
    expect(cluster.leader()).toBeNull()
    await a?.start()
    await cluster.until(() => cluster.leader() !== null, 'a leader of two')
    await cluster.set('a')
  })

  it('reports when the last stream to a node has ended', async () => {
    const cluster = await QuorumCluster.started()
    const [dead, witness] = cluster.others
    if (dead === undefined || witness === undefined) return expect.unreachable()
    const lost: string[] = []
    for (const node of [witness, cluster.theLeader])
      node.quorum.onPeerLost((peer) => lost.push(`${node.id} lost ${peer}`))
    await cluster.run(100)
    dead.kill()
    await cluster.run(10)
    expect(lost.sort()).toEqual([witness, cluster.theLeader].map(({ id }) => `${id} lost ${dead.id}`).sort())
  })

  it('keeps a live leader when one of its streams closes', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const leader = cluster.theLeader
    const { activeEpoch } = leader.quorum
    const [follower] = cluster.others
    if (follower === undefined) return expect.unreachable()
    cluster.network.breakStreams(`node-${leader.id}`, `node-${follower.id}`)
    await cluster.run(2_000)
    expect(leader.quorum.activeEpoch).toBe(activeEpoch)
    await cluster.set('b')
    await cluster.untilAllApply(['a', 'b'])
  })

  it('transfers leadership on shutdown, faster than any timeout', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const leader = cluster.theLeader
    let waitedMs = 0
    const stopping = leader.stop()
    await cluster
      .until(() => cluster.up.some((node) => node !== leader && node.quorum.isActive), 'another leader')
      .then((ms) => {
        waitedMs = ms
      })
    expect(waitedMs).toBeLessThan(100)
    await cluster.settled(stopping)
    await cluster.set('b')
    await leader.start()
    await cluster.untilAllApply(['a', 'b'])
    await cluster.stopAll()
    expect(cluster.up).toEqual([])
  })

  it('transfers leadership as fast under load, and commits the pending commands', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.run(300)
    const leader = cluster.theLeader
    const names = Array.from({ length: 20 }, (_, i) => `c${i}`)
    const replies = Promise.all(names.map((name) => leader.quorum.submit(setLargeConfig(name))))
    const stopping = leader.quorum.stop()
    const other = () => cluster.up.some((node) => node !== leader && node.quorum.isActive)
    expect(await cluster.until(other, 'another leader')).toBeLessThan(100)
    expect(await cluster.settled(replies)).toEqual(names)
    await cluster.settled(stopping)
  })

  it('stops at once if no voter can take over', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const leader = cluster.theLeader
    for (const node of cluster.others) node.kill()
    await cluster.run(5)
    const before = cluster.clock.nowMs
    await cluster.settled(leader.quorum.stop())
    expect(cluster.clock.nowMs - before).toBeLessThan(10)
  })

  it('closes only the stream of a node that does not read', async () => {
    const cluster = await QuorumCluster.started()
    const [slow] = cluster.others
    if (slow === undefined) return expect.unreachable()
    cluster.stopReading(slow)
    for (let i = 0; i < 20; i++) await cluster.set(`c${i}`)
    expect(
      cluster.theLeader.quorum.status.voters.find(({ id }) => id === slow.id)?.appliedOffset,
    ).toBeLessThan(cluster.theLeader.log.highWatermark)
  })

  it('describes the quorum', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    await cluster.untilAllApply(['a'])
    await cluster.run(500)
    const leader = cluster.theLeader
    const { status } = leader.quorum
    expect(status).toMatchObject({
      leaderId: leader.id,
      highWatermark: leader.log.logEndOffset,
      observers: [],
    })
    expect(status.voters.map(({ id }) => id)).toEqual([1, 2, 3])
    for (const voter of status.voters) {
      expect(voter.logEndOffset).toBe(leader.log.logEndOffset)
      expect(voter.appliedOffset).toBe(leader.log.logEndOffset)
      expect(voter.directoryId).not.toBe('AAAAAAAAAAAAAAAAAAAAAA')
      expect(cluster.clock.nowMs - voter.lastResponseMs).toBeLessThan(300)
      expect(cluster.clock.nowMs - voter.lastCaughtUpMs).toBeLessThan(300)
      expect(voter.endpoints).toEqual([{ name: 'CONTROLLER', host: `node-${voter.id}`, port: 9093 }])
    }
  })
})

describe('waiting until all nodes have applied a change', () => {
  it('resolves soon after the response', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const { quorum } = cluster.theLeader
    const offset = quorum.status.highWatermark
    let isServed = false
    const served = quorum
      .whenApplied(offset, () => [1, 2, 3], 5_000)
      .then(() => {
        isServed = true
      })
    const tookMs = await cluster.until(() => isServed, 'all serve it')
    await served
    expect(tookMs).toBeLessThan(30)
    for (const node of cluster.up) expect(configNames(node)).toEqual(['a'])
  })

  it('resolves at the deadline if a node lags, and at once when that node is dropped', async () => {
    const cluster = await QuorumCluster.started()
    const [away] = cluster.others
    if (away === undefined) return expect.unreachable()
    away.kill()
    await cluster.set('a')
    const { quorum } = cluster.theLeader
    const offset = quorum.status.highWatermark
    const before = cluster.clock.nowMs
    await cluster.settled(quorum.whenApplied(offset, () => [away.id], 300))
    expect(cluster.clock.nowMs - before).toBeGreaterThanOrEqual(300)
    const living = new Set([away.id])
    let isServed = false
    const served = quorum
      .whenApplied(offset, () => living, 60_000)
      .then(() => {
        isServed = true
      })
    await cluster.run(50)
    expect(isServed).toBe(false)
    living.clear()
    await cluster.until(() => isServed, 'nobody is waited for')
    await served
  })

  it('resolves on resignation, because only the leader knows the applied offsets', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const former = cluster.theLeader
    const { quorum } = former
    const offset = quorum.status.highWatermark
    for (const other of cluster.others) cluster.cut(former, other)
    let isOver = false
    const waiting = quorum
      .whenApplied(offset + 1, () => [1, 2, 3], 3_600_000)
      .then(() => {
        isOver = true
      })
    await cluster.until(() => !quorum.isActive, 'it leads no more')
    await cluster.run(1)
    expect(isOver).toBe(true)
    await waiting
    const before = cluster.clock.nowMs
    await cluster.settled(quorum.whenApplied(offset + 1, () => [1, 2, 3], 3_600_000))
    expect(cluster.clock.nowMs - before).toBeLessThanOrEqual(1)
  })
})
