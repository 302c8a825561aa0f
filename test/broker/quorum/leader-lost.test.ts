import { describe, expect, it } from 'vitest'
import { QuorumCluster } from './support/quorum-cluster.ts'

/** The time from losing the leader to the next active controller, for each seed. */
async function gaps(seeds: number, lose: (cluster: QuorumCluster) => void): Promise<number[]> {
  const found: number[] = []
  for (let seed = 1; seed <= seeds; seed++) {
    const cluster = await QuorumCluster.started({ seed })
    await cluster.run(300 + seed)
    const before = cluster.theLeader
    lose(cluster)
    found.push(
      await cluster.until(
        () => cluster.up.some((node) => node !== before && node.quorum.isActive),
        'another leader',
      ),
    )
    await cluster.stopAll()
  }
  return found.sort((a, b) => a - b)
}

describe('a new quorum', () => {
  it('elects a leader as soon as all voters are up', async () => {
    for (let seed = 1; seed <= 30; seed++) {
      const cluster = new QuorumCluster({ seed })
      for (const id of [1, 2, 3]) await cluster.node(id).start()
      const tookMs = await cluster.until(() => cluster.leader() !== null, 'a leader')
      expect(tookMs).toBeLessThan(300)
      await cluster.stopAll()
    }
  })
})

describe('a lost leader', () => {
  it('is replaced within milliseconds and without a split vote if its process has died', async () => {
    const found = await gaps(300, (cluster) => cluster.theLeader.kill())
    expect(found.at(-1)).toBeLessThan(18)
  })

  it('is not replaced on a disconnect alone, because a live or paused process still listens', async () => {
    const cluster = await QuorumCluster.started()
    const leader = cluster.theLeader
    const { activeEpoch } = leader.quorum
    for (const node of cluster.others) cluster.network.breakStreams(`node-${leader.id}`, `node-${node.id}`)
    await cluster.run(1_000)
    expect(leader.quorum.activeEpoch).toBe(activeEpoch)
    for (const node of cluster.others) cluster.network.breakStreams(`node-${leader.id}`, `node-${node.id}`)
    cluster.stopReading(leader)
    const gapMs = await cluster.until(() => cluster.leader() !== leader, 'another leader')
    expect(gapMs).toBeGreaterThan(800)
  })
})
