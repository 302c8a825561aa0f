import { describe, expect, it } from 'vitest'
import { MetadataUnavailable, NotController } from '../../../src/broker/quorum/errors.ts'
import {
  configNames,
  QuorumCluster,
  type QuorumNode,
  setConfig,
  setLargeConfig,
} from './support/quorum-cluster.ts'

const STATE = '/data/__cluster_metadata-0/quorum-state'

/** A promise's value or error. */
const outcome = <T>(promise: Promise<T>): Promise<T | unknown> => promise.catch((error: unknown) => error)

async function setMany(cluster: QuorumCluster, from: number, count: number): Promise<string[]> {
  const names = Array.from({ length: count }, (_, i) => `c${String(from + i).padStart(4, '0')}`)
  await cluster.settled(Promise.all(names.map((name) => cluster.theLeader.quorum.submit(setConfig(name)))))
  return names
}

describe('a quorum of three under power failures', () => {
  it('keeps acknowledged changes when all nodes lose power at once', async () => {
    for (let seed = 1; seed <= 12; seed++) {
      const cluster = await QuorumCluster.started({
        seed,
        bytesBetweenSnapshots: seed % 3 === 0 ? 1_500 : 1e9,
      })
      const acknowledged: string[] = []
      for (let round = 0; round < 4; round++) {
        for (let i = 0; i < 15; i++) {
          const name = `r${round}-${String(i).padStart(2, '0')}`
          cluster.theLeader.quorum
            .submit(setConfig(name))
            .then(() => acknowledged.push(name))
            .catch(() => {})
          await cluster.run(cluster.roll(3))
        }
        for (const node of cluster.up) node.kill(cluster.roll)
        for (const id of cluster.voterIds) await cluster.node(id).start()
        await cluster.until(() => cluster.leader() !== null, 'a leader')
        await cluster.settled(Promise.all(cluster.up.map(({ quorum }) => quorum.whenCaughtUp())))
        for (const node of cluster.up)
          expect(configNames(node), `seed ${seed}, round ${round}`).toEqual(
            expect.arrayContaining(acknowledged),
          )
      }
      expect(acknowledged.length).toBeGreaterThan(10)
      await cluster.set('last')
      await cluster.until(
        () => new Set(cluster.up.map((node) => configNames(node).join())).size === 1,
        'all serve the same',
      )
    }
  })

  it('never votes twice in an epoch, because it syncs the vote before sending it', async () => {
    const cluster = new QuorumCluster({ seed: 4 })
    for (const id of [1, 2, 3]) await cluster.node(id).start()
    const leaders = new Map<number, number>()
    for (let round = 0; round < 25; round++) {
      for (let ms = 0; ms < 400; ms++) {
        await cluster.tick()
        for (const node of cluster.up) {
          const { activeEpoch } = node.quorum
          if (activeEpoch < 0) continue
          expect(leaders.get(activeEpoch) ?? node.id).toBe(node.id)
          leaders.set(activeEpoch, node.id)
        }
      }
      const node = cluster.node(1 + cluster.roll(3))
      node.kill(cluster.roll)
      await cluster.run(cluster.roll(60))
      await node.start()
    }
    expect(leaders.size).toBeGreaterThan(5)
  })
})

describe('a quorum with full or failed disks', () => {
  it('grants no vote that it cannot persist', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const leader = cluster.theLeader
    const [full, other] = cluster.others
    if (full === undefined || other === undefined) return expect.unreachable()
    await cluster.run(500)
    full.disk.capacityBytes = full.disk.usedBytes()
    const before = full.quorumState()
    const elected: number[] = []
    other.quorum.onLeaderKnown((leaderId) => {
      if (leaderId >= 0) elected.push(leaderId)
    })
    leader.kill()
    await cluster.run(5_000)
    expect(elected).toEqual([])
    expect(full.quorumState()).toEqual(before)
    full.disk.capacityBytes = Number.POSITIVE_INFINITY
    await cluster.until(() => cluster.leader() !== null, 'a leader')
  })

  it('transfers leadership away from a full disk, and rejects unwritten commands', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const full = cluster.theLeader
    full.disk.capacityBytes = full.disk.usedBytes() + 10
    const refused = await cluster.settled(outcome(full.quorum.submit(setConfig('b'))))
    expect(refused).toBeInstanceOf(MetadataUnavailable)
    await cluster.until(() => cluster.leader() !== full && cluster.leader() !== null, 'one with room leads')
    await cluster.set('c')
    await cluster.run(3_000)
    expect(cluster.leader()).not.toBe(full)
    expect(configNames(full)).toEqual(['a'])
    full.disk.capacityBytes = Number.POSITIVE_INFINITY
    await cluster.untilAllApply(['a', 'c'])
  })

  it('transfers leadership away from a full disk at once under load', async () => {
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = await QuorumCluster.started({ seed })
      await cluster.run(300)
      const full = cluster.theLeader
      full.disk.capacityBytes = full.disk.usedBytes() + 3_000
      const isLed = () => cluster.up.some((node) => node !== full && node.quorum.isActive)
      let tookMs = 0
      for (; !isLed() && tookMs < 1_000; tookMs++) {
        const command = tookMs % 5 === 0 ? setLargeConfig(`b${tookMs}`) : setConfig(`s${tookMs}`)
        cluster
          .leader()
          ?.quorum.submit(command)
          .catch(() => {})
        await cluster.tick()
      }
      expect(tookMs, `seed ${seed}`).toBeLessThan(100)
    }
  })

  it('completes commands held for a failed transfer, including those without records', async () => {
    const cluster = await QuorumCluster.started()
    const full = cluster.theLeader
    for (const { disk } of cluster.others)
      disk.fault = (operation, path) => (operation === 'write' && path.startsWith(STATE) ? 'ENOSPC' : null)
    full.disk.capacityBytes = full.disk.usedBytes() + 10
    await cluster.settled(outcome(full.quorum.submit(setConfig('a'))))
    const reply = full.quorum.submit(() => ({ records: [], reply: 'nothing to do' }))
    expect(await cluster.settled(reply)).toBe('nothing to do')
  })

  it('soon replaces a leader that cannot write its LeaderChange record', async () => {
    for (let seed = 1; seed <= 8; seed++) {
      const cluster = await QuorumCluster.started({ seed })
      const leader = cluster.theLeader
      const [full] = cluster.others
      if (full === undefined) return expect.unreachable()
      // The vote fits on the disk, but the log does not.
      full.disk.fault = (operation, path) =>
        operation === 'write' && path.endsWith('.log') ? 'ENOSPC' : null
      leader.kill()
      await cluster.run(200)
      await leader.start()
      await cluster.until(() => cluster.leader() !== null, `seed ${seed}: one with room leads`)
      await cluster.set('a')
    }
  })

  it('does not rotate leadership endlessly when every disk is full', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.run(300)
    const { leaderEpoch } = cluster.theLeader.quorum.status
    for (const { disk } of cluster.up)
      disk.fault = (operation, path) => (operation === 'write' && path.endsWith('.log') ? 'ENOSPC' : null)
    cluster.theLeader.quorum.submit(setConfig('a')).catch(() => {})
    await cluster.run(5_000)
    const epochs = cluster.up.map(({ quorum }) => quorum.status.leaderEpoch)
    expect(Math.max(...epochs) - leaderEpoch).toBeLessThan(30)
    for (const { disk } of cluster.up) disk.fault = () => null
    await cluster.until(() => cluster.leader() !== null, 'a leader once there is room', 2_000)
    await cluster.set('b')
    await cluster.untilAllApply(['b'])
  })

  it('continues with a follower whose disk is full, which catches up later', async () => {
    const cluster = await QuorumCluster.started()
    const [full] = cluster.others
    if (full === undefined) return expect.unreachable()
    full.disk.capacityBytes = full.disk.usedBytes() + 300
    const names = await setMany(cluster, 0, 100)
    await cluster.run(2_000)
    expect(configNames(full).length).toBeLessThan(100)
    expect(full.quorum.failure).toBeNull()
    full.disk.capacityBytes = Number.POSITIVE_INFINITY
    await cluster.untilAllApply(names)
  })

  it('continues with a follower that temporarily has no file descriptor to read its log', async () => {
    const cluster = await QuorumCluster.started()
    const [follower] = cluster.others
    if (follower === undefined) return expect.unreachable()
    // As if the file had been evicted from the open file cache.
    follower.disk.fault = (operation, path) =>
      operation === 'read' && path.endsWith('.log') ? 'EMFILE' : null
    await cluster.set('a')
    await cluster.run(1_000)
    expect(follower.quorum.failure).toBeNull()
    follower.disk.fault = () => null
    await cluster.untilAllApply(['a'])
  })

  it('continues without a node whose disk has failed, even the leader', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const broken = cluster.theLeader
    const failures: Error[] = []
    broken.quorum.onFailed((error) => failures.push(error))
    broken.disk.fault = (operation) => (operation === 'sync' ? 'EIO' : null)
    const lost = await cluster.settled(outcome(broken.quorum.submit(setConfig('b'))))
    expect(lost).toBeInstanceOf(Error)
    expect(lost).not.toBeInstanceOf(MetadataUnavailable)
    expect(failures).toEqual([broken.quorum.failure])
    const tookMs = await cluster.until(() => (cluster.leader() ?? broken) !== broken, 'another leader')
    expect(tookMs).toBeLessThan(500)
    await cluster.set('c')
    expect(await cluster.settled(outcome(broken.quorum.submit(setConfig('d'))))).toBe(broken.quorum.failure)
  })

  it("transfers leadership on shutdown even if the leader's disk hangs", async () => {
    const cluster = await QuorumCluster.started()
    await cluster.run(300)
    const leader = cluster.theLeader
    leader.slowNextWriteMs = 5_000
    leader.quorum.submit(setLargeConfig('a')).catch(() => {})
    await cluster.run(3)
    const stopping = leader.quorum.stop()
    const other = () => cluster.up.some((node) => node !== leader && node.quorum.isActive)
    expect(await cluster.until(other, 'another leader')).toBeLessThan(600)
    await cluster.settled(stopping)
  })

  it('refuses to start if its votes are unknown', async () => {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    const [node] = cluster.others
    if (node === undefined) return expect.unreachable()
    node.kill()
    const whole = node.quorumState()
    node.disk.remove(STATE)
    await expect(node.start()).rejects.toThrow('is missing')
    const file = node.disk.open(STATE, 'create')
    file.writeSync([Buffer.from('{"leaderId":1,"lea')], 0)
    node.release()
    await expect(node.start()).rejects.toThrow('cannot be read')
    file.truncateSync(0)
    file.writeSync([Buffer.from(JSON.stringify(whole))], 0)
    node.release()
    await node.start()
    await cluster.untilAllApply(['a'])
  })
})

describe('a node that lost its disk', () => {
  async function wiped(): Promise<{ cluster: QuorumCluster; node: QuorumNode }> {
    const cluster = await QuorumCluster.started()
    await cluster.set('a')
    await cluster.run(500)
    const [node] = cluster.others
    if (node === undefined) return expect.unreachable()
    node.wipe()
    await node.start()
    await cluster.untilAllApply(['a'])
    return { cluster, node }
  }

  it('is an observer and does not count as its former voter', async () => {
    const { cluster, node } = await wiped()
    await cluster.run(1_000)
    const leader = cluster.theLeader
    expect(leader.quorum.status.observers.map(({ id }) => id)).toEqual([node.id])
    const other = cluster.otherThan(leader, node)
    other.kill()
    // The leader and the wiped node are two of three ids, but only one of three directories.
    expect(await cluster.settled(outcome(leader.quorum.submit(setConfig('b'))))).toBeInstanceOf(NotController)
    await cluster.run(5_000)
    expect(cluster.leader()).toBeNull()
    await other.start()
    await cluster.until(() => cluster.leader() !== null, 'a leader')
    expect(cluster.leader()).not.toBe(node)
  })

  it('votes again once it is added with its new directory id', async () => {
    const { cluster, node } = await wiped()
    const leader = cluster.theLeader
    const without = leader.quorum.status.voters.filter(({ id }) => id !== node.id)
    await cluster.settled(leader.quorum.changeVoters(without))
    const [observer] = leader.quorum.status.observers
    if (observer === undefined) return expect.unreachable('it does not observe')
    const endpoints = [{ name: 'CONTROLLER', host: `node-${node.id}`, port: 9093 }]
    await cluster.settled(leader.quorum.changeVoters([...without, { ...observer, endpoints }]))
    cluster.otherThan(leader, node).kill()
    await cluster.set('b', leader)
    expect(cluster.theLeader).toBe(leader)
  })
})

describe('snapshots', () => {
  it('catch up a node after a long downtime, which then follows the log', async () => {
    const cluster = await QuorumCluster.started({ bytesBetweenSnapshots: 2_000 })
    const [away] = cluster.others
    if (away === undefined) return expect.unreachable()
    await cluster.set('a')
    away.kill()
    const names: string[] = ['a']
    for (let i = 0; i < 10; i++) names.push(...(await setMany(cluster, i * 20, 20)))
    const leader = cluster.theLeader
    expect(leader.log.logStartOffset).toBeGreaterThan(away.disk.usedBytes() > 0 ? 20 : 0)
    const deltas: number[] = []
    await away.start()
    away.quorum.listen(async (_image, delta) => {
      deltas.push(delta.configsChanged.length)
    })
    await cluster.untilAllApply(names)
    // The snapshot arrived as a single delta.
    expect(Math.max(...deltas)).toBeGreaterThan(50)
    expect(away.log.logStartOffset).toBeGreaterThan(20)
    await cluster.set('z')
    await cluster.untilAllApply([...names, 'z'])
    expect(away.quorum.status.voters.map(({ directoryId }) => directoryId)).toEqual(
      leader.quorum.status.voters.map(({ directoryId }) => directoryId),
    )
    away.kill(cluster.roll)
    await away.start()
    await cluster.untilAllApply([...names, 'z'])
  })

  it("supersede a former leader's unapplied commands", async () => {
    const cluster = await QuorumCluster.started({ bytesBetweenSnapshots: 2_000 })
    const old = cluster.theLeader
    let serve = (): void => {}
    const isSlow = new Promise<void>((resolve) => {
      serve = resolve
    })
    old.quorum.listen(() => isSlow)
    for (const name of ['a', 'b', 'c']) old.quorum.submit(setConfig(name)).catch(() => {})
    await cluster.run(100)
    for (const other of cluster.others) cluster.cut(old, other)
    await cluster.until(() => !old.quorum.isActive && cluster.leader() !== null, 'another leader')
    const names = ['a', 'b', 'c']
    // More than a leader sends to an unresponsive follower.
    for (let i = 0; i < 40; i++) names.push(...(await setMany(cluster, i * 20, 20)))
    cluster.network.heal()
    await cluster.until(() => old.log.logStartOffset > 20, 'a snapshot has come')
    await cluster.run(100)
    serve()
    await cluster.set('z')
    await cluster.untilAllApply([...names, 'z'])
  })

  it('restore a wiped node in many chunks, across restarts of both sides', async () => {
    const cluster = await QuorumCluster.started({ bytesBetweenSnapshots: 300_000, seed: 9 })
    const value = 'x'.repeat(20_000)
    const names = Array.from({ length: 60 }, (_, i) => `big${String(i).padStart(2, '0')}`)
    for (const name of names) await cluster.settled(cluster.theLeader.quorum.submit(setConfig(name, value)))
    await cluster.run(500)
    const [node] = cluster.others
    if (node === undefined) return expect.unreachable()
    expect(
      node.snapshots().read(node.snapshots().list()[0] ?? { endOffset: 0, epoch: 0 })?.length,
    ).toBeGreaterThan(600_000)
    node.wipe()
    await node.start()
    await cluster.run(3)
    node.kill(cluster.roll)
    await node.start()
    await cluster.run(5)
    const leader = cluster.theLeader
    leader.kill()
    await leader.start()
    await cluster.until(() => cluster.leader() !== null, 'a leader')
    await cluster.untilAllApply(names)
    expect(node.log.logStartOffset).toBeGreaterThan(0)
  })

  it('replace a log that is behind them or has diverged', async () => {
    const cluster = await QuorumCluster.started({ bytesBetweenSnapshots: 2_000 })
    const [short] = cluster.others
    if (short === undefined) return expect.unreachable()
    const names = await setMany(cluster, 0, 5)
    await cluster.untilAllApply(names)
    short.kill()
    for (let i = 1; i < 6; i++) names.push(...(await setMany(cluster, i * 20, 20)))
    const leader = cluster.theLeader
    const [id] = leader.snapshots().list()
    const bytes = id === undefined ? null : leader.snapshots().read(id)
    if (id === undefined || bytes === null) return expect.unreachable('there is no snapshot')
    // The node stopped after the snapshot's rename and before the log's truncation.
    await cluster.settled(short.snapshots().writeFetchedChunk(id, 0, bytes))
    await cluster.settled(short.snapshots().installFetched(id))
    await short.start()
    expect([short.log.logStartOffset, short.log.logEndOffset]).toEqual([id.endOffset, id.endOffset])
    expect(short.quorum.appliedOffset).toBe(id.endOffset)
    await cluster.untilAllApply(names)
  })

  it('replace a log that contradicts their last entry', async () => {
    const cluster = await QuorumCluster.started()
    await setMany(cluster, 0, 20)
    await cluster.run(500)
    const [node] = cluster.others
    if (node === undefined) return expect.unreachable()
    node.kill()
    await cluster.settled(node.snapshots().write(10, 9, [], 0))
    await node.start()
    expect([node.log.logStartOffset, node.log.logEndOffset]).toEqual([10, 10])
  })

  it('finish installing after a power failure', async () => {
    const cluster = await QuorumCluster.started({ bytesBetweenSnapshots: 2_000, seed: 4 })
    const [away] = cluster.others
    if (away === undefined) return expect.unreachable()
    const names = await setMany(cluster, 0, 10)
    away.kill()
    for (let i = 1; i < 10; i++) names.push(...(await setMany(cluster, i * 20, 20)))
    // Interrupt the installation at every point, and let the last attempt finish.
    for (let ms = 1; ms < 40; ms += 3) {
      await away.start()
      await cluster.run(ms)
      away.kill(cluster.roll)
    }
    await away.start()
    await cluster.untilAllApply(names)
  })
})
